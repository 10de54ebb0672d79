// SPDX-License-Identifier: Apache-2.0

package election

import "time"

// The defaults of the timers that users can set.
const (
	// DefaultProxyTimeout is the default of Config.ProxyTimeout: enough to replace a speaker's Pod. It also bounds
	// the outage on a network that drops proxied replies, which no speaker can detect.
	DefaultProxyTimeout = 30 * time.Second
	// DefaultConnectionHandoffTimeout is the default of Config.ConnectionHandoffTimeout. It limits how long previous
	// owners, and nodes that have withdrawn a BGP route, keep serving their connections.
	DefaultConnectionHandoffTimeout = time.Hour
)

// The fixed timers of the election (section 7). The dead interval is the configurable time for which a node may be
// silent before it counts as failed. A node may be paused for that long, so timers that wait for another node scale
// with it in one of two ways. A "stretched" timer is raised to the dead interval if that is longer. "Plus grace" adds
// the amount by which the dead interval exceeds its minimum: 1.75 s by default.
const (
	// firstContactTimeout is how long a joining speaker waits for a heartbeat from a ready one. It is short, because a
	// ready speaker responds within milliseconds, and if there is none, no VIP is being answered in the meantime.
	firstContactTimeout = 500 * time.Millisecond
	// joinTimeout, stretched, is how long a joining speaker waits for its digest to match that of a ready one. The
	// digests cannot match while the two speakers' plans differ.
	joinTimeout = 3 * time.Second
	// arrivalTimeout is how long a new speaker waits for the next missing peer to appear before it claims unowned
	// groups; see synchronizer.earliestElection. The first wait is stretched. maxElectionDelay limits the total.
	arrivalTimeout   = 3 * time.Second
	maxElectionDelay = 30 * time.Second
	// pauseThreshold, plus grace, is the gap between two ticks after which a backup may have taken over. It is shorter
	// than the dead interval because the gap may begin just before a heartbeat is due.
	pauseThreshold = 200 * time.Millisecond
	// resyncTimeout is how long to wait for a peer to confirm the table after the speaker was paused or an interface
	// was isolated. It is short, because the node does not answer in the meantime.
	resyncTimeout = time.Second

	// claimTimeout, stretched, is how long a node has to claim an unowned group before the next one does. It allows for
	// speakers learning of a new Service at different times.
	claimTimeout = 2 * time.Second
	// takeoverTimeout, plus grace, is how long the first backup has to take a group from a failed owner before the
	// second one does. It is also the basis of offerTime and holdDownTime. Without grace, it is how long a newly
	// monitored owner has to respond.
	takeoverTimeout = 300 * time.Millisecond
	// gateTimeout, plus grace, is how long a backup that cannot forward traffic yet (its readiness gate is closed)
	// leaves a failover to the others. It exceeds every skewTime, and covers one sync of kube-proxy.
	gateTimeout = 2 * time.Second
	// staleRecordTimeout, plus grace, is how long an owner has to correct a record that shows its interface as down.
	// That takes a round trip, or a round of anti-entropy if a message is lost.
	staleRecordTimeout = 2 * time.Second
	// silenceTimeout is how long after its first missed heartbeat a node keeps its groups without evidence that it
	// serves them. With the VIP probe after it, that makes the 5 s after which MetalLB fails over.
	silenceTimeout = 3925 * time.Millisecond
	// podReplacementTimeout caps Config.ProxyTimeout for a node without a speaker Pod. A DaemonSet replaces a deleted
	// Pod well within this time, so after it, no new speaker is expected.
	podReplacementTimeout = 10 * time.Second
	// unannouncedProxyTimeout caps Config.ProxyTimeout for a group that was never announced, and so has no connections
	// to protect. It only needs to cover a brief stall of the owner's speaker.
	unannouncedProxyTimeout = 2 * time.Second
	// recreationWindow is how long after a Service was created again a claim for the old one counts as invalid. Such a
	// claim comes from a speaker whose plan lags behind.
	recreationWindow = 10 * time.Second

	// maxOfferTime caps the time that a node has to accept an offer, so that a speaker can shut down in time.
	maxOfferTime = time.Second
	// offerRetransmitInterval is the time between retransmissions of an offer. It allows many attempts within
	// offerTime, because the offer, or the claim that accepts it, may be lost.
	offerRetransmitInterval = 20 * time.Millisecond
	// minOfferBackoff is the initial delay after a series of offers that no node accepted. It is short, because it also
	// applies to an owner that cannot keep its group, and does not answer during the delay.
	minOfferBackoff = time.Second
	// maxOfferBackoff caps that delay, which doubles each time for an owner that can keep its group.
	maxOfferBackoff = time.Minute
	// preemptDelay is how long a speaker must be alive before an owner that could keep a group offers it to that node.
	// The node may not reach all Pods yet: the kernel repeats ARP requests, and kube-proxy syncs, once a second.
	preemptDelay = 2 * time.Second
	// moveRequestTTL is how long a move request stays valid. The annotation may remain on the Service indefinitely, and
	// must not cause an unexpected move much later.
	moveRequestTTL = time.Minute

	// rulesTimeout is how long a node that is about to take a group waits for its handoff rules, which normally take
	// milliseconds. Then it takes over anyway.
	rulesTimeout = time.Second
	// incomingTTL is how long a node keeps those rules if it does not become the owner. It exceeds minOfferBackoff, so
	// that they are still in place when the offer is repeated.
	incomingTTL = 3 * time.Second
	// PreviousOwnerTimeout is how long a previous owner may be silent before its connections are given up. They
	// survive a shorter outage, such as the pause of a VM. MetalLB resets them after about the same time.
	PreviousOwnerTimeout = 5 * time.Second

	// incumbentConfirmTime is how long a node must reply for an announced VIP to be its incumbent: the node on which
	// another load balancer still answers, and which therefore gets the VIP. It is far longer than a claim takes to
	// arrive, and two conflict checks of the responder span it.
	incumbentConfirmTime = 800 * time.Millisecond
	// incumbentTTL is how long a node's reply for a VIP is remembered. It exceeds the 5 s between the responder's
	// checks of an ongoing conflict.
	incumbentTTL = 6 * time.Second
	// incumbentHoldTime is the minimum time between two switchovers of a group from this node to an incumbent. If
	// several nodes answer, as with kube-proxy in IPVS mode without strictARP, the group would otherwise circulate
	// among them continuously.
	incumbentHoldTime = 10 * time.Minute

	// housekeepingInterval is how often a speaker expires claims, and updates the parts of its status that depend on
	// time alone.
	housekeepingInterval = time.Second
	// probeResultInterval is how often a speaker reads the results of its VIP probes while any are running.
	probeResultInterval = 100 * time.Millisecond
	// sweepPause is the time between two batches of a sweep, the pass over all groups after a node has changed. It is
	// far below the heartbeat interval, and lets the speaker handle messages in between.
	sweepPause = 20 * time.Millisecond
)

// stretched returns a timeout, or the dead interval if that is longer.
func (v *view) stretched(timeout time.Duration) time.Duration {
	return max(timeout, v.peers.Timing().DeadInterval)
}

// grace returns the amount by which the dead interval exceeds liveness.MinDeadInterval.
func (v *view) grace() time.Duration { return v.peers.Timing().Grace() }

// takeoverTimeoutWithGrace is takeoverTimeout plus grace.
func (v *view) takeoverTimeoutWithGrace() time.Duration { return takeoverTimeout + v.grace() }

// offerTime is how long a node has to accept an offer.
func (v *view) offerTime() time.Duration {
	return min(v.takeoverTimeoutWithGrace(), maxOfferTime)
}

// switchoverTime is how long an owner makes offers before it backs off.
func (v *view) switchoverTime() time.Duration { return offersPerSwitchover * v.offerTime() }

// holdDownTime is the minimum time for which this node ignores failed probes of an unmonitored node to which it has
// yielded a group; see conflictHistory.winner.
func (v *view) holdDownTime() time.Duration { return 2 * v.takeoverTimeoutWithGrace() }

// skewTime is how much later than the first backup the backup with this index takes over (the Skew_Time of VRRP, RFC
// 9568 section 6.1): 0, 300, 400 and 500 ms without grace. The later backups are needed only when several nodes fail
// together. If two of them then take over at once, the group moves once more within milliseconds.
func (v *view) skewTime(index int) time.Duration {
	if index == 0 {
		return 0
	}
	return v.takeoverTimeoutWithGrace() * time.Duration(2+index) / 3
}

// SPDX-License-Identifier: Apache-2.0

package election

import "time"

// The defaults of the timers that users can set.
const (
	// DefaultProxyTimeout is the default of Config.ProxyTimeout: enough to replace a speaker's Pod. It also bounds
	// the outage on a network that drops proxied replies, which no speaker can detect.
	DefaultProxyTimeout = 30 * time.Second
	// DefaultConnectionHandoffTimeout is the default of Config.ConnectionHandoffTimeout.
	DefaultConnectionHandoffTimeout = time.Hour
)

// The fixed timers of the election. docs/development/protocol.md, section 7, has all timers of the protocol in one
// table. A cluster that tolerates pauses must wait for paused nodes everywhere. So some timers are "stretched" to the
// dead interval if that is longer, and others get liveness.Timing.Grace added.
const (
	// firstContactTimeout is how long a speaker that starts waits to hear from one that has the table.
	// That takes milliseconds if there is one, and after a cold start every client is waiting.
	firstContactTimeout = 500 * time.Millisecond
	// joinTimeout, stretched, is how long it waits for the table itself. Their plans may differ for a moment.
	joinTimeout = 3 * time.Second
	// arrivalTimeout is how long a speaker that starts waits for the next of its missing peers before it takes part in
	// first elections. The first such wait is stretched. maxElectionDelay is how long it waits for all of them.
	arrivalTimeout   = 3 * time.Second
	maxElectionDelay = 30 * time.Second
	// pauseThreshold, plus grace, is the gap between two ticks after which a backup may have taken over. It is shorter
	// than the dead interval because the gap may begin just before a heartbeat is due.
	pauseThreshold = 200 * time.Millisecond
	// resyncTimeout is how long a speaker that was paused, or an interface that was isolated, waits for the table. That
	// normally takes milliseconds, and nothing is answered meanwhile.
	resyncTimeout = time.Second

	// claimTimeout, stretched, is how long a node has to claim an unowned group before the next one does. Its plan may
	// not have the Service yet.
	claimTimeout = 2 * time.Second
	// takeoverTimeout, plus grace, is how long the first backup has to take a group from a failed owner, and how long a
	// node has to accept an offer.
	takeoverTimeout = 300 * time.Millisecond
	// gateTimeout, plus grace, is how long a backup whose readiness gate is closed leaves a failover to the others. It
	// exceeds every skewTime, and covers one sync of kube-proxy.
	gateTimeout = 2 * time.Second
	// staleRecordTimeout, plus grace, is how long an owner has to correct a record that shows its interface as down.
	// That takes a round trip, or a round of anti-entropy if a message is lost.
	staleRecordTimeout = 2 * time.Second
	// silenceTimeout is how long after its first missed heartbeat a node keeps its groups without evidence that it
	// serves them. With the VIP probe after it, that makes the 5 s after which MetalLB fails over.
	silenceTimeout = 3925 * time.Millisecond
	// podReplacementTimeout replaces Config.ProxyTimeout for a node without a speaker Pod. A DaemonSet is faster.
	podReplacementTimeout = 10 * time.Second
	// unannouncedProxyTimeout replaces Config.ProxyTimeout for a group that was never announced, and so has no
	// connections to protect. It only bridges a stall of the owner's speaker.
	unannouncedProxyTimeout = 2 * time.Second
	// recreationWindow is how long after a Service was created again a claim for the old one counts as invalid. Such a
	// claim comes from a speaker whose plan lags behind.
	recreationWindow = 10 * time.Second

	// maxOfferTime caps the time that a node has to accept an offer, so that a speaker can shut down in time.
	maxOfferTime = time.Second
	// offerRetransmitInterval is the time between two copies of an offer. Many fit in the time to accept it, because
	// the offer, or the claim that accepts it, may be lost.
	offerRetransmitInterval = 20 * time.Millisecond
	// minOfferBackoff is the first pause after a series of offers that nobody has accepted. It is short, because an
	// owner that cannot keep its group never waits longer.
	minOfferBackoff = time.Second
	// maxOfferBackoff is the longest such pause, for an owner that can keep its group.
	maxOfferBackoff = time.Minute
	// preemptDelay is how long a speaker must be alive before an owner that could keep a group offers it to that node.
	// The node may not reach all Pods yet: the kernel repeats ARP requests, and kube-proxy syncs, once a second.
	preemptDelay = 2 * time.Second
	// moveRequestTTL is how long a request to move a group counts. The annotation may stay on its Service for ever.
	moveRequestTTL = time.Minute

	// rulesTimeout is how long a node that is about to take a group waits for its handoff rules, which normally take
	// milliseconds. Then it takes over anyway.
	rulesTimeout = time.Second
	// incomingTTL is how long it keeps these rules without becoming the owner. It outlasts minOfferBackoff.
	incomingTTL = 3 * time.Second
	// PreviousOwnerTimeout is how long a previous owner may be silent before its connections are given up. They
	// survive a shorter outage, such as the pause of a VM. MetalLB resets them after about the same time.
	PreviousOwnerTimeout = 5 * time.Second

	// incumbentConfirmTime is how long a node must reply for an announced VIP to be its incumbent. It is far longer
	// than a claim takes to arrive, and two conflict checks of the responder span it.
	incumbentConfirmTime = 800 * time.Millisecond
	// incumbentTTL is how long a reply counts. The responder checks a lasting conflict every 5 seconds.
	incumbentTTL = 6 * time.Second
	// incumbentHoldTime is how long a node that has switched a group over to an incumbent does not do so again. If
	// several nodes answer, the group would otherwise go round for ever.
	incumbentHoldTime = 10 * time.Minute

	// housekeepingInterval is how often a speaker expires claims, and updates the parts of its status that depend on
	// time alone.
	housekeepingInterval = time.Second
	// probeResultInterval is how often a speaker reads the results of its VIP probes while any are running.
	probeResultInterval = 100 * time.Millisecond
	// sweepPause is the time between two batches of a sweep. It is far below the heartbeat interval, and lets the
	// speaker handle messages in between.
	sweepPause = 20 * time.Millisecond
)

// stretched returns a timeout, or the dead interval if that is longer.
func (v *view) stretched(timeout time.Duration) time.Duration {
	return max(timeout, v.peers.Timing().DeadInterval)
}

// grace is liveness.Timing.Grace.
func (v *view) grace() time.Duration { return v.peers.Timing().Grace() }

// takeoverTimeoutWithGrace is takeoverTimeout plus grace.
func (v *view) takeoverTimeoutWithGrace() time.Duration { return takeoverTimeout + v.grace() }

// offerTime is how long a node has to accept an offer.
func (v *view) offerTime() time.Duration {
	return min(v.takeoverTimeoutWithGrace(), maxOfferTime)
}

// switchoverTime is how long an owner makes offers before it backs off.
func (v *view) switchoverTime() time.Duration { return offersPerSwitchover * v.offerTime() }

// holdDownTime is the shortest hold-down for a winner that this node did not monitor; see conflictHistory.winner.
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

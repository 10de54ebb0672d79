// SPDX-License-Identifier: Apache-2.0

package election

import "time"

// The defaults of the timers that users can set.
const (
	// DefaultProxyTimeout is the default of Config.ProxyTimeout: enough to pull an image and start a speaker.
	DefaultProxyTimeout = 2 * time.Minute
	// DefaultDrainTimeout is the default of Config.DrainTimeout.
	DefaultDrainTimeout = time.Hour
	// DefaultEndpointDrain is the default of EndpointDrain.Limit: the default termination grace period of a Pod.
	DefaultEndpointDrain = 30 * time.Second
)

// The fixed timers of the election. docs/protocol.md, section 7, has all timers of the protocol in one table. Where a
// comment says "plus grace", view.grace is added: a cluster that tolerates slow nodes must wait for them everywhere.
const (
	// joinTimeout, plus grace, is how long a speaker that starts waits for the table.
	joinTimeout = 3 * time.Second
	// maxJoinTime is how long it waits at most while other speakers keep appearing.
	maxJoinTime = 15 * time.Second
	// maxColdStart is how long after its start a speaker still takes missing speakers for a cold start.
	maxColdStart = 10 * time.Minute
	// pauseThreshold, plus grace, is the gap between two ticks after which a backup may have taken over. It is shorter
	// than the dead interval because the gap may begin just before a heartbeat is due.
	pauseThreshold = 200 * time.Millisecond
	// resyncTimeout is how long a speaker that was paused, or an interface that was isolated, waits for the table.
	resyncTimeout = time.Second

	// claimTimeout, plus grace, is how long a node has to claim an unowned group before the next one does: it may not
	// know the Service yet. It is also how long an owner has to correct a record that says that its interface is down.
	claimTimeout = 2 * time.Second
	// takeoverTimeout, plus grace, is how long the first backup has to take a group from a failed owner, and how long a
	// node has to accept an offer.
	takeoverTimeout = 300 * time.Millisecond
	// podReplacementTimeout replaces Config.ProxyTimeout for a node without a speaker Pod. A DaemonSet is faster.
	podReplacementTimeout = 10 * time.Second

	// maxOfferTimeout caps the time that a node has to accept an offer, so that a speaker can shut down in time.
	maxOfferTimeout = time.Second
	// offerRetransmitInterval is the time between two copies of an offer: it, or the claim that accepts it, may be
	// lost.
	offerRetransmitInterval = 20 * time.Millisecond
	// minOfferBackoff and maxOfferBackoff bound the pause after a series of offers that nobody has accepted.
	minOfferBackoff = time.Second
	maxOfferBackoff = time.Minute
	// preemptDelay is how long a speaker must be alive before an owner that could keep a group offers it to that node.
	// The node may not reach all Pods yet: the kernel repeats ARP requests, and kube-proxy syncs, once a second.
	preemptDelay = 2 * time.Second
	// moveRequestTTL is how long a request to move a group counts. The annotation may stay on its Service for ever.
	moveRequestTTL = time.Minute

	// incumbentConfirmTime is how long a node must reply for an announced VIP to be its incumbent. It is far longer
	// than a claim takes to arrive, and two conflict checks of the responder span it.
	incumbentConfirmTime = 800 * time.Millisecond
	// incumbentTTL is how long a reply counts. The responder checks a lasting conflict every 5 seconds.
	incumbentTTL = 6 * time.Second
	// incumbentHoldTime is how long a node that has handed a group over to an incumbent does not do so again. If
	// several nodes answer, the group would otherwise go round for ever.
	incumbentHoldTime = 10 * time.Minute

	// rulesTimeout is how long a node that is offered a group waits for its draining rules. Then it accepts anyway.
	rulesTimeout = time.Second
	// incomingTTL is how long it keeps these rules without becoming the owner. It outlasts the pause between offers.
	incomingTTL = 3 * time.Second
	// previousOwnerTimeout is how long a previous owner must fail its probes before its connections are given up.
	previousOwnerTimeout = 3 * time.Second

	// responderPollInterval is how often a node that probes VIPs reads the results from its responder.
	responderPollInterval = 200 * time.Millisecond
	// housekeepingInterval is how often a speaker expires claims, and updates the parts of its status that depend on
	// time alone.
	housekeepingInterval = time.Second
	// sweepPause is the time between two batches of sweepBatch groups in a sweep, so that the sweep blocks nothing.
	sweepPause = 25 * time.Millisecond
)

// claimTimeoutWithGrace is claimTimeout plus grace.
func (v *view) claimTimeoutWithGrace() time.Duration { return claimTimeout + v.grace }

// takeoverTimeoutWithGrace is takeoverTimeout plus grace.
func (v *view) takeoverTimeoutWithGrace() time.Duration { return takeoverTimeout + v.grace }

// offerTime is how long a node has to accept an offer.
func (v *view) offerTime() time.Duration {
	return min(v.takeoverTimeoutWithGrace(), maxOfferTimeout)
}

// handoverTime is how long an owner makes offers before it backs off.
func (v *view) handoverTime() time.Duration { return offersPerHandover * v.offerTime() }

// holdDownTime is the shortest hold-down for a winner that this node did not monitor; see conflictHistory.winner.
func (v *view) holdDownTime() time.Duration { return 2 * v.takeoverTimeoutWithGrace() }

// skewTime is how much later than the first backup the backup with this index takes over (the Skew_Time of VRRP, RFC
// 9568 section 6.1): 0, 300, 400 and 500 ms by default. The later backups are needed only when several nodes fail
// together. If two of them then take over at once, the group moves once more within milliseconds.
func (v *view) skewTime(index int) time.Duration {
	if index == 0 {
		return 0
	}
	return v.takeoverTimeoutWithGrace() * time.Duration(2+index) / 3
}

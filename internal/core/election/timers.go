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
	// pacingInterval spaces work that repeats faster than heartbeats: the copies of an offer, the batches of a sweep.
	pacingInterval = 20 * time.Millisecond
	// pauseThreshold, plus grace, is the gap between two ticks after which a backup may have taken over. It is shorter
	// than the dead interval because the gap may begin just before a heartbeat is due.
	pauseThreshold = 200 * time.Millisecond
	// takeoverTimeout, plus grace, is how long the first backup has to take a group from a failed owner, and how long a
	// node has to accept an offer.
	takeoverTimeout = 300 * time.Millisecond
	// responseTimeout is the longest wait for something that normally takes milliseconds: the table after a pause, the
	// acceptance of an offer, the draining rules. It is also the first pause before offers are repeated.
	responseTimeout = time.Second
	// catchUpTime is how far a running node may lag behind: its plan may lack a new Service, its record may be stale,
	// or it may not reach all Pods yet after an outage.
	catchUpTime = 2 * time.Second
	// absenceTimeout is how long a speaker waits for a silent node before it goes on without it: for its peers when it
	// starts, for a previous owner that fails its probes, and for an owner that has stopped offering a group.
	absenceTimeout = 3 * time.Second
	// podReplacementTimeout replaces Config.ProxyTimeout for a node without a speaker Pod. A DaemonSet is faster.
	podReplacementTimeout = 10 * time.Second
	// maxOfferBackoff is the longest pause after a series of offers that nobody has accepted.
	maxOfferBackoff = time.Minute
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

	// housekeepingInterval is how often a speaker expires claims, and updates the parts of its status that depend on
	// time alone.
	housekeepingInterval = time.Second
)

// catchUpTimeWithGrace is catchUpTime plus grace.
func (v *view) catchUpTimeWithGrace() time.Duration { return catchUpTime + v.grace }

// takeoverTimeoutWithGrace is takeoverTimeout plus grace.
func (v *view) takeoverTimeoutWithGrace() time.Duration { return takeoverTimeout + v.grace }

// offerTime is how long a node has to accept an offer.
func (v *view) offerTime() time.Duration {
	return min(v.takeoverTimeoutWithGrace(), responseTimeout)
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

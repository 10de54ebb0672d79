// SPDX-License-Identifier: Apache-2.0

package liveness

import "time"

const (
	// heartbeatsPerDeadInterval balances CPU time against precision. A failure is only noticed when the next heartbeat
	// is due, so a failover takes up to one heartbeat interval longer than the dead interval.
	heartbeatsPerDeadInterval = 6
	// requestsPerSubscription is the number of heartbeat intervals for which a request for heartbeats stays valid. The
	// peer repeats the request in every heartbeat, so losing a few does not end the subscription.
	requestsPerSubscription = 10
)

// Timing derives the timers that depend on the dead interval (docs/development/protocol.md, section 7.1).
//
//	last heartbeat     the next one is due     overdue:         Suspect:             Down, and the
//	|                  |                       probes begin     a backup proxies     probe paths fail
//	|------------------|-----------------------|----------------|--------------------|
//	 HeartbeatInterval  <-------------------------- outage -------------------------->
type Timing struct {
	// DeadInterval is how long a peer may send no heartbeat and answer no probe: from MinDeadInterval to
	// MaxDeadInterval.
	DeadInterval time.Duration
}

// HeartbeatInterval is the time between two heartbeats to a peer that has this Timing.
func (t Timing) HeartbeatInterval() time.Duration {
	return min(max(t.DeadInterval/heartbeatsPerDeadInterval, MinHeartbeatInterval), maxHeartbeatInterval)
}

// Grace is by how much the dead interval exceeds MinDeadInterval. The election extends its own timeouts by it.
func (t Timing) Grace() time.Duration { return t.DeadInterval - MinDeadInterval }

// overdueAfter is how long after the last heartbeat of a peer this node starts to probe it. The next heartbeat comes
// an interval later, and may wait another one until it is read. So this timer never fires at rest.
func (t Timing) overdueAfter() time.Duration { return 2 * t.HeartbeatInterval() }

// SuspectAfter is how long after its last heartbeat a speaker is no longer Up.
func (t Timing) SuspectAfter() time.Duration { return t.overdueAfter() + suspectDelay }

// outage is how long a node must be silent before it has failed, counted from the first missed heartbeat or probe. The
// wait for a bond with this recovery time runs concurrently with the dead interval.
func (t Timing) outage(recoveryTime time.Duration) (wait time.Duration) {
	if t.DeadInterval > MinDeadInterval { // with the minimum, a node has failed as soon as it has missed its probes
		wait = t.DeadInterval + outageMargin
	}
	if recoveryTime > 0 {
		wait = max(wait, recoveryTime+bondMargin)
	}
	return wait
}

// FailoverTime returns how long after the last heartbeat of a failed node its first backup takes over. recoveryTime is
// how long the node's bond may need to replace a failed member, or 0.
func (t Timing) FailoverTime(recoveryTime time.Duration) time.Duration {
	return max(t.HeartbeatInterval()+t.outage(recoveryTime), t.SuspectAfter())
}

// maxEchoAge is the age from which a Heartbeat.Echo is rejected. It bounds how long a heartbeat can be replayed. An
// echo may wait for an interval at each end, and one heartbeat may be lost.
func (t Timing) maxEchoAge() time.Duration { return max(minEchoAge, 4*t.HeartbeatInterval()) }

// subscriptionTime is how long a peer with this Timing gets heartbeats after its last request for them.
func (t Timing) subscriptionTime() time.Duration {
	return requestsPerSubscription * t.HeartbeatInterval()
}

// fastProbeInterval is the time between two probes on a path to an overdue peer. It is chosen so that the last probe is
// missed just when the outage has lasted long enough.
func (t Timing) fastProbeInterval() time.Duration {
	return (t.FailoverTime(0) - t.overdueAfter()) / (maxMisses + 1)
}

// flapProbeInterval replaces fastProbeInterval while the heartbeats of a peer arrive, and it reports its end of the
// path as down. The peer may have needed half of the dead interval to find that out.
func (t Timing) flapProbeInterval() time.Duration {
	return max(t.fastProbeInterval()/2, minFlapProbeInterval)
}

// retryProbeInterval is the time between two probes on a path that has stopped answering, if there is no hurry.
func (t Timing) retryProbeInterval() time.Duration {
	return max(t.fastProbeInterval(), MinHeartbeatInterval)
}

// SPDX-License-Identifier: Apache-2.0

package liveness

import "time"

// step is what all parts of a Detector share: the time, the timers that follow from the Config, and the output.
type step struct {
	cfg Config
	now time.Time
	// overdueSince is now minus overdueAfter: a peer with no later heartbeat is overdue.
	overdueSince time.Time
	// next is when Ready has work again.
	next  time.Time
	ready Ready
}

// wakeAt makes Next return this time at the latest.
func (s *step) wakeAt(t time.Time) {
	if t.Before(s.next) {
		s.next = t
	}
}

// needsFastProbes reports whether anything but unanswered probes suggests that a path has failed.
func (s *step) needsFastProbes(p *peer, path *path) bool { return s.overdue(p) || path.remoteDown }

// fastProbeInterval is the time between two probes on a path that needsFastProbes. It is chosen so that the last
// probe is missed just when the dead interval ends.
func (s *step) fastProbeInterval() time.Duration {
	return (s.cfg.DeadInterval + heartbeatJitter - overdueAfter) / (maxMisses + 1)
}

// flapProbeInterval replaces fastProbeInterval while the heartbeats of a peer arrive, and it reports its end of the
// path as down. These probes begin immediately, so they are spread out to outlast a short flap.
func (s *step) flapProbeInterval() time.Duration {
	return (s.cfg.DeadInterval - heartbeatJitter) / (maxMisses + 1)
}

// retryProbeInterval is the time between two probes on a path that has stopped answering, if there is no hurry.
func (s *step) retryProbeInterval() time.Duration {
	return max(s.fastProbeInterval(), HeartbeatInterval)
}

// missLimit returns the number of missed probes at which a path has failed.
func (s *step) missLimit(p *peer, path *path) int {
	if s.needsFastProbes(p, path) {
		return maxMisses
	}
	return 2 * maxMisses
}

// overdue reports whether the last heartbeat of a peer is at least overdueAfter old.
func (s *step) overdue(p *peer) bool { return !p.lastHeartbeat.After(s.overdueSince) }

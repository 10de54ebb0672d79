// SPDX-License-Identifier: Apache-2.0

package liveness

import "time"

// step is what all parts of a Detector share: the time, the timers that follow from the Config, and the output. One
// step lasts from Detector.Tick to Detector.Ready.
type step struct {
	cfg    Config
	timing Timing
	now    time.Time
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

// needsFastProbes reports whether there is independent evidence that a path has failed: the peer's heartbeat is
// overdue, or the peer reports its end as down. Unanswered probes alone do not count.
func (s *step) needsFastProbes(p *peer, path *path) bool { return s.overdue(p) || path.remoteDown }

// missLimit returns the number of missed probes at which a path has failed.
func (s *step) missLimit(p *peer, path *path) int {
	if s.needsFastProbes(p, path) {
		return maxMisses
	}
	return 2 * maxMisses
}

// overdue reports whether the last heartbeat of a peer is at least overdueAfter old.
func (s *step) overdue(p *peer) bool { return !p.lastHeartbeat.After(s.overdueSince) }

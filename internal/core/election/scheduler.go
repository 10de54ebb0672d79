// SPDX-License-Identifier: Apache-2.0

package election

import (
	"time"

	"github.com/heraldlb/herald/internal/core/pace"
)

// The work per step is limited, so that heartbeats go out on time however many groups there are. One unit is the cost
// of evaluating one node for one group. Counting units instead of measuring time keeps simulations deterministic.
const (
	// maxWorkPerStep takes about 4 ms.
	maxWorkPerStep   = 5_000
	workPerNode      = 1
	workPerTieBreak  = 2
	workPerReconcile = 12
	// sweepBatch is the number of groups that a sweep makes due at the same time; see sweepPause.
	sweepBatch = 200
)

// scheduler decides when each group is reconciled. A change of a group's claim or plan, or one of its timers, makes
// that group due. A change of a node may concern any group, and causes a sweep over all of them.
type scheduler struct {
	*view

	// timers orders the groups by due time, as an offset from origin. Rescheduling a group leaves its old entry in the
	// heap, so popDue checks each entry against group.timer.
	timers pace.TimerHeap[*group]
	origin time.Time

	// sweepNow requests a sweep in this step. sweepLazily requests one after the current sweep finishes, at sweepEnd.
	sweepNow    bool
	sweepLazily bool
	sweepEnd    time.Time

	// reselectPeers means that the set of peers to monitor, or the status, may be out of date.
	reselectPeers bool

	// work is the work done in this step.
	work int
	// pass counts the calls of reconcileDueGroups. Liveness and records do not change within a pass.
	pass uint64

	lastHousekeeping time.Time
}

// groupTimer tells when a group is to be reconciled next, unless an event comes first.
type groupTimer struct {
	armed bool
	due   time.Time
}

// requestSweep requests an immediate sweep. Call it when this node or a monitored peer changes.
func (s *scheduler) requestSweep() { s.sweepNow = true }

// requestLazySweep requests a sweep after the current one. Call it when an unmonitored node changes. Such changes are
// frequent in a large cluster, and are coalesced this way.
func (s *scheduler) requestLazySweep() { s.sweepLazily = true }

// exhausted reports whether this step has used up maxWorkPerStep, in which case some groups may still be due.
func (s *scheduler) exhausted() bool { return s.work >= maxWorkPerStep }

// schedule arranges for a group to be reconciled no later than due. A group has a single timer, which is cleared when
// it is reconciled, so a rule that is waiting for a deadline must call schedule on every reconcile.
func (s *scheduler) schedule(g *group, due time.Time) {
	if !g.timer.armed || due.Before(g.timer.due) {
		g.timer = groupTimer{armed: true, due: due}
		s.timers.Add(due.Sub(s.origin), g)
	}
}

// nextDue returns when the first timer expires, and reports false if there is none.
func (s *scheduler) nextDue() (time.Time, bool) {
	due, _, ok := s.timers.Peek()
	return s.origin.Add(due), ok
}

// popDue returns the next group that is due, and disarms its timer. It returns nil if there is none.
func (s *scheduler) popDue(now time.Time) *group {
	for {
		due, g, ok := s.timers.Peek()
		if !ok || due > now.Sub(s.origin) {
			return nil
		}
		s.timers.Pop()
		if g.timer.armed && !now.Before(g.timer.due) {
			g.timer = groupTimer{}
			return g
		}
	}
}

// elapsedOrSchedule reports whether d has passed since the given time. If not, it schedules the group for that
// deadline.
func (s *scheduler) elapsedOrSchedule(g *group, since time.Time, d time.Duration) bool {
	deadline := since.Add(d)
	if s.now.Before(deadline) {
		s.schedule(g, deadline)
		return false
	}
	return true
}

// SPDX-License-Identifier: Apache-2.0

package election

import (
	"time"

	"github.com/heraldlb/herald/internal/core/pace"
)

// The work in one step is limited, so that heartbeats go out on time however many groups there are. It is counted in
// units of looking at one node for one group, not in time, so that simulations are repeatable.
const (
	// maxWorkPerStep takes about 10 ms.
	maxWorkPerStep   = 15_000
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

	// timers has the groups by when they are due, counted from origin. An entry is obsolete if the group's own timer
	// says otherwise.
	timers pace.TimerHeap[*group]
	origin time.Time

	// sweepNow asks for a sweep in this step. sweepLazily asks for one when the last is over, at sweepEnd.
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

// requestSweep is for a change of this node, or of a node that it monitors.
func (s *scheduler) requestSweep() { s.sweepNow = true }

// requestLazySweep is for a change of any other node. In a large cluster, some node changes all the time.
func (s *scheduler) requestLazySweep() { s.sweepLazily = true }

// exhausted reports whether this step has done all the work that it may do, so that groups may still be due.
func (s *scheduler) exhausted() bool { return s.work >= maxWorkPerStep }

// schedule makes a group due at a time, unless it is due earlier. Reconciling a group disarms its timer, so the rules
// schedule it again each time for what they still wait for.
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

// elapsedOrSchedule reports whether a duration has passed since a time. If it has not, it schedules a group for when it has.
func (s *scheduler) elapsedOrSchedule(g *group, since time.Time, d time.Duration) bool {
	deadline := since.Add(d)
	if s.now.Before(deadline) {
		s.schedule(g, deadline)
		return false
	}
	return true
}

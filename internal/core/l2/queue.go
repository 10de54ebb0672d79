// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/pace"
)

// queue has the targets of one protocol, in the order in which they send. Each protocol has its own, because it has its
// own budget.
//
// A node may have thousands of VIPs, and nearly all of them only wait for their next refresh. Those rest, and cost
// nothing until they are due:
//
//	           a burst or a probe starts, or another host claims the VIP
//	resting ───────────────────────────────────────────────────────────> active
//	        <───────────────────────────────────────────────────────────
//	                              all of that is over
type queue struct {
	active []*target
	cursor int // index in active at which Tick continues

	// resting orders the other targets by their due times, as offsets from origin. A target that stops resting leaves
	// its entry behind.
	resting pace.TimerHeap[*target]
	origin  time.Time
}

// rest queues the next refresh of a target, if it has one.
func (q *queue) rest(t *target) {
	t.isActive = false
	if t.due.IsZero() {
		return
	}
	if q.origin.IsZero() {
		q.origin = t.due
	}
	q.resting.Add(t.due.Sub(q.origin), t)
}

// firstResting returns the resting target with the earliest refresh, or nil.
func (q *queue) firstResting() *target {
	for {
		due, t, ok := q.resting.Peek()
		if !ok {
			return nil
		}
		if !t.isActive && !t.removed && t.due.Sub(q.origin) == due {
			return t
		}
		q.resting.Pop()
	}
}

// queueFor returns the queue of the protocol that resolves an IP.
func (m *Machine) queueFor(ip netip.Addr) *queue {
	if ip.Is4() {
		return &m.arpQueue
	}
	return &m.ndpQueue
}

// activeTargets yields the active targets of both protocols.
func (m *Machine) activeTargets(yield func(*target) bool) {
	for _, active := range [][]*target{m.arpQueue.active, m.ndpQueue.active} {
		for _, t := range active {
			if !yield(t) {
				return
			}
		}
	}
}

// activate makes Tick visit a target, until it can rest again.
func (m *Machine) activate(t *target) {
	if !t.isActive {
		t.isActive = true
		q := m.queueFor(t.IP)
		q.active = append(q.active, t)
	}
}

// canRest reports whether a target has nothing to send but refreshes.
func (m *Machine) canRest(t *target) bool {
	if t.isProxy() {
		return t.due.IsZero()
	}
	return m.priority(t) == refreshPriority && !t.rival.exists()
}

// pruneActive drops the active targets that were removed, and lets those rest that can.
func (m *Machine) pruneActive(q *queue) {
	kept := q.active[:0]
	cursor := q.cursor
	for i, t := range q.active {
		if !t.removed && !m.canRest(t) {
			kept = append(kept, t)
			continue
		}
		if !t.removed {
			q.rest(t)
		}
		if i < cursor {
			q.cursor--
		}
	}
	clear(q.active[len(kept):])
	q.active = kept
}

// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
)

// HandoffGateLimit is the longest time that a route waits for connection handoff. It exceeds the time that a speaker
// usually waits for the others at its start.
const HandoffGateLimit = 5 * time.Second

// HandoffGate holds back the route to a VIP until this node takes part in its connection handoff. A new route makes
// routers hash anew. Without its rules, the node would reset the connections that it gets from the other nodes.
//
// A route that has passed is never held back again. The zero value is ready to use.
type HandoffGate struct {
	// waitingSince has each VIP of the last Step, with the time since when it waits, or the zero time if it has passed.
	waitingSince map[netip.Addr]time.Time
	firstStep    time.Time
}

// Step returns those of the desired announcements that are due, and the time until the next one is at the latest. That
// time is 0 if all are due. ready is handoffchain.Ready.Announceable. Step does not modify its arguments.
func (g *HandoffGate) Step(
	desired []announce.Announcement, ready map[netip.Addr]bool, now time.Time,
) (due []announce.Announcement, next time.Duration) {
	before := g.waitingSince
	if before == nil {
		g.firstStep = now
	}
	g.waitingSince = make(map[netip.Addr]time.Time, len(desired))
	for _, a := range desired {
		since, known := before[a.Address]
		if !known {
			since = now
		}
		remaining := since.Add(HandoffGateLimit).Sub(now)
		if ready[a.Address] || remaining <= 0 {
			g.waitingSince[a.Address] = time.Time{}
			due = append(due, a)
			continue
		}
		g.waitingSince[a.Address] = since
		if next == 0 || remaining < next {
			next = remaining
		}
	}
	return due, next
}

// Starting reports whether a route of the first Step still waits. No session should start until then: a router with
// graceful restart would drop the routes that it has kept from the last speaker.
func (g *HandoffGate) Starting() bool {
	for _, since := range g.waitingSince { // in any order
		if since.Equal(g.firstStep) {
			return true
		}
	}
	return false
}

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

// HandoffGate delays the route to a VIP until this node has its connection handoff rules for that VIP. A new route
// makes routers rehash, so some established connections move to this node. Without the rules, it would reset them
// instead of forwarding them to their original nodes.
//
// Once a route has passed the gate, it is not held back again as long as it stays desired. The zero value is ready to
// use.
type HandoffGate struct {
	// waitingSince maps each VIP of the last Step to when it started waiting, or to the zero time if it has passed.
	waitingSince map[netip.Addr]time.Time
	firstStep    time.Time
}

// Step returns the announcements that may be advertised now, and the time until the next waiting one times out, or 0 if
// none is waiting. ready has the VIPs for which handoff is set up, and the other nodes have had time to learn that
// (handoffchain.Ready.Announceable). Step does not modify its arguments.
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

// Starting reports whether any route from the first Step is still waiting. No session should start while one is: a
// router with graceful restart would drop the copy of that route that it has kept from the previous speaker.
func (g *HandoffGate) Starting() bool {
	for _, since := range g.waitingSince { // in any order
		if since.Equal(g.firstStep) {
			return true
		}
	}
	return false
}

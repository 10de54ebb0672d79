// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"net/netip"
	"time"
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
	// desired and due are the argument and the result of the last Step.
	desired, due VIPs
	// waitingSince maps each desired VIP that is not due to when it started waiting. It is nil before the first Step.
	waitingSince map[netip.Addr]time.Time
	firstStep    time.Time
}

// Step returns the VIPs that may be advertised now, and the time until the next waiting one times out, or 0 if
// none is waiting. ready has the VIPs for which handoff is set up, and the other nodes have had time to learn that
// (handoffchain.Ready.Announceable). Step does not modify its arguments.
func (g *HandoffGate) Step(desired VIPs, ready map[netip.Addr]bool, now time.Time) (due VIPs, next time.Duration) {
	waiting := g.waitingSince
	if waiting == nil {
		g.firstStep = now
		waiting = map[netip.Addr]time.Time{}
	}
	changes := map[netip.Addr]*VIP{}
	for c := range desired.Since(g.desired) {
		switch {
		case c.Before == nil:
			waiting[c.Key] = now
		case g.due.Get(c.Key) != nil:
			changes[c.Key] = c.After
		case c.After == nil:
			delete(waiting, c.Key)
		}
	}
	g.waitingSince = map[netip.Addr]time.Time{}
	for ip, since := range waiting { // in any order
		remaining := since.Add(HandoffGateLimit).Sub(now)
		if ready[ip] || remaining <= 0 {
			changes[ip] = desired.Get(ip)
			continue
		}
		g.waitingSince[ip] = since
		if next == 0 || remaining < next {
			next = remaining
		}
	}
	g.desired = desired
	g.due = g.due.WithAll(changes)
	return g.due, next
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

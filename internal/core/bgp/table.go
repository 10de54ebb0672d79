// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
)

// adjRIBOut is the Adj-RIB-Out of a session (RFC 4271, section 3.2). It turns the difference between the desired routes
// and those that were sent into UPDATE messages.
type adjRIBOut struct {
	desired, sent countedRoutes
	hops          []familyHop // one per family of the session; empty until it is established
	endOfRIBDue   bool        // the initial routes have not been sent yet
}

// countedRoutes are routes, and their number in each model.Family.
type countedRoutes struct {
	routes Routes
	counts [2]int
}

// familyHop is the next hop for the routes of an address family.
type familyHop struct {
	family             model.Family
	nextHop, linkLocal netip.Addr // as in Update
	negotiated         bool       // the router has the family in its OPEN, too
	problem            string     // why routes of the family cannot be sent; empty if they can
}

// usable reports whether routes of the family can be sent.
func (h *familyHop) usable() bool { return h.problem == "" }

// set replaces the desired routes.
func (t *adjRIBOut) set(routes Routes) {
	for c := range routes.Since(t.desired.routes) {
		family := model.FamilyOf(c.Key.Addr())
		if c.Before == nil {
			t.desired.counts[family]++
		} else if c.After == nil {
			t.desired.counts[family]--
		}
	}
	t.desired.routes = routes
}

// open allows routes to be sent. Call it when the session is established.
func (t *adjRIBOut) open(hops []familyHop) {
	t.hops = hops
	t.endOfRIBDue = true
}

// setHops replaces the next hops. It returns messages that announce the routes of a family whose next hop has changed,
// and withdraw those of a family that has lost it.
func (t *adjRIBOut) setHops(hops []familyHop) (out []Message) {
	for i, hop := range hops {
		previous := t.hops[i]
		switch {
		case hop == previous:
		case hop.usable():
			out = append(out, hop.announcements(hop.filter(t.sent.routes))...)
		case previous.usable():
			withdrawn, _ := hop.diff(t.sent.routes, Routes{})
			out = append(out, hop.withdrawal(withdrawn)...)
		}
	}
	t.hops = hops
	return out
}

// filter returns the routes of the family.
func (h *familyHop) filter(routes Routes) []*Route {
	_, all := h.diff(Routes{}, routes)
	return all
}

// count returns the number of prefixes that are advertised to the router.
func (t *adjRIBOut) count() (n int) {
	for _, hop := range t.hops {
		if hop.usable() {
			n += t.sent.counts[hop.family]
		}
	}
	return n
}

// notice says which desired routes cannot be sent, and why. It is empty if all can.
func (t *adjRIBOut) notice() string {
	var texts []string
	for _, hop := range t.hops {
		if !hop.usable() && t.desired.counts[hop.family] > 0 {
			texts = append(texts, hop.problem)
		}
	}
	return strings.Join(texts, "; ")
}

// refresh returns the response to a ROUTE-REFRESH: all advertised routes of the family, and End-of-RIB.
func (t *adjRIBOut) refresh(f model.Family) []Message {
	for _, hop := range t.hops {
		if hop.family == f && hop.usable() {
			return append(hop.announcements(hop.filter(t.sent.routes)), hop.endOfRIB())
		}
	}
	return nil
}

// changes returns the messages that bring the router to the desired routes, and records those as sent. Each family has
// its withdrawals, then its announcements, and the first time End-of-RIB.
func (t *adjRIBOut) changes() []Message {
	if len(t.hops) == 0 {
		return nil
	}
	var out []Message
	for _, hop := range t.hops {
		if hop.usable() {
			withdrawn, updated := hop.diff(t.sent.routes, t.desired.routes)
			out = append(out, hop.withdrawal(withdrawn)...)
			out = append(out, hop.announcements(updated)...)
		}
		// A restarting router waits for End-of-RIB even if the family has no next hop.
		if t.endOfRIBDue && hop.negotiated {
			out = append(out, hop.endOfRIB())
		}
	}
	t.sent = t.desired
	t.endOfRIBDue = false
	return out
}

// endOfRIB returns the End-of-RIB marker of the family (RFC 4724, section 2).
func (h *familyHop) endOfRIB() Message { return Update{Family: h.family} }

// withdrawal returns the message that withdraws the prefixes, or no message if there are none. An Update without a
// NextHop is a withdrawal.
func (h *familyHop) withdrawal(prefixes []netip.Prefix) []Message {
	if len(prefixes) == 0 {
		return nil
	}
	return []Message{Update{Family: h.family, Prefixes: prefixes}}
}

// announcements returns one message for each group of routes with the same attributes.
func (h *familyHop) announcements(routes []*Route) []Message {
	byAttributes := func(a, b *Route) int { return a.Attributes.compare(b.Attributes) }
	routes = slices.SortedStableFunc(slices.Values(routes), byAttributes)
	var out []Message
	for i := 0; i < len(routes); {
		u := Update{Attributes: routes[i].Attributes, Family: h.family, NextHop: h.nextHop, LinkLocal: h.linkLocal}
		for ; i < len(routes) && routes[i].Equal(u.Attributes); i++ {
			u.Prefixes = append(u.Prefixes, routes[i].Prefix)
		}
		out = append(out, u)
	}
	return out
}

// diff returns the prefixes of the family that are gone, and its routes that are new or changed.
func (h *familyHop) diff(before, after Routes) (withdrawn []netip.Prefix, updated []*Route) {
	for c := range after.Since(before) {
		switch {
		case model.FamilyOf(c.Key.Addr()) != h.family:
		case c.After == nil:
			withdrawn = append(withdrawn, c.Key)
		case c.Before == nil || !c.Before.Equal(c.After.Attributes):
			updated = append(updated, c.After)
		}
	}
	return withdrawn, updated
}

// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"net/netip"
	"slices"
	"sort"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
)

// table compares the wanted routes with those that the router has. Both are sorted by prefix, so those of IPv4 come first.
type table struct {
	wanted, sent []Route
	hops         []familyHop // none until routes may be sent
	dirty        bool        // wanted may differ from sent
	fresh        bool        // nothing has been sent yet
}

// familyHop is the next hop for the routes of a family.
type familyHop struct {
	family             model.Family
	nextHop, linkLocal netip.Addr
	// problem says why routes of the family cannot be sent; empty: they can.
	problem string
}

// open is called when routes may be sent.
func (t *table) open(hops []familyHop) { t.hops, t.dirty, t.fresh = hops, true, true }

// setHops replaces the next hops, and returns the messages that tell the router.
func (t *table) setHops(hops []familyHop) (out []Message) {
	for i, x := range hops {
		switch old := t.hops[i]; {
		case x == old:
		case x.problem == "":
			out = append(out, x.announcements(x.of(t.sent))...)
		case old.problem == "":
			if gone, _ := diff(x.of(t.sent), nil); len(gone) > 0 {
				out = append(out, Update{Family: x.family, Prefixes: gone})
			}
		}
	}
	t.hops = hops
	return out
}

// of returns those routes that are of the family.
func (x *familyHop) of(routes []Route) []Route {
	six := sort.Search(len(routes), func(i int) bool { return routes[i].Prefix.Addr().Is6() })
	if x.family == model.IPv4 {
		return routes[:six]
	}
	return routes[six:]
}

// count returns how many prefixes the router has.
func (t *table) count() (n int) {
	for _, x := range t.hops {
		if x.problem == "" {
			n += len(x.of(t.sent))
		}
	}
	return n
}

// notice says which wanted routes cannot be sent, and why.
func (t *table) notice() string {
	var texts []string
	for _, x := range t.hops {
		if x.problem != "" && len(x.of(t.wanted)) > 0 {
			texts = append(texts, x.problem)
		}
	}
	return strings.Join(texts, "; ")
}

// refresh returns messages that repeat what the router has of a family.
func (t *table) refresh(f model.Family) []Message {
	for _, x := range t.hops {
		if x.family == f && x.problem == "" {
			return append(x.announcements(x.of(t.sent)), Update{Family: f})
		}
	}
	return nil
}

// changes returns messages that bring the router's routes to the wanted ones, and
// records them as sent: for each family withdrawals, announcements, and End-of-RIB after
// the first ones.
func (t *table) changes() []Message {
	if len(t.hops) == 0 || !t.dirty {
		return nil
	}
	var out []Message
	for _, x := range t.hops {
		if x.problem != "" {
			continue
		}
		gone, news := diff(x.of(t.sent), x.of(t.wanted))
		if len(gone) > 0 {
			out = append(out, Update{Family: x.family, Prefixes: gone})
		}
		out = append(out, x.announcements(news)...)
		if t.fresh {
			out = append(out, Update{Family: x.family})
		}
	}
	t.sent, t.dirty, t.fresh = t.wanted, false, false
	return out
}

// announcements returns a message for each group of routes with the same attributes.
func (x *familyHop) announcements(routes []Route) []Message {
	routes = slices.SortedStableFunc(slices.Values(routes), func(a, b Route) int { return a.Attributes.compare(b.Attributes) })
	var out []Message
	for i := 0; i < len(routes); {
		u := Update{Attributes: routes[i].Attributes, Family: x.family, NextHop: x.nextHop, LinkLocal: x.linkLocal}
		for ; i < len(routes) && routes[i].Equal(u.Attributes); i++ {
			u.Prefixes = append(u.Prefixes, routes[i].Prefix)
		}
		out = append(out, u)
	}
	return out
}

// diff compares two lists of routes, both sorted by prefix. It returns the
// prefixes that are gone, and the routes that are new or changed.
func diff(before, after []Route) (gone []netip.Prefix, news []Route) {
	i := 0
	for _, r := range after {
		for i < len(before) && before[i].Prefix.Compare(r.Prefix) < 0 {
			gone = append(gone, before[i].Prefix)
			i++
		}
		if i < len(before) && before[i].Prefix == r.Prefix {
			if !before[i].Equal(r.Attributes) {
				news = append(news, r)
			}
			i++
			continue
		}
		news = append(news, r)
	}
	for ; i < len(before); i++ {
		gone = append(gone, before[i].Prefix)
	}
	return gone, news
}

// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/claims"
	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/ownership"
	"github.com/heraldlb/herald/internal/driver/links"
)

// usable returns the links that can answer when they are up: those that speak ARP and NDP over Ethernet, and are not excluded. A veth
// without an address leads to a Pod, unless it is known: an advertisement names it, or it had an address before.
func usable(all []links.Link, excluded Exclusions, known []string) []ownership.Link {
	var out []ownership.Link
	for _, l := range all {
		addrs := slices.SortedStableFunc(slices.Values(l.Addrs), func(a, b netip.Prefix) int { return cmp.Compare(worth(b), worth(a)) })
		addressed := len(addrs) > 0 && addrs[0].Addr().IsGlobalUnicast()
		if l.MAC.IsUnicast() && !l.Silent && !excluded.match(l.Name) && (addressed || !l.Veth || slices.Contains(known, l.Name)) {
			out = append(out, ownership.Link{Link: claims.Link{Name: l.Name, MAC: l.MAC, Up: l.Up, Addrs: addrs}, Index: l.Index, Gateway: l.Gateway})
		}
	}
	// Of very many links, and of very many addresses, only the first ones count.
	slices.SortStableFunc(out, func(a, b ownership.Link) int { return cmp.Compare(min(len(b.Addrs), 1), min(len(a.Addrs), 1)) })
	return out
}

// worth says how much an address tells about the network of its link.
func worth(p netip.Prefix) int {
	switch {
	case !p.Addr().IsGlobalUnicast():
		return 0
	case p.IsSingleIP():
		return 1
	}
	return 2
}

// named returns the interfaces of a node that advertisements name, sorted.
func named(groups []announce.Group, node lb.NodeName) (names []string) {
	for g := range groups {
		for i := range groups[g].Addresses {
			c, _ := groups[g].CandidateFor(i, node)
			for _, name := range c.Interfaces {
				if at, known := slices.BinarySearch(names, name); !known {
					names = slices.Insert(names, at, name)
				}
			}
		}
	}
	return names
}

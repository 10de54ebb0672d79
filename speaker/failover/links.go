// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/driver/netlink"
)

// usable returns the links that can answer when they are up: those that speak ARP and NDP over Ethernet, and are not excluded. A veth
// without an address leads to a Pod, unless it is known: an advertisement names it, or it is among the links used so far.
//
// Of very many links, and of very many addresses, only the first ones count. So those come first that matter already, and a network
// gets one address.
func usable(all []netlink.Interface, excluded Exclusions, named []string, used []replication.Interface, speaker netip.Addr) []election.Interface {
	var out []election.Interface
	ranks := map[string]int{}
	for _, l := range all {
		before := slices.IndexFunc(used, func(u replication.Interface) bool { return u.Name == l.Name })
		worth := func(p netip.Prefix) int {
			return rank(p.Addr() == speaker, p.Addr().IsGlobalUnicast(), !p.IsSingleIP(), before >= 0 && slices.Contains(used[before].Addrs, p))
		}
		addrs := slices.SortedStableFunc(slices.Values(l.Addrs), func(a, b netip.Prefix) int { return cmp.Compare(worth(b), worth(a)) })
		networks := map[netip.Prefix]int{}
		addrs = slices.DeleteFunc(addrs, func(p netip.Prefix) bool { networks[p.Masked()]++; return networks[p.Masked()] > 1 })
		addressed, isNamed := slices.ContainsFunc(addrs, func(p netip.Prefix) bool { return p.Addr().IsGlobalUnicast() }), slices.Contains(named, l.Name)
		if l.MAC.IsUnicast() && !l.NoARP && !excluded.match(l.Name) && (addressed || !l.Veth || isNamed || before >= 0) {
			out = append(out, election.Interface{Interface: replication.Interface{Name: l.Name, MAC: l.MAC, Up: l.Up, Addrs: addrs}, Index: l.Index, Gateway: l.Gateway})
			ranks[l.Name] = rank(addressed && addrs[0].Addr() == speaker, isNamed, l.Gateway.IsValid(), addressed, before >= 0)
		}
	}
	slices.SortStableFunc(out, func(a, b election.Interface) int { return cmp.Compare(ranks[b.Name], ranks[a.Name]) })
	return out
}

// rank makes a number of some merits, of which each one outweighs all later ones.
func rank(merits ...bool) (n int) {
	for _, has := range merits {
		if n *= 2; has {
			n++
		}
	}
	return n
}

// named returns the interfaces of a node that advertisements name, sorted.
func named(groups []announce.Group, node model.NodeName) (names []string) {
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

// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// contradicts returns the first of the accepted advertisements whose localPref is another
// one than that of a, although one node would send the same prefix to the same peer
// for both. Advertisements with serviceSelectors do not count: else a user could make one
// invalid by a label on a Service. If two of them select the same Service, it gets the
// higher localPref.
func contradicts(s *model.Snapshot, accepted []model.BGPAdvertisement, a *model.BGPAdvertisement) *model.BGPAdvertisement {
	for i := range accepted {
		o := &accepted[i]
		if o.LocalPref != a.LocalPref && len(o.ServiceSelectors)+len(a.ServiceSelectors) == 0 && sharePath(s, o, a) && sharePrefix(s.Pools, o, a) {
			return o
		}
	}
	return nil
}

// sharePath reports whether a node has a session with a peer that both use.
func sharePath(s *model.Snapshot, a, b *model.BGPAdvertisement) bool {
	for i := range s.Peers {
		p := &s.Peers[i]
		if !usesPeer(a, p.Name) || !usesPeer(b, p.Name) {
			continue
		}
		for _, n := range s.Nodes {
			if (len(p.NodeSelectors) == 0 || model.MatchesAny(p.NodeSelectors, n.Labels)) && a.SelectsNode(n.Labels) && b.SelectsNode(n.Labels) {
				return true
			}
		}
	}
	return false
}

func usesPeer(a *model.BGPAdvertisement, name string) bool {
	return len(a.Peers) == 0 || slices.Contains(a.Peers, name)
}

// sharePrefix reports whether both advertisements can announce the same prefix.
func sharePrefix(pools []model.Pool, a, b *model.BGPAdvertisement) bool {
	have := ends(pools, a)
	for p := range ends(pools, b) {
		if have[p] {
			return true
		}
	}
	return false
}

// ends returns the prefixes at both ends of the ranges that an advertisement selects.
// Pools are disjoint, so a prefix that reaches into two ranges is at an end of both.
func ends(pools []model.Pool, a *model.BGPAdvertisement) map[netip.Prefix]bool {
	out := map[netip.Prefix]bool{}
	for i := range pools {
		if !a.SelectsPool(pools[i].Name) {
			continue
		}
		for _, r := range pools[i].Ranges {
			bits := a.AggregationLength
			if model.FamilyOf(r.From) == model.IPv6 {
				bits = a.AggregationLengthV6
			}
			out[netip.PrefixFrom(r.From, bits).Masked()] = true
			out[netip.PrefixFrom(r.To, bits).Masked()] = true
		}
	}
	return out
}

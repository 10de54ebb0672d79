// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/internal/core/model"
)

// conflictingLocalPref returns the first advertisement in accepted that would make a node send the same prefix to the
// same peer as ad does, but with a different localPref. It returns nil if there is none.
//
// Advertisements with serviceSelectors are ignored, because they are the usual way to prefer some Services.
func conflictingLocalPref(
	s *model.Snapshot, accepted []model.BGPAdvertisement, ad *model.BGPAdvertisement,
) *model.BGPAdvertisement {
	for i := range accepted {
		other := &accepted[i]
		if other.LocalPref == ad.LocalPref || len(other.ServiceSelectors)+len(ad.ServiceSelectors) > 0 {
			continue
		}
		if shareSession(s, other, ad) && sharePrefix(s.Pools, other, ad) {
			return other
		}
	}
	return nil
}

// shareSession reports whether both advertisements apply to one pair of node and peer.
func shareSession(s *model.Snapshot, a, b *model.BGPAdvertisement) bool {
	for i := range s.Peers {
		p := &s.Peers[i]
		if !usesPeer(a, p.Name) || !usesPeer(b, p.Name) {
			continue
		}
		for _, n := range s.Nodes {
			hasSession := len(p.NodeSelectors) == 0 || model.MatchesAny(p.NodeSelectors, n.Labels)
			if hasSession && a.SelectsNode(n.Labels) && b.SelectsNode(n.Labels) {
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
	return edgePrefixes(pools, a).Intersection(edgePrefixes(pools, b)).Len() > 0
}

// edgePrefixes returns the aggregates of the first and last IP of each range that an advertisement selects. These are
// sufficient to find a common prefix: ranges are disjoint, so an aggregate that spans two of them contains an end of
// each.
func edgePrefixes(pools []model.Pool, a *model.BGPAdvertisement) sets.Set[netip.Prefix] {
	out := sets.New[netip.Prefix]()
	for i := range pools {
		if !a.SelectsPool(pools[i].Name) {
			continue
		}
		for _, r := range pools[i].Ranges {
			bits := a.AggregationLength
			if model.FamilyOf(r.From) == model.IPv6 {
				bits = a.AggregationLengthV6
			}
			out.Insert(netip.PrefixFrom(r.From, bits).Masked())
			out.Insert(netip.PrefixFrom(r.To, bits).Masked())
		}
	}
	return out
}

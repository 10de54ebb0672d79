// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/sorted"
)

// CompareAnnouncement orders advertisements by how they announce an IP. It returns 0 if they differ
// only in their names, and in the pools and Services that they select.
//
// Services may share an IP only if it is announced identically for all of them, so every other
// field must be compared here.
func (a *L2Advertisement) CompareAnnouncement(b *L2Advertisement) int {
	return cmp.Or(
		slices.CompareFunc(a.NodeSelectors, b.NodeSelectors, compareSelectors),
		slices.Compare(a.Interfaces, b.Interfaces),
		slices.CompareFunc(a.Preferred, b.Preferred, comparePreferences),
		slices.CompareFunc(a.Gateways[:], b.Gateways[:], netip.Addr.Compare),
	)
}

// CompareAnnouncement is L2Advertisement.CompareAnnouncement for BGP. It ignores Unaggregated, which follows from the
// selected pools.
func (a *BGPAdvertisement) CompareAnnouncement(b *BGPAdvertisement) int {
	return cmp.Or(
		slices.CompareFunc(a.NodeSelectors, b.NodeSelectors, compareSelectors),
		cmp.Compare(a.AggregationLength, b.AggregationLength),
		cmp.Compare(a.AggregationLengthV6, b.AggregationLengthV6),
		cmp.Compare(a.LocalPref, b.LocalPref),
		cmp.Compare(a.Prepend, b.Prepend),
		cmp.Compare(a.MED, b.MED),
		slices.Compare(a.Communities, b.Communities),
		slices.CompareFunc(a.LargeCommunities, b.LargeCommunities, LargeCommunity.Compare),
		slices.Compare(a.Peers, b.Peers),
		sorted.CompareBools(a.WeightByEndpoints, b.WeightByEndpoints),
	)
}

func compareSelectors(a, b Selector) int {
	return slices.CompareFunc(a.Requirements, b.Requirements, compareRequirements)
}

func compareRequirements(a, b Requirement) int {
	return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Op, b.Op), slices.Compare(a.Values, b.Values))
}

func comparePreferences(a, b Preference) int {
	return cmp.Or(cmp.Compare(a.Weight, b.Weight), compareSelectors(a.Selector, b.Selector))
}

// Compare orders large communities numerically.
func (c LargeCommunity) Compare(o LargeCommunity) int {
	return cmp.Or(cmp.Compare(c.Global, o.Global), cmp.Compare(c.Local1, o.Local1), cmp.Compare(c.Local2, o.Local2))
}

// SPDX-License-Identifier: Apache-2.0

package model

import (
	"net/netip"
	"slices"
)

// Outermost returns the prefixes that lie within no other one, masked and sorted. It changes its argument.
func Outermost(all []netip.Prefix) (out []netip.Prefix) {
	for i := range all {
		all[i] = all[i].Masked()
	}
	slices.SortFunc(all, netip.Prefix.Compare)
	for _, p := range all {
		if len(out) == 0 || !out[len(out)-1].Overlaps(p) {
			out = append(out, p)
		}
	}
	return out
}

// AnyContains reports whether an IP is in one of the prefixes that Outermost has returned.
func AnyContains(outermost []netip.Prefix, ip netip.Addr) bool {
	i, found := slices.BinarySearchFunc(outermost, ip, func(p netip.Prefix, ip netip.Addr) int {
		return p.Addr().Compare(ip)
	})
	return found || (i > 0 && outermost[i-1].Contains(ip))
}

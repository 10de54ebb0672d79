// SPDX-License-Identifier: Apache-2.0

package handoffchain

import (
	"net/netip"
	"slices"
)

// MaxBounds is the most elements that a VIPSet has: enough for a node with 110 Pods, each of another dual-stack Service
// with externalTrafficPolicy Local. It is odd, so that a set which is cut off there has no upper end.
const MaxBounds = 511

// VIPSet is the set of VIPs whose handoff chains a node is a member of, because it may have connections to them. It is
// stored as the sorted bounds of half-open ranges: the first element begins a range, the second one is the first IP
// after it, and so on. With an odd number of elements, the last range has no end. IPv4 sorts before IPv6.
//
// A range also covers the IPs between VIPs, up to the next VIP that is not in the set. So the set of a node that
// announces everything has one element, and does not change when a Service is added.
type VIPSet []netip.Addr

// Contains reports whether a VIP is in the set.
func (s VIPSet) Contains(vip netip.Addr) bool {
	passed, isBound := slices.BinarySearchFunc(s, vip, netip.Addr.Compare)
	if isBound {
		passed++
	}
	return passed%2 == 1
}

// Valid reports whether the bounds are strictly ascending, and there are at most MaxBounds.
func (s VIPSet) Valid() bool {
	for i := 1; i < len(s); i++ {
		if !s[i-1].Less(s[i]) {
			return false
		}
	}
	return len(s) <= MaxBounds
}

// extend includes or excludes a VIP. It must be called in ascending order of VIPs. Once the set has MaxBounds elements,
// it contains all higher VIPs. That is the safe side: an unnecessary member only adds a hop, whereas a missing one
// breaks connections.
func (s VIPSet) extend(vip netip.Addr, included bool) VIPSet {
	inRange := len(s)%2 == 1
	if included == inRange || len(s) == MaxBounds {
		return s
	}
	return append(s, vip)
}

// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// Unsupported is a feature that this node's kernel lacks for one IP family. Plan omits its rules: all rules are written
// in one transaction, so a single rejected rule would disable the other features too.
type Unsupported struct {
	Feature model.Feature
	Family  model.Family
	// Cause is a human-readable description of what failed and what the kernel needs.
	Cause string
}

// Problem returns a message that tells the user what is disabled and how to fix it.
func (u Unsupported) Problem() string {
	return fmt.Sprintf("%s is disabled for %s: %s. Restart the speaker after updating the kernel",
		u.Feature, u.Family, u.Cause)
}

// AffectsNode reports whether a node with these interfaces uses the IP family at all.
func (u Unsupported) AffectsNode(interfaces []HostNIC) bool {
	ofFamily := func(p netip.Prefix) bool { return p.Addr().IsGlobalUnicast() && model.FamilyOf(p.Addr()) == u.Family }
	return slices.ContainsFunc(interfaces, func(i HostNIC) bool { return slices.ContainsFunc(i.Addrs, ofFamily) })
}

// supports reports whether the kernel and the data plane allow a feature for the family of an IP.
func (in *Inputs) supports(feature model.Feature, ip netip.Addr) bool {
	return in.supportsFamily(feature, model.FamilyOf(ip))
}

func (in *Inputs) supportsFamily(feature model.Feature, family model.Family) bool {
	if in.DataPlane.Prevents(feature) != "" {
		return false
	}
	return !slices.ContainsFunc(in.Unsupported, func(u Unsupported) bool {
		return u.Feature == feature && u.Family == family
	})
}

// Example returns each kind of rule that one feature has in one IP family, and no rule of another feature. A kernel
// that accepts them supports the feature.
func Example(feature model.Feature, family model.Family) Desired {
	var others []Unsupported
	for _, other := range model.Features() {
		if other != feature {
			others = append(others, Unsupported{Feature: other, Family: family})
		}
	}
	return planExample(family, others)
}

// planExample plans a fictitious node that uses every feature, with addresses from the family's documentation range.
func planExample(family model.Family, unsupported []Unsupported) Desired {
	subnet := netip.MustParsePrefix("192.0.2.0/24")
	if family == model.IPv6 {
		subnet = netip.MustParsePrefix("2001:db8::/64")
	}
	neighbour := subnet.Addr().Next()
	pod := neighbour.Next()
	owned := pod.Next()
	moved := owned.Next()
	nic := HostNIC{Index: 1, Addrs: []netip.Prefix{subnet}}
	near := []Member{{Hop: Hop{Interface: nic.Index, Addr: neighbour}}}
	ad := &model.L2Advertisement{}
	ad.Gateways[family] = neighbour
	in := &Inputs{
		Egress:          []EgressRequest{{VIP: owned, Pods: []netip.Addr{pod}}},
		ReturnPaths:     []ReturnPath{{VIP: owned, Advertisement: ad}},
		Advertised:      []netip.Addr{subnet.Addr().Prev()}, // only a VIP outside the subnet can loop
		Nodes:           []netip.Addr{neighbour},
		ClusterPrefixes: nic.Addrs,
		LoopGuard:       true,
		Unsupported:     unsupported,
	}
	in.ConnectionHandoff = in.supportsFamily(model.ConnectionHandoff, family)
	roles := []Role{
		{VIP: owned, Owner: true, Interfaces: []int{nic.Index}, After: near},
		{VIP: moved, Before: near},
		{VIP: moved.Next(), Before: near, RelayOnly: true, Unsettled: true},
	}
	desired, _ := Plan(in, roles, []HostNIC{nic}) // the gateway is in the subnet, so there is no problem
	return desired
}

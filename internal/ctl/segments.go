// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/sorted"
)

// inOtherNetwork reports whether the speakers rule out a candidate of a VIP group because of its subnets: another
// candidate is in the subnet of a VIP, and this one is not on that L2 segment. It applies the rule for subnets in
// docs/development/protocol.md to what the speakers report. segments has the result of segmentOf for each VIP.
func (v *View) inOtherNetwork(g *announce.Group, segments [][]string, node model.NodeName) bool {
	state := v.States[string(node)]
	if state == nil || state.Interfaces == nil {
		return false // nothing is known about its interfaces
	}
	for i, segment := range segments {
		// The rule does not apply if an L2Advertisement names the interfaces.
		if candidate, _ := g.CandidateFor(i, node); candidate.Interfaces != nil {
			continue
		}
		onSegment := slices.ContainsFunc(state.Subnets, func(s string) bool { return slices.Contains(segment, s) })
		if len(segment) > 0 && !onSegment {
			return true
		}
	}
	return false
}

// segmentOf returns the subnets that are known to be on the L2 segment of a group's VIP. It returns none if no
// candidate is in the VIP's subnet. The caller must hold v.servers.mu.
func (v *View) segmentOf(g *announce.Group, vip netip.Addr) []string {
	inSubnet := func(c announce.Candidate) bool { return AnyContains(v.SpeakerState(string(c.Node)).Subnets, vip) }
	if !slices.ContainsFunc(g.Candidates, inSubnet) {
		return nil
	}
	subnet := v.servers.narrowestSubnet(vip)
	if _, cached := v.servers.segments[subnet]; !cached {
		var segment []string
		for _, state := range v.States {
			segment = append(segment, subnetsBeside(state, vip)...)
		}
		v.servers.segments[subnet] = sorted.Set(segment)
	}
	return v.servers.segments[subnet]
}

// subnetsBeside returns the subnets of the VIP's family that a node has on the same interface as the VIP's subnet. For
// example, if eth0 has the default route, 10.0.1.0/24 and 10.0.2.0/24, it returns both for 10.0.1.5. Speakers report
// only which subnets are not on the default route's interface (SecondarySubnets), so each of those is assumed to have
// an interface to itself.
func subnetsBeside(state *v1beta1.ConfigurationStateStatus, vip netip.Addr) (subnets []string) {
	onDefaultInterface := AnyContains(state.Subnets, vip) && !AnyContains(state.SecondarySubnets, vip)
	for _, text := range state.Subnets {
		subnet, err := netip.ParsePrefix(text)
		if err != nil || subnet.Addr().Is4() != vip.Is4() {
			continue
		}
		sharesInterface := onDefaultInterface && !slices.Contains(state.SecondarySubnets, text)
		if sharesInterface || subnet.Contains(vip) {
			subnets = append(subnets, text)
		}
	}
	return subnets
}

// AnyContains reports whether one of the CIDRs contains an IP. Invalid CIDRs contain nothing.
func AnyContains(cidrs []string, ip netip.Addr) bool {
	return slices.ContainsFunc(cidrs, func(cidr string) bool {
		prefix, err := netip.ParsePrefix(cidr)
		return err == nil && prefix.Contains(ip)
	})
}

// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/sorted"
)

// segmentIndex applies the election's rule for subnets (docs/development/protocol.md, section 6.3) to what the speakers
// report: if a candidate is in a VIP's subnet, the nodes outside that L2 segment never answer for the VIP. As in the
// election, failed interfaces and stopped speakers count too.
type segmentIndex struct {
	speakers map[model.NodeName]*Speaker
	// nodesIn lists the nodes that have an interface in each subnet, in no particular order.
	nodesIn map[netip.Prefix][]model.NodeName
	// lengths are the distinct lengths of those subnets, in ascending order.
	lengths []int
	// segments caches the results of segmentOf, by narrowestSubnet.
	segments map[netip.Prefix]*segment
}

// segment is the L2 segment of a VIP.
type segment struct {
	// inSubnet are the nodes that have an interface in the VIP's subnet, in no particular order.
	inSubnet []model.NodeName
	// attached has these nodes, and those that share another subnet with such an interface.
	attached map[model.NodeName]bool
}

func newSegmentIndex(reports *Reports) *segmentIndex {
	x := &segmentIndex{
		speakers: map[model.NodeName]*Speaker{},
		nodesIn:  map[netip.Prefix][]model.NodeName{},
		segments: map[netip.Prefix]*segment{},
	}
	maps.Copy(x.speakers, reports.stopped)
	maps.Copy(x.speakers, reports.Speakers)
	for node, speaker := range x.speakers { // iteration order does not affect the result
		for _, subnet := range speaker.allSubnets() {
			x.nodesIn[subnet] = append(x.nodesIn[subnet], node)
			x.lengths = append(x.lengths, subnet.Bits())
		}
	}
	x.lengths = sorted.Set(x.lengths)
	return x
}

// NarrowestSubnet returns the narrowest subnet of any node that contains an IP, or the zero Prefix. Subnets nest, so
// IPs with the same result are in the same subnets on every node.
func (r *Outcomes) NarrowestSubnet(ip netip.Addr) netip.Prefix { return r.segments.narrowestSubnet(ip) }

func (x *segmentIndex) narrowestSubnet(ip netip.Addr) netip.Prefix {
	for _, length := range slices.Backward(x.lengths) {
		if subnet, err := ip.Prefix(length); err == nil && x.nodesIn[subnet] != nil {
			return subnet
		}
	}
	return netip.Prefix{}
}

// segmentOf returns the segment of a VIP. It is empty if no node is in the VIP's subnet.
func (x *segmentIndex) segmentOf(vip netip.Addr) *segment {
	key := x.narrowestSubnet(vip)
	if cached := x.segments[key]; cached != nil {
		return cached
	}
	s := &segment{attached: map[model.NodeName]bool{}}
	subnets := map[netip.Prefix]bool{}
	for node, speaker := range x.speakers { // iteration order does not affect the result
		beside := speaker.subnetsBeside(vip)
		if len(beside) > 0 {
			s.inSubnet = append(s.inSubnet, node)
		}
		for _, subnet := range beside {
			subnets[subnet] = true
		}
	}
	for subnet := range subnets {
		for _, node := range x.nodesIn[subnet] {
			s.attached[node] = true
		}
	}
	x.segments[key] = s
	return s
}

// requiredSegments returns, for each VIP of a group, the segment on which its owner must be. An entry is nil if no
// candidate is in the VIP's subnet, so that any of them may answer.
func (x *segmentIndex) requiredSegments(g *Group) []*segment {
	isCandidate := func(node model.NodeName) bool {
		_, ok := g.Candidate(node)
		return ok
	}
	required := make([]*segment, len(g.Addresses))
	for i, vip := range g.Addresses {
		if s := x.segmentOf(vip); slices.ContainsFunc(s.inSubnet, isCandidate) {
			required[i] = s
		}
	}
	return required
}

// allSubnets returns the subnets of the node's interfaces, including those that have failed.
func (s *Speaker) allSubnets() []netip.Prefix {
	subnets := slices.Clone(s.Subnets)
	for _, cidr := range slices.Sorted(maps.Keys(s.DownSubnets)) {
		if subnet, err := netip.ParsePrefix(cidr); err == nil {
			subnets = append(subnets, subnet)
		}
	}
	return subnets
}

// subnetsBeside returns the subnets of the VIP's family that the node has on the same interface as the VIP's subnet.
// For example, if eth0 has the default route, 10.0.1.0/24 and 10.0.2.0/24, it returns both for 10.0.1.5. Speakers
// report only which subnets are not on the default route's interface, so each of those is assumed to have an interface
// to itself.
func (s *Speaker) subnetsBeside(vip netip.Addr) []netip.Prefix {
	onDefaultInterface := func(subnet netip.Prefix) bool {
		return slices.Contains(s.Subnets, subnet) && !slices.Contains(s.SecondarySubnets, subnet)
	}
	vipIsOnDefault := anyContains(s.Subnets, vip) && !anyContains(s.SecondarySubnets, vip)
	return slices.DeleteFunc(s.allSubnets(), func(subnet netip.Prefix) bool {
		sameFamily := subnet.Addr().Is4() == vip.Is4()
		sharesInterface := vipIsOnDefault && sameFamily && onDefaultInterface(subnet)
		return !sharesInterface && !subnet.Contains(vip)
	})
}

// anyContains reports whether one of the subnets, which may be in any order, contains an IP.
func anyContains(subnets []netip.Prefix, ip netip.Addr) bool {
	return slices.ContainsFunc(subnets, func(subnet netip.Prefix) bool { return subnet.Contains(ip) })
}

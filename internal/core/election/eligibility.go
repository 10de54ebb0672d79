// SPDX-License-Identifier: Apache-2.0

package election

import (
	"bytes"
	"cmp"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// eligibility reports whether a node is eligible for a group, which means that it is a candidate and has a client
// interface for every VIP. interfacesUp means that, in addition, at least one client interface is up for every VIP. A
// candidate is a node that the plan allows to own the group.
func (c *cluster) eligibility(g *group, node model.NodeName) (eligible, interfacesUp bool) {
	// Usually only candidates have allowed interfaces, so the loop below also rejects all other nodes. But if different
	// L2Advertisements select different nodes for each VIP (Covers), allowedInterfaces consults those per-VIP lists,
	// and the group's own candidates must be checked here.
	if g.Covers != nil {
		if _, isCandidate := g.Candidate(node); !isCandidate {
			return false, false
		}
	}
	interfacesUp = true
	for i := range g.Addresses {
		nics := c.clientInterfaces(g, i, node)
		if len(nics) == 0 {
			return false, false
		}
		if !slices.ContainsFunc(nics, func(nic *replication.NICRecord) bool { return nic.Up }) {
			interfacesUp = false
		}
	}
	return true, interfacesUp
}

// allowedInterfaces returns the interfaces, up or down, on which a node may answer for the i-th VIP of a group:
//
//  1. those that the L2Advertisement names, if it names any;
//  2. else all, if no candidate is on the VIP's subnet;
//  3. else those on that subnet, if the node has any;
//  4. else all, if the node is on that subnet's L2 segment, so that adding an IP in the VIP's subnet to one node does
//     not disqualify its neighbours;
//  5. else none: the node is in another network, such as another rack.
func (c *cluster) allowedInterfaces(g *group, i int, node model.NodeName) []*replication.NICRecord {
	candidate, isCandidate := g.CandidateFor(i, node)
	if !isCandidate {
		return nil
	}
	all := c.table.Record(node).Interfaces
	if named := candidate.Interfaces; named != nil {
		return selectInterfaces(all, func(nic *replication.NICRecord) bool { return slices.Contains(named, nic.Name) })
	}
	vip := g.Addresses[i]
	nics := selectInterfaces(all, func(nic *replication.NICRecord) bool { return !g.onSubnet[i] || nic.OnSubnet(vip) })
	if len(nics) > 0 {
		return nics
	}
	// During IPv6 renumbering, a Service has two VIPs that differ only in their prefix, such as 2001:db8:1::80 and
	// 2001:db8:2::80. Nodes do not all gain or lose a prefix at the same moment, and that must not move the group, so
	// an interface in either prefix is allowed for both VIPs.
	nics = selectInterfaces(all, func(nic *replication.NICRecord) bool {
		return slices.ContainsFunc(g.Addresses, func(other netip.Addr) bool {
			return sameInterfaceID(other, vip) && nic.OnSubnet(other)
		})
	})
	if len(nics) > 0 {
		return nics
	}
	onVIPSegment := func(nic replication.NICRecord) bool { return c.segments.onVIPSegment(&nic, vip) }
	onSegment := slices.ContainsFunc(all, onVIPSegment)
	return selectInterfaces(all, func(*replication.NICRecord) bool { return onSegment })
}

// inSubnets reports whether a node is on the subnet of every VIP of a group, ignoring VIPs that are outside the subnets
// of all candidates. Such nodes are preferred as new owners.
func (c *cluster) inSubnets(g *group, node model.NodeName) bool {
	nics := c.table.Record(node).Interfaces
	for i, vip := range g.Addresses {
		onSubnet := func(nic replication.NICRecord) bool { return nic.OnSubnet(vip) }
		if g.onSubnet[i] && !slices.ContainsFunc(nics, onSubnet) {
			return false
		}
	}
	return true
}

// selectInterfaces returns pointers to the interfaces that match.
func selectInterfaces(
	all []replication.NICRecord, match func(*replication.NICRecord) bool,
) (nics []*replication.NICRecord) {
	for i := range all {
		if match(&all[i]) {
			nics = append(nics, &all[i])
		}
	}
	return nics
}

// sameInterfaceID reports whether two IPs are IPv6, and have the same interface identifier (RFC 4291 section 2.5.1).
func sameInterfaceID(a, b netip.Addr) bool {
	bytesA := a.As16()
	bytesB := b.As16()
	return a.Is6() && b.Is6() && bytes.Equal(bytesA[8:], bytesB[8:])
}

// clientInterfaces returns the allowed interfaces on which a node expects the clients of the i-th VIP. Only the failure
// of these interfaces moves the group. They are the ones that the L2Advertisement lists, or else the ones on the VIP's
// segment. For a VIP outside the subnets of all candidates, the interface with the speaker's IP is assumed.
func (c *cluster) clientInterfaces(g *group, i int, node model.NodeName) []*replication.NICRecord {
	nics := c.allowedInterfaces(g, i, node)
	if len(nics) <= 1 {
		return nics
	}
	if candidate, _ := g.CandidateFor(i, node); candidate.Interfaces != nil {
		return nics
	}
	if g.onSubnet[i] {
		return c.segments.filterByVIPSegment(nics, g.Addresses[i])
	}
	speakerAddr := cmp.Or(c.SpeakerAddr(node), c.cfg.Addr)
	for j, nic := range nics {
		if nic.OnSubnet(speakerAddr) {
			return nics[j : j+1]
		}
	}
	return nics
}

// localClientInterfaces returns the names of this node's client interfaces for all VIPs of a group.
func (c *cluster) localClientInterfaces(g *group) (names []string) {
	for i := range g.Addresses {
		for _, nic := range c.clientInterfaces(g, i, c.cfg.Self) {
			names = append(names, nic.Name)
		}
	}
	return names
}

// updateOnSubnet recomputes group.onSubnet, which tells for each VIP whether any candidate is on its subnet. Call it
// before using the other functions in this file on a group.
func (c *cluster) updateOnSubnet(g *group) {
	g.onSubnet = g.onSubnet[:0]
	for _, vip := range g.Addresses {
		onSubnet := false
		for _, nodes := range c.subnets.containing(vip) {
			onSubnet = onSubnet || c.anyCandidate(g, nodes)
		}
		g.onSubnet = append(g.onSubnet, onSubnet)
	}
}

// anyCandidate reports whether one of the nodes is a candidate of a group, and should run a speaker. It iterates over
// the shorter of the two lists.
func (c *cluster) anyCandidate(g *group, nodes nodeSet) bool {
	if len(nodes) >= len(g.Candidates) {
		return slices.ContainsFunc(g.Candidates, func(candidate announce.Candidate) bool {
			return nodes[candidate.Node] && c.hasSpeaker(candidate.Node)
		})
	}
	for node := range nodes {
		if _, isCandidate := g.Candidate(node); isCandidate && c.hasSpeaker(node) {
			return true
		}
	}
	return false
}

// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
)

// Roles are the roles of this node for the VIPs of L2 mode (docs/development/protocol.md, section 6.10).
type Roles struct {
	// Version is that of the election.Assignments from which the roles were computed.
	Version uint64
	// List has the VIPs that this node owns, has owned, or is about to take.
	List []Role
}

// Role is what this node does for one VIP.
//
// For connection handoff, the nodes that may have connections to a VIP form a chain. Each node serves the connections
// that it knows. A packet of any other one goes to the head of the chain, and from there from node to node:
//
//	client --> any node --> head --> next --> ... --> last node
//
// If no node knows the packet, it returns to the node at which it entered, and is handled there as without Herald.
//
// In L2 mode, the chain is the owner, followed by the previous owners, the most recent one first. Clients send to its
// head, unless they have a stale ARP entry. With BGP, package handoffchain makes it, and routers send to all its nodes.
type Role struct {
	VIP netip.Addr
	// Owner means that this node has the claim.
	Owner bool
	// Accepting means that it is about to take the VIP from its owner.
	Accepting bool
	// Interfaces has the indexes of the NICs on which this node has announced the VIP as its owner.
	Interfaces []int
	// PreviousOwners are the nodes that owned the VIP before its owner, and still serve their connections.
	PreviousOwners []model.NodeName
	// Before and After are the nodes that precede and follow this one in the chain. Roles may share these slices.
	Before, After []Member
	// RelayOnly applies to BGP: see handoffchain.Chain.
	RelayOnly bool
	// Unsettled means that the members may disagree about the order of the handoff chain.
	Unsettled bool
}

// Member is another node in a chain.
type Member struct {
	Node model.NodeName
	// Hop leads to it, and ReplyTo is the next hop that leads from there back to this node.
	Hop     Hop
	ReplyTo netip.Addr
}

// Head returns the hop to the first node of the chain. It is zero if that is this node.
func (r *Role) Head() Hop { return firstHop(r.Before) }

// Next returns the hop to the node after this one. It is zero at the end of the chain.
func (r *Role) Next() Hop { return firstHop(r.After) }

func firstHop(members []Member) Hop {
	if len(members) == 0 {
		return Hop{}
	}
	return members[0].Hop
}

// members returns the other nodes of the chain.
func (r *Role) members() []Member { return slices.Concat(r.Before, r.After) }

// Hop is a next hop: a neighbour's IP, and the index of the local NIC that leads to it.
type Hop struct {
	Interface int
	Addr      netip.Addr
}

// NewRoles returns the roles that follow from the outcome of the election.
func NewRoles(all *election.Assignments) Roles {
	roles := Roles{Version: all.Version}
	for i := range all.List {
		roles.List = append(roles.List, newRole(all, &all.List[i]))
	}
	return roles
}

func newRole(all *election.Assignments, a *election.Assignment) Role {
	role := Role{
		VIP:            a.VIP,
		Owner:          a.Owner == all.Self,
		Accepting:      a.TakeoverFrom != "",
		Interfaces:     a.AnnouncedOn,
		PreviousOwners: a.PreviousOwners,
	}
	nodes := append([]model.NodeName{a.Owner}, a.PreviousOwners...)
	if role.Accepting { // it already forwards as it will when it is the owner
		nodes = []model.NodeName{all.Self, a.TakeoverFrom}
	}
	side := &role.Before
	for _, node := range nodes {
		if node == all.Self {
			side = &role.After
		} else if member, ok := directMember(all.Interfaces, node, all.Peers[node], a.VIP); ok {
			*side = append(*side, member)
		}
	}
	return role
}

// directMember returns the way to a peer for the packets of a VIP: on the VIP's subnet, or else on that of the
// speakers. It reports false if none of the local NICs shares either with the peer.
func directMember(nics []election.LocalNIC, node model.NodeName, peer election.Peer, vip netip.Addr) (Member, bool) {
	if member, ok := memberOnSubnet(nics, node, peer, vip, model.FamilyOf(vip)); ok {
		return member, true
	}
	return memberOnSubnet(nics, node, peer, peer.SpeakerAddr, model.FamilyOf(vip))
}

// memberOnSubnet returns the way to a peer in one IP family, by the NICs that both nodes have on the subnet of via. It
// reports false if there is none.
func memberOnSubnet(
	nics []election.LocalNIC, node model.NodeName, peer election.Peer, via netip.Addr, family model.Family,
) (Member, bool) {
	for i := range nics {
		nic := &nics[i]
		addr, ok := peerAddrOn(nic, peer, via, family == model.IPv4)
		own := slices.IndexFunc(nic.Addrs, func(p netip.Prefix) bool { return p.Contains(addr) })
		if ok && own >= 0 {
			hop := Hop{Interface: nic.Index, Addr: addr}
			return Member{Node: node, Hop: hop, ReplyTo: nic.Addrs[own].Addr()}, true
		}
	}
	return Member{}, false
}

// peerAddrOn returns an IPv4 or IPv6 address of a peer that is on-link for a local NIC. Both that NIC and the peer's
// must be on the subnet of via.
func peerAddrOn(local *election.LocalNIC, peer election.Peer, via netip.Addr, ipv4 bool) (netip.Addr, bool) {
	if !local.OnSubnet(via) {
		return netip.Addr{}, false
	}
	for _, remote := range peer.Interfaces {
		if !remote.OnSubnet(via) {
			continue
		}
		for _, p := range remote.Addrs {
			if p.Addr().Is4() == ipv4 && local.OnSubnet(p.Addr()) {
				return p.Addr(), true
			}
		}
	}
	return netip.Addr{}, false
}

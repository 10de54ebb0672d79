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
// The nodes that may have connections to a VIP form its handoff chain. A node handles a packet itself if it has a
// conntrack entry for it, or if the packet opens a new connection. Other TCP packets are forwarded to the head of the
// handoff chain, and from there from node to node until one has the entry:
//
//	client --> any node --> head --> next --> ... --> last node
//
// If none does, the packet goes back to its entry node, which is the node that received it from the client. There it is
// handled as it would be without Herald, which usually resets the connection.
//
// In L2 mode, the handoff chain consists of the owner followed by the previous owners, most recent first. Clients send
// to the head unless their ARP entry is stale. With BGP, package handoffchain determines the members, and a router may
// send to any of them.
type Role struct {
	VIP netip.Addr
	// Owner means that this node owns the VIP in L2 mode.
	Owner bool
	// Accepting means that this node is about to take over the VIP.
	Accepting bool
	// Interfaces has the indexes of the NICs on which this node has announced the VIP as its owner.
	Interfaces []int
	// PreviousOwners are the nodes that used to own the VIP, and may still have connections to it.
	PreviousOwners []model.NodeName
	// Before and After are the members that precede and follow this node in the handoff chain. Roles may share these
	// slices.
	Before, After []Member
	// RelayOnly means that this node has recently left the VIP's BGP handoff chain. It only passes on packets from
	// members whose rules are outdated.
	RelayOnly bool
	// Unsettled means that the members may disagree about the order of the handoff chain. A packet may then miss the
	// node with its conntrack entry, so the last node drops it instead of sending it back to be reset.
	Unsettled bool
}

// Member is another node in a handoff chain.
type Member struct {
	Node model.NodeName
	// Hop is the next hop to the member. ReplyTo is this node's IP on the same link, to which the member echoes probes.
	Hop     Hop
	ReplyTo netip.Addr
}

// Head returns the hop to the first node of the handoff chain. It is zero if this node is the first.
func (r *Role) Head() Hop { return firstHop(r.Before) }

// Next returns the hop to the next node of the handoff chain. It is zero if this node is the last.
func (r *Role) Next() Hop { return firstHop(r.After) }

func firstHop(members []Member) Hop {
	if len(members) == 0 {
		return Hop{}
	}
	return members[0].Hop
}

// members returns the other nodes of the handoff chain.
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
	if role.Accepting { // the rules must be in place before the first packet arrives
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

// directMember returns the next hop for forwarding a VIP's packets to a peer. It prefers the VIP's subnet, and falls
// back to that of the peer's speaker. It returns false if the two nodes share neither.
func directMember(nics []election.LocalNIC, node model.NodeName, peer election.Peer, vip netip.Addr) (Member, bool) {
	if member, ok := memberOnSubnet(nics, node, peer, vip, model.FamilyOf(vip)); ok {
		return member, true
	}
	return memberOnSubnet(nics, node, peer, peer.SpeakerAddr, model.FamilyOf(vip))
}

// memberOnSubnet returns a next hop to a peer in the given IP family, or false if there is none. via selects the link:
// both nodes need a NIC in its subnet. It may be of the other family. For example, the peer's IPv4 speaker address can
// select eth0, on which the next hop is the peer's IPv6 link-local address.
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

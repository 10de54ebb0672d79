// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
)

// Roles are the roles of this node for the VIPs of L2 mode (docs/protocol.md, section 6.10).
type Roles struct {
	// Version is that of the election.Assignments from which the roles were computed.
	Version uint64
	// List has the VIPs that this node owns, has owned, or is about to take.
	List []Role
}

// Role is what this node does for one VIP.
//
// For connection draining, the nodes that may have connections to a VIP form a chain. Each node serves the connections
// that it knows. A packet of any other one goes to the head of the chain, and from there from node to node:
//
//	client --> any node --> head --> next --> ... --> last node --> TCP reset
//
// In L2 mode, the chain is the owner, followed by the previous owners, the most recent one first. Clients send to its
// head, unless they have a stale ARP entry. With BGP, package chain makes it, and routers send to all its nodes.
type Role struct {
	VIP netip.Addr
	// Owner means that this node has the claim.
	Owner bool
	// Accepting means that it is about to take the VIP in a handover.
	Accepting bool
	// Interfaces has the indexes of the NICs on which this node has announced the VIP as its owner.
	Interfaces []int
	// PreviousOwners are the nodes that owned the VIP before its owner, and still serve their connections.
	PreviousOwners []model.NodeName
	// Next gets the packets of the connections that this node does not know. It is zero at the end of the chain.
	Next Hop
	// Head is the first node of the chain, unless that is this one. It gets such packets instead of Next if they come
	// straight from a client: the connection may belong to a node earlier in the chain.
	Head Hop
	// BGP means that the chain is that of the nodes which announce the VIP with BGP.
	BGP bool
	// Unsettled means that the nodes may disagree about that chain, so its end drops packets instead of resetting them.
	Unsettled bool
	// TunnelPeers has the speaker IPs of the nodes in that chain with which this one shares no subnet.
	TunnelPeers []netip.Addr
	// Backups are the nodes that need a list of this node's connections, to reset them if it fails. There are none
	// unless a Service of the VIP asks for that.
	Backups []model.NodeName
}

// hasPredecessor reports whether another node comes before this one in the chain of the VIP.
func (r *Role) hasPredecessor() bool {
	if r.BGP {
		return r.Head.Addr.IsValid()
	}
	return !r.Owner
}

// Hop is a next hop: a neighbour's IP, and the index of the local NIC that leads to it, or TunnelInterface.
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
		Accepting:      a.HandoverFrom != "",
		Interfaces:     a.AnnouncedOn,
		PreviousOwners: a.PreviousOwners,
		Backups:        a.Backups,
	}
	head, next := headAndNext(append([]model.NodeName{a.Owner}, a.PreviousOwners...), all.Self)
	// A node that is about to accept an offer already forwards as it will when it is the owner.
	next = cmp.Or(a.HandoverFrom, next)
	role.Head = directHop(all.Interfaces, all.Peers[head], a.VIP)
	role.Next = directHop(all.Interfaces, all.Peers[next], a.VIP)
	if head != "" && a.ResetConnections {
		role.Backups = []model.NodeName{a.Owner} // it gets this node's clients if this node fails
	}
	return role
}

// headAndNext returns the two nodes of a chain to which self forwards: the first one, unless that is self, and the one
// after self. Where there is no such node, the name is empty.
func headAndNext(nodes []model.NodeName, self model.NodeName) (head, next model.NodeName) {
	if nodes[0] != self {
		head = nodes[0]
	}
	if i := slices.Index(nodes, self); i >= 0 && i+1 < len(nodes) {
		next = nodes[i+1]
	}
	return head, next
}

// directHop returns the next hop to a peer for the packets of a VIP: on the VIP's subnet, or else on that of the
// speakers. It is zero if none of the local NICs shares either with the peer.
func directHop(nics []election.Interface, peer election.Peer, vip netip.Addr) Hop {
	family := model.FamilyOf(vip)
	return cmp.Or(hopOnSubnet(nics, peer, vip, family), hopOnSubnet(nics, peer, peer.SpeakerAddr, family))
}

// hopOnSubnet returns a next hop of a family to a peer, by the NICs that both nodes have on the subnet of via. It is
// zero if there is none.
func hopOnSubnet(nics []election.Interface, peer election.Peer, via netip.Addr, family model.Family) Hop {
	for i := range nics {
		if addr, ok := peerAddrOn(&nics[i], peer, via, family == model.IPv4); ok {
			return Hop{Interface: nics[i].Index, Addr: addr}
		}
	}
	return Hop{}
}

// peerAddrOn returns an IPv4 or IPv6 address of a peer that is on-link for a local NIC. Both that NIC and the peer's
// must be on the subnet of via.
func peerAddrOn(local *election.Interface, peer election.Peer, via netip.Addr, ipv4 bool) (netip.Addr, bool) {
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

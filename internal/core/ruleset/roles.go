// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
)

// Roles are the roles of this node in connection draining (docs/protocol.md, section 6.10).
//
// The owner of a VIP and its previous owners form a chain. Each node serves the connections that it knows, and forwards
// the packets of all others to the next node:
//
//	client --> owner --> most recent previous owner --> ... --> oldest previous owner --> TCP reset
type Roles struct {
	// Version is that of the election.Assignments from which the roles were computed.
	Version uint64
	// List has the VIPs that this node owns, has owned, or is about to take.
	List []Role
}

// Role is what this node does for one VIP.
type Role struct {
	VIP netip.Addr
	// Owner means that this node has the claim.
	Owner bool
	// Interfaces has the indexes of the NICs on which this node has announced the VIP as its owner.
	Interfaces []int
	// PreviousOwners are the nodes that owned the VIP before its owner, and still serve their connections.
	PreviousOwners []model.NodeName
	// Next gets the packets of the connections that this node does not know. It is zero at the end of the chain.
	Next Hop
	// Head is the owner, if this node is a previous owner. It gets such packets instead of Next if they come straight
	// from a client with a stale ARP entry: the connection may belong to a node earlier in the chain.
	Head Hop
	// Backups are the nodes that need a list of this node's connections, to reset them if it fails. There are none
	// unless a Service of the VIP asks for that.
	Backups []model.NodeName
}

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
		Interfaces:     a.AnnouncedOn,
		PreviousOwners: a.PreviousOwners,
		Backups:        a.Backups,
	}
	// A node that is about to accept an offer already forwards as it will when it is the owner.
	next := cmp.Or(a.HandoverFrom, nextInChain(a, all.Self))
	role.Next = hopTo(all, next, a.VIP)
	if !role.Owner && a.Owner != "" {
		role.Head = hopTo(all, a.Owner, a.VIP)
		if a.ResetConnections {
			role.Backups = []model.NodeName{a.Owner} // it gets this node's clients if this node fails
		}
	}
	return role
}

// nextInChain returns the node after self among the owner and the previous owners, or the empty name.
func nextInChain(a *election.Assignment, self model.NodeName) model.NodeName {
	chain := append([]model.NodeName{a.Owner}, a.PreviousOwners...)
	if i := slices.Index(chain, self); i >= 0 && i+1 < len(chain) {
		return chain[i+1]
	}
	return ""
}

// hopTo returns the next hop to a node for the packets of a VIP: on the VIP's subnet, or else on that of the speakers.
// It is zero if the two nodes share neither.
func hopTo(all *election.Assignments, node model.NodeName, vip netip.Addr) Hop {
	peer := all.Peers[node]
	for _, via := range []netip.Addr{vip, peer.SpeakerAddr} {
		for i := range all.Interfaces {
			local := &all.Interfaces[i]
			if addr, ok := peerAddrOn(local, peer, via, vip.Is4()); ok {
				return Hop{Interface: local.Index, Addr: addr}
			}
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

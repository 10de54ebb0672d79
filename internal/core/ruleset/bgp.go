// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/handoffchain"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// Network is an election.Network in which each speaker's extension (opaque gossiped data) has been decoded into its
// handoff chain membership. A VIP's handoff chain lists the nodes that may have connections to it. A packet that
// reaches a node without its conntrack entry is forwarded along the chain.
type Network struct {
	Self       model.NodeName
	Addr       netip.Addr
	Interfaces []election.LocalNIC
	Speakers   []handoffchain.Speaker
	// PeerInterfaces has the NICs of each speaker.
	PeerInterfaces map[model.NodeName][]replication.NICRecord
}

// NewNetwork decodes what the other speakers have published.
func NewNetwork(from *election.Network) *Network {
	n := &Network{Self: from.Self, Addr: from.Addr, Interfaces: from.Interfaces}
	n.PeerInterfaces = map[model.NodeName][]replication.NICRecord{}
	for _, s := range from.Speakers {
		speaker := handoffchain.Speaker{Node: s.Node, Alive: s.Alive, Membership: handoffchain.Decode(s.Extension)}
		n.Speakers = append(n.Speakers, speaker)
		n.PeerInterfaces[s.Node] = s.Interfaces
	}
	return n
}

// HandoffVIPs returns the VIPs for handoffchain.Tracker.SetVIPs, given this node's roles in L2 mode.
//
// A VIP that uses both L2 and BGP has a single handoff chain, so its L2 owner joins even if it advertises no route. A
// node that does not support connection handoff for the VIP's IP family does not join.
func HandoffVIPs(in *Inputs, l2 []Role) (vips []handoffchain.VIP) {
	owned := map[netip.Addr]bool{}
	for _, role := range l2 {
		owned[role.VIP] = role.Owner || role.Accepting
	}
	for _, vip := range in.BGP {
		getsTraffic := vip.Announced || owned[vip.Addr]
		vip.Announced = getsTraffic && in.supports(model.ConnectionHandoff, vip.Addr)
		vips = append(vips, vip)
	}
	return vips
}

// WithHandoffChains merges the BGP handoff chains into a copy of the L2 roles. For a VIP that uses both protocols, the
// BGP handoff chain replaces the one formed by the owner and the previous owners. A role is marked Unsettled if the
// members may disagree about the chain. The last node then drops packets of unknown connections, so that clients
// retransmit instead of being reset.
func WithHandoffChains(l2 []Role, bgp []handoffchain.Chain, network *Network) []Role {
	roles := slices.Clone(l2)
	indexOf := make(map[netip.Addr]int, len(l2))
	for i, role := range l2 {
		indexOf[role.VIP] = i
		roles[i].Unsettled = network.followsSilentPreviousOwner(&role)
	}
	var hops handoffHops
	for _, c := range bgp {
		if !hops.isFor(c) {
			hops = newHandoffHops(c, network)
		}
		i, hasRole := indexOf[c.VIP]
		if !hasRole {
			i = len(roles)
			roles = append(roles, Role{VIP: c.VIP})
		}
		role := &roles[i]
		role.RelayOnly = c.RelayOnly
		role.Unsettled = !c.Settled
		role.Before = hops.before
		role.After = hops.after
	}
	return roles
}

// followsSilentPreviousOwner reports whether a previous owner ahead of this node in an L2 handoff chain may be paused,
// and so have outdated rules.
//
// For example, a VIP has moved from A to B to C, and its connections are on A. C pauses and A takes over, so the order
// C, B, A becomes A, C, B. When C wakes up, it forwards its queued packets to B. B is now last, but must not have them
// reset, because A has not seen them.
func (n *Network) followsSilentPreviousOwner(role *Role) bool {
	return slices.ContainsFunc(role.Before, func(m Member) bool {
		isSilent := func(s handoffchain.Speaker) bool { return s.Node == m.Node && !s.Alive }
		return slices.Contains(role.PreviousOwners, m.Node) && slices.ContainsFunc(n.Speakers, isSilent)
	})
}

// handoffHops caches the next hops to the other members of a handoff chain, in one IP family. Thousands of consecutive
// VIPs may have the same members.
type handoffHops struct {
	nodes  []handoffchain.Node
	family model.Family

	before, after []Member
}

// isFor reports whether the cached hops apply to a handoff chain.
func (h *handoffHops) isFor(c handoffchain.Chain) bool {
	return h.family == model.FamilyOf(c.VIP) && slices.Equal(h.nodes, c.Nodes)
}

func newHandoffHops(c handoffchain.Chain, network *Network) handoffHops {
	h := handoffHops{nodes: c.Nodes, family: model.FamilyOf(c.VIP)}
	side := &h.before
	for _, node := range c.Nodes {
		if node.Name == network.Self {
			side = &h.after
			continue
		}
		if member, ok := network.member(node, h.family); ok {
			*side = append(*side, member)
		}
	}
	return h
}

// SharesSubnet implements handoffchain.Config.SharesSubnet.
func (n *Network) SharesSubnet(with handoffchain.Node, family model.Family) bool {
	_, ok := n.member(with, family)
	return ok
}

// member returns the next hop to another node on the subnet that contains both speakers' IPs, or false if there is no
// such subnet. It ignores other shared subnets, so that all members of a handoff chain agree on whether they can reach
// each other.
func (n *Network) member(to handoffchain.Node, family model.Family) (Member, bool) {
	nics := slices.DeleteFunc(slices.Clone(n.Interfaces), func(nic election.LocalNIC) bool {
		return !nic.OnSubnet(n.Addr)
	})
	peer := election.Peer{SpeakerAddr: to.Addr, Interfaces: n.PeerInterfaces[to.Name]}
	return memberOnSubnet(nics, to.Name, peer, to.Addr, family)
}

// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/chain"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
)

// ChainVIPs returns the VIPs for chain.Tracker.SetVIPs. l2 are the roles of L2 mode: a VIP that both protocols announce
// has one chain, so its owner counts as announcing it. A node that cannot forward the packets of a VIP is no member.
func ChainVIPs(in *Inputs, l2 []Role) (vips []chain.VIP) {
	owned := map[netip.Addr]bool{}
	for _, role := range l2 {
		owned[role.VIP] = role.Owner || role.Accepting
	}
	for _, vip := range in.BGP {
		getsTraffic := vip.Announced || owned[vip.Addr]
		vip.Announced = getsTraffic && in.supports(model.ConnectionDraining, vip.Addr)
		vips = append(vips, vip)
	}
	return vips
}

// WithChains returns the roles of L2 mode, and those that follow from the chains of BGP, in a new slice. If a VIP has
// both, the chain of BGP replaces the other one. tunnelFailed is that of this node's chain.Membership.
func WithChains(l2 []Role, chains []chain.Chain, network *election.Network, tunnelFailed bool) []Role {
	roles := slices.Clone(l2)
	indexOf := make(map[netip.Addr]int, len(l2))
	for i, role := range l2 {
		indexOf[role.VIP] = i
	}
	var hops chainHops
	for _, c := range chains {
		if !hops.isFor(c) {
			hops = newChainHops(c, network, tunnelFailed)
		}
		i, hasRole := indexOf[c.VIP]
		if !hasRole {
			i = len(roles)
			roles = append(roles, Role{VIP: c.VIP})
		}
		role := &roles[i]
		role.BGP = true
		role.Unsettled = !c.Settled
		role.Head = hops.head
		role.Next = hops.next
		role.TunnelPeers = hops.tunnelPeers
	}
	return roles
}

// chainHops is how this node reaches the other nodes of a chain, in one IP family. Thousands of VIPs may share them.
type chainHops struct {
	nodes  []chain.Node
	family model.Family

	head, next  Hop
	tunnelPeers []netip.Addr
}

// isFor reports whether the hops are those of a chain.
func (h *chainHops) isFor(c chain.Chain) bool {
	return h.family == model.FamilyOf(c.VIP) && slices.Equal(h.nodes, c.Nodes)
}

// newChainHops returns the hops of a chain. Without a tunnel, the nodes of each subnet keep to themselves. If only some
// nodes lack theirs, the others skip these, because such a node could not pass a packet on. Connections of skipped
// nodes break, but do not hang.
func newChainHops(c chain.Chain, network *election.Network, tunnelFailed bool) chainHops {
	h := chainHops{nodes: c.Nodes, family: model.FamilyOf(c.VIP)}
	hopTo := map[model.NodeName]Hop{}
	for _, node := range c.Nodes {
		if node.Name == network.Self {
			continue
		}
		hop := hopBetweenSpeakers(network, node, h.family)
		hopTo[node.Name] = hop
		if hop.Interface == TunnelInterface {
			h.tunnelPeers = append(h.tunnelPeers, node.Addr)
		}
	}
	var reachable []model.NodeName
	for _, node := range c.Nodes {
		skipped := node.TunnelFailed && len(h.tunnelPeers) > 0
		if tunnelFailed {
			skipped = hopTo[node.Name].Interface == TunnelInterface
		}
		if !skipped {
			reachable = append(reachable, node.Name)
		}
	}
	head, next := headAndNext(reachable, network.Self)
	h.head = hopTo[head]
	h.next = hopTo[next]
	return h
}

// hopBetweenSpeakers returns the hop to another node: on the subnet of both speakers, or else through the tunnel. No
// other subnet counts, so that two nodes agree on whether they need the tunnel.
func hopBetweenSpeakers(network *election.Network, to chain.Node, family model.Family) Hop {
	nics := slices.DeleteFunc(slices.Clone(network.Interfaces), func(nic election.Interface) bool {
		return !nic.OnSubnet(network.Addr)
	})
	peer := election.Peer{SpeakerAddr: to.Addr, Interfaces: network.PeerInterfaces[to.Name]}
	if hop := hopOnSubnet(nics, peer, to.Addr, family); hop != (Hop{}) {
		return hop
	}
	return Hop{Interface: TunnelInterface, Addr: TunnelNextHop(to.Addr, family)}
}

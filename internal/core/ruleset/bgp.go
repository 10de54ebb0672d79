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
		vip.Announced = (vip.Announced || owned[vip.Addr]) && in.supports(model.ConnectionDraining, vip.Addr)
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

// newChainHops returns the hops of a chain. They skip the nodes that this one cannot reach for want of a tunnel: the
// connections of those break, but do not hang, and those of the others survive.
func newChainHops(c chain.Chain, network *election.Network, tunnelFailed bool) chainHops {
	h := chainHops{nodes: c.Nodes, family: model.FamilyOf(c.VIP)}
	// Only the subnet of both speakers counts, so that two nodes agree on whether they need the tunnel.
	nics := slices.DeleteFunc(slices.Clone(network.Interfaces), func(nic election.Interface) bool {
		return !nic.OnSubnet(network.Addr)
	})
	var reachable []model.NodeName
	hopTo := map[model.NodeName]Hop{}
	for _, node := range c.Nodes {
		if node.Name == network.Self {
			reachable = append(reachable, node.Name)
			continue
		}
		peer := election.Peer{SpeakerAddr: node.Addr, Interfaces: network.PeerInterfaces[node.Name]}
		hop := hopOnSubnet(nics, peer, node.Addr, h.family)
		if hop == (Hop{}) {
			h.tunnelPeers = append(h.tunnelPeers, node.Addr)
			if tunnelFailed || node.TunnelFailed {
				continue
			}
			hop = Hop{Interface: TunnelInterface, Addr: TunnelNextHop(node.Addr, h.family)}
		}
		reachable = append(reachable, node.Name)
		hopTo[node.Name] = hop
	}
	head, next := headAndNext(reachable, network.Self)
	h.head = hopTo[head]
	h.next = hopTo[next]
	return h
}

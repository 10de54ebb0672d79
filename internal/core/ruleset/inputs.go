// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"net/netip"

	"github.com/heraldlb/herald/internal/core/handoffchain"
	"github.com/heraldlb/herald/internal/core/model"
)

// Inputs is the configuration from which a node's nftables and policy routing rules are derived. Unlike Roles, it does
// not depend on which node currently owns a VIP.
type Inputs struct {
	// Egress has the Pods on this node that must use a VIP as their source IP. The requests of a Service are adjacent.
	Egress []EgressRequest
	// ReturnPaths has the VIPs whose replies go to the gateway that their L2Advertisement names, bypassing the default
	// route.
	ReturnPaths []ReturnPath
	// BGP lists the VIPs that any node advertises over BGP, sorted. Announced is set if this node does.
	BGP []handoffchain.VIP
	// Advertised lists the VIPs that this node advertises over BGP, except for the nodes' own IPs, sorted.
	Advertised []netip.Addr
	// Nodes are the IPs of all nodes, sorted.
	Nodes []netip.Addr
	// ClusterPrefixes covers the IPs of all nodes and Pods. The prefixes are sorted and do not overlap.
	ClusterPrefixes []netip.Prefix

	// The remaining fields describe the node itself. A Collector leaves them empty.

	// ConnectionHandoff means that the feature is enabled: after a VIP has moved, the packets of established
	// connections are forwarded to the node that has their conntrack entry (see Role).
	ConnectionHandoff bool
	// LoopGuard enables Desired.DropUntranslated.
	LoopGuard bool
	// Unreachable are the nodes that connection handoff skips, because probes to them are lost; see Prober.
	Unreachable []model.NodeName
	// Unsupported is what the node's kernel cannot do.
	Unsupported []Unsupported
	// DataPlane is what forwards Service traffic on the node. One that bypasses netfilter rules out some features.
	DataPlane model.DataPlane
}

// ReturnPath is a VIP with the advertisement that names its gateway.
type ReturnPath struct {
	VIP           netip.Addr
	Advertisement *model.L2Advertisement
}

// InCluster reports whether an IP is that of a node or a Pod.
func (in *Inputs) InCluster(ip netip.Addr) bool {
	return model.AnyContains(in.ClusterPrefixes, ip)
}

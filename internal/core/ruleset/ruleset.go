// SPDX-License-Identifier: Apache-2.0

// Package ruleset decides which packet rules a node needs in addition to kube-proxy's. All of them require NET_ADMIN.
//
//	announce.Units --Collector-> Inputs --------+
//	core/election, core/handoffchain --> Roles -+--Plan--> Desired --> nftables, policy routing
//	the node's interfaces ----------------------+
//
// The rules prevent routing loops (see Desired.DropUntranslated), and serve three features:
//
//   - Connection handoff: a node forwards packets for which it has no conntrack entry to the other nodes that may
//     have one: see Role.
//   - Symmetric routing: replies from a VIP go to the gateway that its advertisement names.
//   - Egress: connections of Pods leave the owner with the VIP of their Service as their source (SNAT). Other nodes
//     drop them.
package ruleset

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// Packet marks select the routing table of a gateway.
const (
	// MaxGateways is how many gateways a node can use.
	MaxGateways = 32
	// FirstMark is the mark of the first gateway. The others follow it.
	FirstMark = 0x1020
	// MarkMask has the bits of a mark that Herald sets. The others stay as they are: CNIs and kube-proxy use them.
	MarkMask = 0x103f
)

// HostNIC is a network interface of this node that is up.
type HostNIC struct {
	Name  string
	Index int
	// Addrs are the IPs of the node on it, with the lengths of their subnets.
	Addrs []netip.Prefix
	// DefaultRoute records, for each model.Family, whether the default route goes through this NIC.
	DefaultRoute [2]bool
}

// onSubnet reports whether an IP is a global one in a subnet of the interface.
func (i *HostNIC) onSubnet(ip netip.Addr) bool {
	return ip.IsGlobalUnicast() && slices.ContainsFunc(i.Addrs, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// Desired is the complete set of rules that a node's kernel should have.
//
// The fields from ToNext to RelayOnly implement connection handoff (see Role). They apply only to packets that do not
// open a connection, and for which this node has no matching conntrack entry.
type Desired struct {
	// ToNext forwards packets to the next node of their VIP's handoff chain (see Role).
	ToNext []Forward
	// ToHead forwards packets that come directly from a client to the first node of the handoff chain, so that they
	// miss no member. It takes precedence over ToNext, ToEntryNode and DropUnsettled.
	ToHead []Forward
	// ToEntryNode applies to the settled handoff chains that end at this node. No member has a conntrack entry for a
	// packet that gets this far, so it goes back to the node that received it from the client. The packet does not
	// identify that node, so all other members get a copy. The entry node recognizes the flow, and the rest drop
	// theirs.
	ToEntryNode []FanOut
	// DropUnsettled lists the VIPs whose handoff chains end at this node, but whose members may disagree about the
	// path. Their packets are dropped instead of being sent back to the entry node.
	//
	// For example, B has just joined between A and C, but A still forwards directly to C. A packet whose conntrack
	// entry is on B then reaches C without visiting B. Sending it back would reset a working connection, whereas
	// dropping it only causes a retransmission.
	DropUnsettled []netip.Addr
	// RelayOnly lists the VIPs whose handoff chains this node has recently left. It still relays packets from nodes
	// with outdated rules. It does not forward packets that come directly from a client, because the last node would no
	// longer send them back here.
	RelayOnly []netip.Addr
	// DropUntranslated lists the VIPs whose packets this node must not forward as they are. kube-proxy translates only
	// a Service's ports. Any other packet would loop between the router and the nodes until its TTL expired.
	DropUntranslated []netip.Addr
	// PathProbes enables the rules for sending and echoing a Probe, for each model.Family.
	PathProbes [2]bool
	Gateways   []Gateway
	Egress     []Egress
	// Nodes and ClusterPrefixes are copied from Inputs, to exempt traffic within the cluster from the egress rules.
	// They are empty if Egress is.
	Nodes           []netip.Addr
	ClusterPrefixes []netip.Prefix
}

// Forward passes packets for some VIPs to another node.
type Forward struct {
	To   Hop
	VIPs []netip.Addr
}

// FanOut sends a copy of each packet for the VIPs to several nodes.
type FanOut struct {
	To   []Hop
	VIPs []netip.Addr
}

// Gateway takes the place of the default route for some traffic.
type Gateway struct {
	To Hop
	// Mark is the packet mark that selects the gateway's routing table.
	Mark uint32
	// VIPs are those whose connections use the gateway.
	VIPs []netip.Addr
	// Sources is the subset of VIPs that also get a routing rule by source IP. A data plane that bypasses netfilter
	// needs one, because its replies are never marked.
	Sources []netip.Addr
	// Pods are the IPs of the Pods whose new egress connections use the gateway.
	Pods []netip.Addr
}

// Plan returns a node's rules. If a gateway cannot be used for a VIP that the node owns, problem is a human-readable
// explanation.
func Plan(in *Inputs, roles []Role, interfaces []HostNIC) (d Desired, problem string) {
	owned := map[netip.Addr]bool{}
	for _, role := range roles {
		owned[role.VIP] = role.Owner
		d.addHandoff(in, role)
	}
	for _, family := range []model.Family{model.IPv4, model.IPv6} {
		d.PathProbes[family] = in.ConnectionHandoff && in.supportsFamily(model.ConnectionHandoff, family)
	}
	for _, vip := range in.Advertised {
		if in.needsLoopGuard(vip, interfaces) {
			d.DropUntranslated = append(d.DropUntranslated, vip)
		}
	}
	d.addEgress(in, roles, interfaces)
	// All nodes have the gateways, so that a failover need not wait for a rule. Only the owner reports a problem.
	for _, path := range in.ReturnPaths {
		if !in.supports(model.PolicyRouting, path.VIP) {
			continue
		}
		err := d.addReturnPath(path, d.translatedPods(path.VIP), interfaces)
		if err != nil && owned[path.VIP] {
			problem = err.Error()
		}
	}
	for i := range d.Gateways {
		d.Gateways[i].Sources = in.routedBySource(d.Gateways[i].VIPs)
	}
	return d, problem
}

// needsLoopGuard reports whether an advertised VIP belongs in Desired.DropUntranslated. Packets for a VIP in one of the
// node's subnets do not go back to the router. They go to the VIP's L2 owner, if any, which may answer a ping.
func (in *Inputs) needsLoopGuard(vip netip.Addr, interfaces []HostNIC) bool {
	if !in.LoopGuard || !in.usesNetfilter() {
		return false
	}
	hasNftables := in.supports(model.PolicyRouting, vip) // the feature that needs the fewest kernel modules
	onLink := slices.ContainsFunc(interfaces, func(nic HostNIC) bool { return nic.onSubnet(vip) })
	return hasNftables && !onLink
}

// usesNetfilter reports whether Service traffic is known to pass through nftables and conntrack.
func (in *Inputs) usesNetfilter() bool {
	return !in.DataPlane.BypassesNetfilter() && in.DataPlane != model.DataPlaneUnknown
}

// routedBySource returns Gateway.Sources. Unlike Herald's nftables rules, routing rules do not expire, so they can
// outlive an uninstallation. They are therefore used only where packet marks may not work, and never for a VIP that is
// also a node's IP.
func (in *Inputs) routedBySource(vips []netip.Addr) []netip.Addr {
	if in.usesNetfilter() {
		return nil
	}
	sources := slices.SortedFunc(slices.Values(vips), netip.Addr.Compare)
	sources = slices.Compact(sources) // Services may share a VIP
	return slices.DeleteFunc(sources, func(vip netip.Addr) bool { return slices.Contains(in.Nodes, vip) })
}

// addHandoff adds the connection handoff rules for one VIP, skipping unreachable members.
func (d *Desired) addHandoff(in *Inputs, role Role) {
	if !in.supports(model.ConnectionHandoff, role.VIP) {
		return
	}
	unreachable := func(m Member) bool { return slices.Contains(in.Unreachable, m.Node) }
	role.Before = slices.DeleteFunc(slices.Clone(role.Before), unreachable)
	role.After = slices.DeleteFunc(slices.Clone(role.After), unreachable)
	if role.RelayOnly {
		d.RelayOnly = append(d.RelayOnly, role.VIP)
	}
	if len(role.Before) > 0 {
		d.ToHead = addForward(d.ToHead, role.Head(), role.VIP)
	}
	switch {
	case len(role.After) > 0:
		d.ToNext = addForward(d.ToNext, role.Next(), role.VIP)
	case role.Unsettled:
		d.DropUnsettled = append(d.DropUnsettled, role.VIP)
	case len(role.Before) > 0:
		d.addToEntryNode(role.Before, role.VIP)
	}
}

// addToEntryNode adds a VIP to the FanOut for the given members, which it creates if necessary.
func (d *Desired) addToEntryNode(members []Member, vip netip.Addr) {
	var hops []Hop
	for _, member := range members {
		hops = append(hops, member.Hop)
	}
	i := slices.IndexFunc(d.ToEntryNode, func(f FanOut) bool { return slices.Equal(f.To, hops) })
	if i < 0 {
		i = len(d.ToEntryNode)
		d.ToEntryNode = append(d.ToEntryNode, FanOut{To: hops})
	}
	d.ToEntryNode[i].VIPs = append(d.ToEntryNode[i].VIPs, vip)
}

// addForward adds a VIP to the Forward for a hop, which it creates if necessary.
func addForward(forwards []Forward, to Hop, vip netip.Addr) []Forward {
	i := slices.IndexFunc(forwards, func(f Forward) bool { return f.To == to })
	if i < 0 {
		return append(forwards, Forward{To: to, VIPs: []netip.Addr{vip}})
	}
	forwards[i].VIPs = append(forwards[i].VIPs, vip)
	return forwards
}

// addReturnPath adds a VIP and its egress Pods to their Gateway, which it creates if necessary.
func (d *Desired) addReturnPath(path ReturnPath, pods []netip.Addr, interfaces []HostNIC) error {
	to := path.gateway(interfaces)
	if to.Interface == 0 {
		return fmt.Errorf("no interface is in the subnet of the gateway %s: fix L2Advertisement %s, "+
			"or specify the interface there", to.Addr, path.Advertisement.Name)
	}
	i := slices.IndexFunc(d.Gateways, func(g Gateway) bool { return g.To == to })
	if i < 0 {
		if len(d.Gateways) >= MaxGateways {
			return fmt.Errorf("the gateway %s of L2Advertisement %s is not used: a node can use at most %d gateways",
				to.Addr, path.Advertisement.Name, MaxGateways)
		}
		i = len(d.Gateways)
		d.Gateways = append(d.Gateways, Gateway{To: to, Mark: FirstMark + uint32(i)})
	}
	gateway := &d.Gateways[i]
	gateway.VIPs = append(gateway.VIPs, path.VIP)
	gateway.Pods = append(gateway.Pods, pods...)
	return nil
}

// gateway returns the gateway with the interface that leads to it. The interface is 0 if there is none.
func (r ReturnPath) gateway(interfaces []HostNIC) Hop {
	gateway := r.Advertisement.Gateways[model.FamilyOf(r.VIP)]
	byPreference := []func(HostNIC) bool{
		func(i HostNIC) bool { return i.onSubnet(gateway) },
		func(i HostNIC) bool { return slices.Contains(r.Advertisement.Interfaces, i.Name) },
		// A link-local gateway is on the L2 segment of the VIP.
		func(i HostNIC) bool { return gateway.IsLinkLocalUnicast() && i.onSubnet(r.VIP) },
	}
	for _, matches := range byPreference {
		if i := slices.IndexFunc(interfaces, matches); i >= 0 {
			return Hop{Interface: interfaces[i].Index, Addr: gateway}
		}
	}
	return Hop{Addr: gateway}
}

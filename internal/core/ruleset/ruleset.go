// SPDX-License-Identifier: Apache-2.0

// Package ruleset decides which packet rules a node needs beside those of kube-proxy. All of them need NET_ADMIN.
//
//	announce.Plan --NewInputs--> Inputs --+
//	core/election, core/handoffchain -> Roles ---+--Plan--> Desired --> nftables, policy routing
//	the node's interfaces ----------------+
//
// The rules serve three features:
//
//   - Connection handoff: a node forwards the packets of connections that it does not know to the other nodes that
//     may have them: see Role.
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
	// DefaultRoute says, for each model.Family, whether the default route leaves by it.
	DefaultRoute [2]bool
}

// onSubnet reports whether an IP is a global one in a subnet of the interface.
func (i *HostNIC) onSubnet(ip netip.Addr) bool {
	return ip.IsGlobalUnicast() && slices.ContainsFunc(i.Addrs, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// Desired is all that the kernel of a node should do.
type Desired struct {
	// ToNext forwards the packets of unknown connections to the next node of their chain.
	ToNext []Forward
	// ToHead forwards such packets to the first node instead, if they come straight from a client. It takes precedence
	// over ToNext, ToEntryNode and DropUnsettled.
	ToHead []Forward
	// ToEntryNode are the chains that end at this node.
	ToEntryNode []FanOut
	// DropUnsettled are the VIPs whose chains end at this node, but are unsettled. Another node may know a packet after all, so
	// it is dropped, and its sender retransmits it.
	DropUnsettled []netip.Addr
	// RelayOnly are the VIPs whose chains this node has left. No packet returns to it, so it forwards only those that other
	// nodes still send to it.
	RelayOnly []netip.Addr
	// PathProbes says for each model.Family whether the node sends and echoes each Probe.
	PathProbes [2]bool
	Gateways   []Gateway
	Egress     []Egress
	// Nodes and ClusterPrefixes are those of Inputs. They are empty unless there is any Egress.
	Nodes           []netip.Addr
	ClusterPrefixes []netip.Prefix
}

// Forward passes packets for some VIPs to another node.
type Forward struct {
	To   Hop
	VIPs []netip.Addr
}

// FanOut sends a packet that no node knows back to the node at which it entered the cluster. Only that node knows that
// it did, so all nodes of the chain get a copy.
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
	// Sources are those of the VIPs whose replies are also routed by their source, because they may get no mark.
	Sources []netip.Addr
	// Pods are the IPs of the Pods whose new egress connections use the gateway.
	Pods []netip.Addr
}

// Plan returns the rules of a node. problem describes, for people, a rule that the node cannot have; it is empty if
// there is none.
func Plan(in *Inputs, roles []Role, interfaces []HostNIC) (d Desired, problem string) {
	owned := map[netip.Addr]bool{}
	for _, role := range roles {
		owned[role.VIP] = role.Owner
		d.addHandoff(in, role)
	}
	for _, family := range []model.Family{model.IPv4, model.IPv6} {
		d.PathProbes[family] = in.ConnectionHandoff && in.supportsFamily(model.ConnectionHandoff, family)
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

// routedBySource returns Gateway.Sources. Routing rules have no lease, so there are none where marks are known to work,
// and none for the IP of a node.
func (in *Inputs) routedBySource(vips []netip.Addr) []netip.Addr {
	if !in.DataPlane.BypassesNetfilter() && in.DataPlane != model.DataPlaneUnknown {
		return nil
	}
	sources := slices.SortedFunc(slices.Values(vips), netip.Addr.Compare)
	sources = slices.Compact(sources) // Services may share a VIP
	return slices.DeleteFunc(sources, func(vip netip.Addr) bool { return slices.Contains(in.Nodes, vip) })
}

// addHandoff adds the rules that hand off the connections of one VIP. A node that reaches no other member has none.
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

// addToEntryNode adds a VIP to the FanOut for some nodes, which it creates if necessary.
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

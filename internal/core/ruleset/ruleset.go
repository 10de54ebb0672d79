// SPDX-License-Identifier: Apache-2.0

// Package ruleset decides which packet rules a node needs beside those of kube-proxy. All of them need NET_ADMIN.
//
//	announce.Plan --NewInputs--> Inputs --+
//	core/election, core/chain -> Roles ---+--Plan--> Desired --> nftables, policy routing, tunnel
//	the node's interfaces ----------------+
//
// The rules serve four features:
//
//   - Connection draining: a node forwards the packets of connections that it does not know to the other nodes that
//     may have them: see Role.
//   - Symmetric routing: replies from a VIP go to the gateway that its advertisement names.
//   - Egress: connections of Pods leave the owner with the VIP of their Service as their source (SNAT). Other nodes
//     drop them.
//   - Resetting stale connections after a failover: see ResetPolicy.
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

// Interface is a network interface of this node that is up.
type Interface struct {
	Name  string
	Index int
	// Addrs are the IPs of the node on it, with the lengths of their subnets.
	Addrs []netip.Prefix
	// DefaultRoute says, for each model.Family, whether the default route leaves by it.
	DefaultRoute [2]bool
}

// onSubnet reports whether an IP is a global one in a subnet of the interface.
func (i *Interface) onSubnet(ip netip.Addr) bool {
	return ip.IsGlobalUnicast() && slices.ContainsFunc(i.Addrs, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// Desired is all that the kernel of a node should do.
type Desired struct {
	// ToNext forwards the packets of unknown connections to the next node of their chain.
	ToNext []Forward
	// ToHead forwards such packets to the first node instead, if they come straight from a client. It takes precedence
	// over ToNext, Drop and Reset.
	ToHead []Forward
	// Tunnel carries those of them whose Hop has the TunnelInterface. It is zero if the node needs none.
	Tunnel   Tunnel
	Gateways []Gateway
	Egress   []Egress
	// Tickle are the VIPs from which this node may send tickle ACKs. Those packets must bypass connection tracking.
	Tickle []netip.Addr
	// Reset are the VIPs for which this node resets unknown connections. kube-proxy might send their packets to a Pod
	// that has died with its node, or drop them because this node has no Pod.
	Reset []netip.Addr
	// Drop are the VIPs for which this node drops the packets of unknown connections instead of resetting them,
	// because another node may know them after all.
	Drop []netip.Addr
	// ChainEnd are the VIPs for which this node is the last of the chain. It must not route a forwarded packet back if
	// kube-proxy does not take it.
	ChainEnd []netip.Addr
	// Nodes and Inside are those of Inputs. They are empty unless there is any Egress.
	Nodes  []netip.Addr
	Inside []netip.Prefix
}

// Forward passes packets for some VIPs to another node.
type Forward struct {
	To   Hop
	VIPs []netip.Addr
}

// Gateway takes the place of the default route for some traffic.
type Gateway struct {
	To Hop
	// Mark is the packet mark that selects the gateway's routing table.
	Mark uint32
	// VIPs are those whose connections use the gateway.
	VIPs []netip.Addr
	// Pods are the IPs of the Pods whose new egress connections use the gateway.
	Pods []netip.Addr
}

// Plan returns the rules of a node. problem describes, for people, a rule that the node cannot have; it is empty if
// there is none.
func Plan(in *Inputs, roles []Role, interfaces []Interface) (d Desired, problem string) {
	owned := map[netip.Addr]bool{}
	for _, role := range roles {
		owned[role.VIP] = role.Owner
		d.addRole(in, role)
	}
	d.Tunnel = newTunnel(in, roles)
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
	return d, problem
}

// addRole adds the rules that drain and reset the connections of one VIP.
func (d *Desired) addRole(in *Inputs, role Role) {
	drains := in.supports(model.ConnectionDraining, role.VIP)
	if in.resets(role.VIP) {
		d.Tickle = append(d.Tickle, role.VIP)
	}
	if drains && role.Head.Addr.IsValid() {
		d.ToHead = addForward(d.ToHead, role.Head, role.VIP)
	}
	if drains && role.Next.Addr.IsValid() {
		d.ToNext = addForward(d.ToNext, role.Next, role.VIP)
		return
	}
	if drains && role.Unsettled {
		d.Drop = append(d.Drop, role.VIP)
		return
	}
	// A node that is alone leaves unknown packets to kube-proxy, as it does without connection draining.
	endsChain := drains && role.hasPredecessor()
	if endsChain {
		d.ChainEnd = append(d.ChainEnd, role.VIP)
	}
	// Draining works without the reset at the end of the chain: kube-proxy gets those packets, and a Pod resets them.
	// Those from the tunnel are dropped then.
	resetsAtEnd := endsChain && in.supports(model.ConnectionReset, role.VIP)
	if resetsAtEnd || in.resets(role.VIP) {
		d.Reset = append(d.Reset, role.VIP)
	}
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
func (d *Desired) addReturnPath(path ReturnPath, pods []netip.Addr, interfaces []Interface) error {
	to := path.gateway(interfaces)
	if to.Interface == 0 {
		return fmt.Errorf("no interface is in the subnet of the gateway %s: "+
			"correct L2Advertisement %s, or name the interface there", to.Addr, path.Advertisement.Name)
	}
	i := slices.IndexFunc(d.Gateways, func(g Gateway) bool { return g.To == to })
	if i < 0 {
		if len(d.Gateways) >= MaxGateways {
			return fmt.Errorf("the gateway %s of L2Advertisement %s is not used: a node can use %d gateways",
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
func (r ReturnPath) gateway(interfaces []Interface) Hop {
	gateway := r.Advertisement.Gateways[model.FamilyOf(r.VIP)]
	byPreference := []func(Interface) bool{
		func(i Interface) bool { return i.onSubnet(gateway) },
		func(i Interface) bool { return slices.Contains(r.Advertisement.Interfaces, i.Name) },
		// A link-local gateway is on the L2 segment of the VIP.
		func(i Interface) bool { return gateway.IsLinkLocalUnicast() && i.onSubnet(r.VIP) },
	}
	for _, matches := range byPreference {
		if i := slices.IndexFunc(interfaces, matches); i >= 0 {
			return Hop{Interface: interfaces[i].Index, Addr: gateway}
		}
	}
	return Hop{Addr: gateway}
}

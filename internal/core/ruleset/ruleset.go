// SPDX-License-Identifier: Apache-2.0

// Package ruleset decides what the kernel of a node does beside kube-proxy. All of it needs NET_ADMIN.
//
//		announce.Plan --Ask--> Asked --+
//		core/election ------> Parts --+--Want--> Wanted --> nftables, policy routing
//		the node's links --------------+
//
//	  - Relay: a node passes the packets of connections that it does not know to the former owner of their address.
//	  - Return path: replies for an address go to the gateway that its advertisement names.
//	  - Egress: connections of Pods leave the owner with the address of their Service.
//	  - Waking: see Waker.
package ruleset

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
)

// A node can use MaxGateways gateways. Each one has a mark from FirstMark on. The bits outside MarkMask stay as they are: CNIs and
// kube-proxy use them.
const (
	MaxGateways = 32
	FirstMark   = 0x1020
	MarkMask    = 0x103f
)

// Inputs is what the objects of the cluster ask of one node.
type Inputs struct {
	// ResetConnections are the addresses whose clients are woken.
	ResetConnections map[netip.Addr]bool
	// Egress has the Pods of this node that call out with each address.
	Egress map[netip.Addr][]netip.Addr
	// ReturnPaths are the addresses that have a gateway.
	ReturnPaths []ReturnPath
	// Nodes are the addresses of all nodes. Inside has these, and the networks of the Pods. Both are sorted.
	Nodes  []netip.Addr
	Inside []netip.Prefix // none is within another one
}

// ReturnPath is an address with the advertisement that names its gateway.
type ReturnPath struct {
	Address netip.Addr
	By      *model.L2Advertisement
}

// NewInputs finds what a plan asks of its node. cluster are networks of the cluster that the Nodes do not name.
func NewInputs(s *model.Snapshot, plan *announce.Result, cluster []netip.Prefix) *Inputs {
	a := &Inputs{ResetConnections: map[netip.Addr]bool{}, Egress: map[netip.Addr][]netip.Addr{}}
	inside, self := slices.Clone(cluster), &model.Node{}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if a.Nodes, inside = append(a.Nodes, n.Addresses...), append(inside, n.PodCIDRs...); n.Name == plan.Self {
			self = n
		}
	}
	slices.SortFunc(a.Nodes, netip.Addr.Compare)
	a.Nodes = slices.Compact(a.Nodes)
	for _, ip := range a.Nodes {
		inside = append(inside, netip.PrefixFrom(ip, ip.BitLen()))
	}
	a.Inside = outermost(inside)
	for i := range s.Services {
		svc := &s.Services[i]
		for _, ip := range svc.Assigned {
			if ad := plan.ReturnPath(svc.Key, ip, self); ad != nil {
				a.ReturnPaths = append(a.ReturnPaths, ReturnPath{ip, ad})
			}
			if svc.Rules == nil {
				continue
			}
			if svc.Rules.ResetConnections {
				a.ResetConnections[ip] = true
			}
			for _, pod := range svc.Rules.LocalPodIPs {
				if pod.Is4() == ip.Is4() && s.HasEgress(svc) {
					a.Egress[ip] = append(a.Egress[ip], pod)
				}
			}
		}
	}
	return a
}

func outermost(all []netip.Prefix) (out []netip.Prefix) {
	for i := range all {
		all[i] = all[i].Masked()
	}
	slices.SortFunc(all, netip.Prefix.Compare)
	for _, p := range all {
		if len(out) == 0 || !out[len(out)-1].Overlaps(p) {
			out = append(out, p)
		}
	}
	return out
}

// IsInside reports whether an address is that of a node or a Pod.
func (a *Inputs) IsInside(ip netip.Addr) bool {
	i, found := slices.BinarySearchFunc(a.Inside, ip, func(p netip.Prefix, ip netip.Addr) int { return p.Addr().Compare(ip) })
	return found || i > 0 && a.Inside[i-1].Contains(ip)
}

// Interface is an interface of this node that is up.
type Interface struct {
	Name  string
	Index int
	Addrs []netip.Prefix
}

func (l *Interface) has(ip netip.Addr) bool {
	return ip.IsGlobalUnicast() && slices.ContainsFunc(l.Addrs, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// Desired is the whole state of the kernel.
type Desired struct {
	// Strays take the place of Relays and Reset for packets that no other node has passed on.
	Relays, Strays []Forward
	Gateways       []Gateway
	Egress         []Egress
	// Woken are the addresses whose clients this node may wake. It resets the connections to Reset that it does not know:
	// kube-proxy might send their packets to a Pod that has died with its node, or drop them because the node has no Pod.
	Woken, Reset []netip.Addr
	// Last are the addresses whose last former owner this node is. It must not route a packet back that kube-proxy does not take.
	Last []netip.Addr
	// Nodes and Inside are those of Asked, if there is any Egress.
	Nodes  []netip.Addr
	Inside []netip.Prefix
}

// Forward passes packets for some addresses to another node.
type Forward struct {
	To        Hop
	Addresses []netip.Addr
}

// Gateway takes the place of the default route for the connections of some addresses, and for new connections of some Pods.
type Gateway struct {
	To              Hop
	Mark            uint32
	Addresses, Pods []netip.Addr
}

// Egress gives an address to the connections of some Pods that leave the cluster by some links.
type Egress struct {
	Address netip.Addr
	Pods    []netip.Addr
	Links   []int
}

// Plan returns the rules of a node, and what it cannot do; empty: nothing.
func Plan(a *Inputs, parts []Role, links []Interface) (w Desired, problem string) {
	owned, pods := map[netip.Addr]bool{}, map[netip.Addr][]netip.Addr{}
	for _, p := range parts {
		if owned[p.VIP] = p.Owner; a.ResetConnections[p.VIP] {
			w.Woken = append(w.Woken, p.VIP)
		}
		if p.Head.Addr.IsValid() {
			relay(&w.Strays, p.Head, p.VIP)
		}
		if p.Next.Addr.IsValid() {
			relay(&w.Relays, p.Next, p.VIP)
		} else if a.ResetConnections[p.VIP] || !p.Owner {
			w.Reset = append(w.Reset, p.VIP)
		}
		if !p.Owner && !p.Next.Addr.IsValid() {
			w.Last = append(w.Last, p.VIP)
		}
		if len(p.Interfaces) > 0 && len(a.Egress[p.VIP]) > 0 {
			pods[p.VIP], w.Nodes, w.Inside = a.Egress[p.VIP], a.Nodes, a.Inside
			w.Egress = append(w.Egress, Egress{p.VIP, pods[p.VIP], p.Interfaces})
		}
	}
	for _, r := range a.ReturnPaths { // on all nodes, so a fail-over need not wait for a rule
		to := r.hop(links)
		same := func(g Gateway) bool { return g.To == to }
		switch {
		case to.Interface != 0 && (len(w.Gateways) < MaxGateways || slices.ContainsFunc(w.Gateways, same)):
			g := entry(&w.Gateways, Gateway{To: to, Mark: FirstMark + uint32(len(w.Gateways))}, same)
			g.Addresses, g.Pods = append(g.Addresses, r.Address), append(g.Pods, pods[r.Address]...)
		case !owned[r.Address]:
		case to.Interface == 0:
			problem = fmt.Sprintf("no interface is in the network of the gateway %s: correct L2Advertisement %s, or name the interface there", to.Addr, r.By.Name)
		default:
			problem = fmt.Sprintf("the gateway %s of L2Advertisement %s is not used: a node can use %d gateways", to.Addr, r.By.Name, MaxGateways)
		}
	}
	return w, problem
}

func relay(list *[]Forward, to Hop, ip netip.Addr) {
	r := entry(list, Forward{To: to}, func(r Forward) bool { return r.To == to })
	r.Addresses = append(r.Addresses, ip)
}

// entry finds an element of a list, or adds it.
func entry[T any](list *[]T, fresh T, is func(T) bool) *T {
	if i := slices.IndexFunc(*list, is); i >= 0 {
		return &(*list)[i]
	}
	*list = append(*list, fresh)
	return &(*list)[len(*list)-1]
}

// hop finds the link of the gateway; 0: there is none. A link-local gateway is on the link of the address.
func (r ReturnPath) hop(links []Interface) Hop {
	to := Hop{Addr: r.By.Gateways[model.FamilyOf(r.Address)]}
	for _, fits := range []func(Interface) bool{
		func(l Interface) bool { return l.has(to.Addr) },
		func(l Interface) bool { return slices.Contains(r.By.Interfaces, l.Name) },
		func(l Interface) bool { return to.Addr.IsLinkLocalUnicast() && l.has(r.Address) },
	} {
		if i := slices.IndexFunc(links, fits); i >= 0 {
			to.Interface = links[i].Index
			break
		}
	}
	return to
}

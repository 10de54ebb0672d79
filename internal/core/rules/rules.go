// SPDX-License-Identifier: Apache-2.0

// Package rules decides what the kernel of a node does beside kube-proxy. All of it needs NET_ADMIN.
//
//		announce.Plan --Ask--> Asked --+
//		core/ownership ------> Parts --+--Want--> Wanted --> nftables, policy routing
//		the node's links --------------+
//
//	  - Relay: a node passes the packets of connections that it does not know to the former owner of their address.
//	  - Return path: replies for an address go to the gateway that its advertisement names.
//	  - Egress: connections of Pods leave the owner with the address of their Service.
//	  - Waking: see Waker.
package rules

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/ownership"
)

// A node can use MaxGateways gateways. Each one has a mark from FirstMark on. The bits outside MarkMask stay as they are: CNIs and
// kube-proxy use them.
const (
	MaxGateways = 32
	FirstMark   = 0x1020
	MarkMask    = 0x103f
)

// Asked is what the objects of the cluster ask of one node.
type Asked struct {
	// Wake are the addresses whose clients are woken.
	Wake map[netip.Addr]bool
	// Egress has the Pods of this node that call out with each address.
	Egress map[netip.Addr][]netip.Addr
	// Returns are the addresses that have a gateway.
	Returns []Return
	// Nodes are the addresses of all nodes. Inside has these, and the networks of the Pods. Both are sorted.
	Nodes  []netip.Addr
	Inside []netip.Prefix // none is within another one
}

// Return is an address with the advertisement that names its gateway.
type Return struct {
	Address netip.Addr
	By      *lb.L2Advertisement
}

// Ask finds what a plan asks of its node. cluster are networks of the cluster that the Nodes do not name.
func Ask(s *lb.Snapshot, plan *announce.Result, cluster []netip.Prefix) *Asked {
	a := &Asked{Wake: map[netip.Addr]bool{}, Egress: map[netip.Addr][]netip.Addr{}}
	inside, self := slices.Clone(cluster), &lb.Node{}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if a.Nodes, inside = append(a.Nodes, n.Addresses...), append(inside, n.PodNetworks...); n.Name == plan.Self {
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
				a.Returns = append(a.Returns, Return{ip, ad})
			}
			if svc.Rules == nil {
				continue
			}
			if svc.Rules.Wake {
				a.Wake[ip] = true
			}
			for _, pod := range svc.Rules.Own {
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
func (a *Asked) IsInside(ip netip.Addr) bool {
	i, found := slices.BinarySearchFunc(a.Inside, ip, func(p netip.Prefix, ip netip.Addr) int { return p.Addr().Compare(ip) })
	return found || i > 0 && a.Inside[i-1].Contains(ip)
}

// Link is an interface of this node that is up.
type Link struct {
	Name  string
	Index int
	Addrs []netip.Prefix
}

func (l *Link) has(ip netip.Addr) bool {
	return ip.IsGlobalUnicast() && slices.ContainsFunc(l.Addrs, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// Wanted is the whole state of the kernel.
type Wanted struct {
	// Strays take the place of Relays and Reset for packets that no other node has passed on.
	Relays, Strays []Relay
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

// Relay passes packets for some addresses to another node.
type Relay struct {
	To        ownership.Hop
	Addresses []netip.Addr
}

// Gateway takes the place of the default route for the connections of some addresses, and for new connections of some Pods.
type Gateway struct {
	To              ownership.Hop
	Mark            uint32
	Addresses, Pods []netip.Addr
}

// Egress gives an address to the connections of some Pods that leave the cluster by some links.
type Egress struct {
	Address netip.Addr
	Pods    []netip.Addr
	Links   []int
}

// Want returns the rules of a node, and what it cannot do; empty: nothing.
func Want(a *Asked, parts []ownership.Part, links []Link) (w Wanted, problem string) {
	owned, pods := map[netip.Addr]bool{}, map[netip.Addr][]netip.Addr{}
	for _, p := range parts {
		if owned[p.Address] = p.Owner; a.Wake[p.Address] {
			w.Woken = append(w.Woken, p.Address)
		}
		if p.Head.Addr.IsValid() {
			relay(&w.Strays, p.Head, p.Address)
		}
		if p.Next.Addr.IsValid() {
			relay(&w.Relays, p.Next, p.Address)
		} else if a.Wake[p.Address] || !p.Owner {
			w.Reset = append(w.Reset, p.Address)
		}
		if !p.Owner && !p.Next.Addr.IsValid() {
			w.Last = append(w.Last, p.Address)
		}
		if len(p.Links) > 0 && len(a.Egress[p.Address]) > 0 {
			pods[p.Address], w.Nodes, w.Inside = a.Egress[p.Address], a.Nodes, a.Inside
			w.Egress = append(w.Egress, Egress{p.Address, pods[p.Address], p.Links})
		}
	}
	for _, r := range a.Returns { // on all nodes, so a fail-over need not wait for a rule
		to := r.hop(links)
		same := func(g Gateway) bool { return g.To == to }
		switch {
		case to.Link != 0 && (len(w.Gateways) < MaxGateways || slices.ContainsFunc(w.Gateways, same)):
			g := entry(&w.Gateways, Gateway{To: to, Mark: FirstMark + uint32(len(w.Gateways))}, same)
			g.Addresses, g.Pods = append(g.Addresses, r.Address), append(g.Pods, pods[r.Address]...)
		case !owned[r.Address]:
		case to.Link == 0:
			problem = fmt.Sprintf("no interface is in the network of the gateway %s: correct L2Advertisement %s, or name the interface there", to.Addr, r.By.Name)
		default:
			problem = fmt.Sprintf("the gateway %s of L2Advertisement %s is not used: a node can use %d gateways", to.Addr, r.By.Name, MaxGateways)
		}
	}
	return w, problem
}

func relay(list *[]Relay, to ownership.Hop, ip netip.Addr) {
	r := entry(list, Relay{To: to}, func(r Relay) bool { return r.To == to })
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
func (r Return) hop(links []Link) ownership.Hop {
	to := ownership.Hop{Addr: r.By.Gateways[lb.FamilyOf(r.Address)]}
	for _, fits := range []func(Link) bool{
		func(l Link) bool { return l.has(to.Addr) },
		func(l Link) bool { return slices.Contains(r.By.Interfaces, l.Name) },
		func(l Link) bool { return to.Addr.IsLinkLocalUnicast() && l.has(r.Address) },
	} {
		if i := slices.IndexFunc(links, fits); i >= 0 {
			to.Link = links[i].Index
			break
		}
	}
	return to
}

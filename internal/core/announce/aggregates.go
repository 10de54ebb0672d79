// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// A node that advertises an aggregate for one IP attracts the traffic for all IPs in it. If one of these has
// externalTrafficPolicy Local and no endpoint on the node, the node drops that traffic. Such an aggregate is a rival of
// the Local IP, whose own nodes outbid it with a host route (core/bgp).

// advertisedVIP is an IP with the BGPAdvertisement that covers it.
type advertisedVIP struct {
	ip netip.Addr
	ad int
}

// advertisers has the nodes that advertise an aggregate, each with the IP for which it does. That is the zero Addr if
// there are several.
type advertisers map[model.NodeName]netip.Addr

// findRivals fills in r.rivalBits.
func (r *Result) findRivals() {
	if !r.hasAggregates() {
		return
	}
	members := r.aggregateMembers()
	r.rivalBits = map[netip.Addr]int{}
	cached := map[netip.Prefix]advertisers{}
	for ip := range r.users { // the order does not affect the result
		if r.placingAt(ip) == nil {
			continue
		}
		widest := r.widestRoute(ip)
		for i := range r.snapshot.BGPAdvertisements {
			prefix := r.snapshot.BGPAdvertisements[i].Aggregate(ip)
			if members[prefix] == nil || prefix.Bits() < widest { // a wider one loses to the IP's own routes
				continue
			}
			if cached[prefix] == nil {
				cached[prefix] = r.advertisersOf(members[prefix])
			}
			if r.anyDrops(cached[prefix], ip) {
				r.rivalBits[ip] = max(r.rivalBits[ip], prefix.Bits())
			}
		}
	}
}

// aggregateMembers returns the VIPs for which each aggregate is advertised, in any order.
func (r *Result) aggregateMembers() map[netip.Prefix][]advertisedVIP {
	members := map[netip.Prefix][]advertisedVIP{}
	for ip := range r.users {
		for _, ad := range r.bgpAdsFor(ip, nil) {
			if prefix := r.snapshot.BGPAdvertisements[ad].Aggregate(ip); !prefix.IsSingleIP() {
				members[prefix] = append(members[prefix], advertisedVIP{ip: ip, ad: ad})
			}
		}
	}
	return members
}

// widestRoute returns the length of the shortest prefix that is advertised for an IP.
func (r *Result) widestRoute(ip netip.Addr) int {
	length := ip.BitLen()
	for _, ad := range r.bgpAdsFor(ip, nil) {
		length = min(length, r.snapshot.BGPAdvertisements[ad].Aggregate(ip).Bits())
	}
	return length
}

// hasAggregates reports whether any BGPAdvertisement has an aggregation length.
func (r *Result) hasAggregates() bool {
	return slices.ContainsFunc(r.snapshot.BGPAdvertisements, func(ad model.BGPAdvertisement) bool {
		return ad.AggregationLength < 32 || ad.AggregationLengthV6 < 128
	})
}

// advertisersOf returns the nodes that advertise an aggregate for any of its members. A node with only terminating
// endpoints counts, because it keeps its route until another node has taken over.
func (r *Result) advertisersOf(members []advertisedVIP) advertisers {
	nodes := advertisers{}
	everywhere := map[int]bool{} // the advertisements that are known to come from all of their nodes
	for _, m := range members {
		placing := r.placingAt(m.ip)
		switch {
		case placing != nil:
			for _, e := range placing.Endpoints {
				if e.Count+e.Terminating > 0 && r.sends(e.Node, m) {
					nodes.add(e.Node, m.ip)
				}
			}
		case !everywhere[m.ad] && r.placingPart(r.users[m.ip]) != nil:
			everywhere[m.ad] = true
			for i := range r.snapshot.Nodes {
				if name := r.snapshot.Nodes[i].Name; r.sends(name, m) {
					nodes[name] = netip.Addr{} // no Local IP is the cause
				}
			}
		}
	}
	return nodes
}

func (a advertisers) add(node model.NodeName, ip netip.Addr) {
	if other, seen := a[node]; seen && other != ip {
		ip = netip.Addr{}
	}
	a[node] = ip
}

// sends reports whether a node would send the route of a VIP to a router, if it served the VIP.
func (r *Result) sends(name model.NodeName, vip advertisedVIP) bool {
	ad := &r.snapshot.BGPAdvertisements[vip.ad]
	node, _ := r.eligibleNode(name)
	if node == nil || !ad.SelectsNode(node.Labels) {
		return false
	}
	return slices.ContainsFunc(r.snapshot.Peers, func(peer model.Peer) bool {
		return ad.SelectsPeer(peer.Name) && peer.Selects(node) && peer.Carries(model.FamilyOf(vip.ip))
	})
}

// anyDrops reports whether one of the nodes advertises an aggregate for another IP, and cannot serve a Local one.
func (r *Result) anyDrops(nodes advertisers, local netip.Addr) bool {
	svc := r.placingAt(local)
	for node, cause := range nodes { // in any order
		if cause != local && !servesOn(svc, node) {
			return true
		}
	}
	return false
}

// aggregatesOf returns the aggregates that advertisements make of a Service's IPs.
func (r *Result) aggregatesOf(svc *model.Service) (prefixes []netip.Prefix) {
	for _, ip := range svc.Assigned {
		pools := r.selection.poolsOf(ip, svc)
		for i := range r.snapshot.BGPAdvertisements {
			ad := &r.snapshot.BGPAdvertisements[i]
			if prefix := ad.Aggregate(ip); !prefix.IsSingleIP() && covers(&ad.Scope, svc, pools) {
				prefixes = append(prefixes, prefix)
			}
		}
	}
	return prefixes
}

// dependsOnAggregates reports whether aggregates can connect Services. Only the routes of Self depend on rivals.
func (u *Units) dependsOnAggregates() bool { return u.Self != "" && u.base.hasAggregates() }

// aggregateNeighbors returns the IPs in the aggregates of some Services, for each aggregate that has a Local Service
// and is new to the extent.
func (u *Units) aggregateNeighbors(e *extent, services []*model.Service) (neighbors []netip.Addr) {
	if !u.dependsOnAggregates() {
		return nil
	}
	for _, svc := range services {
		for _, prefix := range u.base.aggregatesOf(svc) {
			included, seen := e.aggregates[prefix]
			if included || (seen && !svc.Local) {
				continue
			}
			e.aggregates[prefix] = svc.Local || u.hasLocalIn(prefix)
			if e.aggregates[prefix] {
				neighbors = append(neighbors, u.ipsIn(prefix)...)
			}
		}
	}
	return neighbors
}

// hasLocalIn reports whether a Local Service has an IP within a prefix.
func (u *Units) hasLocalIn(prefix netip.Prefix) bool {
	for ip := range u.localIPs.From(prefix.Addr()) {
		return prefix.Contains(ip)
	}
	return false
}

// ipsIn returns the IPs of Services within a prefix.
func (u *Units) ipsIn(prefix netip.Prefix) (ips []netip.Addr) {
	for ip := range u.ByIP.From(prefix.Addr()) {
		if !prefix.Contains(ip) {
			break
		}
		ips = append(ips, ip)
	}
	return ips
}

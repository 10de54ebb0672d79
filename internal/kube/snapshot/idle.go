// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// speakers is what the speakers say of the interfaces of their nodes.
type speakers struct {
	interfaces map[model.NodeName][]string // nil: not known
	networks   []netip.Prefix
	// some means that any speaker reports, and netAdmin that any may set rules.
	some, netAdmin bool
}

func speakersOf(o Objects) speakers {
	out := speakers{interfaces: map[model.NodeName][]string{}}
	for _, s := range o.ConfigurationStates {
		out.interfaces[model.NodeName(s.Labels[api.LabelNodeName])] = s.Status.Interfaces
		out.some, out.netAdmin = out.some || s.Labels[api.LabelNodeName] != "", out.netAdmin || s.Status.Rules != nil
		for _, text := range s.Status.Subnets {
			if p, err := netip.ParsePrefix(text); err == nil && !slices.Contains(out.networks, p) {
				out.networks = append(out.networks, p)
			}
		}
	}
	return out
}

// idle notes which valid objects have no effect, because the nodes are not as they expect.
func (b *builder) idle(o Objects, s *model.Snapshot) {
	if len(s.Nodes) == 0 {
		return
	}
	known := speakersOf(o)
	for i := range s.L2Advertisements {
		ad := &s.L2Advertisements[i]
		sub := &subject{b: b, kind: KindL2Advertisement, name: ad.Name}
		if nodes := sub.selected(s.Nodes, &ad.Scope); len(nodes) > 0 && ad.Interfaces != nil && !known.mayHave(nodes, ad.Interfaces) {
			sub.note(reason.NoInterfaceFound, "spec.interfaces", strings.Join(ad.Interfaces, ", "),
				"no selected node has one of these interfaces up: correct the names, or leave them out to use all interfaces")
		}
		if ad.Gateways != [2]netip.Addr{} && known.some && !known.netAdmin {
			sub.note(reason.GatewayUnused, "spec.gateway", "", "replies do not go there until you set speaker.netAdmin: true in the values of the chart")
		}
	}
	for i := range s.BGPAdvertisements {
		ad := &s.BGPAdvertisements[i]
		(&subject{b: b, kind: KindBGPAdvertisement, name: ad.Name}).selected(s.Nodes, &ad.Scope)
	}
	for i := range s.Pools {
		known.reachable(b, s, &s.Pools[i])
	}
}

// selected returns the nodes that an advertisement selects, and notes if there are none.
func (s *subject) selected(nodes []model.Node, scope *model.Scope) []model.NodeName {
	var out []model.NodeName
	for i := range nodes {
		if scope.SelectsNode(nodes[i].Labels) {
			out = append(out, nodes[i].Name)
		}
	}
	if len(out) == 0 {
		s.note(reason.NoNodeSelected, "spec.nodeSelectors", "", "they select no node: correct them, or label a node")
	}
	return out
}

// mayHave reports whether one of the nodes has one of the interfaces, as far as is known.
func (x *speakers) mayHave(nodes []model.NodeName, names []string) bool {
	return slices.ContainsFunc(nodes, func(n model.NodeName) bool {
		up := x.interfaces[n]
		return up == nil || slices.ContainsFunc(names, func(name string) bool { return slices.Contains(up, name) })
	})
}

// reachable notes a range of a pool that is announced with ARP and NDP only, although no node
// is in its network. That may be meant: a router may have a route to a node. It also notes a DHCP server that no node can ask.
func (x *speakers) reachable(b *builder, s *model.Snapshot, p *model.Pool) {
	if p.DHCP != nil && p.DHCP.Subnet.IsValid() && len(x.networks) > 0 && !slices.ContainsFunc(x.networks, p.DHCP.Subnet.Overlaps) {
		(&subject{b: b, kind: KindPool, name: p.Name}).note(reason.OutsideNodeSubnets, "spec.dhcp.subnet", p.DHCP.Subnet.String(),
			"no node has an interface in this network, so the pool gets no new leases")
	}
	if p.Frozen || p.Prefix != nil || p.DHCP != nil || len(x.networks) == 0 ||
		!slices.ContainsFunc(s.L2Advertisements, func(ad model.L2Advertisement) bool { return ad.SelectsPool(p.Name) }) ||
		slices.ContainsFunc(s.BGPAdvertisements, func(ad model.BGPAdvertisement) bool { return ad.SelectsPool(p.Name) }) {
		return
	}
	for _, r := range p.Ranges {
		if !slices.ContainsFunc(x.networks, func(n netip.Prefix) bool { return n.Contains(r.From) || n.Contains(r.To) || r.Contains(n.Addr()) }) {
			(&subject{b: b, kind: KindPool, name: p.Name}).note(reason.OutsideNodeSubnets, "spec.addresses", r.String(),
				"no node has an interface in this network, so only clients with a route to a node reach these addresses")
		}
	}
}

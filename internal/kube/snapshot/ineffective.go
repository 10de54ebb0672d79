// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"go4.org/netipx"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// nodeFacts is what the speakers report about their nodes.
type nodeFacts struct {
	// interfaces are the usable interfaces of each node. A nil list means that they are unknown.
	interfaces map[model.NodeName][]string
	// subnets are the subnets in which any node has an interface, even one that is down.
	subnets []netip.Prefix
	// secretErrors says what is wrong with each unusable password Secret, by name.
	secretErrors map[string]string
	// anySpeaker is true if at least one speaker reports.
	anySpeaker bool
	// anyNetAdmin is true if at least one speaker has NET_ADMIN, and so can install rules.
	anyNetAdmin bool
}

func nodeFactsOf(o Objects) nodeFacts {
	facts := nodeFacts{interfaces: map[model.NodeName][]string{}, secretErrors: map[string]string{}}
	for _, s := range o.ConfigurationStates {
		node := model.NodeName(s.Labels[api.LabelNodeName])
		facts.interfaces[node] = s.Status.Interfaces
		if node != "" {
			facts.anySpeaker = true
		}
		if s.Status.Rules != nil {
			facts.anyNetAdmin = true
		}
		for name, why := range s.Status.SecretErrors { // max makes the order of the reports irrelevant
			facts.secretErrors[name] = max(facts.secretErrors[name], why)
		}
		for _, text := range slices.AppendSeq(slices.Clone(s.Status.Subnets), maps.Keys(s.Status.DownSubnets)) {
			if p, err := netip.ParsePrefix(text); err == nil && !slices.Contains(facts.subnets, p) {
				facts.subnets = append(facts.subnets, p)
			}
		}
	}
	return facts
}

// hasInterface reports whether one of the nodes is known to have one of the interfaces.
func (f *nodeFacts) hasInterface(nodes []model.NodeName, interfaces []string) bool {
	return slices.ContainsFunc(nodes, func(node model.NodeName) bool {
		up := f.interfaces[node]
		return slices.ContainsFunc(interfaces, func(name string) bool { return slices.Contains(up, name) })
	})
}

// knowsInterfaces reports whether all the nodes have reported their interfaces.
func (f *nodeFacts) knowsInterfaces(nodes []model.NodeName) bool {
	return !slices.ContainsFunc(nodes, func(node model.NodeName) bool { return f.interfaces[node] == nil })
}

// overlapsSubnet reports whether a range has an IP in the subnet of any node.
func (f *nodeFacts) overlapsSubnet(r model.Range) bool {
	return slices.ContainsFunc(f.subnets, func(subnet netip.Prefix) bool { return overlaps(r, subnet) })
}

// overlaps reports whether a range has an IP in a prefix.
func overlaps(r model.Range, p netip.Prefix) bool {
	return p.Contains(r.From) || p.Contains(r.To) || r.Contains(p.Addr())
}

// noteIneffective adds hints about pools that do not fit the networks of the nodes, and about redundant peers.
func (b *builder) noteIneffective(s *model.Snapshot) {
	if len(s.Nodes) == 0 {
		return
	}
	for i := range s.Pools {
		p := &s.Pools[i]
		b.validatorFor(KindPool, p.Name).checkSubnets(p, s, &b.facts)
		b.validatorFor(KindPool, p.Name).checkBGPOnly(p, s, &b.facts)
		b.validatorFor(KindPool, p.Name).checkPodCIDRs(p, s.Nodes)
		b.validatorFor(KindPool, p.Name).checkWholeSubnets(p, &b.facts)
	}
	b.noteDuplicatePeers(s)
}

// noteDuplicatePeers adds a hint to each BGPPeer that makes the same connection as an older one on some node. It skips
// those whose addresses differ by node.
func (b *builder) noteDuplicatePeers(s *model.Snapshot) {
	type connection struct {
		source, router netip.Addr
		port           uint16
		iface, vrf     string
	}
	groups := map[connection][]*model.Peer{}
	for i := range s.Peers {
		p := &s.Peers[i]
		namesRouter := p.Address.IsValid() || p.Interface != ""
		if namesRouter && p.FromNode.SourceAddress.Key == "" {
			c := connection{source: p.SourceAddress, router: p.Address, port: p.Port, iface: p.Interface, vrf: p.VRF}
			groups[c] = append(groups[c], p)
		}
	}
	for _, peers := range groups { // iteration order does not affect the result
		slices.SortStableFunc(peers, func(x, y *model.Peer) int { return x.Created.Compare(y.Created) })
		for i := 1; i < len(peers); i++ {
			b.validatorFor(KindPeer, peers[i].Name).checkOlderPeers(peers[i], peers[:i], s.Nodes)
		}
	}
}

// checkOlderPeers adds a hint about the first node that both a peer and one of the older ones select.
func (v *validator) checkOlderPeers(p *model.Peer, older []*model.Peer, nodes []model.Node) {
	for i := range nodes {
		node := &nodes[i]
		if !p.Selects(node) {
			continue
		}
		if n := slices.IndexFunc(older, func(other *model.Peer) bool { return other.Selects(node) }); n >= 0 {
			v.report(reason.DuplicatePeer, "spec", "", "the older BGPPeer %q already connects node %q to this router, "+
				"which accepts only one session: delete one of them, and name the other in the BGPAdvertisements",
				older[n].Name, node.Name)
			return
		}
	}
}

// checkL2Nodes records a problem if no node has the labels, interfaces or privileges that an L2Advertisement needs.
//
// A node that has not reported its interfaces is normally assumed to have the named ones, so that restarting a speaker
// does not invalidate an advertisement. needsProof turns that assumption off for an edit of the interfaces. Otherwise a
// typo such as "eht0" would replace the last valid version of the spec whenever one speaker was down.
func (v *validator) checkL2Nodes(ad *model.L2Advertisement, nodes []model.Node, facts *nodeFacts, needsProof bool) {
	selected := v.selectedNodes(nodes, &ad.Scope)
	notFound := len(selected) > 0 && ad.Interfaces != nil && !facts.hasInterface(selected, ad.Interfaces)
	if notFound && (needsProof || facts.knowsInterfaces(selected)) {
		v.reject(reason.NoInterfaceFound, "spec.interfaces", strings.Join(ad.Interfaces, ", "),
			"no selected node has one of these interfaces up: fix the names, or omit them to use all interfaces")
	}
	hasGateway := ad.Gateways != [2]netip.Addr{}
	if hasGateway && facts.anySpeaker && !facts.anyNetAdmin {
		v.report(reason.GatewayUnused, "spec.gateway", "",
			"has no effect until you set speaker.netAdmin: true in the chart values")
	}
}

// selectedNodes returns the nodes that an advertisement selects, and adds a warning if there are none.
func (v *validator) selectedNodes(nodes []model.Node, scope *model.Scope) []model.NodeName {
	var out []model.NodeName
	for i := range nodes {
		if scope.SelectsNode(nodes[i].Labels) {
			out = append(out, nodes[i].Name)
		}
	}
	if len(out) == 0 && len(nodes) > 0 {
		v.report(reason.NoNodeSelected, "spec.nodeSelectors", "", "no node matches: fix the selectors, or label a node")
	}
	return out
}

// checkSubnets adds hints about a pool outside the subnets of all nodes: a DHCP server that no node can reach, or a
// range that is announced only with ARP and NDP. The latter may be intended, if a router has a route to a node. It
// skips the ranges of a Frozen pool, which may be incomplete, and those that follow the network's IPv6 prefix (Prefix).
func (v *validator) checkSubnets(p *model.Pool, s *model.Snapshot, facts *nodeFacts) {
	if len(facts.subnets) == 0 {
		return
	}
	if p.DHCP != nil {
		if p.DHCP.Subnet.IsValid() && !slices.ContainsFunc(facts.subnets, p.DHCP.Subnet.Overlaps) {
			v.report(reason.OutsideNodeSubnets, "spec.dhcp.subnet", p.DHCP.Subnet.String(),
				"no node has an interface in this subnet, so the pool gets no new leases")
		}
		return
	}
	unchecked := p.Frozen || p.Prefix != nil
	if unchecked || !hasL2(s, p.Name) || hasBGP(s, p.Name) {
		return
	}
	for _, r := range p.Ranges {
		if !facts.overlapsSubnet(r) && !s.IsNodeIP(r) {
			v.report(reason.OutsideNodeSubnets, "spec.addresses", r.String(),
				"no node has an interface in this subnet, "+
					"so only clients with a route to a node reach these addresses")
		}
	}
}

// checkBGPOnly adds a hint about a range in a node's subnet that is advertised only with BGP. That may be intended, if
// all clients are behind the router, or if the router does proxy ARP.
func (v *validator) checkBGPOnly(p *model.Pool, s *model.Snapshot, facts *nodeFacts) {
	dynamic := p.DHCP != nil || p.Prefix != nil
	unchecked := dynamic || p.Frozen
	if unchecked || hasL2(s, p.Name) || !hasBGP(s, p.Name) {
		return
	}
	if i := slices.IndexFunc(p.Ranges, facts.overlapsSubnet); i >= 0 {
		v.report(reason.BGPOnlyInSubnet, "spec.addresses", p.Ranges[i].String(),
			"the range overlaps a node's subnet but is advertised only with BGP, so it is unreachable from that "+
				"subnet: add an L2Advertisement, or use addresses outside the subnet")
	}
}

// checkPodCIDRs adds a hint about the first range that overlaps a node's podCIDR. That is harmless if the CNI has its
// own IPAM, as Calico and Cilium do by default.
func (v *validator) checkPodCIDRs(p *model.Pool, nodes []model.Node) {
	for i := range nodes {
		for _, cidr := range nodes[i].PodCIDRs {
			n := slices.IndexFunc(p.Ranges, func(r model.Range) bool { return overlaps(r, cidr) })
			if n < 0 {
				continue
			}
			v.report(reason.OverlapsPodCIDR, "spec.addresses", p.Ranges[n].String(),
				"the range overlaps %s, the podCIDR of node %q: "+
					"if the CNI assigns Pod IPs from it, use other addresses",
				cidr, nodes[i].Name)
			return
		}
	}
}

// checkWholeSubnets adds a hint, for each family, about the first subnet of the nodes from which a pool may assign any
// IP. Services then get the IPs of the router and other hosts. That is harmless if they all request their IPs.
func (v *validator) checkWholeSubnets(p *model.Pool, facts *nodeFacts) {
	dynamic := p.DHCP != nil || p.Prefix != nil
	if dynamic || p.Frozen || !p.AutoAssign {
		return
	}
	var covered []netip.Prefix
	for _, subnet := range facts.subnets {
		if hostBits(subnet) >= minLANHostBits && coversHosts(p, subnet) {
			covered = append(covered, subnet)
		}
	}
	slices.SortFunc(covered, netip.Prefix.Compare)
	sameFamily := func(a, b netip.Prefix) bool { return a.Addr().Is4() == b.Addr().Is4() }
	for _, subnet := range slices.CompactFunc(covered, sameFamily) {
		v.report(reason.CoversNodeSubnet, "spec.addresses", "",
			"the pool covers the nodes' whole subnet %s, so Services can get the IPs of the router and other hosts: "+
				"use a range that no host or DHCP server uses, such as %s", subnet, exampleRange(subnet))
	}
}

// minLANHostBits tells a LAN from a point-to-point link or a node's single IP, which a pool may list on purpose.
const minLANHostBits = 3

func hostBits(subnet netip.Prefix) int { return subnet.Addr().BitLen() - subnet.Bits() }

// coversHosts reports whether a pool has all IPs of a subnet, except perhaps the first and the last.
func coversHosts(p *model.Pool, subnet netip.Prefix) bool {
	all := netipx.RangeOfPrefix(subnet)
	hosts := model.Range{From: all.From().Next(), To: all.To().Prev()}
	return len(hosts.Without(p.Ranges)) == 0
}

// exampleRange returns a part of a subnet that avoids both ends, where routers usually are: the seventh eighth of the
// subnet, or of its first 65,536 IPs. For 192.0.2.0/24, that is 192.0.2.192-192.0.2.223.
func exampleRange(subnet netip.Prefix) model.Range {
	first := subnet.Masked().Addr()
	bits := max(subnet.Bits(), first.BitLen()-16)
	last := netipx.PrefixLastIP(netip.PrefixFrom(first, bits))
	lastEighth := netipx.RangeOfPrefix(netip.PrefixFrom(last, bits+3))
	example := netipx.RangeOfPrefix(netip.PrefixFrom(lastEighth.From().Prev(), bits+3))
	return model.Range{From: example.From(), To: example.To()}
}

// hasL2 reports whether an L2Advertisement selects a pool.
func hasL2(s *model.Snapshot, pool string) bool {
	return slices.ContainsFunc(s.L2Advertisements, func(a model.L2Advertisement) bool { return a.SelectsPool(pool) })
}

// hasBGP reports whether a BGPAdvertisement selects a pool.
func hasBGP(s *model.Snapshot, pool string) bool {
	return slices.ContainsFunc(s.BGPAdvertisements, func(a model.BGPAdvertisement) bool { return a.SelectsPool(pool) })
}

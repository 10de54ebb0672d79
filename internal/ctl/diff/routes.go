// SPDX-License-Identifier: Apache-2.0

package diff

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/core/sorted"
)

// maxNamedNodes limits the nodes in a message.
const maxNamedNodes = 3

// routers finds the routes that the routers get. The zero value has no speakers.
type routers struct {
	speakers map[model.NodeName]*speaker
	// alike caches the routes that depend only on the advertisements and the family, and byIP caches all.
	alike map[string]*routes
	byIP  map[netip.Addr]*routes
}

func (r *routers) add(s *speaker) {
	if len(s.up) == 0 || len(s.ads) == 0 {
		return
	}
	if r.speakers == nil {
		r.speakers = map[model.NodeName]*speaker{}
		r.alike = map[string]*routes{}
		r.byIP = map[netip.Addr]*routes{}
	}
	r.speakers[s.node] = s
}

// routes are those for one IP, or for several that are advertised alike.
type routes struct {
	// hops has the next hops of each router, sorted by node.
	hops map[string][]nextHop
	// nodes are the next hops of all routers, sorted.
	nodes []model.NodeName
}

// nextHop is the most specific route for an IP that one session carries.
type nextHop struct {
	session    sessionID
	bits       int
	attributes bgp.Attributes
	isInternal bool
}

// routesOf returns the routes for an IP, or nil if there are none.
func (n *network) routesOf(ip netip.Addr) *routes {
	r := &n.routers
	if r.speakers == nil {
		return nil
	}
	found, isCached := r.byIP[ip]
	if !isCached {
		found = n.findRoutes(ip)
		r.byIP[ip] = found
	}
	return found
}

func (n *network) findRoutes(ip netip.Addr) *routes {
	all := make([]int, len(n.snapshot.BGPAdvertisements))
	for i := range all {
		all[i] = i
	}
	services := n.plan.ServicesAt(ip)
	if slices.ContainsFunc(services, n.plan.FollowsEndpoints) {
		return n.planRoutes(ip, services, all, n.possibleNodes(services))
	}
	// Every Service has endpoints or is treated so, and any node can serve it. One of them stands for all.
	services = services[:1]
	var ads []int
	for _, a := range n.announcementsOf(ip, "", all, services) {
		ads = append(ads, a.Advertisement)
	}
	key := fmt.Sprint(ip.Is4(), ads)
	if _, isCached := n.routers.alike[key]; !isCached {
		n.routers.alike[key] = n.planRoutes(ip, services, ads, n.possibleNodes(services))
	}
	return n.routers.alike[key]
}

// possibleNodes returns the nodes that may advertise some of the Services, sorted.
func (n *network) possibleNodes(services []*model.Service) (nodes []model.NodeName) {
	for _, svc := range services {
		if !svc.Local {
			return slices.Sorted(maps.Keys(n.routers.speakers))
		}
		for _, e := range svc.Endpoints {
			nodes = append(nodes, e.Node)
		}
	}
	return sorted.Set(nodes)
}

func (n *network) announcementsOf(
	ip netip.Addr, node model.NodeName, ads []int, services []*model.Service,
) []announce.Announcement {
	isForOtherIP := func(a announce.Announcement) bool { return a.Address != ip }
	return slices.DeleteFunc(n.plan.Announcements(node, ads, services), isForOtherIP)
}

// planRoutes runs the planner of each node for one IP. ads include all the advertisements that cover it.
func (n *network) planRoutes(ip netip.Addr, services []*model.Service, ads []int, nodes []model.NodeName) *routes {
	r := &routes{hops: map[string][]nextHop{}}
	for _, node := range nodes {
		s := n.routers.speakers[node]
		if s == nil {
			continue
		}
		onNode := slices.DeleteFunc(slices.Clone(ads), func(ad int) bool {
			_, selectsNode := slices.BinarySearch(s.ads, ad)
			return !selectsNode
		})
		r.add(s, n.announcementsOf(ip, node, onNode, services))
	}
	if len(r.nodes) == 0 {
		return nil
	}
	r.nodes = slices.Compact(r.nodes)
	return r
}

// add adds the routes that a speaker sends for the announcements of one IP.
func (r *routes) add(s *speaker, announcements []announce.Announcement) {
	if len(announcements) == 0 {
		return
	}
	inputs := bgp.Inputs{Secret: s.secret, Previous: s.sessions}
	for _, session := range bgp.Plan(s.resolved, s.node, announcements, inputs).Sessions {
		if session.Routes.Len() == 0 || !slices.Contains(s.up, session.Peer) {
			continue
		}
		route := slices.MaxFunc(slices.Collect(session.Routes.Values()), func(a, b *bgp.Route) int {
			return cmp.Compare(a.Prefix.Bits(), b.Prefix.Bits())
		})
		key := &session.Key
		router := key.Interface
		if key.Address.IsValid() {
			router = key.Address.String()
		}
		r.hops[router] = append(r.hops[router], nextHop{
			session:    sessionID{node: s.node, name: session.Peer},
			bits:       route.Prefix.Bits(),
			attributes: route.Attributes,
			isInternal: key.LocalAS == key.PeerAS || key.Dynamic == "internal",
		})
		r.nodes = append(r.nodes, s.node)
	}
}

// compareHops is negative if a router with the default policy prefers a to b (RFC 4271, section 9.1.2).
func compareHops(a, b nextHop) int {
	byAttribute := cmp.Compare(a.attributes.Prepend, b.attributes.Prepend)
	if a.isInternal && b.isInternal {
		byAttribute = cmp.Compare(b.attributes.LocalPref, a.attributes.LocalPref)
	}
	return cmp.Or(cmp.Compare(b.bits, a.bits), byAttribute, cmp.Compare(a.attributes.MED, b.attributes.MED))
}

// share is the part of a router's traffic that a node gets.
type share struct {
	node   model.NodeName
	isBest bool
	weight float32
}

func sharesOf(hops []nextHop) (shares []share) {
	if len(hops) == 0 {
		return nil
	}
	best := slices.MinFunc(hops, compareHops)
	for _, hop := range hops {
		shares = append(shares, share{hop.session.node, compareHops(hop, best) == 0, hop.attributes.Bandwidth})
	}
	return slices.Compact(shares) // two BGPPeers may name the same router, which accepts only one session
}

// reroutingOf returns what clients would notice of the routes for an IP. owners answer ARP and NDP for it now.
func (x *networkChange) reroutingOf(ip netip.Addr, owners []announce.Report) disruption {
	before, after := x.before.routesOf(ip), x.after.routesOf(ip)
	switch {
	case before != nil && after != nil:
		pair := [2]*routes{before, after}
		if _, isCached := x.rerouting[pair]; !isCached {
			x.rerouting[pair] = x.compareRoutes(before, after)
		}
		return x.rerouting[pair]
	case before != nil:
		return disruption{Rerouted, fmt.Sprintf("the routers lose their routes to %s", ip)}
	case after != nil && len(owners) > 0 && !slices.Equal(after.nodes, []model.NodeName{owners[0].Node}):
		return disruption{Rerouted, fmt.Sprintf("with BGP, the routers use %s instead of only %s",
			prose.List(after.nodes, maxNamedNodes), owners[0].Node)}
	}
	return disruption{}
}

// compareRoutes returns what clients would notice. A router that gets other next hops rehashes its connections. Every
// next hop counts, even one with a worse route, because the router's policy may prefer it.
func (x *networkChange) compareRoutes(before, after *routes) (worst disruption) {
	if !slices.Equal(before.nodes, after.nodes) {
		return disruption{Rerouted, describeNextHops(before.nodes, after.nodes)}
	}
	sameRoute := func(a, b nextHop) bool { return a.bits == b.bits && a.attributes.Equal(b.attributes) }
	for _, router := range slices.Sorted(maps.Keys(before.hops)) {
		old, next := before.hops[router], after.hops[router]
		switch {
		case len(next) == 0:
			return disruption{Rerouted, fmt.Sprintf("router %s loses its routes", router)}
		case !slices.Equal(sharesOf(old), sharesOf(next)):
			return disruption{Rerouted, fmt.Sprintf("router %s would use other next hops, or other weights", router)}
		case !slices.EqualFunc(old, next, sameRoute):
			x.hasNewAttributes = true
		}
		worst = worst.worse(x.interruptionOf(old))
	}
	return worst
}

// interruptionOf returns a disruption if the session of some next hop ends, and takes its routes with it.
func (x *networkChange) interruptionOf(hops []nextHop) disruption {
	for _, hop := range hops {
		if event, ends := x.events[hop.session]; ends && !event.keepsRoutes {
			peer, _ := bgp.SplitName(hop.session.name)
			const format = "its routes through BGPPeer %s are gone until the router accepts a new session"
			return disruption{Interrupted, fmt.Sprintf(format, peer)}
		}
	}
	return disruption{}
}

func describeNextHops(before, after []model.NodeName) string {
	var changes []string
	if removed := sets.List(sets.New(before...).Delete(after...)); len(removed) > 0 {
		changes = append(changes, "lose "+prose.List(removed, maxNamedNodes))
	}
	if added := sets.List(sets.New(after...).Delete(before...)); len(added) > 0 {
		changes = append(changes, "gain "+prose.List(added, maxNamedNodes))
	}
	return "its next hops " + strings.Join(changes, ", and ")
}

// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"cmp"
	"math"
	"math/bits"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
)

// bytesPerEndpoint is the bandwidth that one endpoint stands for: 1 Mbit/s, in the unit of the link bandwidth
// community. Only proportions matter, and routers show it as a round number.
const bytesPerEndpoint = 125_000

// leavingPrepend is added to the AS path on a leaving node. It outweighs the detour to another rack, and the usual
// prepends of a standby site.
const leavingPrepend = 10

// advertisement returns the BGPAdvertisement that an announcement comes from.
func (p *Planner) advertisement(a announce.Announcement) *model.BGPAdvertisement {
	return &p.snapshot.BGPAdvertisements[a.Advertisement]
}

// advertises reports whether a session gets a route for an announcement.
func (p *Planner) advertises(s *Session, a announce.Announcement) bool {
	return p.advertisement(a).SelectsPeer(s.Peer) && s.Key.carries(a.Address)
}

// carries reports whether the session is configured for the family of an IP.
func (k *Key) carries(ip netip.Addr) bool {
	if ip.Is4() {
		return k.V4
	}
	return ip.Is6() && k.V6
}

// updateRoutes recomputes the routes of a session that some old or new announcements contribute to.
func (p *Planner) updateRoutes(s *Session, changed []announce.Announcement) {
	routes := map[netip.Prefix]*Route{}
	update := func(prefix netip.Prefix) {
		if _, done := routes[prefix]; done {
			return
		}
		route := p.route(s, prefix)
		if before := s.Routes.Get(prefix); before != nil && route != nil && before.Equal(route.Attributes) {
			route = before
		}
		routes[prefix] = route
	}
	for _, a := range changed {
		if !p.advertises(s, a) {
			continue
		}
		update(p.advertisement(a).Aggregate(a.Address))
		if a.RivalBits > 0 {
			update(netip.PrefixFrom(a.Address, a.Address.BitLen()))
		}
	}
	s.Routes = s.Routes.WithAll(routes)
}

// route returns the route that a session gets for a prefix, or nil.
func (p *Planner) route(s *Session, prefix netip.Prefix) *Route {
	sources := p.sources(s, prefix)
	if len(sources) == 0 && !slices.Contains(p.controlPlanePrefixes(s), prefix) {
		return nil
	}
	leaving := p.node.Departure != "" && len(sources) > 0 // the control-plane VIP is not drained
	// One IP must not steer the others of an aggregate.
	ranked := prefix.IsSingleIP() && slices.ContainsFunc(sources, isRanked)
	drains := leaving && !ranked
	shuttingDown := slices.Contains(p.in.ShuttingDown, s.Peer)

	route := &Route{Prefix: prefix, Attributes: p.attributes(sources, shuttingDown || drains)}
	if drains {
		route.Prepend += leavingPrepend // for routers that ignore the community
	}
	var missing announce.Missing
	if ranked {
		missing = slices.MinFunc(sources, compareMissing).Missing
	}
	route.depreference(missing, leaving)
	return route
}

func isRanked(a announce.Announcement) bool { return a.Ranked }

// sources returns the announcements that a session advertises with a prefix.
func (p *Planner) sources(s *Session, prefix netip.Prefix) (sources []announce.Announcement) {
	for ip, vip := range p.vips.From(prefix.Addr()) {
		if !prefix.Contains(ip) {
			break
		}
		for _, a := range vip.Announcements {
			if p.advertises(s, a) && p.advertisement(a).Aggregate(ip) == prefix {
				sources = append(sources, a)
			}
		}
	}
	if len(sources) == 0 && prefix.IsSingleIP() {
		return p.outbid(s, prefix.Addr())
	}
	return sources
}

// outbid returns the announcements for an IP's most specific aggregate, if it needs a host route besides: a node that
// cannot serve the IP advertises an aggregate that is at least as specific.
func (p *Planner) outbid(s *Session, ip netip.Addr) (sources []announce.Announcement) {
	longest := 0
	for _, a := range p.vips.Get(ip).announcements() {
		length := p.advertisement(a).Aggregate(ip).Bits()
		if !p.advertises(s, a) || length < longest {
			continue
		}
		if length > longest {
			longest = length
			sources = nil
		}
		if a.RivalBits >= length {
			sources = append(sources, a)
		}
	}
	return sources
}

// compareMissing orders the announcements of one IP. They differ while a route for terminating Pods is kept.
func compareMissing(a, b announce.Announcement) int { return cmp.Compare(a.Missing, b.Missing) }

// depreference makes routers prefer the nodes that serve more of the Services on a shared IP. The MED gives the exact
// order, but is compared only within one AS (RFC 4271, section 9.1.2.2). The AS path works between them too, and is
// longer the older the first missing Service is.
//
// That a node is leaving only breaks a tie. Otherwise, the traffic could move to a node without a Service's Pods. Any
// other route has such a tie with iBGP, if its local preference is 0 on all nodes.
func (a *Attributes) depreference(missing announce.Missing, leaving bool) {
	rank := 2 * uint32(missing)
	if leaving {
		rank++
	}
	a.Prepend += uint8(bits.Len8(uint8(missing)))
	a.MED += min(rank, math.MaxUint32-a.MED)
}

// controlPlanePrefixes returns the host routes to the control-plane VIPs that a session gets.
func (p *Planner) controlPlanePrefixes(s *Session) []netip.Prefix {
	if !slices.Contains(p.in.ControlPlane.Routers, s.Key.Address) {
		return nil
	}
	var prefixes []netip.Prefix
	for _, vip := range p.in.ControlPlane.Addresses {
		if s.Key.carries(vip) {
			prefixes = append(prefixes, netip.PrefixFrom(vip, vip.BitLen()))
		}
	}
	return prefixes
}

// attributes merges the path attributes of all announcements for one prefix. With gracefulShutdown, they ask the
// router to prefer any other route (RFC 8326).
func (p *Planner) attributes(sources []announce.Announcement, gracefulShutdown bool) Attributes {
	var out Attributes
	merged := map[int]bool{} // by index of the advertisement
	endpoints := map[netip.Addr]int{}
	for _, a := range sources {
		ad := p.advertisement(a)
		if !merged[a.Advertisement] {
			merged[a.Advertisement] = true
			out.LocalPref = max(out.LocalPref, ad.LocalPref)
			out.Prepend = max(out.Prepend, ad.Prepend)
			out.MED = max(out.MED, ad.MED)
			out.Communities = append(out.Communities, ad.Communities...)
			out.Large = append(out.Large, ad.LargeCommunities...)
		}
		if ad.WeightByEndpoints && a.Endpoints > endpoints[a.Address] {
			// Services that share an IP have the same number, so count each IP only once.
			out.Bandwidth += float32(a.Endpoints-endpoints[a.Address]) * bytesPerEndpoint
			endpoints[a.Address] = a.Endpoints
		}
	}
	if gracefulShutdown {
		out.LocalPref = 0
		out.Communities = append(out.Communities, GracefulShutdown)
	}
	out.Communities = limitCommunities(out.Communities)
	slices.SortFunc(out.Large, model.LargeCommunity.Compare)
	out.Large = slices.Compact(out.Large)
	out.Large = out.Large[:min(len(out.Large), maxLarge)]
	return out
}

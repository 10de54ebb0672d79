// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"fmt"
	"io"
	"iter"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/heraldlb/herald/api/v1alpha1"
	corebgp "github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/render"
)

// Route is a prefix that a node should advertise to a router.
type Route struct {
	Node        string       `json:"node"`
	Peer        string       `json:"peer"`
	Prefix      netip.Prefix `json:"prefix"`
	LocalPref   uint32       `json:"localPref,omitempty"`
	Prepend     uint8        `json:"asPathPrepend,omitempty"`
	MED         uint32       `json:"med,omitempty"`
	Communities []string     `json:"communities,omitempty"`
	// Bandwidth is the value of the link bandwidth community, in bytes per second.
	Bandwidth float32  `json:"bandwidth,omitempty"`
	Services  []string `json:"services"`
	// Established is true if the node reports that the session is up.
	Established bool `json:"established"`
}

// Routes lists the routes that nodes should advertise, sorted by node, peer and prefix. There can be millions, so it
// plans one session at a time. It returns an error if the filter names an unknown object.
func Routes(v *ctl.View, f Filter) (iter.Seq[Route], error) {
	if err := validateFilter(v, f); err != nil {
		return nil, err
	}
	return func(yield func(Route) bool) {
		planner := newRoutePlanner(v, relevantServices(v, f))
		lister := routeLister{planner: planner, filter: f, cache: map[string][]Route{}}
		for s := range plannedSessions(v, f) {
			established := describeSession(v, s.node, &s.Session).State == string(v1alpha1.SessionEstablished)
			for _, r := range lister.routesOf(s) {
				r.Node = string(s.node)
				r.Peer = s.Peer
				r.Established = established
				if !yield(r) {
					return
				}
			}
		}
	}, nil
}

// relevantServices returns the Services that the filter selects, and those that may share a route with one of them.
func relevantServices(v *ctl.View, f Filter) []model.Service {
	shortest := [2]int{model.IPv4: 32, model.IPv6: 128}
	for i := range v.Snapshot.BGPAdvertisements {
		ad := &v.Snapshot.BGPAdvertisements[i]
		shortest[model.IPv4] = min(shortest[model.IPv4], ad.AggregationLength)
		shortest[model.IPv6] = min(shortest[model.IPv6], ad.AggregationLengthV6)
	}
	widestRoute := func(ip netip.Addr) netip.Prefix {
		return netip.PrefixFrom(ip, shortest[model.FamilyOf(ip)]).Masked()
	}
	selected := map[netip.Prefix]bool{}
	for i := range v.Snapshot.Services {
		if svc := &v.Snapshot.Services[i]; f.admitsService(svc.Key) {
			for _, ip := range svc.Assigned {
				selected[widestRoute(ip)] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(v.Snapshot.Services), func(svc model.Service) bool {
		return !slices.ContainsFunc(svc.Assigned, func(ip netip.Addr) bool { return selected[widestRoute(ip)] })
	})
}

// maxCachedClasses bounds the memory of a routeLister.
const maxCachedClasses = 8

// routeLister lists the routes that a filter selects.
type routeLister struct {
	planner *routePlanner
	filter  Filter
	// cache has the routes of sessions that get only the common ones, by class.
	cache map[string][]Route
}

// routesOf returns the result of sessionRoutes for a session.
func (l *routeLister) routesOf(s *plannedSession) []Route {
	list := func(services []*model.Service) []Route {
		plan := l.planner.plan(s, services)
		return sessionRoutes(&plan.Sessions[0], &plan, l.filter)
	}
	if specific := l.planner.specificTo(s.node); len(specific) > 0 {
		return list(slices.Concat(l.planner.common, specific))
	}
	class := l.planner.class(s)
	if _, cached := l.cache[class]; !cached {
		if len(l.cache) == maxCachedClasses {
			clear(l.cache)
		}
		l.cache[class] = list(l.planner.common)
	}
	return l.cache[class]
}

// sessionRoutes returns the desired routes of a session for the Services that the filter selects. It does not set the
// fields about the session itself: Node, Peer and Established.
func sessionRoutes(s *corebgp.Session, plan *corebgp.Desired, f Filter) []Route {
	var out []Route
	services := servicesByPrefix(s, plan)
	for desired := range s.Routes.Values() {
		if !slices.ContainsFunc(services[desired.Prefix], f.admitsService) {
			continue
		}
		r := Route{
			Prefix:      desired.Prefix,
			MED:         desired.MED,
			Communities: formatCommunities(desired.Attributes),
			Bandwidth:   desired.Bandwidth,
			Services:    prose.Strings(services[desired.Prefix]),
		}
		if isInternal(s) {
			r.LocalPref = desired.LocalPref // not sent to external peers (RFC 4271, section 5.1.5)
		} else {
			r.Prepend = desired.Prepend
		}
		out = append(out, r)
	}
	return out
}

// servicesByPrefix returns for each route of a session the sorted Services that have an IP in it.
func servicesByPrefix(s *corebgp.Session, plan *corebgp.Desired) map[netip.Prefix][]model.ServiceKey {
	lengths := map[int]bool{}
	for prefix := range s.Routes.Keys() {
		lengths[prefix.Bits()] = true
	}
	out := make(map[netip.Prefix][]model.ServiceKey, s.Routes.Len())
	for svc := range plan.Services.Values() {
		if !slices.Contains(svc.Peers, s.Peer) {
			continue
		}
		for _, ip := range svc.Addresses {
			for bits := range lengths { // the order does not matter: each length appends to another list
				if prefix, err := ip.Prefix(bits); err == nil {
					out[prefix] = append(out[prefix], svc.Service)
				}
			}
		}
	}
	for prefix, list := range out {
		out[prefix] = slices.Compact(list)
	}
	return out
}

// formatCommunities returns standard (RFC 1997) and large (RFC 8092) communities as a BGPAdvertisement spells them.
func formatCommunities(a corebgp.Attributes) []string {
	var out []string
	for _, c := range a.Communities {
		out = append(out, fmt.Sprintf("%d:%d", c>>16, c&0xffff))
	}
	for _, c := range a.Large {
		out = append(out, fmt.Sprintf("large:%d:%d:%d", c.Global, c.Local1, c.Local2))
	}
	return out
}

// PrintRoutes writes routes in the given format.
func PrintRoutes(w io.Writer, routes iter.Seq[Route], format render.Format) error {
	return render.Table[Route]{
		Titles:     []string{"PREFIX", "NODE", "PEER", "SESSION", "LOCAL PREF", "COMMUNITIES", "SERVICES"},
		WideTitles: []string{"PREPEND", "MED"},
		Cells: func(r *Route, limit int) []string {
			localPref := ""
			if r.LocalPref != 0 {
				localPref = fmt.Sprint(r.LocalPref)
			}
			return []string{
				r.Prefix.String(), r.Node, r.Peer, render.UpOrDown(r.Established), localPref,
				strings.Join(r.Communities, ","), render.Abbreviate(r.Services, limit),
				strconv.Itoa(int(r.Prepend)), strconv.FormatUint(uint64(r.MED), 10),
			}
		},
	}.Stream(w, format, routes, "routes", nil)
}

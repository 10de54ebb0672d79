// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// lastResort returns IPs that Services get although a host outside the cluster seems to use them,
// because the plan has no others. Any host on the L2 segment can pretend to have an IP, and must
// not be able to exhaust a pool that way.
//
// It returns one IP for each that is missing, preferably the one that the Service has already.
// If it returns any, it has modified the planner, and the caller must plan again.
func (p *planner) lastResort() map[netip.Addr]bool {
	search := lastResortSearch{planner: p, chosen: map[netip.Addr]bool{}}
	for _, pl := range p.pools.preferred {
		if len(pl.occupied) > 0 {
			search.occupiedPools = append(search.occupiedPools, pl)
		}
	}
	if len(search.occupiedPools) > 0 {
		search.pass(search.assigned)
		search.pass(search.assignedOrUnused)
	}
	return search.chosen
}

// lastResortSearch is the state of one call of lastResort.
type lastResortSearch struct {
	*planner
	occupiedPools []*pool // the pools with occupied ranges, the preferred one first
	chosen        map[netip.Addr]bool
}

// ipFilter reports whether a pass may choose an IP of a pool for a Service.
type ipFilter func(svc *service, from *pool, ip netip.Addr) bool

// assigned accepts only an IP that the Service has already.
func (*lastResortSearch) assigned(svc *service, _ *pool, ip netip.Addr) bool {
	return slices.Contains(svc.spec.Assigned, ip)
}

// assignedOrUnused also accepts an IP of a candidate pool that no other Service has or gets.
func (s *lastResortSearch) assignedOrUnused(svc *service, from *pool, ip netip.Addr) bool {
	unused := !s.chosen[ip] && !s.ledger.taken(ip)
	return s.assigned(svc, from, ip) || (unused && svc.mayUse(from))
}

// pass chooses IPs for the Services that lack one and request no specific IP, oldest first.
func (s *lastResortSearch) pass(accept ipFilter) {
	for i := range s.services {
		svc := &s.services[i]
		requested := s.pools.byName[svc.spec.Request.Pool]
		if svc.request.refused() && requested != nil && requested.usableAsLastResort(svc) {
			svc.request = request{pool: requested}
		}
		requestsIP := svc.requestsIP(model.IPv4) || svc.requestsIP(model.IPv6)
		if svc.untouched || svc.request.refused() || requestsIP {
			continue
		}
		for _, f := range svc.missing() {
			if ip, ok := s.find(svc, f, accept); ok {
				s.chosen[ip] = true
				svc.has[f].ip = ip
			}
		}
	}
}

// find returns the first acceptable IP of an outside host, from a pool that is full otherwise.
func (s *lastResortSearch) find(svc *service, f model.Family, accept ipFilter) (netip.Addr, bool) {
	for _, pl := range s.occupiedPools {
		if pl.count(f).Available > 0 { // svc lacks an IP for another reason
			continue
		}
		for _, o := range pl.occupied {
			if isForeign(o, f) && accept(svc, pl, o.From) {
				return o.From, true
			}
		}
	}
	return netip.Addr{}, false
}

// isForeign reports whether o is an IP of the family that a host outside the cluster uses.
func isForeign(o model.Occupied, f model.Family) bool {
	return o.Kind == model.ForeignAddress && model.FamilyOf(o.From) == f
}

// usableAsLastResort reports whether the refused request of svc for the pool could be met
// with the IPs that hosts outside the cluster use.
func (p *pool) usableAsLastResort(svc *service) bool {
	req := &svc.spec.Request
	if req.Invalid != "" || len(req.Addresses) > 0 || p.whyIneligible(svc).Code != "" {
		return false
	}
	lacksFamily := func(f model.Family) bool {
		foreign := func(o model.Occupied) bool { return isForeign(o, f) }
		return p.space[f].total == 0 && !slices.ContainsFunc(p.occupied, foreign)
	}
	return !svc.bothOrNothing() || !slices.ContainsFunc(svc.families, lacksFamily)
}

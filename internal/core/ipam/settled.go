// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// settled indexes the settled Services of an Allocator by their links, and counts their IPs.
type settled struct {
	// pools has a valid pool for each of their IPs. Its counters are those of these Services.
	pools *poolIndex
	ips   ipSet

	byIP         groups[netip.Addr]
	bySharingKey groups[string]
	byNamespace  groups[string]
}

func newSettled(pools *poolIndex) *settled {
	return &settled{
		pools:        pools,
		ips:          ipSet{},
		byIP:         groups[netip.Addr]{},
		bySharingKey: groups[string]{},
		byNamespace:  groups[string]{},
	}
}

func (s *settled) add(svc *model.Service) {
	s.byNamespace.add(svc.Key.Namespace, svc)
	if svc.SharingKey != "" {
		s.bySharingKey.add(svc.SharingKey, svc)
	}
	s.countService(svc, +1)
	for _, ip := range svc.Assigned {
		if len(s.byIP[ip]) == 0 {
			s.ips.add(ip)
			s.pools.poolOf(ip).assigned[model.FamilyOf(ip)]++
		}
		s.byIP.add(ip, svc)
	}
}

func (s *settled) remove(svc *model.Service) {
	s.byNamespace.remove(svc.Key.Namespace, svc)
	s.bySharingKey.remove(svc.SharingKey, svc)
	s.countService(svc, -1)
	for _, ip := range svc.Assigned {
		s.byIP.remove(ip, svc)
		if len(s.byIP[ip]) == 0 {
			s.ips.remove(ip)
			s.pools.poolOf(ip).assigned[model.FamilyOf(ip)]--
		}
	}
}

// countService changes the Service count of each pool from which svc has an IP.
func (s *settled) countService(svc *model.Service, delta int) {
	pools := make([]*pool, 0, 2)
	for _, ip := range svc.Assigned {
		pools = appendMissing(pools, s.pools.poolOf(ip))
	}
	for _, p := range pools {
		p.services += delta
	}
}

// chargeTo adds the settled Services to the counters of a plan. Its pools must be the same as s.pools.
func (s *settled) chargeTo(pools *poolIndex) {
	for i, p := range pools.all {
		counted := s.pools.all[i]
		p.services += counted.services
		for f, n := range counted.assigned {
			p.assigned[f] += n
			p.space[f].used += n
		}
	}
}

// using returns the Services that have any of the IPs. It may list a Service several times.
func (s *settled) using(ips []netip.Addr) (users []*model.Service) {
	for _, ip := range ips {
		users = append(users, s.byIP.members(ip)...)
	}
	return users
}

// sharing returns the Services with a sharing key, in any order.
func (s *settled) sharing(key string) []*model.Service { return s.bySharingKey.members(key) }

// inNamespace returns the Services of a namespace, in any order.
func (s *settled) inNamespace(name string) []*model.Service { return s.byNamespace.members(name) }

// groups are named sets of Services. None is empty.
type groups[K comparable] map[K]map[*model.Service]struct{}

func (g groups[K]) add(name K, svc *model.Service) {
	if g[name] == nil {
		g[name] = map[*model.Service]struct{}{}
	}
	g[name][svc] = struct{}{}
}

func (g groups[K]) remove(name K, svc *model.Service) {
	delete(g[name], svc)
	if len(g[name]) == 0 {
		delete(g, name)
	}
}

func (g groups[K]) members(name K) []*model.Service {
	if g[name] == nil {
		return nil
	}
	return slices.Collect(maps.Keys(g[name]))
}

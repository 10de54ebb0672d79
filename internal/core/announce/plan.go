// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// serviceView is the plan for one Service.
type serviceView struct {
	group    int         // in Result.Groups, or -1
	sets     []string    // the set of advertisements of each assigned address; see selection
	selected []Candidate // nodes that the advertisements of its group select
	// changed: it shares an address, and has changed something that the others rely on.
	// The controller is about to find out whether it still fits them.
	changed bool
}

// Plan decides which nodes may announce which addresses. The result refers to s,
// so s must not change.
func Plan(s *model.Snapshot, self model.NodeName) Result {
	r := Result{
		Self:      self,
		snapshot:  s,
		services:  make([]serviceView, len(s.Services)),
		byKey:     make(map[model.ServiceKey]int, len(s.Services)),
		selection: newSelection(s),
	}
	for i := range s.Services {
		svc := &s.Services[i]
		r.byKey[svc.Key] = i
		r.services[i] = serviceView{group: -1, sets: r.selection.setsOf(svc)}
	}
	r.findSharers()
	r.Groups = make([]Group, 0, len(s.Services))
	for _, members := range r.components() {
		r.addGroup(members)
	}
	slices.SortFunc(r.Groups, func(a, b Group) int { return a.Key.Compare(b.Key) })
	for g := range r.Groups {
		for _, key := range r.Groups[g].Services {
			r.services[r.byKey[key]].group = g
		}
	}
	r.planBGP()
	return r
}

// findSharers lists the Services of each address, and finds those that have changed what
// others that share it rely on.
func (r *Result) findSharers() {
	services := r.snapshot.Services
	r.users = make(map[netip.Addr][]int, len(services))
	for i := range services {
		for _, ip := range services[i].Assigned {
			r.users[ip] = append(r.users[ip], i)
		}
	}
	for ip, list := range r.users { // each by itself
		if len(list) == 1 {
			continue
		}
		for _, i := range list {
			svc := &services[i]
			r.services[i].changed = svc.SharingTerms.ChangedTo(r.snapshot.SharingTerms(svc))
		}
		r.users[ip] = r.unchangedFirst(list)
	}
}

// components groups Services that are connected by common addresses. It returns
// their indexes, the oldest first. Services without an address are left out.
func (r *Result) components() [][]int {
	var out [][]int
	found := make([]bool, len(r.services))
	looked := make(map[netip.Addr]bool, len(r.users))
	for i := range r.services {
		if found[i] || len(r.snapshot.Services[i].Assigned) == 0 {
			continue
		}
		found[i] = true
		members := []int{i}
		for n := 0; n < len(members); n++ { // it grows
			for _, ip := range r.snapshot.Services[members[n]].Assigned {
				if looked[ip] {
					continue
				}
				looked[ip] = true
				for _, other := range r.users[ip] {
					if !found[other] {
						found[other] = true
						members = append(members, other)
					}
				}
			}
		}
		slices.Sort(members)
		out = append(out, members)
	}
	return out
}

// keyOf returns the address that most Services of a component have; of several, the
// first one of the oldest Service. The node that answers for it answers for the others,
// too. So a Service that joins with an address of its own brings that one to the node of
// the others, and does not move theirs.
func (r *Result) keyOf(members []int) netip.Addr {
	best := r.snapshot.Services[members[0]].Assigned[0]
	for _, i := range members {
		for _, ip := range r.snapshot.Services[i].Assigned {
			if len(r.users[ip]) > len(r.users[best]) {
				best = ip
			}
		}
	}
	return best
}

// addGroup adds the group of one component, if an advertisement covers one of its
// addresses. Services that have changed do not limit the nodes of the others.
func (r *Result) addGroup(members []int) {
	services := r.snapshot.Services
	g := Group{Key: r.keyOf(members)}
	covered := r.coveredAddresses(members)
	if len(covered) == 0 {
		return
	}
	var sets, changed []string
	alike := true
	for _, c := range covered {
		g.Addresses = append(g.Addresses, c.ip)
		if r.services[c.by].changed {
			changed = append(changed, c.set)
		} else {
			sets = append(sets, c.set)
		}
		alike = alike && c.set == covered[0].set
	}
	if len(sets) == 0 {
		sets = changed
	}
	if !alike {
		for _, c := range covered {
			g.Covers = append(g.Covers, r.selection.nodes[c.set])
		}
	}
	members = slices.DeleteFunc(members, func(i int) bool { return !slices.ContainsFunc(services[i].Assigned, g.Has) })
	selected := r.selection.candidates(sets)
	g.Services = make([]model.ServiceKey, 0, len(members))
	for _, i := range members {
		g.Services = append(g.Services, services[i].Key)
		g.IDs, g.Owner = append(g.IDs, services[i].ID), cmp.Or(g.Owner, services[i].Owner)
		r.services[i].selected = selected
	}
	for _, ip := range g.Addresses {
		if !slices.ContainsFunc(r.users[ip], func(i int) bool { return !slices.Contains(services[i].Tentative, ip) }) {
			g.Tentative = append(g.Tentative, ip)
		}
	}
	g.Move = r.move(g.Services)
	if svc, served := r.decidesWhere(r.unchangedFirst(members)); svc != nil {
		g.Local = true
		g.Candidates, g.Draining = local(selected, svc.Endpoints)
	} else if served {
		g.Candidates = selected
	}
	for _, i := range members {
		if services[i].Rules != nil {
			r.follow(&g, &services[i], selected)
		}
	}
	r.Groups = append(r.Groups, g)
}

// move returns the last request to move the addresses of these Services. Services of
// another namespace are moved only if that asks for the same node.
func (r *Result) move(services []model.ServiceKey) model.Move {
	if len(services) == 1 {
		return r.snapshot.Services[r.byKey[services[0]]].Move
	}
	var newest model.Move
	byNamespace := map[string]model.Move{}
	for _, key := range services {
		svc := &r.snapshot.Services[r.byKey[key]]
		if last, seen := byNamespace[key.Namespace]; !seen || svc.Move.At.After(last.At) {
			byNamespace[key.Namespace] = svc.Move
		}
		if svc.Move.At.After(newest.At) {
			newest = svc.Move
		}
	}
	for _, m := range byNamespace {
		if m.To != newest.To {
			return model.Move{}
		}
	}
	return newest
}

// unchangedFirst sorts Services that share an address: those that have changed something
// come last, the oldest first.
func (r *Result) unchangedFirst(members []int) []int {
	if len(members) == 1 {
		return members
	}
	var out, changed []int
	for _, i := range members {
		if r.services[i].changed {
			changed = append(changed, i)
		} else {
			out = append(out, i)
		}
	}
	return append(out, changed...)
}

// coverage is an address, the set of advertisements that cover it, and the Service that
// they cover it for.
type coverage struct {
	ip  netip.Addr
	set string
	by  int
}

// coveredAddresses returns the addresses of a component that an advertisement covers, sorted. The first of
// the Services that share an address decides for all: core/ipam lets Services share an address only if they
// are announced in the same way.
func (r *Result) coveredAddresses(members []int) []coverage {
	var out []coverage
	seen := make(map[netip.Addr]bool, 2)
	for _, i := range r.unchangedFirst(members) {
		for n, ip := range r.snapshot.Services[i].Assigned {
			if set := r.services[i].sets[n]; !seen[ip] && set != uncovered {
				out = append(out, coverage{ip, set, i})
			}
			seen[ip] = true
		}
	}
	slices.SortFunc(out, func(a, b coverage) int { return a.ip.Compare(b.ip) })
	return out
}

// decidesWhere finds the Service with externalTrafficPolicy Local whose endpoints say which
// nodes can serve those that share an address: all of them have the same Pods then
// (core/ipam). nil: any node can, if one of the Services is served at all.
func (r *Result) decidesWhere(sharers []int) (svc *model.Service, served bool) {
	for _, i := range sharers { // unchanged first
		switch svc := &r.snapshot.Services[i]; {
		case !serves(svc):
		case served && r.services[i].changed:
			return nil, true
		case svc.Local:
			return svc, true
		default:
			served = true
		}
	}
	return nil, served
}

// serves reports whether any endpoint of the Service serves, or the Service needs none.
func serves(svc *model.Service) bool {
	return svc.Everywhere || slices.ContainsFunc(svc.Endpoints, func(e model.NodeEndpoints) bool { return e.Count > 0 })
}

// local returns the candidates with a serving endpoint, and those with draining
// endpoints only. All lists are sorted by node.
func local(candidates []Candidate, endpoints []model.NodeEndpoints) (serving, draining []Candidate) {
	for _, e := range endpoints {
		switch c, ok := find(candidates, e.Node); {
		case !ok:
		case e.Count > 0:
			serving = append(serving, c)
		case e.Draining > 0:
			draining = append(draining, c)
		}
	}
	return serving, draining
}

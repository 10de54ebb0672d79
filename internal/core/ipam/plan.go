// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// Plan decides for every Service in the snapshot. It never fails, it depends
// on nothing but s, and it does not change s.
func Plan(s model.Snapshot) Result {
	p := plan(s, nil)
	if last := p.lastResort(); len(last) > 0 {
		s.Occupied = slices.DeleteFunc(slices.Clone(s.Occupied), func(o model.Occupied) bool { return last[o.From] })
		p = plan(s, last)
	}
	return p.result()
}

// plan gives the addresses in last only to Services for which it has no others.
func plan(s model.Snapshot, last map[netip.Addr]bool) *planner {
	p := newPlanner(s)
	maps.Copy(p.ledger.last, last)
	p.remember(s.Remembered)
	p.notePorts()
	// Changed Services come last. Of the others, those come first whose addresses no other program can have written.
	for _, turn := range [][2]bool{{false, false}, {false, true}, {true, false}, {true, true}} {
		for i := range p.work {
			if w := &p.work[i]; turn == [2]bool{w.changed, w.svc.Foreign} && !w.left {
				p.keep(w)
			}
		}
	}
	for i := range p.work { // last, so that nobody loses an address to them
		if w := &p.work[i]; w.left {
			for _, a := range w.svc.Assigned {
				p.ledger.take(w, a, nil)
			}
		}
	}
	p.reserve(s.Reservations)
	for i := range p.work {
		p.choose(&p.work[i])
	}
	return p
}

func (p *planner) result() Result {
	holdings, services := p.holdings(), p.decisions()
	return Result{Services: services, Pools: p.usage(), Reservations: holdings}
}

// planner is the state of one call of Plan.
type planner struct {
	pools      *poolIndex
	ledger     *ledger
	namespaces map[string]*namespace
	work       []work // by age, oldest first

	reservations []*reservation                    // by age, oldest first
	memory       map[model.ServiceKey][]netip.Addr // what Services had that are gone
	formerPorts  map[use]*work                     // see notePorts
}

// work is one Service on its way through a plan.
type work struct {
	svc  *model.Service
	age  int // position in planner.work
	ns   *namespace
	want []model.Family // in the order of the Service
	ask  ask
	have [2]held
	// named are the reservations that list it by name, and have no selectors.
	named []*reservation

	// terms are the terms of sharing as they are now, and changed says that others
	// were written down when the Service got its addresses.
	terms   model.SharingTerms
	changed bool
	group   *group // nil: it has nothing that can be shared

	// left: it stays as it is. Its address is of another load balancer, or there is no
	// pool: then the CRDs are more likely being reinstalled, or the cache is not what it
	// seems, than that no Service should have an address.
	left    bool
	cleared []Cleared
}

// held is an address that a Service keeps or gets.
type held struct {
	addr  netip.Addr // zero: none of this family
	home  *pool      // nil: a frozen pool, unknown which
	added bool
}

func newPlanner(s model.Snapshot) *planner {
	pools := indexPools(s.Pools, s.Occupied)
	p := &planner{
		pools: pools,
		ledger: &ledger{
			pools: pools, slots: make(map[netip.Addr]*slot, len(s.Services)), shared: map[sharing]*shared{},
			holds: map[netip.Addr]*hold{}, had: map[netip.Addr][]model.ServiceKey{}, last: map[netip.Addr]bool{},
		},
		memory:     map[model.ServiceKey][]netip.Addr{},
		namespaces: make(map[string]*namespace, len(s.Namespaces)),
		work:       make([]work, len(s.Services)),
	}
	for _, ns := range s.Namespaces {
		p.namespaces[ns.Name] = &namespace{Namespace: ns, known: true}
	}
	for i := range s.Services {
		p.work[i].svc = &s.Services[i]
	}
	byAge := func(a, b work) int {
		return cmp.Or(a.svc.Created.Compare(b.svc.Created), a.svc.Key.Compare(b.svc.Key))
	}
	if !slices.IsSortedFunc(p.work, byAge) {
		slices.SortStableFunc(p.work, byAge)
	}
	p.advertisements(&s)
	for i := range p.work {
		w := &p.work[i]
		w.age = i
		w.ns = p.namespaceOf(w.svc.Key.Namespace)
		if len(s.Reservations) > 0 {
			w.ns.work = append(w.ns.work, w)
		}
		w.want = wanted(w.svc)
		w.ask = p.pools.check(w)
		if w.left = len(s.Pools) == 0 || p.ofOthers(w); w.left {
			for _, a := range w.svc.Assigned {
				w.have[model.FamilyOf(a)].addr = a
			}
		}
		w.terms = s.SharingTerms(w.svc)
		w.changed = w.svc.SharingTerms.ChangedTo(w.terms)
	}
	return p
}

// ofOthers reports whether another load balancer has given w its addresses: no pool is
// for w, w asks Herald for nothing, and nothing says that Herald gave them.
func (p *planner) ofOthers(w *work) bool {
	svc := w.svc
	asks := !svc.Request.FromOtherLB && (len(svc.Request.Addresses) > 0 || svc.Request.Invalid != "")
	if len(svc.Assigned) == 0 || len(svc.AssignedPools) > 0 || asks || svc.Request.Pool != "" {
		return false
	}
	return len(p.candidates(w)) == 0 &&
		!slices.ContainsFunc(p.pools.all, func(x *pool) bool { return x.Frozen && len(x.Ranges) > 0 }) && // it may be for w
		!slices.ContainsFunc(svc.Assigned, func(a netip.Addr) bool { return p.pools.poolOf(a) != nil })
}

// remember notes what Services had that are gone, or were restored. The latter is the word of a user, so it keeps nothing from reservations.
func (p *planner) remember(list []model.Remembered) {
	for _, r := range list {
		ns := p.namespaceOf(r.Key.Namespace)
		ns.remembered = append(ns.remembered, r)
		for _, a := range r.Addresses {
			if x := p.pools.poolOf(a); x != nil && !x.leavesOut(a) {
				p.memory[r.Key] = append(p.memory[r.Key], a)
				p.ledger.had[a] = append(p.ledger.had[a], r.Key)
			}
		}
	}
	for i := range p.work {
		svc := p.work[i].svc
		for _, a := range svc.RestoredIPs {
			if x := p.pools.poolOf(a); x != nil && !x.leavesOut(a) {
				p.memory[svc.Key], p.ledger.last[a] = append(p.memory[svc.Key], a), true
			}
		}
	}
}

func (p *planner) namespaceOf(name string) *namespace {
	ns := p.namespaces[name]
	if ns == nil {
		ns = &namespace{Namespace: model.Namespace{Name: name}}
		p.namespaces[name] = ns
	}
	return ns
}

// wanted returns the families that the Service should have addresses of.
func wanted(svc *model.Service) []model.Family {
	switch {
	case svc.Headless:
		return nil
	case svc.FamilyPolicy == model.SingleStack && len(svc.Families) > 1:
		return svc.Families[:1]
	}
	return svc.Families
}

// missing returns the wanted families that w has no address of.
func (w *work) missing() []model.Family {
	var out []model.Family
	for _, f := range w.want {
		if !w.have[f].addr.IsValid() {
			out = append(out, f)
		}
	}
	return out
}

func (p *planner) decisions() []Decision {
	for _, all := range p.ledger.shared { // a reason must not depend on the order in which addresses were given
		slices.SortFunc(all.slots, func(a, b *slot) int { return a.addr.Compare(b.addr) })
	}
	out := make([]Decision, 0, len(p.work))
	for i := range p.work {
		out = append(out, p.decision(&p.work[i]))
	}
	slices.SortFunc(out, func(a, b Decision) int { return a.Key.Compare(b.Key) })
	return out
}

func (p *planner) decision(w *work) Decision {
	d := Decision{Key: w.svc.Key, Cleared: w.cleared, Deprecated: w.svc.Request.Deprecated, Reason: p.reason(w)}
	if w.left {
		d.Addresses, d.Pools, d.SharingTerms = slices.Clone(w.svc.Assigned), slices.Clone(w.svc.AssignedPools), w.svc.SharingTerms
		return d
	}
	unknown := false
	for _, f := range w.want {
		h := &w.have[f]
		if !h.addr.IsValid() {
			continue
		}
		d.Addresses = append(d.Addresses, h.addr)
		if h.added && slices.Contains(w.svc.Assigned, h.addr) { // it lost the address to a Service that then let go of it
			d.Cleared = slices.DeleteFunc(d.Cleared, func(c Cleared) bool { return c.Address == h.addr })
		} else if h.added {
			d.Added = append(d.Added, h.addr)
		}
		switch {
		case h.home == nil:
			unknown = true
		case !slices.Contains(d.Pools, h.home.Name):
			h.home.services++
			d.Pools = append(d.Pools, h.home.Name)
		}
	}
	if unknown {
		// Whatever the annotation says, it is better than a guess.
		d.Pools = slices.Clone(w.svc.AssignedPools)
	}
	if len(d.Addresses) > 0 {
		d.SharingTerms = w.terms
	}
	return d
}

func (p *planner) usage() []Usage {
	out := make([]Usage, 0, len(p.pools.all))
	for _, x := range p.pools.all {
		out = append(out, Usage{Name: x.Name, Services: x.services, IPv4: x.count(model.IPv4), IPv6: x.count(model.IPv6), Occupied: x.occupied})
	}
	return out
}

func (p *pool) count(f model.Family) Count {
	c := Count{Total: p.space[f].total, Assigned: p.assigned[f]}
	if !p.Frozen {
		c.Reserved = p.space[f].held
		c.Available = c.Total - p.space[f].used - p.space[f].held
	}
	return c
}

// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

const headless = "the Service has no ClusterIP"

// keep goes through what w has been assigned before and takes away what the
// configuration does not allow. Of two Services that cannot share an address, the
// one that was here first keeps it: one that has not changed its terms of sharing,
// one that has it from Herald, or else the older one.
func (p *planner) keep(w *work) {
	for i, a := range w.svc.Assigned {
		if slices.Contains(w.svc.Assigned[:i], a) {
			continue // listed twice
		}
		f := model.FamilyOf(a)
		home, why := p.home(w, i)
		if why == "" {
			why = w.whyUnwanted(a, home)
		}
		if why == "" && w.changed {
			why = p.whyPortTaken(w, a)
		}
		if s := p.ledger.slots[a]; why == "" && s != nil {
			why = s.whyEvicted(w)
		} else if why == "" && w.changed && !w.fits(home, f) {
			why = fmt.Sprintf("the terms of sharing have changed, and %s, which it shares, is announced differently", w.have[1-f].addr)
		}
		if why != "" {
			w.cleared = append(w.cleared, Cleared{Address: a, Why: bound(why)})
			continue
		}
		w.have[f] = held{addr: a, home: home}
		p.ledger.take(w, a, home)
	}
}

// whyEvicted says why w loses an address that other Services have kept already; empty: w keeps it.
// Services that have not changed go on sharing, however they came to do so.
func (s *slot) whyEvicted(w *work) string {
	r := s.clashes(w)
	if r.code == "" && w.changed {
		r = s.refuses(w, false)
	}
	switch {
	case r.code == "":
		return ""
	case r.by.age < w.age:
		return fmt.Sprintf("the older Service %s, which has it too, %s", r.by.svc.Key, r.why)
	case w.svc.Foreign && !w.changed:
		return fmt.Sprintf("Herald has given it to Service %s, which %s", r.by.svc.Key, r.why)
	}
	return fmt.Sprintf("the terms of sharing have changed, and Service %s, which has it too, %s", r.by.svc.Key, r.why)
}

// home finds the pool that the i-th assigned address belongs to; nil: a frozen one, unknown
// which. Or it says why there is none. An address stays in the frozen pool that it was given
// from, unless the Service asks for another pool that contains it. Else pools that
// can be used come first; then frozen ones again, from which nothing is taken:
// the one that the annotation names (its ranges may be unreadable), one that
// contains the address, or, if the annotation is not there, any.
func (p *planner) home(w *work, i int) (home *pool, why string) {
	a := w.svc.Assigned[i]
	in, lost := p.pools.poolOf(a), "no pool contains it"
	if in != nil {
		lost = in.takesBack(w, a)
	}
	var from *pool
	for _, name := range w.annotated(i) {
		if x := p.pools.byName[name]; x != nil && x.Frozen && (from == nil || x.Contains(a) && !from.Contains(a)) {
			from = x
		}
	}
	switch {
	case lost == "" && in == w.ask.pool:
		return in, "" // it has what it asks for
	case from != nil && from.Contains(a):
		// Not even a pool that has grown over the frozen one takes it: the
		// mistake may be in either of them.
		return from, ""
	case lost == "" && in.keeps(w.ns, w.svc.Labels):
		return in, ""
	case from == nil:
		from = p.pools.frozenAt(a)
	}
	switch {
	case from != nil, len(w.svc.AssignedPools) == 0 && slices.ContainsFunc(p.pools.all, (*pool).keepsOnly):
		return from, ""
	case lost == "":
		return nil, in.notFor(w.ns)
	}
	return nil, lost
}

// annotated returns the pools that the i-th address came from, according to
// the annotation: one name for each address, or names for all of them.
func (w *work) annotated(i int) []string {
	pools := w.svc.AssignedPools
	if len(pools) == len(w.svc.Assigned) {
		return pools[i : i+1]
	}
	return pools
}

// whyUnwanted says why the Service itself does not want an address any longer.
func (w *work) whyUnwanted(a netip.Addr, home *pool) string {
	f := model.FamilyOf(a)
	switch {
	case len(w.want) == 0:
		return headless
	case !slices.Contains(w.want, f):
		return fmt.Sprintf("the Service has no %s family", f)
	case w.have[f].addr.IsValid():
		return fmt.Sprintf("the Service has the %s address %s already", f, w.have[f].addr)
	case w.ask.refused():
		return ""
	case w.ask.addrs[f].IsValid() && w.ask.addrs[f] != a:
		return fmt.Sprintf("the Service asks for %s", w.ask.addrs[f])
	case w.ask.pool != nil && w.ask.pool != home:
		return fmt.Sprintf("the Service asks for pool %q", w.ask.pool.Name)
	}
	return ""
}

// use is a port of an address.
type use struct {
	addr netip.Addr
	port model.Port
}

// notePorts notes which ports Services with changed terms had on an address before, and
// still use. If two of them have changed at the same time, neither takes a port from the
// other.
func (p *planner) notePorts() {
	p.formerPorts = map[use]*work{}
	for i := range p.work {
		w := &p.work[i]
		if !w.changed {
			continue
		}
		for _, port := range w.svc.SharingTerms.Ports {
			if !slices.Contains(w.svc.Ports, port) {
				continue
			}
			for _, a := range w.svc.Assigned {
				if u := (use{a, port}); p.formerPorts[u] == nil {
					p.formerPorts[u] = w
				}
			}
		}
	}
}

// whyPortTaken says why w cannot keep an address on which another Service had one of its
// ports before.
func (p *planner) whyPortTaken(w *work, a netip.Addr) string {
	for _, port := range w.svc.Ports {
		if by := p.formerPorts[use{a, port}]; by != nil && by != w {
			return fmt.Sprintf("the terms of sharing have changed, and Service %s, which has it too, used %s/%d on it before", by.svc.Key, port.Protocol, port.Number)
		}
	}
	return ""
}

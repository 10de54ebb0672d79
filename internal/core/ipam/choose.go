// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

func (w *work) bothOrNothing() bool {
	return len(w.want) == 2 && w.svc.FamilyPolicy == model.RequireDualStack
}

// source finds the best address of a family that w can have beside what it has; zero: none.
type source func(p *planner, w *work, f model.Family) held

// sources returns where w may get an address of some families from, the best one first. What it asks for comes before all else.
func (w *work) sources(families ...model.Family) []source {
	if slices.ContainsFunc(families, w.asks) {
		return []source{(*planner).asked}
	}
	return []source{(*planner).reserved, (*planner).remembered, (*planner).shared, (*planner).free}
}

// choose gives w the addresses that it lacks. If it lacks both, the second one must go with
// the first. With RequireDualStack a Service without any gets both or none; one that
// already has an address keeps it while it waits for the other.
func (p *planner) choose(w *work) {
	missing := w.missing()
	if len(missing) == 0 || w.ask.refused() || w.left || w.svc.Deleting {
		return
	}
	var single held
	for _, find := range w.sources(missing...) {
		for _, f := range missing {
			one := find(p, w, f)
			if !one.addr.IsValid() {
				continue
			}
			if len(missing) == 1 {
				p.give(w, one)
				return
			}
			if other := p.beside(w, one); other.addr.IsValid() {
				p.give(w, one)
				p.give(w, other)
				return
			}
			if !single.addr.IsValid() {
				single = one
			}
		}
	}
	if single.addr.IsValid() && !w.bothOrNothing() {
		p.give(w, single)
	}
}

func (p *planner) give(w *work, h held) {
	w.have[model.FamilyOf(h.addr)] = h
	p.ledger.take(w, h.addr, h.home)
}

// beside finds an address of the other family for w, as if it had this one.
func (p *planner) beside(w *work, one held) held {
	f, before := model.FamilyOf(one.addr), w.group
	w.have[f] = one
	if s := p.ledger.slots[one.addr]; s != nil {
		w.group = s.group
	}
	defer func() { w.have[f], w.group = held{}, before }()
	for _, find := range w.sources(1 - f) {
		if other := find(p, w, 1-f); other.addr.IsValid() {
			return other
		}
	}
	return held{}
}

// asked finds the very address that w asks for.
func (p *planner) asked(w *work, f model.Family) held {
	a := w.ask.addrs[f]
	if h := p.ledger.holds[a]; !a.IsValid() || h != nil && !h.by.isFor(w) || !p.mayHave(w, a) {
		return held{}
	}
	return held{a, p.pools.poolOf(a), true}
}

// reserved finds an address that a reservation keeps for w: best the one that
// w had last.
func (p *planner) reserved(w *work, f model.Family) held {
	var best held
	bestRank := 0
	for _, r := range slices.Concat(w.named, w.ns.selecting) {
		if !r.isFor(w) {
			continue
		}
		for _, h := range r.holds {
			x := h.home
			if model.FamilyOf(h.addr) != f || x == nil || x.leavesOut(h.addr) || !x.serves(w) ||
				(w.ask.pool != nil && w.ask.pool != x) || !p.mayHave(w, h.addr) {
				continue
			}
			rank := p.rank(w, h)
			if !best.addr.IsValid() || rank < bestRank || (rank == bestRank && h.addr.Less(best.addr)) {
				best, bestRank = held{h.addr, x, true}, rank
			}
		}
	}
	return best
}

// rank says how well a reserved address suits w.
func (p *planner) rank(w *work, h *hold) int {
	switch {
	case slices.Contains(h.last, w.svc.Key.Name):
		return 0
	case slices.Contains(p.memory[w.svc.Key], h.addr):
		return 1
	case p.ledger.slots[h.addr] != nil: // w has the same sharing key
		return 2
	case len(h.last) == 0:
		return 3
	}
	return 4
}

// remembered finds an address that w had before it was deleted.
func (p *planner) remembered(w *work, f model.Family) held {
	for _, a := range p.memory[w.svc.Key] {
		if x := p.pools.poolOf(a); model.FamilyOf(a) == f && p.ledger.holds[a] == nil && w.mayUse(x) && p.mayHave(w, a) {
			return held{a, x, true}
		}
	}
	return held{}
}

// shared finds an address of others with the same sharing key, best one beside which there is
// one of the other family, if w needs both. These may keep it although the pool does not give
// it out any more.
func (p *planner) shared(w *work, f model.Family) held {
	var first held
	both := len(w.missing()) == 2
	for _, s := range p.ledger.sharers(w, f) {
		if model.FamilyOf(s.addr) != f || p.ledger.holds[s.addr] != nil || !p.mayHave(w, s.addr) ||
			!w.mayUse(s.home) || s.home.leavesOut(s.addr) {
			continue
		}
		one := held{s.addr, s.home, true}
		if !both || p.beside(w, one).addr.IsValid() {
			return one
		}
		if !first.addr.IsValid() {
			first = one
		}
	}
	return first
}

// free finds the lowest free address: best in the pool of the other address of w, or in one
// that has a free address of both families.
func (p *planner) free(w *work, f model.Family) held {
	var first held
	other := &w.have[1-f]
	for _, x := range p.pools.order {
		if !w.mayUse(x) {
			continue
		}
		a, ok := p.ledger.lowest(w, x, f)
		if !ok {
			continue
		}
		found := held{a, x, true}
		if len(w.want) == 1 || other.home == x {
			return found
		}
		if _, both := p.ledger.lowest(w, x, 1-f); both && !other.addr.IsValid() {
			return found
		}
		if !first.addr.IsValid() {
			first = found
		}
	}
	return first
}

// lowest returns the lowest address of the family that is free for w in x. If there is none, it returns an
// address that is remembered for a deleted Service. Reservations offer their addresses themselves.
func (l *ledger) lowest(w *work, x *pool, f model.Family) (netip.Addr, bool) {
	if x.spent(w.ns, f) || !w.fits(x, f) {
		return netip.Addr{}, false
	}
	s := &x.space[f]
	if a, ok := s.lowest(&s.fresh, l.claimed); ok {
		return a, true
	}
	return s.lowest(&s.spare, l.taken)
}

// mayHave reports whether w can have a now, which is in a pool that is for it: it is free, or
// the Services that have it can share it with w.
func (p *planner) mayHave(w *work, a netip.Addr) bool {
	x := p.pools.poolOf(a)
	if s := p.ledger.slots[a]; s != nil && s.refuses(w, true).code != "" || s == nil && !w.fits(x, model.FamilyOf(a)) {
		return false
	}
	return x.allows(w.ns, a)
}

// candidates returns the pools that w may get an address from, in the order of
// choice.
func (p *planner) candidates(w *work) []*pool {
	var out []*pool
	for _, x := range p.pools.order {
		if w.mayUse(x) {
			out = append(out, x)
		}
	}
	return out
}

// mayUse reports whether the pool is one of the candidates.
func (w *work) mayUse(x *pool) bool {
	if w.ask.pool != nil {
		return w.ask.pool == x
	}
	return x.AutoAssign && !x.Frozen && x.serves(w)
}

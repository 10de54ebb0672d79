// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// hold is an address that a reservation keeps for its Services.
type hold struct {
	by   *reservation
	addr netip.Addr
	home *pool // nil: in no pool that can be used now
	last []string
}

// reservation is a reservation on its way through a plan.
type reservation struct {
	*model.Reservation
	ns     *namespace
	pool   *pool  // of which it wants a number of addresses; nil: there is none
	number [2]int // of each family
	holds  []*hold
	count  [2]int // of holds
	// extra: the namespace has so many older reservations that this one gets
	// nothing new. So the time of a plan does not grow with the product of
	// reservations and Services.
	extra bool
}

// isFor reports whether the reservation is for w.
func (r *reservation) isFor(w *work) bool {
	return r.Key.Namespace == w.svc.Key.Namespace && r.Admits(w.svc.Key.Name, w.svc.Labels)
}

// reserve gives reservations what they want, before any Service gets something
// new. Recorded addresses come first, so that a reservation keeps what it holds;
// then older reservations come before younger ones.
func (p *planner) reserve(list []model.Reservation) {
	for i := range list {
		r := &list[i]
		p.reservations = append(p.reservations, &reservation{
			Reservation: r, ns: p.namespaceOf(r.Key.Namespace),
			pool: p.pools.byName[r.Pool], number: [2]int{model.IPv4: r.IPv4, model.IPv6: r.IPv6},
		})
	}
	slices.SortStableFunc(p.reservations, func(a, b *reservation) int {
		return cmp.Or(a.Created.Compare(b.Created), a.Key.Compare(b.Key))
	})
	for _, r := range p.reservations {
		r.extra = r.ns.reservations >= r.ns.mayReserve()
		byUse := func(a, b model.HeldAddress) int { return cmp.Compare(p.idle(r, a), p.idle(r, b)) }
		recorded := slices.Clone(r.Held)
		slices.SortStableFunc(recorded, byUse)
		for _, h := range recorded {
			if p.ledger.holds[h.Address] == nil && p.stillHeld(r, h.Address) {
				p.hold(r, h.Address, h.Last...)
			}
		}
		if !r.extra || len(r.holds) > 0 {
			r.ns.register(r)
		}
	}
	for _, r := range p.reservations {
		p.fill(r)
	}
}

// register lets the Services of the namespace find a reservation. A Service then need not read the names in all of them.
func (ns *namespace) register(r *reservation) {
	ns.reservations++
	if len(r.Services) == 0 || len(r.ServiceSelectors) > 0 {
		ns.selecting = append(ns.selecting, r)
		return
	}
	if ns.byName == nil {
		ns.byName = make(map[string]*work, len(ns.work))
		for _, w := range ns.work {
			ns.byName[w.svc.Key.Name] = w
		}
	}
	for _, name := range r.Services {
		if w := ns.byName[name]; w != nil {
			w.named = append(w.named, r)
		}
	}
}

// idle sorts recorded addresses: if the number was lowered, those that Services of the reservation have are the last to
// go, then those that such Services had.
func (p *planner) idle(r *reservation, h model.HeldAddress) int {
	switch {
	case slices.ContainsFunc(p.ledger.users(h.Address), r.isFor):
		return 0
	case len(h.Last) > 0:
		return 1
	}
	return 2
}

// stillHeld reports whether the configuration still allows what is recorded.
func (p *planner) stillHeld(r *reservation, a netip.Addr) bool {
	x, f := p.pools.poolOf(a), model.FamilyOf(a)
	switch {
	case !a.IsValid() || r.ns.mayReserve() == 0 || slices.ContainsFunc(p.ledger.users(a), func(w *work) bool { return w.ns != r.ns }):
		return false
	case r.Invalid != "":
		return true
	case len(r.Addresses) > 0:
		return slices.Contains(r.Addresses, a) && (x == nil || r.mayUse(x, a))
	case r.count[f] >= r.number[f]:
		return false
	}
	return r.pool.keepsOnly() || x == r.pool && r.mayUse(x, a)
}

// mayUse reports whether the pool has the address for the namespace. A
// namespace that the cache does not know yet may have any labels.
func (r *reservation) mayUse(x *pool, a netip.Addr) bool {
	return !x.refuses(a) && (x.isFor(r.ns) || !r.ns.known)
}

func (p *planner) hold(r *reservation, a netip.Addr, last ...string) {
	h := &hold{by: r, addr: a, home: p.pools.poolOf(a), last: last}
	r.holds = append(r.holds, h)
	r.count[model.FamilyOf(a)]++
	r.ns.reserved[model.FamilyOf(a)]++
	p.ledger.holds[a] = h
	if h.home != nil && !h.home.leavesOut(a) && p.ledger.slots[a] == nil {
		h.home.space[model.FamilyOf(a)].held++
	}
	h.home.charge(r.ns, a)
}

// fill holds what the reservation wants and may have: the addresses that it names, or a
// number of addresses of a pool. Of these, those that Services of the reservation have come
// first, then those that such Services had before they were deleted, then the lowest free
// ones. When all Services have got something, it is called once more for those that have.
func (p *planner) fill(r *reservation) {
	if r.Invalid != "" || r.extra {
		return
	}
	for _, a := range r.Addresses {
		p.add(r, a)
	}
	if r.pool.keepsOnly() || !r.pool.isFor(r.ns) || !r.short(model.IPv4) && !r.short(model.IPv6) {
		return
	}
	for _, w := range r.ns.work {
		if (w.have[model.IPv4].addr.IsValid() || w.have[model.IPv6].addr.IsValid()) && r.isFor(w) {
			p.addOfPool(r, w.have[model.IPv4].addr)
			p.addOfPool(r, w.have[model.IPv6].addr)
		}
	}
	for _, gone := range r.ns.remembered { // known by name only
		for _, a := range gone.Addresses {
			if r.Admits(gone.Key.Name, nil) && p.ledger.slots[a] == nil {
				p.addOfPool(r, a, gone.Key.Name)
			}
		}
	}
	for f := range r.pool.space {
		s := &r.pool.space[f]
		for {
			if a, ok := s.lowest(&s.fresh, p.ledger.claimed); !ok || !p.addOfPool(r, a) {
				break
			}
		}
	}
}

// short reports whether the reservation wants another address of its pool, and its namespace
// may reserve one.
func (r *reservation) short(f model.Family) bool {
	return r.count[f] < r.number[f] && !r.ns.reservedAll(f)
}

// addOfPool holds an address if the reservation wants one more of its pool, and may have
// this one.
func (p *planner) addOfPool(r *reservation, a netip.Addr, last ...string) bool {
	return r.short(model.FamilyOf(a)) && p.pools.poolOf(a) == r.pool && p.add(r, a, last...)
}

// add holds an address if the reservation may have it.
func (p *planner) add(r *reservation, a netip.Addr, last ...string) bool {
	if p.ledger.holds[a] != nil || p.refuses(r, a).Code != "" {
		return false
	}
	p.hold(r, a, last...)
	return true
}

// refuses says why the reservation cannot hold an address; zero: it can, or does.
func (p *planner) refuses(r *reservation, a netip.Addr) reason.Reason {
	no := func(code reason.Code, format string, args ...any) reason.Reason {
		return because(code, fmt.Sprintf(format, args...))
	}
	x, other, user := p.pools.poolOf(a), p.ledger.holds[a], p.foreignUser(r.ns, a)
	switch {
	case x == nil && p.pools.frozenAt(a) != nil:
		return no(reason.AddressOutsidePool, "%s is in pool %q, which is invalid", a, p.pools.frozenAt(a).Name)
	case x == nil:
		return no(reason.AddressOutsidePool, "%s is in no pool", a)
	case other != nil && other.by == r:
		return reason.Reason{}
	case x.leavesOut(a):
		return no(reason.AddressOutsidePool, "%s", x.skips(a))
	case !r.mayUse(x, a):
		return no(reason.AddressOutsidePool, "%s is not reserved: %s", a, x.notFor(r.ns))
	case user != "":
		return no(reason.UsedByOther, "%s is not reserved: Service %s has it, or had it a moment ago", a, user)
	case !x.allows(r.ns, a):
		return no(reason.ReservationQuota, "%s is not reserved: %s", a, x.overQuota(r.ns, model.FamilyOf(a)))
	case r.ns.reservedAll(model.FamilyOf(a)):
		return no(reason.ReservationQuota, "%s is not reserved: %s", a, r.ns.reserveLimit())
	case other != nil:
		return no(reason.ReservedByOther, "%s is reserved by %s", a, other.by.Key)
	}
	return reason.Reason{}
}

// foreignUser names a Service of another namespace that has the address, or had it
// and may come back. A namespace reserves nothing that another one uses.
func (p *planner) foreignUser(ns *namespace, a netip.Addr) string {
	var names []string
	for _, w := range p.ledger.users(a) {
		if w.ns != ns {
			names = append(names, w.svc.Key.String())
		}
	}
	for _, key := range p.ledger.had[a] {
		if key.Namespace != ns.Name {
			names = append(names, key.String())
		}
	}
	if len(names) == 0 {
		return ""
	}
	return slices.Min(names)
}

// holdings says at the end of a plan what reservations hold, and who uses it.
func (p *planner) holdings() []Holding {
	for _, r := range p.reservations {
		p.fill(r)
	}
	var out []Holding
	for _, r := range p.reservations {
		out = append(out, p.holding(r))
	}
	slices.SortFunc(out, func(a, b Holding) int { return a.Key.Compare(b.Key) })
	return out
}

func (p *planner) holding(r *reservation) Holding {
	out := Holding{Key: r.Key, Desired: cmp.Or(len(r.Addresses), r.IPv4+r.IPv6)}
	slices.SortFunc(r.holds, func(a, b *hold) int { return a.addr.Compare(b.addr) })
	why := p.lacks(r, out.Desired)
	complete := len(why) == 0
	out.Addresses = slices.Grow(out.Addresses, len(r.holds))
	for _, h := range r.holds {
		held := p.held(h)
		if complete && held.State == Waiting {
			why = append(why, because(reason.ReservationPending, fmt.Sprintf("%s is still used by Service %s", h.addr, held.UsedBy[0])))
		}
		out.Addresses = append(out.Addresses, held)
	}
	code, text := reason.ObjectValid, fmt.Sprintf("holds %d of %d", len(r.holds), out.Desired)
	for _, w := range why {
		code, text = why[0].Code, text+"; "+w.Text
	}
	out.Reason = because(code, text)
	return out
}

// lacks says why the reservation holds less than it wants.
func (p *planner) lacks(r *reservation, wanted int) (why []reason.Reason) {
	no := func(code reason.Code, format string, args ...any) {
		why = append(why, because(code, fmt.Sprintf(format, args...)))
	}
	x := r.pool
	switch {
	case r.Invalid != "":
		no(reason.BadField, "%s", r.Invalid)
	case r.extra && len(r.holds) < wanted:
		no(reason.ReservationQuota, "%s, and as many older IPReservations", r.ns.reserveLimit())
	case r.extra:
	case len(r.Addresses) > 0:
		for _, a := range r.Addresses {
			if bad := p.refuses(r, a); bad.Code != "" {
				why = append(why, bad)
			}
		}
	case x == nil:
		no(reason.UnknownReference, "there is no pool %q; there are: %s", r.Pool, p.pools.listed())
	case x.Frozen:
		no(reason.AddressOutsidePool, "pool %q is invalid: its condition Valid says why", r.Pool)
	case !x.isFor(r.ns):
		no(reason.AddressOutsidePool, "%s", x.notFor(r.ns))
	default:
		for _, f := range []model.Family{model.IPv4, model.IPv6} {
			switch {
			case r.count[f] >= r.number[f]:
			case x.spent(r.ns, f):
				no(reason.ReservationQuota, "%s", x.overQuota(r.ns, f))
			case r.ns.reservedAll(f):
				no(reason.ReservationQuota, "%s", r.ns.reserveLimit())
			case !x.space[f].full():
				no(reason.ReservationShort, "the free %s addresses of pool %q are kept for Services that were deleted a moment ago", f, x.Name)
			default:
				no(reason.ReservationShort, "%s", x.shortOf(r.ns, f))
			}
		}
	}
	return why
}

// held says what a reserved address is doing.
func (p *planner) held(h *hold) Held {
	out := Held{Address: h.addr, Last: slices.Clone(h.last)}
	if h.home != nil {
		out.Pool = h.home.Name
	}
	var mine []string
	for _, w := range p.ledger.users(h.addr) {
		out.UsedBy = append(out.UsedBy, w.svc.Key)
		if h.by.isFor(w) {
			mine = append(mine, w.svc.Key.Name)
		}
	}
	slices.SortFunc(out.UsedBy, model.ServiceKey.Compare)
	slices.Sort(mine)
	switch {
	case len(mine) > 0:
		out.State, out.Last = InUse, mine
	case len(out.UsedBy) > 0:
		out.State = Waiting
	}
	return out
}

// mostReserved is how many addresses of each family a namespace may reserve if no
// ResourceQuota limits its load balancers.
const mostReserved = 16

// mayReserve is how many addresses of each family the namespace may reserve: as
// many as it may have load balancers. It is also how many of its reservations
// count, because each of them wants an address.
func (ns *namespace) mayReserve() int64 {
	if ns.LoadBalancers != nil {
		return *ns.LoadBalancers
	}
	return mostReserved
}

// reservedAll reports whether the namespace has reserved all that it may.
func (ns *namespace) reservedAll(f model.Family) bool { return ns.reserved[f] >= ns.mayReserve() }

// reserveLimit says how many addresses the namespace may reserve, and why.
func (ns *namespace) reserveLimit() string {
	why := "the default; services.loadbalancers in a ResourceQuota changes it"
	if ns.LoadBalancers != nil {
		why = "the load balancers that its ResourceQuota allows"
	}
	return fmt.Sprintf("namespace %s has a limit of %d for reserved addresses of each family (%s)", ns.Name, ns.mayReserve(), why)
}

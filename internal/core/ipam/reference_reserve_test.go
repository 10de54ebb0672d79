// SPDX-License-Identifier: Apache-2.0

package ipam_test

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// referenceReservation is a reservation of the reference implementation.
type referenceReservation struct {
	*model.Reservation
	holds map[netip.Addr][]string // with the last users
	// recorded means that the reservation kept at least one IP from its status.
	recorded bool
}

func (r *referenceReservation) admits(s *referenceService) bool {
	return r.Key.Namespace == s.Key.Namespace && r.Admits(s.Key.Name, s.Labels)
}

// sorted lists what the reservation holds.
func (r *referenceReservation) sorted() []netip.Addr {
	var out []netip.Addr
	for a := range r.holds {
		out = append(out, a)
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return out
}

func (r *referenceReservation) lacks(f model.Family) bool {
	n := 0
	for a := range r.holds {
		if model.FamilyOf(a) == f {
			n++
		}
	}
	if f == model.IPv4 {
		return n < r.IPv4
	}
	return n < r.IPv6
}

// holder returns the reservation that holds an address.
func (d *reference) holder(a netip.Addr) *referenceReservation {
	for _, r := range d.reservations {
		if _, ok := r.holds[a]; ok {
			return r
		}
	}
	return nil
}

// reserve runs after existing IPs are kept, and before new ones are assigned.
func (d *reference) reserve() {
	for i := range d.snap.Reservations {
		d.reservations = append(d.reservations,
			&referenceReservation{Reservation: &d.snap.Reservations[i], holds: map[netip.Addr][]string{}})
	}
	slices.SortFunc(d.reservations, func(a, b *referenceReservation) int {
		return cmp.Or(a.Created.Compare(b.Created), a.Key.Compare(b.Key))
	})
	for _, r := range d.reservations {
		d.recorded(r)
		r.recorded = len(r.holds) > 0
	}
	for _, r := range d.reservations {
		d.fill(r)
	}
}

func (d *reference) poolAdmits(r *referenceReservation, p *model.Pool) bool {
	return p.Pin == nil || p.Pin.AllowsNamespace(d.namespace(r.Key.Namespace))
}

func (d *reference) recorded(r *referenceReservation) {
	held := slices.Clone(r.Held)
	idle := func(h model.HeldAddress) int {
		if slices.ContainsFunc(d.usersOf(h.Address), r.admits) {
			return 0
		}
		return 2 - min(len(h.Last), 1)
	}
	slices.SortFunc(held, func(a, b model.HeldAddress) int {
		return cmp.Or(cmp.Compare(idle(a), idle(b)), a.Address.Compare(b.Address))
	})
	for _, h := range held {
		foreign := func(s *referenceService) bool { return s.Key.Namespace != r.Key.Namespace }
		if d.holder(h.Address) != nil || d.limit(r) == 0 || slices.ContainsFunc(d.usersOf(h.Address), foreign) {
			continue
		}
		if d.stillHolds(r, h.Address) {
			r.holds[h.Address] = h.Last
		}
	}
}

// stillHolds reports whether the spec of the reservation allows a recorded IP.
func (d *reference) stillHolds(r *referenceReservation, a netip.Addr) bool {
	in := d.containingPool(a)
	valid := in != nil && d.poolForRequest(a) == in && d.poolAdmits(r, in)
	named := d.pool(r.Pool)
	switch {
	case r.Invalid != "":
		return true
	case len(r.Addresses) > 0:
		return slices.Contains(r.Addresses, a) && (in == nil || valid)
	case !r.lacks(model.FamilyOf(a)):
		return false
	case named == nil || named.Frozen:
		return true
	}
	return valid && in == named
}

// containingPool is the valid pool with a in its ranges.
func (d *reference) containingPool(a netip.Addr) *model.Pool {
	for i := range d.snap.Pools {
		if p := &d.snap.Pools[i]; !p.Frozen && p.Contains(a) {
			return p
		}
	}
	return nil
}

// fill holds what the reservation names, or else what its Services have or had, then what is free.
func (d *reference) fill(r *referenceReservation) {
	if r.Invalid != "" || d.tooMany(r) {
		return
	}
	for _, a := range r.Addresses {
		d.hold(r, a)
	}
	if p := d.pool(r.Pool); len(r.Addresses) == 0 && p != nil && !p.Frozen {
		d.fillFromPool(r, p)
	}
}

// hold reserves an IP if the reservation may have it.
func (d *reference) hold(r *referenceReservation, a netip.Addr, last ...string) bool {
	p := d.poolOf(a)
	if p == nil || !d.poolAdmits(r, p) || d.holder(a) != nil {
		return false
	}
	if !d.quotaAllows(r.Key.Namespace, p, a) || !d.mayReserve(r, a) {
		return false
	}
	r.holds[a] = last
	return true
}

// fillFromPool reserves the number of IPs that the reservation requests from p.
func (d *reference) fillFromPool(r *referenceReservation, p *model.Pool) {
	more := func(a netip.Addr, last ...string) bool {
		needed := a.IsValid() && r.lacks(model.FamilyOf(a))
		return needed && d.poolOf(a) == p && d.hold(r, a, last...)
	}
	for _, s := range d.svcs {
		if r.admits(s) {
			more(s.has[model.IPv4].addr)
			more(s.has[model.IPv6].addr)
		}
	}
	for _, m := range d.snap.Remembered {
		for _, a := range m.Addresses {
			if m.Key.Namespace == r.Key.Namespace && r.Admits(m.Key.Name, nil) && !d.isAssigned(a) {
				more(a, m.Key.Name)
			}
		}
	}
	for _, f := range []model.Family{model.IPv4, model.IPv6} {
		for a := d.lowestFree(p, f); !d.isRemembered(a) && more(a); {
			a = d.lowestFree(p, f)
		}
	}
}

// limit is how many addresses of a family the namespace may reserve, and how many
// of its reservations get something new.
func (d *reference) limit(r *referenceReservation) int {
	if n := d.namespace(r.Key.Namespace).LoadBalancers; n != nil {
		return int(*n)
	}
	return 16
}

// tooMany reports whether older or already filled reservations exhaust the namespace's limit.
func (d *reference) tooMany(r *referenceReservation) bool {
	n := 0
	for _, o := range d.reservations {
		if o == r {
			break
		}
		if o.Key.Namespace == r.Key.Namespace && (n < d.limit(r) || o.recorded) {
			n++
		}
	}
	return n >= d.limit(r)
}

// mayReserve reports whether the namespace may reserve another IP, and no other namespace uses or recently used this
// one.
func (d *reference) mayReserve(r *referenceReservation, a netip.Addr) bool {
	n := 0
	for _, o := range d.reservations {
		for b := range o.holds {
			if o.Key.Namespace == r.Key.Namespace && model.FamilyOf(a) == model.FamilyOf(b) {
				n++
			}
		}
	}
	return n < d.limit(r) &&
		!slices.ContainsFunc(d.usersOf(a), func(s *referenceService) bool {
			return s.Key.Namespace != r.Key.Namespace
		}) &&
		!slices.ContainsFunc(d.snap.Remembered, func(m model.Remembered) bool {
			return m.Key.Namespace != r.Key.Namespace && slices.Contains(m.Addresses, a)
		})
}

// usersOf lists the Services that have an address.
func (d *reference) usersOf(a netip.Addr) []*referenceService {
	return slices.DeleteFunc(slices.Clone(d.svcs), func(s *referenceService) bool {
		return s.has[model.FamilyOf(a)].addr != a && !(s.others && slices.Contains(s.Assigned, a))
	})
}

// lastUsers returns the current or most recent users of a reserved IP.
func (d *reference) lastUsers(r *referenceReservation, a netip.Addr) []string {
	var uses []string
	for _, s := range d.usersOf(a) {
		if r.admits(s) {
			uses = append(uses, s.Key.Name)
		}
	}
	if len(uses) == 0 {
		uses = r.holds[a]
	}
	return slices.Sorted(slices.Values(uses))
}

// isAssigned reports whether any Service has the IP.
func (d *reference) isAssigned(a netip.Addr) bool {
	return slices.ContainsFunc(d.svcs, func(s *referenceService) bool {
		return s.has[model.FamilyOf(a)].addr == a || (s.others && slices.Contains(s.Assigned, a))
	})
}

func (d *reference) isRemembered(a netip.Addr) bool {
	return slices.ContainsFunc(
		d.snap.Remembered,
		func(m model.Remembered) bool { return slices.Contains(m.Addresses, a) },
	)
}

func (d *reference) lowestFree(p *model.Pool, f model.Family) netip.Addr {
	rank := func(a netip.Addr) int {
		switch {
		case d.isRemembered(a):
			return 2
		case slices.Contains(d.snap.Listings, model.Listing{IP: a}):
			return 1
		}
		return 0
	}
	var free []netip.Addr
	for _, a := range d.addresses(p, f) {
		if !d.isAssigned(a) && d.holder(a) == nil {
			free = append(free, a)
		}
	}
	if len(free) == 0 {
		return netip.Addr{}
	}
	return slices.MinFunc(free, func(a, b netip.Addr) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), d.freed(a).Compare(d.freed(b)), a.Compare(b))
	})
}

// freed returns when a Service last lost the IP, or the zero Time if none is remembered.
func (d *reference) freed(a netip.Addr) (last time.Time) {
	for _, m := range d.snap.Remembered {
		if slices.Contains(m.Addresses, a) && m.Freed.After(last) {
			last = m.Freed
		}
	}
	return last
}

func (d *reference) namespace(name string) model.Namespace {
	for _, ns := range d.snap.Namespaces {
		if ns.Name == name {
			return ns
		}
	}
	panic("the random clusters know all namespaces")
}

// quotaAllows reports whether the namespace already has the IP, or its quota has room for another one.
func (d *reference) quotaAllows(ns string, p *model.Pool, a netip.Addr) bool {
	limit := int64(-1)
	for _, specific := range []func(q model.Quota) bool{
		func(q model.Quota) bool { return slices.Contains(q.Namespaces, ns) },
		func(q model.Quota) bool { return model.MatchesAny(q.NamespaceSelectors, d.namespace(ns).Labels) },
		func(q model.Quota) bool { return len(q.Namespaces)+len(q.NamespaceSelectors) == 0 },
	} {
		for _, q := range p.Quotas {
			n := map[bool]int64{true: q.IPv4, false: q.IPv6}[a.Is4()]
			lower := limit < 0 || n < limit
			if n >= 0 && specific(q) && lower {
				limit = n
			}
		}
		if limit >= 0 {
			break
		}
	}
	holds := d.holdings(ns, p, model.FamilyOf(a))
	return limit < 0 || holds[a] || int64(len(holds)) < limit
}

// holdings is what the namespace holds of a pool.
func (d *reference) holdings(ns string, p *model.Pool, f model.Family) map[netip.Addr]bool {
	out := map[netip.Addr]bool{}
	for _, s := range d.svcs {
		if h := s.has[f]; s.Key.Namespace == ns && h.addr.IsValid() && h.pool == p.Name {
			out[h.addr] = true
		}
	}
	for _, r := range d.reservations {
		for a := range r.holds {
			if r.Key.Namespace == ns && model.FamilyOf(a) == f && d.containingPool(a) == p {
				out[a] = true
			}
		}
	}
	return out
}

// eligible reports whether s may get IPs of the pool that were set aside for it.
func (d *reference) eligible(s *referenceService, p *model.Pool) bool {
	if p == nil || !d.serves(p, s) {
		return false
	}
	return s.Request.Pool == "" || s.Request.Pool == p.Name
}

// formerIPs returns the IPs that s had before it was deleted.
func (d *reference) formerIPs(s *referenceService) (out []netip.Addr) {
	for _, m := range d.snap.Remembered {
		if m.Key == s.Key {
			out = append(out, m.Addresses...)
		}
	}
	return out
}

// reserved is the best address that is reserved for s.
func (d *reference) reserved(s *referenceService, f model.Family) referenceAddress {
	var best netip.Addr
	bestRank := 9
	for _, r := range d.reservations {
		for _, a := range r.sorted() {
			offered := r.admits(s) && model.FamilyOf(a) == f
			if !offered || !d.eligible(s, d.poolOf(a)) || !d.mayJoin(s, a, true) {
				continue
			}
			rank := 4
			switch {
			case slices.Contains(r.holds[a], s.Key.Name):
				rank = 0
			case slices.Contains(d.formerIPs(s), a):
				rank = 1
			case d.isAssigned(a):
				rank = 2
			case len(r.holds[a]) == 0:
				rank = 3
			}
			if rank < bestRank || (rank == bestRank && a.Less(best)) {
				best = a
				bestRank = rank
			}
		}
	}
	if !best.IsValid() {
		return referenceAddress{}
	}
	return referenceAddress{best, d.containingPool(best).Name, false}
}

// remembered is an address that s had before it was deleted.
func (d *reference) remembered(s *referenceService, f model.Family) referenceAddress {
	for _, a := range d.formerIPs(s) {
		p := d.poolOf(a)
		if model.FamilyOf(a) != f || !d.eligible(s, p) {
			continue
		}
		offered := (p.AutoAssign || s.Request.Pool != "") && d.holder(a) == nil
		if offered && d.mayJoin(s, a, true) && d.quotaAllows(s.Key.Namespace, p, a) {
			return referenceAddress{a, p.Name, false}
		}
	}
	return referenceAddress{}
}

// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Invariants of reservations and quotas. A Service may retain an IP from one pool while another pool contains it, so
// quota usage has two bounds. The upper bound proves that a namespace is within its quota, and the lower bound (certain
// = true) proves that the quota is exhausted.

// holder returns the reservation that holds a after the plan.
func (o *oracle) holder(a netip.Addr) *reservationIntent { return o.holders[a] }

// reservedFor reports whether a is reserved for s.
func (o *oracle) reservedFor(s *svcIntent, a netip.Addr) bool {
	in := o.holder(a)
	return in != nil && in.admits(s)
}

// reservedForOthers reports whether a is reserved, but not for s.
func (o *oracle) reservedForOthers(s *svcIntent, a netip.Addr) bool {
	in := o.holder(a)
	return in != nil && !in.admits(s)
}

// quotaUsage returns the IPs of a pool that the plan reserves for a namespace, or assigns to those of its Services that
// satisfy counts.
func (o *oracle) quotaUsage(
	ns string,
	p *poolIntent,
	f model.Family,
	certain bool,
	counts func(t svc, a netip.Addr) bool,
) map[netip.Addr]bool {
	out := map[netip.Addr]bool{}
	for _, t := range o.servicesByAge {
		d := o.decisions[t.intent.key()]
		if d == nil || t.intent.ns != ns {
			continue
		}
		for i, a := range d.Addresses {
			if model.FamilyOf(a) == f && o.isFrom(p, d, i, certain) && counts(t, a) {
				out[a] = true
			}
		}
	}
	for a, in := range o.holders {
		q, ok := o.validPoolOf(a)
		inPool := ok && q == p
		if inPool && in.ns == ns && model.FamilyOf(a) == f {
			out[a] = true
		}
	}
	return out
}

// isFrom reports whether the i-th IP of a decision may be from the pool or, if certain is set, definitely is.
func (o *oracle) isFrom(p *poolIntent, d *ipam.Decision, i int, certain bool) bool {
	containing, _ := o.validPoolOf(d.Addresses[i])
	pools := d.Pools
	if len(pools) == len(d.Addresses) {
		pools = pools[i : i+1]
	}
	named := len(pools) == 0 || slices.Contains(pools, p.name)
	if certain {
		return containing == p && named
	}
	return containing == p || named
}

func allServices(svc, netip.Addr) bool { return true }

// withinQuota reports whether the namespace's quota definitely allows it to hold a.
func (o *oracle) withinQuota(ns string, a netip.Addr, counts func(t svc, a netip.Addr) bool) bool {
	p, _ := o.validPoolOf(a)
	limit := p.limit(ns, o.namespaces[ns].intent, model.FamilyOf(a))
	if limit < 0 {
		return true
	}
	return o.quotaUsage(ns, p, model.FamilyOf(a), true, counts)[a] ||
		len(o.quotaUsage(ns, p, model.FamilyOf(a), false, counts)) < limit
}

// quotaExhausted reports whether the quota may be exhausted or, if certain is set, definitely is.
func (o *oracle) quotaExhausted(ns string, p *poolIntent, f model.Family, certain bool) bool {
	limit := p.limit(ns, o.namespaces[ns].intent, f)
	return limit >= 0 && len(o.quotaUsage(ns, p, f, certain, allServices)) >= limit
}

// reservable reports whether the reservation may hold a from the pool. An uncached namespace might match any selector.
func (o *oracle) reservable(p *poolIntent, in *reservationIntent, a netip.Addr) bool {
	return p.provides(a) && (o.namespaces[in.ns].intent == nil || o.admitsNamespace(p, in.ns))
}

func (o *oracle) admitsNamespace(p *poolIntent, ns string) bool {
	if p.allocateTo == nil {
		return true
	}
	namespacesOnly := &poolIntent{allocateTo: &allocationIntent{namespaces: p.allocateTo.namespaces,
		nsTiers: p.allocateTo.nsTiers}}
	return namespacesOnly.admits(&svcIntent{ns: ns}, o.namespaces[ns].intent)
}

// stillAllowed reports whether the configuration allows the reservation to hold
// on to a.
func (o *oracle) stillAllowed(v storedReservation, a netip.Addr) bool {
	in := v.intent
	p, ok := o.validPoolOf(a)
	if in.pool == "" {
		return slices.Contains(in.addrs, a) && (!ok || o.reservable(p, in, a))
	}
	n := 0
	for _, b := range reservedIPs(v) {
		if model.FamilyOf(b) == model.FamilyOf(a) {
			n++
		}
	}
	if n > in.counts[familyIndex(model.FamilyOf(a))] {
		return false // it must release some IPs
	}
	named := o.pools[in.pool].intent
	if named == nil || o.frozen[in.pool] {
		return true
	}
	return ok && p == named && o.reservable(p, in, a)
}

// free reports whether a is neither assigned nor reserved.
func (o *oracle) free(a netip.Addr) bool {
	return o.holder(a) == nil && !slices.ContainsFunc(o.servicesByAge, func(t svc) bool { return o.planAssigns(t, a) })
}

// freeIn reports whether a is a free IP of the pool.
func (o *oracle) freeIn(p *poolIntent, a netip.Addr) bool {
	containing, _ := o.validPoolOf(a)
	return containing == p && p.provides(a) && o.free(a)
}

// usedByOtherNamespace reports whether a is assigned to, or remembered for, a Service in another namespace.
func (o *oracle) usedByOtherNamespace(ns string, a netip.Addr) bool {
	return slices.ContainsFunc(o.servicesByAge, func(t svc) bool { return t.intent.ns != ns && o.planAssigns(t, a) }) ||
		slices.ContainsFunc(o.remembered, func(m model.Remembered) bool {
			return m.Key.Namespace != ns && slices.Contains(m.Addresses, a)
		})
}

// checkPlannedReservations checks that each reservation keeps its IPs and acquires the available ones, but none that
// another namespace uses.
func (w *world) checkPlannedReservations(o *oracle) {
	seen := map[netip.Addr]bool{}
	for _, h := range o.plan.Reservations {
		for _, a := range h.Addresses {
			if seen[a.Address] {
				w.fail("%s is reserved twice", a.Address)
			}
			seen[a.Address] = true
		}
	}
	if len(o.pools) == 0 {
		return
	}
	for _, v := range values(o.reservations) {
		w.checkReservedIPs(o, v)
		w.checkReservationFilled(o, v.intent)
	}
}

// checkReservedIPs checks the IPs that the plan reserves for v.
func (w *world) checkReservedIPs(o *oracle, v storedReservation) {
	for _, a := range reservedIPs(v) {
		if o.holder(a) == nil && o.stillAllowed(v, a) && !o.usedByOtherNamespace(v.intent.ns, a) {
			w.fail("reservation %s no longer holds %s", v.intent.key(), a)
		}
	}
	for _, a := range v.intent.addrs {
		p, ok := o.validPoolOf(a)
		available := ok && o.holder(a) == nil && o.reservable(p, v.intent, a)
		if available && o.withinQuota(v.intent.ns, a, allServices) &&
			!o.usedByOtherNamespace(v.intent.ns, a) {
			w.fail("reservation %s does not hold %s", v.intent.key(), a)
		}
	}
	for a, in := range o.holders {
		if in == v.intent && o.usedByOtherNamespace(in.ns, a) && !slices.Contains(reservedIPs(v), a) {
			w.fail("reservation %s holds %s, which another namespace uses", in.key(), a)
		}
	}
}

// checkReservationFilled checks that a reservation gets as many IPs as it requests while the pool has free ones.
func (w *world) checkReservationFilled(o *oracle, in *reservationIntent) {
	p := o.pools[in.pool].intent
	if p == nil || o.frozen[in.pool] || !o.admitsNamespace(p, in.ns) {
		return
	}
	for _, f := range []model.Family{model.IPv4, model.IPv6} {
		if o.reservedCount(in, f) >= in.counts[familyIndex(f)] {
			continue
		}
		for n := range maxHost + 1 {
			a := address(f, n)
			if o.freeIn(p, a) && o.withinQuota(in.ns, a, allServices) && !o.isRemembered(a) {
				w.fail("reservation %s holds too few IPs, although %s is free", in.key(), a)
			}
		}
	}
}

// isRemembered reports whether a is remembered for a deleted or displaced Service.
func (o *oracle) isRemembered(a netip.Addr) bool {
	return slices.ContainsFunc(o.remembered, func(m model.Remembered) bool { return slices.Contains(m.Addresses, a) })
}

// reservedCount returns how many IPs of a family the plan reserves for a reservation.
func (o *oracle) reservedCount(in *reservationIntent, f model.Family) int {
	n := 0
	for a, r := range o.holders {
		if r == in && model.FamilyOf(a) == f {
			n++
		}
	}
	return n
}

// checkQuotas checks that no new assignment or reservation exceeds a quota.
func (w *world) checkQuotas(o *oracle) {
	for i := range o.poolsByAge {
		p := o.poolsByAge[i].intent
		if o.frozen[p.name] || len(p.quotas) == 0 {
			continue
		}
		for _, ns := range nsNames() {
			for _, f := range []model.Family{model.IPv4, model.IPv6} {
				w.checkQuota(o, ns, p, f)
			}
		}
	}
}

// checkQuota is checkQuotas for one namespace, pool and family.
func (w *world) checkQuota(o *oracle, ns string, p *poolIntent, f model.Family) {
	limit := p.limit(ns, o.namespaces[ns].intent, f)
	has := o.quotaUsage(ns, p, f, true, allServices)
	if limit < 0 || len(has) <= limit {
		return
	}
	for a := range has {
		if !o.heldBefore(ns, a) {
			w.fail("quota exceeded: %s was assigned %s and holds %d IPs of pool %s, want at most %d", ns, a, len(has),
				p.name, limit)
		}
	}
}

// heldBefore reports whether the namespace held a before the plan.
func (o *oracle) heldBefore(ns string, a netip.Addr) bool {
	return slices.ContainsFunc(o.servicesByAge, func(t svc) bool {
		return t.intent.ns == ns && slices.Contains(assigned(t), a)
	}) ||
		o.wasReserved(ns, a)
}

func (o *oracle) wasReserved(ns string, a netip.Addr) bool {
	return slices.ContainsFunc(values(o.reservations), func(v storedReservation) bool {
		return v.intent.ns == ns && slices.Contains(reservedIPs(v), a)
	})
}

// checkReservationsRespected checks the assignment of a to s, planned from o, against the current reservations in the
// API server.
func (w *world) checkReservationsRespected(o *oracle, s svc, a netip.Addr) {
	if o.reservedForOthers(s.intent, a) {
		w.fail("%s was assigned %s, which is reserved for others", s.intent.key(), a)
	}
	for _, v := range w.reservations.sorted() {
		seen := o.reservations[v.intent.key()]
		if in := o.holder(a); in != nil && in != seen.intent {
			continue // the reservation was about to release the IP when the user reverted the edit
		}
		knownAndRecorded := seen.intent == v.intent && slices.Contains(reservedIPs(v), a) &&
			slices.Contains(reservedIPs(seen), a)
		if knownAndRecorded && o.stillAllowed(seen, a) && !v.intent.admits(s.intent) {
			w.fail("%s was assigned %s, which is in the status of reservation %s", s.intent.key(), a, v.intent.key())
		}
	}
}

// countExhaustedQuotas counts quotas that are used up.
func (w *world) countExhaustedQuotas(o *oracle) {
	for i := range o.poolsByAge {
		for _, ns := range nsNames() {
			for _, f := range []model.Family{model.IPv4, model.IPv6} {
				p := o.poolsByAge[i].intent
				if n := len(o.quotaUsage(ns, p, f, true, allServices)); n > 0 &&
					n == p.limit(ns, o.namespaces[ns].intent, f) {
					w.covered["converged at the limit of a quota"]++
				}
			}
		}
	}
}

// checkReservationStatus checks the status of a reservation in a converged cluster.
func (w *world) checkReservationStatus(o *oracle, v storedReservation) {
	seen, ok := o.reservations[v.intent.key()]
	if !ok || seen.version() != v.version() {
		w.fail("the leader has not observed the latest version of reservation %s", v.intent.key())
		return
	}
	waits := false
	held := v.obj.Status.Addresses
	for i := range held {
		a := netip.MustParseAddr(held[i].Address)
		if o.holder(a) != seen.intent {
			w.fail("reservation %s reports %s, which it does not hold", v.intent.key(), a)
		}
		state, users := w.usageOf(v, a)
		waits = waits || state == v1alpha1.ReservedWaiting
		if state == v1alpha1.ReservedInUse {
			w.covered["reserved and in use"]++
		}
		if held[i].State != state || !slices.Equal(held[i].UsedBy, users) {
			w.fail("reservation %s: %s is %s by %v, but the status reports %s by %v",
				v.intent.key(), a, state, users, held[i].State,
				held[i].UsedBy)
		}
	}
	if n := o.reservedCount(v.intent, model.IPv4) + o.reservedCount(v.intent, model.IPv6); n != len(held) {
		w.fail("reservation %s holds %d IPs, but reports %d", v.intent.key(), n, len(held))
	}
	i := slices.IndexFunc(v.obj.Status.Conditions, isValid)
	if i < 0 || v.obj.Status.Conditions[i].Message == "" {
		w.fail("reservation %s has no reason", v.intent.key())
		return
	}
	c := v.obj.Status.Conditions[i]
	w.covered[c.Reason]++
	if len(o.pools) > 0 && !o.reservationReasonApplies(v.intent, reason.Code(c.Reason), len(held), waits) {
		w.fail("reservation %s: reason %s does not apply: %s", v.intent.key(), c.Reason, c.Message)
	}
}

// usageOf returns the state that a reserved IP should have, and the Services that use it.
func (w *world) usageOf(v storedReservation, a netip.Addr) (v1alpha1.ReservedState, []string) {
	var users []string
	state := v1alpha1.ReservedFree
	for _, t := range w.services.sorted() {
		if !slices.Contains(assigned(t), a) {
			continue
		}
		users = append(users, t.intent.key())
		if v.intent.admits(t.intent) {
			state = v1alpha1.ReservedInUse
		} else if state == v1alpha1.ReservedFree {
			state = v1alpha1.ReservedWaiting
		}
	}
	return state, users
}

// reservationReasonApplies reports whether a reason is accurate for a reservation.
func (o *oracle) reservationReasonApplies(in *reservationIntent, code reason.Code, held int, waits bool) bool {
	p := o.pools[in.pool].intent
	anyNamed := func(ok func(a netip.Addr) bool) bool { return slices.ContainsFunc(in.addrs, ok) }
	short := func(ok func(f model.Family) bool) bool {
		return slices.ContainsFunc([]model.Family{model.IPv4, model.IPv6}, func(f model.Family) bool {
			return p != nil && o.reservedCount(in, f) < in.counts[familyIndex(f)] && ok(f)
		})
	}
	switch code {
	case reason.ObjectValid:
		return held == in.desired() && !waits
	case reason.ReservationPending:
		return held == in.desired() && waits
	case reason.UnknownReference:
		return in.pool != "" && p == nil
	case reason.AddressOutsidePool:
		poolClosed := p != nil && (o.frozen[in.pool] || !o.admitsNamespace(p, in.ns))
		return poolClosed || anyNamed(func(a netip.Addr) bool {
			q, ok := o.validPoolOf(a)
			return !ok || !o.reservable(q, in, a)
		})
	case reason.ReservedByOther:
		return anyNamed(func(a netip.Addr) bool { return o.holder(a) != nil && o.holder(a) != in })
	case reason.UsedByOther:
		return anyNamed(func(a netip.Addr) bool { return o.usedByOtherNamespace(in.ns, a) })
	case reason.ReservationQuota:
		return short(func(f model.Family) bool { return o.quotaExhausted(in.ns, p, f, false) }) ||
			anyNamed(func(a netip.Addr) bool {
				q, ok := o.validPoolOf(a)
				return ok && o.quotaExhausted(in.ns, q, model.FamilyOf(a), false)
			})
	case reason.ReservationShort:
		return short(func(f model.Family) bool { return !o.quotaExhausted(in.ns, p, f, true) })
	}
	return false
}

// overQuota reports whether a quota may be all that prevents s from getting an IP of the family.
func (o *oracle) overQuota(s *svcIntent, f model.Family) bool {
	for n := range maxHost + 1 {
		a := address(f, n)
		p, ok := o.validPoolOf(a)
		available := ok && o.eligibleUnreserved(s, a) && !o.reservedForOthers(s, a)
		if available && o.quotaExhausted(s.ns, p, f, false) {
			return true
		}
	}
	return false
}

var isValid = hasType(api.ConditionValid)

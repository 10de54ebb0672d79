// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
)

// The oracle is a naive reimplementation of the allocation rules in terms of intents. It answers questions about a
// view, but never makes a plan.

// oracle evaluates the allocation rules for one view.
type oracle struct {
	*view
	frozen        map[string]bool // pools that allocate no new IPs
	servicesByAge []svc           // oldest first
	poolsByAge    []pool          // oldest first
	poolByIP      [2][maxHost + 1]*pool

	holders map[netip.Addr]*reservationIntent // the reservation of each IP, according to the plan
}

func newOracle(r *view) *oracle {
	o := &oracle{
		view:          r,
		frozen:        map[string]bool{},
		servicesByAge: values(r.services),
		holders:       map[netip.Addr]*reservationIntent{},
	}
	slices.SortFunc(o.servicesByAge, compareAge)
	o.poolsByAge = values(r.pools)
	slices.SortFunc(o.poolsByAge, func(a, b pool) int {
		return cmp.Or(a.obj.CreationTimestamp.Compare(b.obj.CreationTimestamp.Time),
			strings.Compare(a.intent.name, b.intent.name))
	})
	for _, h := range r.plan.Reservations {
		for _, a := range h.Addresses {
			o.holders[a.Address] = r.reservations[h.Key.String()].intent
		}
	}
	var claimed []ipRange
	for i := range o.poolsByAge {
		p := &o.poolsByAge[i]
		overlaps := slices.ContainsFunc(p.intent.ranges, func(s ipRange) bool {
			return slices.ContainsFunc(claimed, s.overlaps)
		})
		if !overlaps && !p.intent.malformed {
			claimed = append(claimed, p.intent.ranges...)
		}
		o.frozen[p.intent.name] = overlaps || p.intent.malformed || p.intent.deleting
		if o.frozen[p.intent.name] {
			continue
		}
		for _, s := range p.intent.ranges {
			for n := s.from; n <= s.to; n++ {
				o.poolByIP[familyIndex(s.family)][n] = p
			}
		}
	}
	return o
}

// familyIndex returns the index of a family in per-family arrays.
func familyIndex(f model.Family) int { return int(f) }

func compareAge(a, b svc) int {
	return cmp.Or(a.obj.CreationTimestamp.Compare(b.obj.CreationTimestamp.Time),
		keyOf(a.intent).Compare(keyOf(b.intent)))
}

// assigned returns the IPs in the status of a Service.
func assigned(s svc) []netip.Addr {
	if s.obj == nil {
		return nil
	}
	var out []netip.Addr
	for _, i := range s.obj.Status.LoadBalancer.Ingress {
		out = append(out, netip.MustParseAddr(i.IP))
	}
	return out
}

func (o *oracle) namespace(s *svcIntent) *nsIntent { return o.namespaces[s.ns].intent }

func (o *oracle) admits(p *poolIntent, s *svcIntent) bool { return p.admits(s, o.namespace(s)) }

// validPoolOf returns the pool that contains a, ignoring frozen pools.
func (o *oracle) validPoolOf(a netip.Addr) (*poolIntent, bool) {
	p := o.poolByIP[familyIndex(model.FamilyOf(a))][hostNumber(a)]
	if p == nil {
		return nil, false
	}
	return p.intent, true
}

// inFrozenPool reports whether a frozen pool contains a.
func (o *oracle) inFrozenPool(a netip.Addr) bool {
	return slices.ContainsFunc(o.poolsByAge, func(p pool) bool {
		return o.frozen[p.intent.name] && p.intent.contains(a)
	})
}

// retains reports whether s keeps a because the configuration is incomplete: there are no pools, its pool is frozen, or
// its namespace is not cached.
func (o *oracle) retains(s svc, a netip.Addr) bool {
	if len(o.pools) == 0 {
		return true
	}
	if o.admissionUnknown(s.intent, a) {
		return true
	}
	named := sourcePools(s, a)
	if valid, ok := o.validPoolOf(a); ok {
		overlapped := func(n string) bool {
			if !o.frozen[n] {
				return false
			}
			own := o.pools[n].intent
			return own.contains(a) && (o.admits(own, s.intent) || o.mightAdmit(own, s.intent))
		}
		return valid.provides(a) && !o.admits(valid, s.intent) && slices.ContainsFunc(named, overlapped)
	}
	fromFrozen := slices.ContainsFunc(named, func(n string) bool { return o.frozen[n] })
	return o.inFrozenPool(a) || fromFrozen
}

// sourcePools returns the pools that a may have come from, according to the annotation on s.
func sourcePools(s svc, a netip.Addr) []string {
	var named []string
	for name := range strings.SplitSeq(s.obj.Annotations[api.AnnotationAllocatedFromPool], ",") {
		if name != "" {
			named = append(named, name)
		}
	}
	have := assigned(s)
	if i := slices.Index(have, a); len(named) == len(have) && i >= 0 {
		named = named[i : i+1]
	}
	return named
}

// admissionUnknown is mightAdmit for the valid pool of a.
func (o *oracle) admissionUnknown(s *svcIntent, a netip.Addr) bool {
	p, ok := o.validPoolOf(a)
	return ok && p.provides(a) && o.mightAdmit(p, s)
}

// mightAdmit reports whether p might admit s, depending on the labels of an uncached namespace.
func (o *oracle) mightAdmit(p *poolIntent, s *svcIntent) bool {
	if p.allocateTo == nil {
		return false
	}
	return o.namespace(s) == nil && len(p.allocateTo.nsTiers) > 0 && p.allocateTo.selects(s)
}

// allows reports whether the configuration allows s to have a, regardless of other Services.
func (o *oracle) allows(s *svcIntent, a netip.Addr) bool {
	p, ok := o.validPoolOf(a)
	if !ok || !p.provides(a) {
		return false
	}
	return o.admits(p, s) && slices.Contains(s.wantedFamilies(), model.FamilyOf(a))
}

// feasible reports whether the request could be met if there were no other Services.
func (o *oracle) feasible(s *svcIntent) bool {
	if s.invalid {
		return false
	}
	wants := s.wantedFamilies()
	if s.requestedPool != "" {
		p, ok := o.pools[s.requestedPool]
		if !ok || o.frozen[s.requestedPool] || !o.admits(p.intent, s) {
			return false
		}
		if len(s.requestedIPs) == 0 && len(wants) > 0 {
			return hasFamiliesFor(p.intent, s)
		}
	}
	if len(s.requestedIPs) == 0 || len(wants) == 0 {
		return true
	}
	if s.requestsWrongCount() {
		return false
	}
	for _, a := range s.requestedIPs {
		if !slices.Contains(wants, model.FamilyOf(a)) || !o.allows(s, a) || !o.inRequestedPool(s, a) {
			return false
		}
	}
	return true
}

// requestsWrongCount reports whether the Service requests more or fewer IPs than it has families. With PreferDualStack,
// one is enough.
func (in *svcIntent) requestsWrongCount() bool {
	return len(in.requestedIPs) != len(in.wantedFamilies()) &&
		(in.policy != model.PreferDualStack || len(in.requestedIPs) > 1)
}

// hasFamiliesFor reports whether a pool has one of the families of s or, with RequireDualStack, all of them.
func hasFamiliesFor(p *poolIntent, s *svcIntent) bool {
	lacks := 0
	for _, f := range s.wantedFamilies() {
		if !hasFamily(p, f) {
			lacks++
		}
	}
	return lacks < len(s.wantedFamilies()) && (lacks == 0 || s.policy != model.RequireDualStack)
}

// hasFamily reports whether the pool has addresses of the family at all.
func hasFamily(p *poolIntent, f model.Family) bool {
	for n := range maxHost + 1 {
		if p.provides(address(f, n)) {
			return true
		}
	}
	return false
}

// maxHost is the highest host number in the model.
const maxHost = 19

// eligible reports whether s could be assigned a if it were free.
func (o *oracle) eligible(s *svcIntent, a netip.Addr) bool {
	if o.eligibleUnreserved(s, a) {
		return true
	}
	takesReserved := o.reservedFor(s, a) && !s.requestsFamilyOf(a) && s.requestedPool == ""
	return takesReserved && o.feasible(s) && o.allows(s, a)
}

// requestsFamilyOf reports whether the Service requests an IP in the same family as a.
func (in *svcIntent) requestsFamilyOf(a netip.Addr) bool {
	return slices.ContainsFunc(in.requestedIPs, func(b netip.Addr) bool { return b.Is4() == a.Is4() })
}

// eligibleUnreserved is like eligible, but ignores reservations.
func (o *oracle) eligibleUnreserved(s *svcIntent, a netip.Addr) bool {
	if !o.allows(s, a) || !o.feasible(s) {
		return false
	}
	p, _ := o.validPoolOf(a)
	switch {
	case s.requestsFamilyOf(a):
		return slices.Contains(s.requestedIPs, a)
	case s.requestedPool != "":
		return p.name == s.requestedPool
	}
	return !p.manual
}

// mayRevoke reports whether the controller is allowed to remove a from s.
func (o *oracle) mayRevoke(s svc, a netip.Addr) bool {
	have := assigned(s)
	duplicateFamily := slices.ContainsFunc(have, func(b netip.Addr) bool { return b != a && b.Is4() == a.Is4() })
	switch {
	case len(o.pools) == 0:
		return false
	case !slices.Contains(s.intent.wantedFamilies(), model.FamilyOf(a)) || duplicateFamily:
		return true
	case !o.allows(s.intent, a) && !o.retains(s, a):
		return true
	case o.feasible(s.intent) && s.intent.requestsFamilyOf(a) && !slices.Contains(s.intent.requestedIPs, a):
		return true
	case o.feasible(s.intent) && s.intent.requestedPool != "" && !o.pools[s.intent.requestedPool].intent.provides(a):
		return true
	}
	if sharingChanged(s) && !o.compatible(s, a, allServices) {
		return true
	}
	return slices.ContainsFunc(o.servicesByAge, func(t svc) bool {
		keeps := o.planAssigns(t, a) && slices.Contains(assigned(t), a)
		return o.takesPrecedence(t, s) && keeps && !mayShare(t.intent, s.intent)
	})
}

// planAssigns reports whether the plan assigns a to t.
func (o *oracle) planAssigns(t svc, a netip.Addr) bool {
	d := o.decisions[t.intent.key()]
	return d != nil && slices.Contains(d.Addresses, a)
}

// availableIPs lists the IPs of a family that s could get, counting only the planned assignments that satisfy before.
func (o *oracle) availableIPs(s svc, f model.Family, before func(t svc, a netip.Addr) bool) []netip.Addr {
	if !slices.Contains(s.intent.wantedFamilies(), f) || !o.feasible(s.intent) {
		return nil
	}
	var out []netip.Addr
	for n := range maxHost + 1 {
		a := address(f, n)
		allowed := o.eligible(s.intent, a) && !o.reservedForOthers(s.intent, a) && o.withinQuota(s.intent.ns, a, before)
		if allowed && o.compatible(s, a, before) && !o.excluded(s, a, before) {
			out = append(out, a)
		}
	}
	return out
}

// excluded reports whether the plan assigns a to another Service that satisfies counts and cannot share with s.
func (o *oracle) excluded(s svc, a netip.Addr, counts func(t svc, a netip.Addr) bool) bool {
	return slices.ContainsFunc(o.servicesByAge, func(t svc) bool {
		otherHasIt := t.uid() != s.uid() && o.planAssigns(t, a) && counts(t, a)
		return otherHasIt && (!mayShare(t.intent, s.intent) || o.retainedFromFrozenPool(t, a))
	})
}

// retainedFromFrozenPool reports whether t has a only because its pool is frozen. No other Service may join such an IP.
func (o *oracle) retainedFromFrozenPool(t svc, a netip.Addr) bool {
	return !o.allows(t.intent, a) && !o.admissionUnknown(t.intent, a)
}

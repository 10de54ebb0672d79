// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"net/netip"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// The model's invariants. Plans and writes are checked against the view that the replica planned from. A converged
// cluster is checked against the API server.

// checkPlan checks that no Service is left pending while an IP is available to it. Existing assignments, Services
// that return to a former IP, and older Services take precedence.
func (w *world) checkPlan(r *view) {
	r.oracle = newOracle(r)
	for _, s := range r.oracle.servicesByAge {
		d := r.decisions[s.intent.key()]
		if d == nil || s.intent.deleting || !s.intent.loadBalancer {
			if d == nil && s.intent.managed() && !s.intent.deleting {
				w.fail("no decision for %s", s.intent.key())
			}
			continue
		}
		if s.intent.otherClass {
			w.fail("unexpected decision for %s, which has another loadBalancerClass", s.intent.key())
		}
		var missing []model.Family
		for _, f := range s.intent.wantedFamilies() {
			if !slices.ContainsFunc(d.Addresses, func(a netip.Addr) bool { return model.FamilyOf(a) == f }) {
				missing = append(missing, f)
			}
		}
		if a := r.oracle.withheldIP(s, missing); a.IsValid() {
			w.fail("%s has no %v address (%s: %s), but should have been assigned %s ahead of newer Services",
				s.intent.key(), missing,
				d.Reason.Code, d.Reason.Text, a)
		}
	}
}

// withheldIP returns an IP of a missing family that s could get if newer Services were assigned nothing. With
// RequireDualStack, all missing families must be available.
func (o *oracle) withheldIP(s svc, missing []model.Family) netip.Addr {
	before := func(t svc, a netip.Addr) bool {
		return slices.Contains(assigned(t), a) || compareAge(t, s) < 0 || o.returns(t)
	}
	if requested := s.intent.requestedIPs; len(requested) == 1 && len(missing) == 2 &&
		s.intent.policy == model.PreferDualStack {
		missing = []model.Family{model.FamilyOf(requested[0])} // the other family depends on this one
	}
	var found [][]netip.Addr
	for _, f := range missing {
		if candidates := o.availableIPs(s, f, before); len(candidates) > 0 {
			found = append(found, candidates)
		}
	}
	switch {
	case len(found) == 0:
		return netip.Addr{}
	case s.intent.policy != model.RequireDualStack || len(s.intent.wantedFamilies()) < 2:
		return found[0][0]
	case len(found) < len(missing):
		return netip.Addr{}
	}
	return found[0][0]
}

// checkWrite checks a write that was planned from r and has just been applied.
func (w *world) checkWrite(r *view, before, after svc) {
	o := r.oracle
	seen := r.services[after.intent.key()]
	had := assigned(before)
	has := assigned(after)
	for _, a := range had {
		if slices.Contains(has, a) {
			continue
		}
		if !o.mayRevoke(seen, a) {
			w.fail("%s lost %s, although the configuration allows it", after.intent.key(), a)
		}
		w.checkRevocation(r, seen, after, a)
	}
	for _, a := range has {
		if slices.Contains(had, a) {
			continue
		}
		w.assignedFrom[after.intent.key()+" "+a.String()] = r
		w.checkReservationsRespected(o, seen, a)
		w.checkRested(r, seen, a)
		if !o.eligible(seen.intent, a) {
			w.fail("%s was assigned %s, for which it is not eligible", after.intent.key(), a)
		}
		for _, t := range w.services.sorted() {
			if t.intent.key() != after.intent.key() && slices.Contains(assigned(t), a) {
				w.checkSharedAssignment(r, seen, t, a)
			}
		}
	}
	if after.intent.loadBalancer && findCondition(before, announced) != findCondition(after, announced) {
		w.fail("%s: the allocator modified the Announced condition", after.intent.key())
	}
}

// checkSharedAssignment checks the assignment of a to s while t already has it. The replica must have known about t,
// and its view must allow the two to share. If the write to s was delayed, the write to t may have been planned later,
// from a view that assigns a to the same version of s. The roles are then reversed.
func (w *world) checkSharedAssignment(r *view, s, t svc, a netip.Addr) {
	if later := w.assignedFrom[t.intent.key()+" "+a.String()]; later != nil && !r.oracle.planAssigns(t, a) {
		if then, ok := later.services[s.intent.key()]; ok && then.version() == s.version() &&
			later.oracle.planAssigns(s, a) {
			s, t = t, s
			s = later.services[s.intent.key()]
			r = later
		}
	}
	seen, ok := r.services[t.intent.key()]
	switch {
	case !ok || seen.uid() != t.uid():
		w.fail("%s assigned twice: to %s and to %s, which is missing from the replica's cache",
			a, s.intent.key(), t.intent.key())
	case !slices.Contains(assigned(seen), a) && !r.oracle.planAssigns(t, a):
		w.fail("%s assigned twice: to %s and to %s, which is stale in the replica's cache",
			a, s.intent.key(), t.intent.key())
	case !r.oracle.planAssigns(t, a):
		w.fail("%s assigned twice: to %s before %s released it", a, s.intent.key(), t.intent.key())
	case !mayShare(s.intent, seen.intent), localPolicyConflict(s.intent, seen.intent) && !seen.intent.deleting:
		w.fail("%s assigned twice: to %s and to %s, which cannot share it", a, s.intent.key(), t.intent.key())
	case r.oracle.retainedFromFrozenPool(seen, a):
		w.fail("%s assigned twice: to %s and to %s, which retains it from a frozen pool",
			a, s.intent.key(), t.intent.key())
	}
}

// localPolicyConflict reports whether two Services select different Pods, and either has externalTrafficPolicy Local.
// Equal selectors in different namespaces suffice if both have.
func localPolicyConflict(a, b *svcIntent) bool {
	return (a.local || b.local) && !samePods(a, b) && !equalLocalSelectors(a, b)
}

// checkConverged checks the cluster once the controller is idle. r is its last view.
func (w *world) checkConverged(r *view) {
	o := r.oracle
	all := w.services.sorted()
	for i, s := range all {
		seen, ok := r.services[s.intent.key()]
		switch {
		case !s.intent.loadBalancer:
			if len(assigned(s)) > 0 || findCondition(s, api.ConditionAllocated) != (metav1.Condition{}) ||
				s.obj.Annotations[api.AnnotationAllocatedFromPool] != "" {
				w.fail("%s is not a LoadBalancer, but was not cleaned up: %v %v", s.intent.key(), s.obj.Annotations,
					s.obj.Status)
			}
			continue
		case !ok || seen.version() != s.version():
			w.fail("the leader has not observed the latest version of %s", s.intent.key())
			continue
		case s.intent.otherClass:
			if len(s.obj.Status.LoadBalancer.Ingress)+len(s.obj.Status.Conditions) > 0 {
				w.fail("%s has another loadBalancerClass, but its status was written", s.intent.key())
			}
			continue
		}
		w.checkAssignedIPs(o, s, all[i+1:])
		if !s.intent.deleting {
			w.checkReason(o, s)
		}
	}
	for _, v := range w.reservations.sorted() {
		w.checkReservationStatus(o, v)
	}
	w.countExhaustedQuotas(o)
}

// checkAssignedIPs checks that the IPs of s are allowed, and shared only with compatible Services. There are two
// exceptions: no IP is revoked while there are no pools, or from a terminating Service.
func (w *world) checkAssignedIPs(o *oracle, s svc, others []svc) {
	if len(o.pools) == 0 {
		return
	}
	for _, a := range assigned(s) {
		if !o.allows(s.intent, a) && !o.retains(s, a) && !s.intent.deleting {
			w.fail("%s has %s, which the configuration does not allow", s.intent.key(), a)
		}
		for _, t := range others {
			bothStay := !s.intent.deleting && !t.intent.deleting
			if bothStay && slices.Contains(assigned(t), a) && !mayShare(s.intent, t.intent) {
				w.fail("%s and %s both have %s and may not share it", s.intent.key(), t.intent.key(), a)
			}
		}
	}
}

// findCondition returns the condition of the given type, without its timestamp.
func findCondition(s svc, kind string) metav1.Condition {
	for _, c := range s.obj.Status.Conditions {
		if c.Type == kind {
			c.LastTransitionTime = metav1.Time{}
			return c
		}
	}
	return metav1.Condition{}
}

// checkReason checks that s has exactly one Allocated condition, which is accurate and matches its IPs.
func (w *world) checkReason(o *oracle, s svc) {
	count := 0
	for _, c := range s.obj.Status.Conditions {
		if c.Type == api.ConditionAllocated {
			count++
		}
	}
	c := findCondition(s, api.ConditionAllocated)
	code := reason.Code(c.Reason)
	if count != 1 || c.Message == "" {
		w.fail("%s has %d Allocated conditions, want one with a message: %q %q", s.intent.key(), count, code, c.Message)
		return
	}
	w.covered[string(code)]++
	if !o.reasonApplies(s, code) {
		w.fail("%s: reason %s does not apply: %s", s.intent.key(), code, c.Message)
	}
	if have := len(assigned(s)); (c.Status == metav1.ConditionTrue) != isSuccess(code) ||
		(isSuccess(code) && have == 0) {
		w.fail("%s: %s is %s, with %d addresses", s.intent.key(), code, c.Status, have)
	}
	for _, a := range assigned(s) {
		if !strings.Contains(c.Message, a.String()) {
			w.fail("%s: the message does not mention %s: %s", s.intent.key(), a, c.Message)
		}
	}
}

func isSuccess(code reason.Code) bool {
	return code == reason.AddressAssigned || code == reason.AddressKept || code == reason.SecondFamilyMissing
}

// reasonApplies reports whether a reason is accurate for s. If several apply, the golden tests in ipam check that the
// most useful one is chosen.
func (o *oracle) reasonApplies(s svc, code reason.Code) bool {
	in := s.intent
	have := assigned(s)
	wants := in.wantedFamilies()
	lacks := func(f model.Family) bool {
		return !slices.ContainsFunc(have, func(a netip.Addr) bool { return model.FamilyOf(a) == f })
	}
	anyRequested := func(ok func(a netip.Addr) bool) bool { return slices.ContainsFunc(in.requestedIPs, ok) }
	switch code {
	case reason.AddressAssigned:
		return len(have) == len(wants) &&
			!slices.ContainsFunc(have, func(a netip.Addr) bool {
				return !o.allows(in, a) && !o.admissionUnknown(in, a)
			})
	case reason.AddressKept:
		return len(have) > 0 && slices.ContainsFunc(have, func(a netip.Addr) bool { return o.retains(s, a) })
	case reason.SecondFamilyMissing:
		return len(have) == 1 && len(wants) == 2 && in.policy == model.PreferDualStack
	case reason.NoPools:
		return len(o.pools) == 0
	case reason.HeadlessService:
		return in.headless
	case reason.InvalidRequest:
		return in.invalid
	case reason.FamilyMismatch:
		return in.requestsWrongCount() ||
			anyRequested(func(a netip.Addr) bool { return !slices.Contains(wants, model.FamilyOf(a)) })
	case reason.UnknownPool:
		return in.requestedPool != "" && o.pools[in.requestedPool].intent == nil
	case reason.PoolNotAllowed:
		return o.requestsForbiddenPool(s)
	case reason.PoolInvalid:
		return o.frozen[in.requestedPool] || anyRequested(o.inFrozenPool)
	case reason.AddressNotInPool:
		return anyRequested(func(a netip.Addr) bool { return !o.inRequestedPool(in, a) })
	case reason.AddressInUse, reason.SharingRefused:
		automatic := func(f model.Family) bool {
			return lacks(f) && o.hasEligiblePool(in, f) && !anyRequested(func(a netip.Addr) bool {
				return model.FamilyOf(a) == f
			})
		}
		return anyRequested(func(a netip.Addr) bool { return lacks(model.FamilyOf(a)) && o.blocked(s, a, code) }) ||
			// and the pools are full
			(code == reason.SharingRefused && in.sharingKey != "" && slices.ContainsFunc(wants, automatic))
	case reason.AddressReserved:
		return anyRequested(func(a netip.Addr) bool { return lacks(model.FamilyOf(a)) && o.reservedForOthers(in, a) })
	case reason.QuotaExceeded:
		return slices.ContainsFunc(wants, func(f model.Family) bool { return lacks(f) && o.overQuota(in, f) })
	case reason.NoEligiblePool:
		return !slices.ContainsFunc(wants, func(f model.Family) bool { return lacks(f) && o.hasEligiblePool(in, f) })
	case reason.PoolsExhausted:
		return slices.ContainsFunc(wants, func(f model.Family) bool { return lacks(f) && o.hasEligiblePool(in, f) })
	case reason.DualStackUnavailable:
		needsBoth := in.policy == model.RequireDualStack && len(wants) == 2
		return needsBoth && (len(have) < 2 || o.requestedPoolLacksFamily(in))
	}
	return false
}

// inRequestedPool reports whether a valid pool provides a, and that pool is the one that s requests, if any.
func (o *oracle) inRequestedPool(s *svcIntent, a netip.Addr) bool {
	p, ok := o.validPoolOf(a)
	if !ok || !p.provides(a) {
		return false
	}
	return s.requestedPool == "" || p.name == s.requestedPool
}

// requestedPoolLacksFamily reports whether s requests a pool that lacks one of its IP families.
func (o *oracle) requestedPoolLacksFamily(s *svcIntent) bool {
	p := o.pools[s.requestedPool].intent
	return p != nil && slices.ContainsFunc(s.wantedFamilies(), func(f model.Family) bool { return !hasFamily(p, f) })
}

// requestsForbiddenPool reports whether s requests a pool, by name or by IP, that does not admit it.
func (o *oracle) requestsForbiddenPool(s svc) bool {
	if p := o.pools[s.intent.requestedPool].intent; p != nil && !o.admits(p, s.intent) {
		return true
	}
	return slices.ContainsFunc(s.intent.requestedIPs, func(a netip.Addr) bool {
		p, ok := o.validPoolOf(a)
		return ok && !o.admits(p, s.intent)
	})
}

// blocked reports whether another Service has a and shares it with no Service (AddressInUse), or not with s
// (SharingRefused).
func (o *oracle) blocked(s svc, a netip.Addr, code reason.Code) bool {
	return slices.ContainsFunc(o.servicesByAge, func(t svc) bool {
		if t.uid() == s.uid() || !slices.Contains(assigned(t), a) {
			return false
		}
		if code == reason.AddressInUse {
			return t.intent.sharingKey == "" || o.retainedFromFrozenPool(t, a)
		}
		return t.intent.sharingKey != "" && (!mayShare(s.intent, t.intent) || !o.compatible(s, a, allServices))
	})
}

// hasEligiblePool reports whether a pool that s may use has addresses of the family.
func (o *oracle) hasEligiblePool(s *svcIntent, f model.Family) bool {
	for n := range maxHost + 1 {
		if o.eligibleUnreserved(s, address(f, n)) {
			return true
		}
	}
	return false
}

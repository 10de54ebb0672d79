// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

// listExternalIPs sets spec.externalIPs on a ClusterIP Service. The oracle ignores it, because it must not affect any
// allocation.
func (w *world) listExternalIPs(r randomizer) {
	in := newService(pick(r, nsNames()), "lister", r)
	in.loadBalancer = false
	in.otherClass = false
	for range r.IntN(maxHost) {
		in.externalIPs = append(in.externalIPs, r.address(r.family()).String())
	}
	w.tracef("Service %s lists %v", in.key(), in.externalIPs)
	w.putService(in)
}

// randomMistake returns an edit of a pool or of a Service's request, and its undo. Both are nil if the object that it
// has picked does not exist.
func (w *world) randomMistake(r randomizer) (edit, undo func()) {
	if p, exists := w.pools.live[pick(r, poolNames())]; exists && !r.oneIn(4) {
		return func() { w.editPool(p.intent.name, r) }, func() { w.putPool(p.intent) }
	}
	s, exists := w.services.live[pick(r, nsNames())+"/"+pick(r, serviceNames())]
	if !exists {
		return nil, nil
	}
	mistyped := *s.intent
	mistyped.setRequest(r)
	return func() { w.putService(&mistyped) }, func() { w.putService(s.intent) }
}

// mistakeAndUndo makes a mistake once or twice and reverts that, possibly under a new leader. Each Service that then
// needs an IP must get its former one, if that was free at the time.
func (w *world) mistakeAndUndo(r randomizer) {
	edit, undo := w.randomMistake(r)
	if edit == nil {
		return
	}
	w.converge(r)
	w.now = w.now.Add(retention) // earlier edits are forgotten
	w.converge(r)
	before := maps.Clone(w.services.live)
	for range 1 + r.IntN(2) {
		edit()
		w.converge(r)
	}
	if r.oneIn(2) && !w.privateJournals {
		w.switchLeader(r)
	}
	w.tracef("the edit is undone")
	displaced := maps.Clone(w.services.live)
	undo()
	w.converge(r)
	if w.err != nil {
		return
	}
	o := w.replicas[w.leader].lastView.oracle
	for _, s := range o.servicesByAge {
		for _, a := range assigned(before[s.intent.key()]) {
			stillHas := func(b netip.Addr) bool { return b.Is4() == a.Is4() && slices.Contains(assigned(s), b) }
			switch {
			case slices.ContainsFunc(assigned(displaced[s.intent.key()]), stillHas):
			case slices.Contains(assigned(s), a):
				w.covered["returned after an undo"]++
			case o.couldReturn(s, a), o.wasOvertaken(s, a, before, displaced):
				w.fail("the undo leaves %s with %v instead of %s", s.intent.key(), assigned(s), a)
			}
		}
	}
}

// couldReturn reports whether a is available to s. A Service without IPs is exempt, because with RequireDualStack the
// other family may be unavailable.
func (o *oracle) couldReturn(s svc, a netip.Addr) bool {
	if s.intent.deleting {
		return false // it gets no new IPs
	}
	if slices.ContainsFunc(assigned(s), func(b netip.Addr) bool { return o.reservedFor(s.intent, b) }) {
		return false // a reserved IP outranks a former one
	}
	if len(assigned(s)) == 0 || !o.eligibleUnreserved(s.intent, a) || !o.free(a) {
		return false
	}
	return o.withinQuota(s.intent.ns, a, allServices) && o.compatible(s, a, allServices)
}

// wasOvertaken reports whether a single-stack Service could have returned to a, but another one got it that has had it
// in none of the earlier states.
func (o *oracle) wasOvertaken(s svc, a netip.Addr, earlier ...map[string]svc) bool {
	eligible := !s.intent.deleting && len(s.intent.wantedFamilies()) == 1 && o.eligibleUnreserved(s.intent, a)
	reserved := o.holder(a) != nil || slices.ContainsFunc(assigned(s), func(b netip.Addr) bool { return o.holder(b) != nil })
	if !eligible || reserved || !o.withinQuota(s.intent.ns, a, allServices) {
		return false
	}
	hadIt := func(t svc) bool {
		has := func(state map[string]svc) bool { return slices.Contains(assigned(state[t.intent.key()]), a) }
		return o.planAssigns(t, a) && slices.ContainsFunc(earlier, has)
	}
	return !o.free(a) && !slices.ContainsFunc(o.servicesByAge, hadIt)
}

func TestModelDetectsMissingUndo(t *testing.T) {
	t.Parallel()
	// Some histories fail earlier, because a newcomer gets an IP that should rest.
	for seed := range uint64(500) {
		_, bad := findFailure(mutations{forgetDisplaced: true}, 1+seed, 1, coverage{})
		if bad != nil && strings.Contains(bad.err.Error(), "the undo leaves") {
			return
		}
	}
	t.Error("no undo fails, although displaced Services are not remembered")
}

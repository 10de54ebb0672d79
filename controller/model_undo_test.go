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

// mistakeAndUndo edits a pool once or twice and reverts that, possibly under a new leader. Each Service that then
// needs an IP must get its former one, if that is available.
func (w *world) mistakeAndUndo(r randomizer) {
	original, exists := w.pools.live[pick(r, poolNames())]
	if !exists {
		return
	}
	w.converge(r)
	w.now = w.now.Add(retention) // earlier edits are forgotten
	w.converge(r)
	before := maps.Clone(w.services.live)
	for range 1 + r.IntN(2) {
		w.editPool(original.intent.name, r)
		w.converge(r)
	}
	if r.oneIn(2) && !w.privateJournals {
		w.switchLeader(r)
	}
	w.tracef("the edit of pool %s is undone", original.intent.name)
	displaced := maps.Clone(w.services.live)
	w.putPool(original.intent)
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
			case o.couldReturn(s, a):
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

func TestModelDetectsMissingUndo(t *testing.T) {
	t.Parallel()
	_, bad := findFailure(mutations{forgetDisplaced: true}, 1, 500, coverage{})
	if bad == nil {
		t.Fatal("all histories pass, although displaced Services are not remembered")
	}
	if !strings.Contains(bad.err.Error(), "the undo leaves") {
		t.Errorf("failed for another reason: %v", bad.err)
	}
}

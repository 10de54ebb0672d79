// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/model"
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

// mistakeAndUndo edits a pool once or twice and reverts that, possibly under a new leader. Each Service must then have
// its IPs again, if they are available.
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
			switch {
			case slices.Contains(assigned(displaced[s.intent.key()]), a):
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
	if len(assigned(s)) == 0 || !o.eligibleUnreserved(s.intent, a) || !o.free(a) {
		return false
	}
	return o.withinQuota(s.intent.ns, a, allServices) && o.compatible(s, a, allServices)
}

// mayReturnTo reports whether s was displaced from a, and the configuration allows it again.
func (o *oracle) mayReturnTo(s *svcIntent, a netip.Addr) bool {
	wasDisplaced := slices.ContainsFunc(o.remembered, func(m model.Remembered) bool {
		return m.Displaced && m.Key == keyOf(s) && slices.Contains(m.Addresses, a)
	})
	return wasDisplaced && o.allows(s, a) && o.inRequestedPool(s, a)
}

// mayReturn reports whether s may return to any IP, and so chooses before older Services.
func (o *oracle) mayReturn(s *svcIntent) bool {
	return slices.ContainsFunc(o.remembered, func(m model.Remembered) bool {
		return m.Key == keyOf(s) && slices.ContainsFunc(m.Addresses, func(a netip.Addr) bool {
			return o.mayReturnTo(s, a)
		})
	})
}

// swapsForFormerIP reports whether the plan gives s a former IP in place of a.
func (o *oracle) swapsForFormerIP(s svc, a netip.Addr) bool {
	d := o.decisions[s.intent.key()]
	return d != nil && slices.ContainsFunc(d.Added, func(b netip.Addr) bool {
		return b.Is4() == a.Is4() && o.mayReturnTo(s.intent, b)
	})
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

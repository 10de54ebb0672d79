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

// listExternalIPs has a ClusterIP Service list IPs. The oracle ignores it, because it must not cost anybody an IP.
func (w *world) listExternalIPs(r dice) {
	in := newService(pick(r, nsNames()), "lister", r)
	in.balancer = false
	in.foreign = false
	for range r.IntN(last) {
		in.listed = append(in.listed, r.address(r.family()).String())
	}
	w.tell("Service %s lists %v", in.key(), in.listed)
	w.putService(in)
}

// mistakeAndUndo edits a pool once or twice and reverts that, possibly under a new leader. Each Service must then have
// its IPs again, if they are available.
func (w *world) mistakeAndUndo(r dice) {
	original, exists := w.pools.live[pick(r, poolNames())]
	if !exists {
		return
	}
	w.converge(r)
	w.now = w.now.Add(window) // earlier edits are forgotten
	w.converge(r)
	before := maps.Clone(w.services.live)
	for range 1 + r.IntN(2) {
		w.editPool(original.in.name, r)
		w.converge(r)
	}
	if r.one(2) && !w.fence {
		w.lead(r)
	}
	w.tell("the edit of pool %s is undone", original.in.name)
	displaced := maps.Clone(w.services.live)
	w.putPool(original.in)
	w.converge(r)
	if w.err != nil {
		return
	}
	o := w.replicas[w.leader].basis.oracle
	for _, s := range o.ages {
		for _, a := range assigned(before[s.in.key()]) {
			switch {
			case slices.Contains(assigned(displaced[s.in.key()]), a):
			case slices.Contains(assigned(s), a):
				w.seen["returned after an undo"]++
			case o.couldReturn(s, a):
				w.fail("the undo leaves %s with %v instead of %s", s.in.key(), assigned(s), a)
			}
		}
	}
}

// couldReturn reports whether nothing keeps s from having a. With RequireDualStack, it may lack a partner for it.
func (o *oracle) couldReturn(s svc, a netip.Addr) bool {
	if s.in.deleting {
		return false // it gets no new IPs
	}
	if len(assigned(s)) == 0 || !o.plainly(s.in, a) || !o.free(a) {
		return false
	}
	return o.room(s.in.ns, a, everybody) && o.compatible(s, a, everybody)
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

// exchanges reports whether the plan gives s a former IP in place of a.
func (o *oracle) exchanges(s svc, a netip.Addr) bool {
	d := o.decisions[s.in.key()]
	return d != nil && slices.ContainsFunc(d.Added, func(b netip.Addr) bool {
		return b.Is4() == a.Is4() && o.mayReturnTo(s.in, b)
	})
}

func TestModelNoticesMissingUndo(t *testing.T) {
	t.Parallel()
	_, bad := search(without{undo: true}, 1, 500, occurrences{})
	if bad == nil {
		t.Fatal("all histories pass, although displaced Services are not remembered")
	}
	if !strings.Contains(bad.err.Error(), "the undo leaves") {
		t.Errorf("failed for another reason: %v", bad.err)
	}
}

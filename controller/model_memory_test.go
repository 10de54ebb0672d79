// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/journal"
)

// What replicas know of Services that are gone. The model keeps its own record
// of that: what a replica has seen go, and what the last leader has stored.

// window is how long the controller remembers a Service that is gone.
const window = time.Minute

// departure is a Service that has gone.
type departure struct {
	addrs []netip.Addr
	at    time.Time // when the replica saw it
}

// nullStore is a store that keeps nothing.
type nullStore struct{}

func (nullStore) Remembered() []journal.Memo   { return nil }
func (nullStore) SetRemembered([]journal.Memo) {}

// departed notes what has gone since the last view.
func (r *replica) departed(w *world, now map[string]svc) {
	for key, s := range r.before {
		t, ok := now[key]
		gone := !ok || t.uid() != s.uid() || t.obj.Spec.Type != s.obj.Spec.Type
		if gone && len(assigned(s)) > 0 {
			r.departures[key] = departure{assigned(s), w.now}
		}
	}
	r.before = now
}

// inherits: r has become the holder of the journal, with what is stored in it.
func (r *replica) inherits(w *world) {
	if w.fence {
		return // it is not the same journal
	}
	for key, d := range w.stored {
		if _, ok := r.departures[key]; !ok {
			r.departures[key] = d
		}
	}
}

// knows returns what r knows of Services that are gone, and forgets those that
// are back and have an address.
func (r *replica) knows(services map[string]svc) map[string]departure {
	for key, s := range services {
		if len(assigned(s)) > 0 {
			delete(r.departures, key)
		}
	}
	return maps.Clone(r.departures)
}

// fresh reports whether a departure is certainly remembered: one that is told
// twice may be dated back by half of the window.
func (d departure) fresh(now time.Time) bool { return now.Before(d.at.Add(window / 2)) }

// checkComeback: a Service that is back has its address back, unless somebody
// else has needed it.
func (w *world) checkComeback(o *oracle) {
	for _, s := range o.ages {
		d, was := o.known[s.in.key()]
		needsIP := o.decisions[s.in.key()] != nil && !s.in.deleting && len(assigned(s)) == 0
		if !was || !d.fresh(w.now) || !needsIP || o.mayReturn(s.in) {
			continue
		}
		got := o.decisions[s.in.key()].Addresses
		for _, a := range d.addrs {
			switch {
			case slices.Contains(got, a):
				w.seen["came back"]++
				if o.lower(s, a) {
					w.seen["came back although others were lower"]++
				}
			case o.denied(s, a, got):
				w.fail("%s does not get %s back, but %v", s.in.key(), a, got)
			}
		}
	}
	for _, s := range o.ages {
		w.checkNeed(o, s)
	}
}

// denied: s could have a, which it had, but has got something else.
func (o *oracle) denied(s svc, a netip.Addr, got []netip.Addr) bool {
	f := model.FamilyOf(a)
	sibling := slices.IndexFunc(got, func(b netip.Addr) bool { return model.FamilyOf(b) == f })
	if sibling < 0 {
		return false // it has got nothing, and checkPlan looks why
	}
	if o.mine(s.in, got[sibling]) || !o.offered(s.in, a) || o.holder(a) != nil {
		return false
	}
	others := func(t svc, _ netip.Addr) bool { return t.uid() != s.uid() }
	return o.room(s.in.ns, a, others) && o.compatible(s, a, everybody) && !o.excluded(s, a, everybody)
}

// lower reports whether s could have had a lower address of the same pool.
func (o *oracle) lower(s svc, a netip.Addr) bool {
	p, _ := o.valid(a)
	for n := range number(a) {
		b := address(model.FamilyOf(a), n)
		if q, _ := o.valid(b); q == p && o.plainly(s.in, b) && o.free(b) {
			return true
		}
	}
	return false
}

// checkNeed: who takes what somebody else may come back for has no choice in
// that pool.
func (w *world) checkNeed(o *oracle, s svc) {
	d := o.decisions[s.in.key()]
	if d == nil || len(s.in.askAddrs) > 0 {
		return
	}
	for _, a := range d.Added {
		p, _ := o.valid(a)
		if o.holder(a) != nil || slices.Contains(o.known[s.in.key()].addrs, a) ||
			slices.ContainsFunc(o.remembered, func(m model.Remembered) bool {
				return m.Key == keyOf(s.in) && slices.Contains(m.Addresses, a)
			}) {
			continue
		}
		if !slices.ContainsFunc(values(o.known), func(d departure) bool {
			return d.fresh(w.now) && slices.Contains(d.addrs, a)
		}) {
			continue
		}
		if slices.ContainsFunc(o.ages, func(t svc) bool { return t.uid() != s.uid() && o.decided(t, a) }) {
			continue // shared
		}
		w.seen["needed by another"]++
		for n := range last + 1 {
			b := address(model.FamilyOf(a), n)
			if o.freeIn(p, b) && !o.mayComeBack(b) {
				w.fail("%s takes %s, which somebody may come back for, although %s is free", s.in.key(), a, b)
			}
		}
	}
}

func conditionOf(kind string) func(metav1.Condition) bool {
	return func(c metav1.Condition) bool { return c.Type == kind }
}

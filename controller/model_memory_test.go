// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/journal"
)

// The model tracks deleted Services independently of the controller: the deletions that each replica has observed, and
// those that the last leader persisted.

// retention is how long the controller remembers the IPs of a deleted Service.
const retention = time.Minute

// deletion records the IPs of a deleted Service.
type deletion struct {
	addrs []netip.Addr
	at    time.Time // when the replica saw it
	// displaced are the IPs that pool edits had recently taken from the Service. They outrank addrs.
	displaced []netip.Addr
}

// displacement records the IPs that pool edits have taken from a Service.
type displacement struct {
	addrs []netip.Addr
	at    time.Time // of the last loss
}

// recordDisplacements records the IPs that a plan takes from Services because of the pools.
func (w *world) recordDisplacements(services []model.Service, plan *ipam.Result) {
	if w.displacements == nil {
		w.displacements = map[string]displacement{}
	}
	for i := range services {
		key := services[i].Key.String()
		for _, c := range plan.GivenUp(&services[i]) {
			lost := w.recentlyDisplaced(key)
			if c.Displaced {
				lost = append(slices.Clip(lost), c.Address)
			}
			w.displacements[key] = displacement{lost, w.now}
		}
	}
}

// recentlyDisplaced returns the IPs that a Service has lost to pool edits, and that the controller may still remember.
func (w *world) recentlyDisplaced(key string) []netip.Addr {
	if d := w.displacements[key]; w.now.Before(d.at.Add(retention)) {
		return d.addrs
	}
	return nil
}

// outranked reports whether got has a displaced IP in place of a.
func (d deletion) outranked(a netip.Addr, got []netip.Addr) bool {
	return slices.ContainsFunc(got, func(b netip.Addr) bool { return b.Is4() == a.Is4() && slices.Contains(d.displaced, b) })
}

// nullStore is a store that keeps nothing.
type nullStore struct{}

func (nullStore) Remembered() []journal.Memo   { return nil }
func (nullStore) SetRemembered([]journal.Memo) {}

// recordDeletions records the Services that were deleted since the previous view.
func (r *replica) recordDeletions(w *world, now map[string]svc) {
	for key, s := range r.previous {
		t, ok := now[key]
		gone := !ok || t.uid() != s.uid() || t.obj.Spec.Type != s.obj.Spec.Type
		if gone && len(assigned(s)) > 0 {
			r.deletions[key] = deletion{assigned(s), w.now, w.recentlyDisplaced(key)}
		}
	}
	r.previous = now
}

// inheritDeletions loads the persisted deletions after r has acquired the journal.
func (r *replica) inheritDeletions(w *world) {
	if w.privateJournals {
		return // each leader has its own journal
	}
	for key, d := range w.persisted {
		if _, ok := r.deletions[key]; !ok {
			r.deletions[key] = d
		}
	}
}

// knownDeletions returns the deletions that r knows about, after dropping Services that have an IP again.
func (r *replica) knownDeletions(services map[string]svc) map[string]deletion {
	for key, s := range services {
		if len(assigned(s)) > 0 {
			delete(r.deletions, key)
		}
	}
	return maps.Clone(r.deletions)
}

// fresh reports whether the controller must still remember a deletion. One that is recorded twice may be backdated by
// half the retention period.
func (d deletion) fresh(now time.Time) bool { return now.Before(d.at.Add(retention / 2)) }

// checkRecreated checks that a recreated Service gets its former IP back, unless another Service needed it, or it
// returns to one that a pool edit had taken from it.
func (w *world) checkRecreated(o *oracle) {
	for _, s := range o.servicesByAge {
		d, wasDeleted := o.deletions[s.intent.key()]
		needsIP := o.decisions[s.intent.key()] != nil && !s.intent.deleting && len(assigned(s)) == 0
		if !wasDeleted || !d.fresh(w.now) || !needsIP {
			continue
		}
		got := o.decisions[s.intent.key()].Addresses
		for _, a := range d.addrs {
			switch {
			case slices.Contains(got, a):
				w.covered["former IP regained"]++
				if o.hasLowerFreeIP(s, a) {
					w.covered["former IP preferred to a lower one"]++
				}
			case d.outranked(a, got):
			case o.deniedFormerIP(s, a, got):
				w.fail("%s did not get %s back: got %v", s.intent.key(), a, got)
			}
		}
	}
	for _, s := range o.servicesByAge {
		w.checkRetainedIPsUsedLast(o, s)
	}
}

// deniedFormerIP reports whether s was assigned another IP although its former IP, a, was available.
func (o *oracle) deniedFormerIP(s svc, a netip.Addr, got []netip.Addr) bool {
	f := model.FamilyOf(a)
	sibling := slices.IndexFunc(got, func(b netip.Addr) bool { return model.FamilyOf(b) == f })
	if sibling < 0 {
		return false // checkPlan covers Services without an IP
	}
	if o.reservedFor(s.intent, got[sibling]) || !o.eligible(s.intent, a) || o.holder(a) != nil {
		return false
	}
	others := func(t svc, _ netip.Addr) bool { return t.uid() != s.uid() }
	return o.withinQuota(s.intent.ns, a, others) && o.compatible(s, a, allServices) && !o.excluded(s, a, allServices)
}

// hasLowerFreeIP reports whether s could have had a lower address of the same pool.
func (o *oracle) hasLowerFreeIP(s svc, a netip.Addr) bool {
	p, _ := o.validPoolOf(a)
	for n := range hostNumber(a) {
		b := address(model.FamilyOf(a), n)
		if q, _ := o.validPoolOf(b); q == p && o.eligibleUnreserved(s.intent, b) && o.free(b) {
			return true
		}
	}
	return false
}

// checkRetainedIPsUsedLast checks that s is assigned a deleted Service's IP only if the pool has no other free IP.
func (w *world) checkRetainedIPsUsedLast(o *oracle, s svc) {
	d := o.decisions[s.intent.key()]
	if d == nil || len(s.intent.requestedIPs) > 0 {
		return
	}
	for _, a := range d.Added {
		p, _ := o.validPoolOf(a)
		if o.holder(a) != nil || slices.Contains(o.deletions[s.intent.key()].addrs, a) || o.isFormerIP(s, a) {
			continue
		}
		if !slices.ContainsFunc(values(o.deletions), func(d deletion) bool {
			return d.fresh(w.now) && slices.Contains(d.addrs, a)
		}) {
			continue
		}
		if slices.ContainsFunc(o.servicesByAge, func(t svc) bool { return t.uid() != s.uid() && o.planAssigns(t, a) }) {
			continue // shared
		}
		w.covered["retained IP reassigned"]++
		for n := range maxHost + 1 {
			b := address(model.FamilyOf(a), n)
			if o.freeIn(p, b) && !o.isRemembered(b) {
				w.fail("%s was assigned %s, which a deleted Service may need back, although %s is free",
					s.intent.key(), a, b)
			}
		}
	}
}

func hasType(kind string) func(metav1.Condition) bool {
	return func(c metav1.Condition) bool { return c.Type == kind }
}

// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/journal"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// maxStoredMemos bounds the memos in the store, because all of them are written again each time that an IP changes.
const maxStoredMemos = 500

// store carries memos from one leader to the next. *journal.Journal implements it.
type store interface {
	// Remembered returns what SetRemembered was last given, by this leader or by a previous one.
	Remembered() []journal.Memo
	// SetRemembered makes no request: the memos are stored together with the writes of the reconcile.
	SetRemembered([]journal.Memo)
}

// memory remembers former IPs for a while: those of deleted Services, in case they are created again, and those that a
// pool edit has taken away, in case it is undone. Expired memos stay in the store until its next write.
type memory struct {
	// window is how long IPs are remembered. If it is 0, nothing is.
	window time.Duration
	store  store

	// displaced has the memos of the Services that lost an IP to a pool edit, oldest first.
	displaced map[model.ServiceKey][]journal.Memo
	// memos are those of deleted Services. It is nil until it has been loaded from the store.
	memos map[model.ServiceKey]journal.Memo
	// previous are the Services that had IPs in the previous reconcile.
	previous []holder
}

// holder is what memory needs to know of a Service with IPs. A whole Service would keep its whole list in memory.
type holder struct {
	key         model.ServiceKey
	uid         types.UID
	serviceType corev1.ServiceType
	status      corev1.LoadBalancerStatus
}

// update notes which Services were deleted since the previous call, and returns all that is remembered, sorted by key.
func (m *memory) update(services []*corev1.Service, now time.Time) []model.Remembered {
	if m.window <= 0 {
		return nil
	}
	if m.memos == nil {
		m.load()
	}
	added := m.addDeleted(services, now)
	m.prune(services, now)
	returned := m.pruneDisplaced(services, now)
	if added || returned {
		m.save()
	}
	var remembered []model.Remembered
	for _, memo := range m.oldestFirst() {
		remembered = append(remembered, memo.Remembered)
	}
	slices.SortStableFunc(remembered, func(a, b model.Remembered) int { return a.Key.Compare(b.Key) })
	return remembered
}

// oldestFirst returns all memos.
func (m *memory) oldestFirst() []journal.Memo {
	all := slices.Collect(maps.Values(m.memos))
	for _, memos := range m.displaced { // sorted below
		all = append(all, memos...)
	}
	slices.SortStableFunc(all, func(a, b journal.Memo) int {
		return cmp.Or(a.Until.Compare(b.Until), a.Key.Compare(b.Key))
	})
	return all
}

// save passes the memos to the store. If there are too many, the namespaces with the most lose their oldest ones, so
// that one tenant cannot evict those of the others.
func (m *memory) save() {
	all := m.oldestFirst()
	counts := map[string]int{}
	for _, memo := range all {
		counts[memo.Key.Namespace]++
	}
	share := fairShare(slices.Sorted(maps.Values(counts)), maxStoredMemos)
	var kept []journal.Memo
	for _, memo := range all {
		if counts[memo.Key.Namespace] > share {
			counts[memo.Key.Namespace]--
			continue
		}
		kept = append(kept, memo)
	}
	m.store.SetRemembered(kept[max(0, len(kept)-maxStoredMemos):])
}

// fairShare returns the limit, at least 1, at which to cap the ascending demands so that they fit into the capacity.
func fairShare(demands []int, capacity int) int {
	left := capacity
	for i, demand := range demands {
		if share := left / (len(demands) - i); demand > share {
			return max(share, 1)
		}
		left -= demand
	}
	return capacity
}

// load adopts the memos of the previous leader.
func (m *memory) load() {
	m.memos = map[model.ServiceKey]journal.Memo{}
	m.displaced = map[model.ServiceKey][]journal.Memo{}
	for _, memo := range m.store.Remembered() {
		if memo.Displaced {
			m.displaced[memo.Key] = append(m.displaced[memo.Key], memo)
		} else {
			m.memos[memo.Key] = memo
		}
	}
}

func (m *memory) newMemo(r model.Remembered, now time.Time) journal.Memo {
	return journal.Memo{Remembered: r, Until: now.Add(m.window).UTC().Truncate(time.Second)}
}

// follow notes the Services that a plan displaces. Call it after update and before the plan is applied, so that the
// memos are stored before the IPs are revoked.
func (m *memory) follow(services []model.Service, plan *ipam.Result, now time.Time) {
	if m.window <= 0 || !slices.ContainsFunc(plan.Services, func(d ipam.Decision) bool { return len(d.Cleared) > 0 }) {
		return
	}
	added := false
	for i := range services {
		svc := &services[i]
		for _, r := range plan.Displacements(svc) {
			m.displaced[svc.Key] = append(m.displaced[svc.Key], m.newMemo(r, now))
			added = true
		}
	}
	if added {
		m.save()
	}
}

// pruneDisplaced removes the memos of displaced Services that have expired or are obsolete. It reports whether any were
// obsolete.
func (m *memory) pruneDisplaced(services []*corev1.Service, now time.Time) (obsolete bool) {
	if len(m.displaced) == 0 {
		return false
	}
	for _, svc := range services {
		if memos, ok := m.displaced[keyOf(svc)]; ok {
			remaining := outstanding(memos, snapshot.Assigned(svc))
			obsolete = obsolete || len(remaining) < len(memos)
			m.displaced[keyOf(svc)] = remaining
		}
	}
	for key, memos := range m.displaced { // the entries are independent
		m.displaced[key] = slices.DeleteFunc(memos, func(memo journal.Memo) bool { return !now.Before(memo.Until) })
		if len(m.displaced[key]) == 0 {
			delete(m.displaced, key)
		}
	}
	return obsolete
}

// outstanding returns the memos that still apply to a Service with the assigned IPs. Once it has the IPs of a memo
// again, the later memos of that family are obsolete too: they are about temporary replacements.
func outstanding(memos []journal.Memo, assigned []netip.Addr) (remaining []journal.Memo) {
	isLost := func(ip netip.Addr) bool { return !slices.Contains(assigned, ip) }
	var returned [2]bool // by family
	for _, memo := range memos {
		if len(memo.Addresses) == 0 {
			continue
		}
		f := model.FamilyOf(memo.Addresses[0])
		returned[f] = returned[f] || !slices.ContainsFunc(memo.Addresses, isLost)
		if !returned[f] {
			remaining = append(remaining, memo)
		}
	}
	return remaining
}

// addDeleted adds a memo for each Service with IPs that was deleted, or is no longer of type LoadBalancer. It reports
// whether there were any.
func (m *memory) addDeleted(services []*corev1.Service, now time.Time) (added bool) {
	currentType := make(map[types.UID]corev1.ServiceType, len(services))
	for _, svc := range services {
		currentType[svc.UID] = svc.Spec.Type
	}
	for _, svc := range m.previous {
		if t, exists := currentType[svc.uid]; exists && t == svc.serviceType {
			continue
		}
		ips := snapshot.IngressIPs(svc.status)
		if len(ips) == 0 {
			continue
		}
		m.memos[svc.key] = m.newMemo(model.Remembered{Key: svc.key, Addresses: ips}, now)
		added = true
	}
	m.previous = m.previous[:0]
	for _, svc := range services {
		if status := svc.Status.LoadBalancer; len(status.Ingress) > 0 {
			m.previous = append(m.previous,
				holder{key: keyOf(svc), uid: svc.UID, serviceType: svc.Spec.Type, status: status})
		}
	}
	return added
}

// prune removes the memos that have expired, and those of Services that have an IP again.
func (m *memory) prune(services []*corev1.Service, now time.Time) {
	maps.DeleteFunc(m.memos, func(_ model.ServiceKey, memo journal.Memo) bool { return !now.Before(memo.Until) })
	if len(m.memos) == 0 {
		return
	}
	for _, svc := range services {
		if len(svc.Status.LoadBalancer.Ingress) > 0 {
			delete(m.memos, keyOf(svc))
		}
	}
}

// nextExpiry returns how long it is until the next memo expires, or 0 if there is none.
func (m *memory) nextExpiry(now time.Time) time.Duration {
	all := m.oldestFirst()
	if len(all) == 0 {
		return 0
	}
	return all[0].Until.Sub(now)
}

func keyOf(svc *corev1.Service) model.ServiceKey {
	return model.ServiceKey{Namespace: svc.Namespace, Name: svc.Name}
}

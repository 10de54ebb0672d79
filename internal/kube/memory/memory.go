// SPDX-License-Identifier: Apache-2.0

// Package memory remembers the IPs that Services have lost, so that they can get them back. The controller uses it, and
// heraldctl diff predicts with it.
package memory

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

// Store carries memos from one leader to the next, in a ConfigMap. A memo lists the former IPs of one Service, with an
// expiry time. *journal.Journal implements it.
type Store interface {
	// Remembered returns what SetRemembered was last given, by this leader or by a previous one.
	Remembered() []journal.Memo
	// SetRemembered makes no request: the memos are stored together with the writes of the reconcile.
	SetRemembered([]journal.Memo)
}

// Memory remembers former IPs for a while: those of deleted Services, in case they are created again, and those that an
// edit has taken away, in case it is undone. A Service prefers these IPs the next time that it needs one, but
// never gives up a working IP for them. Expired memos stay in the store until its next write.
type Memory struct {
	// window is how long IPs are remembered. If it is 0, nothing is.
	window time.Duration
	store  Store

	// memos is nil until it has been loaded from the store.
	memos map[model.ServiceKey]journal.Memo
	// previous are the Services that had IPs in the previous reconcile.
	previous []holder
}

// New returns a Memory that keeps IPs for the length of the window. The zero Memory keeps none.
func New(window time.Duration, store Store) *Memory {
	return &Memory{window: window, store: store}
}

// holder is a copy of the fields that Memory needs from a Service with IPs. A pointer to the Service would prevent the
// entire list that contains it from being garbage-collected.
type holder struct {
	key         model.ServiceKey
	uid         types.UID
	serviceType corev1.ServiceType
	status      corev1.LoadBalancerStatus
}

// Update notes which Services were deleted since the previous call, and returns all that is remembered, sorted by key.
func (m *Memory) Update(services []*corev1.Service, now time.Time) []model.Remembered {
	if m.window <= 0 {
		return nil
	}
	if m.memos == nil {
		m.load()
	}
	added := m.addDeleted(services, now)
	m.prune(services, now)
	if added {
		m.save()
	}
	var remembered []model.Remembered
	for _, memo := range m.oldestFirst() {
		memo.Freed = memo.Until.Add(-m.window)
		remembered = append(remembered, memo.Remembered)
	}
	slices.SortStableFunc(remembered, func(a, b model.Remembered) int { return a.Key.Compare(b.Key) })
	return remembered
}

// oldestFirst returns all memos.
func (m *Memory) oldestFirst() []journal.Memo {
	return slices.SortedFunc(maps.Values(m.memos), func(a, b journal.Memo) int {
		return cmp.Or(a.Until.Compare(b.Until), a.Key.Compare(b.Key))
	})
}

// save passes the memos to the store. If there are too many, the namespaces with the most lose their oldest ones, so
// that one tenant cannot evict those of the others.
func (m *Memory) save() {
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

// fairShare returns the largest per-consumer limit, at least 1, with which the demands fit into the capacity (max-min
// fairness). The demands must be in ascending order. For example, demands of 10, 400 and 900 with a capacity of 500
// give a limit of 245.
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
func (m *Memory) load() {
	m.memos = map[model.ServiceKey]journal.Memo{}
	for _, memo := range m.store.Remembered() {
		m.memos[memo.Key] = memo
	}
}

func (m *Memory) newMemo(r model.Remembered, now time.Time) journal.Memo {
	return journal.Memo{Remembered: r, Until: now.Add(m.window).UTC().Truncate(time.Millisecond)}
}

// Follow notes the Services that a plan displaces: they lose IPs that the pools no longer allow. Call it after Update
// and before the plan is applied, so that the memos are stored before the IPs are revoked.
func (m *Memory) Follow(services []model.Service, plan *ipam.Result, now time.Time) {
	clearsIPs := func(d ipam.Decision) bool { return len(d.Cleared) > 0 }
	if m.window <= 0 || !slices.ContainsFunc(plan.Services, clearsIPs) {
		return
	}
	added := false
	for i := range services {
		svc := &services[i]
		for _, ip := range plan.Displaced(svc) {
			m.addDisplaced(svc.Key, ip, now)
			added = true
		}
	}
	if added {
		m.save()
	}
}

// addDisplaced appends an IP to the memo of a Service. Earlier IPs stay in front, so that the Service prefers its
// original IP even after two mistyped ranges in a row.
func (m *Memory) addDisplaced(key model.ServiceKey, ip netip.Addr, now time.Time) {
	ips := slices.Clone(m.memos[key].Addresses)
	if len(ips) < model.MaxRequestedIPs && !slices.Contains(ips, ip) {
		ips = append(ips, ip)
	}
	m.memos[key] = m.newMemo(model.Remembered{Key: key, Addresses: ips, Displaced: true}, now)
}

// addDeleted adds a memo for each Service with IPs that was deleted, or is no longer of type LoadBalancer. It reports
// whether there were any.
func (m *Memory) addDeleted(services []*corev1.Service, now time.Time) (added bool) {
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
		if earlier := m.memos[svc.key]; earlier.Displaced && now.Before(earlier.Until) {
			// Users recreate a Service to get back what an edit took, so those IPs stay in front.
			ips = slices.DeleteFunc(ips, func(ip netip.Addr) bool { return slices.Contains(earlier.Addresses, ip) })
			ips = slices.Concat(earlier.Addresses, ips)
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

// prune removes the memos that have expired, and those of recreated Services that have an IP again.
func (m *Memory) prune(services []*corev1.Service, now time.Time) {
	maps.DeleteFunc(m.memos, func(_ model.ServiceKey, memo journal.Memo) bool { return !now.Before(memo.Until) })
	if len(m.memos) == 0 {
		return
	}
	for _, svc := range services {
		if len(svc.Status.LoadBalancer.Ingress) > 0 && !m.memos[keyOf(svc)].Displaced {
			delete(m.memos, keyOf(svc))
		}
	}
}

// NextExpiry returns how long it is until the next memo expires, or 0 if there is none.
func (m *Memory) NextExpiry(now time.Time) time.Duration {
	all := m.oldestFirst()
	if len(all) == 0 {
		return 0
	}
	return all[0].Until.Sub(now)
}

func keyOf(svc *corev1.Service) model.ServiceKey {
	return model.ServiceKey{Namespace: svc.Namespace, Name: svc.Name}
}

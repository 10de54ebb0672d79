// SPDX-License-Identifier: Apache-2.0

// Package memory remembers the IPs that Services have given up, so that they can get them back. The controller uses it,
// and heraldctl diff predicts with it.
package memory

import (
	"maps"
	"reflect"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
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

// Memory remembers every IP that a Service gives up for a while: in case the Service is created again or an edit is
// undone, and because clients may still use the IP. The store follows each change, except that expired memos stay in it
// until its next write.
type Memory struct {
	// window is how long IPs are remembered. If it is 0, nothing is.
	window time.Duration
	store  Store

	// loaded means that memos includes those of the store.
	loaded bool
	memos  model.Memos
	// oldest is no later than the time at which the IPs of any memo were freed.
	oldest time.Time
	// services are those of the previous reconcile.
	services snapshot.Table[*corev1.Service]
}

// New returns a Memory that keeps IPs for the length of the window. The zero Memory keeps none.
func New(window time.Duration, store Store) *Memory {
	return &Memory{window: window, store: store}
}

// Track notes which Services were deleted or have got an IP since the previous call, and returns all that is
// remembered.
func (m *Memory) Track(services snapshot.Table[*corev1.Service], now time.Time) model.Memos {
	if m.window <= 0 {
		return model.Memos{}
	}
	if !m.loaded {
		m.load()
	}
	m.removeExpired(now)
	before := m.memos
	for c := range services.Since(m.services) {
		if c.Before != nil && isGone(c.Before, c.After) {
			m.addDeleted(c.Before, now)
		}
		if c.After != nil {
			m.dropObsolete(c.Before, c.After)
		}
	}
	m.services = services
	if m.memos != before {
		m.save()
	}
	return m.memos
}

// Update is Track with lists. The result is sorted by key.
func (m *Memory) Update(services []*corev1.Service, now time.Time) (remembered []model.Remembered) {
	for memo := range m.Track(snapshot.Relisted(m.services, services), now).Values() {
		remembered = append(remembered, *memo)
	}
	return remembered
}

// until returns when a memo expires.
func (m *Memory) until(memo *model.Remembered) time.Time { return memo.Freed.Add(m.window) }

// oldestFirst returns all memos.
func (m *Memory) oldestFirst() []*model.Remembered {
	return slices.SortedFunc(m.memos.Values(), func(a, b *model.Remembered) int {
		if order := a.Freed.Compare(b.Freed); order != 0 {
			return order
		}
		return a.Key.Compare(b.Key)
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
		kept = append(kept, journal.Memo{Remembered: *memo, Until: m.until(memo)})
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
	m.loaded = true
	for _, stored := range m.store.Remembered() {
		memo := stored.Remembered
		memo.Freed = stored.Until.Add(-m.window)
		m.put(&memo)
	}
}

// add stores a memo about IPs that have just been freed.
func (m *Memory) add(memo model.Remembered, now time.Time) {
	memo.Freed = now.UTC().Truncate(time.Millisecond)
	m.put(&memo)
}

// Follow notes the IPs that a plan takes from Services, except from those whose revocations are held back. Call it
// after Track and before the plan is applied, so that the memos are stored before the IPs are revoked.
func (m *Memory) Follow(services []model.Service, plan *ipam.Result, held sets.Set[model.ServiceKey], now time.Time) {
	clearsIPs := func(d ipam.Decision) bool { return len(d.Cleared) > 0 }
	if m.window <= 0 || !slices.ContainsFunc(plan.Services, clearsIPs) {
		return
	}
	before := m.memos
	for i := range services {
		svc := &services[i]
		if held.Has(svc.Key) {
			continue
		}
		for _, c := range plan.GivenUp(svc) {
			h := m.historyOf(svc.Key)
			if c.Displaced {
				h.displace(c.Address)
			} else {
				h.release(c.Address)
			}
			m.add(h.remembered(), now)
		}
	}
	if m.memos != before {
		m.save()
	}
}

// isGone reports whether a Service was deleted, or has changed its type. after may be nil, or a recreated Service.
func isGone(before, after *corev1.Service) bool {
	return after == nil || after.UID != before.UID || after.Spec.Type != before.Spec.Type
}

// addDeleted remembers the IPs of a Service that is gone.
func (m *Memory) addDeleted(svc *corev1.Service, now time.Time) {
	if ips := snapshot.Assigned(svc); len(ips) > 0 {
		h := m.historyOf(snapshot.NameOf(svc))
		h.delete(ips)
		m.add(h.remembered(), now)
	}
}

// dropObsolete updates the memo of a Service that has got IPs. before is nil if the Service is new to this leader. An
// IP that it has then stays in the memo, because the previous leader's revocation may still be in flight.
func (m *Memory) dropObsolete(before, after *corev1.Service) {
	earlier := m.memos.Get(snapshot.NameOf(after))
	if earlier == nil {
		return
	}
	h := m.historyOf(earlier.Key)
	recreated := len(h.lost) > 0 && !h.displaced
	for _, ip := range snapshot.Assigned(after) {
		if recreated || (before != nil && !slices.Contains(snapshot.Assigned(before), ip)) {
			h.gain(ip)
		}
	}
	updated := h.remembered()
	updated.Freed = earlier.Freed
	switch {
	case len(updated.Addresses) == 0:
		m.memos = m.memos.With(earlier.Key, nil)
	case !reflect.DeepEqual(&updated, earlier):
		m.put(&updated)
	}
}

// historyOf returns an editable copy of the memo of a Service, which may be empty.
func (m *Memory) historyOf(key model.ServiceKey) *history {
	r := m.memos.Get(key)
	if r == nil {
		return &history{key: key}
	}
	lost := r.Lost()
	return &history{
		key:       key,
		lost:      slices.Clone(lost),
		released:  slices.Clone(r.Addresses[len(lost):]),
		displaced: r.Displaced,
	}
}

func (m *Memory) put(memo *model.Remembered) {
	m.memos = m.memos.With(memo.Key, memo)
	m.oldest = pace.Earlier(m.oldest, memo.Freed)
}

func (m *Memory) removeExpired(now time.Time) {
	cutoff := now.Add(-m.window)
	if m.oldest.After(cutoff) {
		return
	}
	m.oldest = time.Time{}
	for key, memo := range m.memos.All() {
		if memo.Freed.After(cutoff) {
			m.oldest = pace.Earlier(m.oldest, memo.Freed)
		} else {
			m.memos = m.memos.With(key, nil)
		}
	}
}

// NextExpiry returns how long it is until the next memo expires, or 0 if there is none.
func (m *Memory) NextExpiry(now time.Time) time.Duration {
	var oldest *model.Remembered
	for memo := range m.memos.Values() {
		if oldest == nil || memo.Freed.Before(oldest.Freed) {
			oldest = memo
		}
	}
	if oldest == nil {
		return 0
	}
	return m.until(oldest).Sub(now)
}

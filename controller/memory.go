// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"cmp"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube"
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

// memory remembers the IPs of deleted Services for a while, so that a Service that is created again with the same name
// gets them back. It writes the store only after a deletion, and expired memos stay there until then.
type memory struct {
	// window is how long IPs are remembered. If it is 0, nothing is.
	window time.Duration
	store  store

	// memos is nil until it has been loaded from the store.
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
	newestFirst := slices.SortedFunc(maps.Values(m.memos), func(a, b journal.Memo) int {
		return cmp.Or(b.Until.Compare(a.Until), a.Key.Compare(b.Key))
	})
	if added {
		m.store.SetRemembered(newestFirst[:min(len(newestFirst), maxStoredMemos)])
	}
	var remembered []model.Remembered
	for _, memo := range newestFirst {
		remembered = append(remembered, memo.Remembered)
	}
	slices.SortFunc(remembered, func(a, b model.Remembered) int { return a.Key.Compare(b.Key) })
	return remembered
}

// load adopts the memos of the previous leader.
func (m *memory) load() {
	m.memos = map[model.ServiceKey]journal.Memo{}
	for _, memo := range m.store.Remembered() {
		m.memos[memo.Key] = memo
	}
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
		m.memos[svc.key] = journal.Memo{
			Remembered: model.Remembered{Key: svc.key, Addresses: ips},
			Until:      now.Add(m.window).UTC().Truncate(time.Second),
		}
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
	var next time.Duration
	for _, memo := range m.memos { // the minimum does not depend on the order
		next = kube.Sooner(next, memo.Until.Sub(now))
	}
	return next
}

func keyOf(svc *corev1.Service) model.ServiceKey {
	return model.ServiceKey{Namespace: svc.Namespace, Name: svc.Name}
}

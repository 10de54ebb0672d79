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

// store keeps memories from one leader to the next; *journal.Journal is one.
type store interface {
	// Remembered returns what SetRemembered was given last, by whomever.
	Remembered() []journal.Memo
	// SetRemembered makes no request: the list is stored with the writes of the round.
	SetRemembered([]journal.Memo)
}

// memory remembers for a while what Services had that are gone, so that one
// that comes back under its name gets the same again. The store is written only
// after a Service has gone. Memories that have ended leave it then.
type memory struct {
	window time.Duration // 0: nothing is remembered
	store  store

	entries map[model.ServiceKey]journal.Memo // nil: not loaded yet
	last    []*corev1.Service                 // of the round before
}

// mostStored bounds the store: all of it is written anew each time that an address changes.
const mostStored = 500

// recall notes which Services have gone since the last round, and returns what is
// remembered, by key.
func (m *memory) recall(services []*corev1.Service, now time.Time) []model.Remembered {
	if m.window <= 0 {
		return nil
	}
	if m.entries == nil {
		m.entries = map[model.ServiceKey]journal.Memo{}
		for _, e := range m.store.Remembered() {
			m.entries[e.Key] = e
		}
	}
	news := m.note(services, now)
	maps.DeleteFunc(m.entries, func(_ model.ServiceKey, e journal.Memo) bool { return !now.Before(e.Until) })
	for _, s := range services {
		if len(m.entries) > 0 && len(s.Status.LoadBalancer.Ingress) > 0 {
			delete(m.entries, keyOf(s)) // it has an address again
		}
	}
	list := slices.SortedFunc(maps.Values(m.entries), func(a, b journal.Memo) int {
		return cmp.Or(b.Until.Compare(a.Until), a.Key.Compare(b.Key))
	})
	if news { // if there is no room for all, the oldest are left out
		m.store.SetRemembered(list[:min(len(list), mostStored)])
	}
	var out []model.Remembered
	for _, e := range list {
		out = append(out, e.Remembered)
	}
	slices.SortFunc(out, func(a, b model.Remembered) int { return a.Key.Compare(b.Key) })
	return out
}

// ends returns how long it is until the next memory ends; 0: there is none. Then a
// reservation may get the address.
func (m *memory) ends(now time.Time) time.Duration {
	var first time.Duration
	for _, e := range m.entries { // the shortest, in any order
		first = kube.Sooner(first, e.Until.Sub(now))
	}
	return first
}

// note makes memories of the Services that have gone, or are no load balancers any
// more, and reports whether there are any.
func (m *memory) note(services []*corev1.Service, now time.Time) (news bool) {
	present := make(map[types.UID]corev1.ServiceType, len(services))
	for _, s := range services {
		present[s.UID] = s.Spec.Type
	}
	for _, s := range m.last {
		if t, ok := present[s.UID]; ok && t == s.Spec.Type {
			continue
		}
		if had := snapshot.Assigned(s); len(had) > 0 {
			m.entries[keyOf(s)] = journal.Memo{Remembered: model.Remembered{Key: keyOf(s), Addresses: had}, Until: now.Add(m.window).UTC().Truncate(time.Second)}
			news = true
		}
	}
	m.last = services
	return news
}

func keyOf(s *corev1.Service) model.ServiceKey {
	return model.ServiceKey{Namespace: s.Namespace, Name: s.Name}
}

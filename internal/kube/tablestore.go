// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"sync"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// anyTableStore is a tableStore of any kind.
type anyTableStore interface {
	toolscache.TransformingStore
	toolscache.ReflectorBookmarkStore
	store
	hasSynced() bool
	get(client.ObjectKey) client.Object
	subscribe(changed func(client.ObjectKey))
	putInto(*snapshot.Tables)
}

// tableStore is the store of a client-go Reflector for one of the kinds in snapshot.Tables.
//
// An informer updates its store first, and calls its handlers later. A table that handlers maintain could thus lack a
// write that the store has confirmed, and the next plan would assign its IP again. Here the table is the store, and
// changes together with the resource version.
type tableStore[T snapshot.TableObject] struct {
	transform toolscache.TransformFunc
	// field finds the kind's table.
	field func(*snapshot.Tables) *snapshot.Table[T]
	// listed is called after each list.
	listed func()

	mu          sync.Mutex // guards the rest
	objects     snapshot.Table[T]
	version     string
	synced      bool
	subscribers []func(client.ObjectKey)
}

// newTableStore returns the store for a kind, or nil if snapshot.Tables has no table for it.
func newTableStore(kind client.Object, transform toolscache.TransformFunc, listed func()) anyTableStore {
	switch kind.(type) {
	case *corev1.Service:
		return storeFor(transform, listed, func(t *snapshot.Tables) *snapshot.Table[*corev1.Service] {
			return &t.Services
		})
	case *discoveryv1.EndpointSlice:
		return storeFor(transform, listed, func(t *snapshot.Tables) *snapshot.Table[*discoveryv1.EndpointSlice] {
			return &t.EndpointSlices
		})
	case *v1beta1.ServiceL2Status:
		return storeFor(transform, listed, func(t *snapshot.Tables) *snapshot.Table[*v1beta1.ServiceL2Status] {
			return &t.L2Statuses
		})
	case *v1beta1.ServiceBGPStatus:
		return storeFor(transform, listed, func(t *snapshot.Tables) *snapshot.Table[*v1beta1.ServiceBGPStatus] {
			return &t.BGPStatuses
		})
	}
	return nil
}

func storeFor[T snapshot.TableObject](
	transform toolscache.TransformFunc, listed func(), field func(*snapshot.Tables) *snapshot.Table[T],
) *tableStore[T] {
	return &tableStore[T]{transform: transform, listed: listed, field: field}
}

// Transformer implements toolscache.TransformingStore. The Reflector applies it to a streaming list as that arrives.
func (s *tableStore[T]) Transformer() toolscache.TransformFunc { return s.transform }

// stripped returns an item after the transform, which works in place and cannot fail.
func (s *tableStore[T]) stripped(item any) T {
	_, _ = s.transform(item)
	return item.(T)
}

// Add implements toolscache.ReflectorStore.
func (s *tableStore[T]) Add(item any) error { return s.Update(item) }

// Update implements toolscache.ReflectorStore.
func (s *tableStore[T]) Update(item any) error {
	obj := s.stripped(item)
	s.apply(obj.GetResourceVersion(), s.table().With(snapshot.NameOf(obj), obj))
	return nil
}

// Delete implements toolscache.ReflectorStore.
func (s *tableStore[T]) Delete(item any) error {
	var none T
	obj := item.(T)
	s.apply(obj.GetResourceVersion(), s.table().With(snapshot.NameOf(obj), none))
	return nil
}

// Replace implements toolscache.ReflectorStore.
func (s *tableStore[T]) Replace(items []any, version string) error {
	objs := make([]T, len(items))
	for i, item := range items {
		objs[i] = s.stripped(item)
	}
	s.apply(version, snapshot.Relisted(s.table(), objs))
	s.listed()
	return nil
}

// Bookmark implements toolscache.ReflectorBookmarkStore.
func (s *tableStore[T]) Bookmark(version string) error {
	s.apply(version, s.table())
	return nil
}

// Resync implements toolscache.ReflectorStore. The Reflector has no resync period.
func (*tableStore[T]) Resync() error { return nil }

// apply publishes a table, and tells the subscribers what has changed. Only the Reflector's goroutine calls it, and
// first for a list.
func (s *tableStore[T]) apply(version string, objects snapshot.Table[T]) {
	s.mu.Lock()
	before := s.objects
	s.objects = objects
	s.version = version
	s.synced = true
	subscribers := s.subscribers
	s.mu.Unlock()

	var none T
	for c := range objects.Since(before) {
		if c.Before != none && c.After != none && snapshot.SameContent(c.Before, c.After) {
			continue
		}
		for _, changed := range subscribers {
			changed(client.ObjectKey(c.Key))
		}
	}
}

func (s *tableStore[T]) table() snapshot.Table[T] {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.objects
}

// LastStoreSyncResourceVersion implements store.
func (s *tableStore[T]) LastStoreSyncResourceVersion() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.version
}

// List implements store.
func (s *tableStore[T]) List() (items []any) {
	for obj := range s.table().Values() {
		items = append(items, obj)
	}
	return items
}

func (s *tableStore[T]) hasSynced() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.synced
}

func (s *tableStore[T]) get(key client.ObjectKey) client.Object {
	var none T
	if obj := s.table().Get(snapshot.Name(key)); obj != none {
		return obj
	}
	return nil
}

func (s *tableStore[T]) subscribe(changed func(client.ObjectKey)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.subscribers = append(s.subscribers, changed)
}

func (s *tableStore[T]) putInto(t *snapshot.Tables) { *s.field(t) = s.table() }

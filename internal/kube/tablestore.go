// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"iter"
	"reflect"
	"slices"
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
	graveyard
	hasSynced() bool
	// resourceVersion returns that of the last list or event.
	resourceVersion() uint64
	// existing yields the objects without the tombstones, and get finds one of those or returns nil.
	existing() iter.Seq[client.Object]
	get(client.ObjectKey) client.Object
	// inEffect returns the objects and the tombstones, sorted by name, and putInto stores them in their field.
	inEffect() []snapshot.Object
	putInto(*snapshot.Objects, *snapshot.Tables)
	// subscribe calls changed after an object was added or deleted, or has changed in more than its resource version.
	// changed must not block.
	subscribe(changed func(client.ObjectKey))
}

// tableStore is the store of a client-go Reflector.
//
// An informer updates its store first, and calls its handlers later. A table that handlers maintain could thus lack a
// write that the store has confirmed, and the next plan would assign its IP again. Here the table is the store, and
// changes together with the resource version.
type tableStore[T snapshot.TableObject] struct {
	kind      string
	transform toolscache.TransformFunc
	// field finds the kind's table. It is nil if the kind has a list in snapshot.Objects instead.
	field func(*snapshot.Tables) *snapshot.Table[T]
	// listed is called after each list.
	listed func()

	mu      sync.Mutex // guards the rest
	objects snapshot.Table[T]
	version string
	synced  bool
	// tombstones are the deleted objects that stay in effect. It is nil if the kind has none; see tombstones.go.
	tombstones  map[snapshot.Name]T
	subscribers []func(client.ObjectKey)
}

// newTableStore returns the store for a kind.
func newTableStore(kind string, transform toolscache.TransformFunc, listed func()) anyTableStore {
	switch kind {
	case "Service":
		return storeFor(kind, transform, listed, func(t *snapshot.Tables) *snapshot.Table[*corev1.Service] {
			return &t.Services
		})
	case "EndpointSlice":
		return storeFor(kind, transform, listed, func(t *snapshot.Tables) *snapshot.Table[*discoveryv1.EndpointSlice] {
			return &t.EndpointSlices
		})
	case "ServiceL2Status":
		return storeFor(kind, transform, listed, func(t *snapshot.Tables) *snapshot.Table[*v1beta1.ServiceL2Status] {
			return &t.L2Statuses
		})
	case "ServiceBGPStatus":
		return storeFor(kind, transform, listed, func(t *snapshot.Tables) *snapshot.Table[*v1beta1.ServiceBGPStatus] {
			return &t.BGPStatuses
		})
	}
	return storeFor[snapshot.Object](kind, transform, listed, nil)
}

func storeFor[T snapshot.TableObject](
	kind string, transform toolscache.TransformFunc, listed func(), field func(*snapshot.Tables) *snapshot.Table[T],
) *tableStore[T] {
	return &tableStore[T]{kind: kind, transform: transform, listed: listed, field: field}
}

// Transformer implements toolscache.TransformingStore. The Reflector applies it to a streaming list as that arrives,
// and keeps the results until the list ends.
func (s *tableStore[T]) Transformer() toolscache.TransformFunc {
	return func(item any) (any, error) { return s.stripped(item), nil }
}

// stripped returns an item after the transform, which works in place and cannot fail. If the table has the same
// content, it returns that object instead, so that a relist does not double the memory.
func (s *tableStore[T]) stripped(item any) T {
	obj := item.(T)
	stored := s.table().Get(snapshot.NameOf(obj))
	if obj == stored { // Transformer has returned it, and readers share it
		return stored
	}
	_, _ = s.transform(obj)
	if reflect.DeepEqual(obj, stored) {
		return stored
	}
	return obj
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
	s.updateTombstones(before)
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

func (s *tableStore[T]) resourceVersion() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return parseVersion(s.version)
}

func (s *tableStore[T]) existing() iter.Seq[client.Object] {
	return func(yield func(client.Object) bool) {
		for obj := range s.table().Values() {
			if !yield(obj) {
				return
			}
		}
	}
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

func (s *tableStore[T]) inEffect() []snapshot.Object {
	table := s.withTombstones()
	objs := make([]snapshot.Object, 0, table.Len())
	for obj := range table.Values() {
		objs = append(objs, obj)
	}
	return objs
}

func (s *tableStore[T]) putInto(objs *snapshot.Objects, tables *snapshot.Tables) {
	if s.field != nil {
		*s.field(tables) = s.withTombstones()
		return
	}
	lists := objs.Lists()
	i := slices.IndexFunc(lists, func(list snapshot.List) bool { return list.Kind == s.kind })
	lists[i].Set(s.inEffect())
}

// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// tombstones are the missing objects of one kind. They stay in every snapshot
// until it is known that somebody deleted them; see Definitions. A new object of
// the same name replaces a tombstone at once.
type tombstones struct {
	mu   sync.Mutex // guards objs
	objs map[types.NamespacedName]snapshot.Object
}

func (t *tombstones) add(obj snapshot.Object) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.objs == nil {
		t.objs = map[types.NamespacedName]snapshot.Object{}
	}
	t.objs[nameOf(obj)] = obj
}

// apply adds the tombstones to the items, and forgets those whose name is in use
// again.
func (t *tombstones) apply(items []any) []any {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.objs) == 0 {
		return items
	}
	for _, item := range items {
		delete(t.objs, nameOf(item.(snapshot.Object)))
	}
	for _, obj := range t.objs { // lists have no order
		items = append(items, obj)
	}
	return items
}

func (t *tombstones) empty() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.objs) == 0
}

// expire forgets the objects that will not come back. If back is not 0, their definition has just been
// installed, and only the objects that are younger than the definition are forgotten.
func (t *tombstones) expire(back time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.objs, func(_ types.NamespacedName, obj snapshot.Object) bool {
		return !MayComeBack(obj.GetCreationTimestamp().Time, back, time.Now())
	})
}

func nameOf(obj snapshot.Object) types.NamespacedName {
	return types.NamespacedName{Namespace: obj.GetNamespace(), Name: obj.GetName()}
}

// expireTombstones finds out why objects are missing. It is the Sync of a Loop.
func (c *Cluster) expireTombstones(ctx context.Context) (again time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	for _, s := range c.sources {
		if s.tombstones.empty() {
			continue
		}
		back, why := c.definitions.Missing(ctx, s.kind.definition)
		if why != nil {
			err = errors.Join(err, why)
			continue
		}
		s.tombstones.expire(back)
		again = Sooner(again, back)
		c.changed(s.kind)
	}
	return again, err
}

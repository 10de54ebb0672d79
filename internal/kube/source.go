// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/source"
)

// Source returns a source that triggers a reconcile when an object of the given kinds changes. The reconcile starts
// after the debounce delay, so that it also covers the events that follow closely. An object with a name stands for
// only that object, instead of its kind.
//
// It also triggers a reconcile when a kind syncs, a CRD disappears or a tombstone expires, none of which produces a
// watch event. A tombstone is a deleted object that List still returns, in case it only disappeared along with its CRD.
//
// Unlike the builder's Watches method, it lets the controller start before the cache has synced.
func (c *Cache) Source(kinds []client.Object, debounce time.Duration) source.Source {
	return source.Func(func(_ context.Context, q queue) error {
		c.subscribe(func() { q.Add(wholeCluster()) })
		for _, watched := range kinds {
			kind, err := c.kindOf(watched)
			if err != nil {
				return err
			}
			kind.table.subscribe(func(key client.ObjectKey) {
				if watched.GetName() == "" || key == client.ObjectKeyFromObject(watched) {
					q.AddAfter(wholeCluster(), debounce)
				}
			})
			if kind.table.hasSynced() || kind.listError.Load() != nil { // that happened before the subscription
				q.Add(wholeCluster())
			}
		}
		return nil
	})
}

// Notifications is a source for events from outside of Kubernetes. It enqueues the key, as Source does, for each
// receive from the channel.
func Notifications(from <-chan struct{}, debounce time.Duration) source.Source {
	return source.Func(func(ctx context.Context, q queue) error {
		go func() {
			for {
				select {
				case <-ctx.Done():
					return
				case <-from:
					q.AddAfter(wholeCluster(), debounce)
				}
			}
		}()
		return nil
	})
}

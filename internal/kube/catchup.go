// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/sleep"
)

const (
	// catchUpPoll is how often the cache's resource version is polled while waiting for it.
	catchUpPoll = 5 * time.Millisecond
	// catchUpLists is the number of kinds that CatchUp lists at a time.
	catchUpLists = 3
)

// CatchUp blocks until the cache of each given kind is at least as recent as the API server was when CatchUp was
// called. A cache can lag arbitrarily, and a new leader must not plan until it has seen its predecessor's writes.
func (c *Cache) CatchUp(ctx context.Context, kinds []client.Object) error {
	if !c.awaitInformers(ctx) {
		return ctx.Err()
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(catchUpLists)
	for _, obj := range kinds {
		g.Go(func() error {
			kind, err := c.kindOf(obj)
			if err != nil {
				return err
			}
			return c.catchUp(ctx, kind)
		})
	}
	return g.Wait()
}

// catchUp is CatchUp for one kind.
func (c *Cache) catchUp(ctx context.Context, kind *cachedKind) error {
	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout) // for the list, and for the events
	defer cancel()
	written, _ := kind.written.get()
	live, err := c.listVersions(ctx, kind)
	if err != nil {
		return fmt.Errorf("list the versions of %s: %w", kind, err)
	}
	for !live.reachedBy(kind.store()) {
		if !sleep.For(ctx, catchUpPoll) {
			return fmt.Errorf("wait until the cache of %s is up to date: %w", kind, ctx.Err())
		}
	}
	kind.written.forget(written)
	return nil
}

// liveVersions summarizes a consistent list of one kind.
type liveVersions struct {
	list   uint64 // the resource version of the list
	newest uint64 // the highest resource version of an object
	count  int
}

// listVersions asks the API server for a consistent list of the kind's metadata.
func (c *Cache) listVersions(ctx context.Context, kind *cachedKind) (liveVersions, error) {
	options := selectors(kind.selection)
	options.Limit = pageSize
	var live liveVersions
	for {
		page := &metav1.PartialObjectMetadataList{}
		page.SetGroupVersionKind(listKind(kind.gvk))
		if err := c.apiReader.List(ctx, page, options); err != nil {
			return liveVersions{}, err
		}
		for i := range page.Items {
			live.newest = max(live.newest, parseVersion(page.Items[i].ResourceVersion))
		}
		live.list = parseVersion(page.ResourceVersion)
		live.count += len(page.Items)
		options.Continue = page.Continue
		if options.Continue == "" {
			return live, nil
		}
	}
}

// reachedBy reports whether a store is at least as recent as the list.
//
// Comparing versions is not enough, because the list's version advances with writes to any kind. If the last pool
// changed at version 100 and the cluster is now at 900, an up-to-date store of pools may still be at 100. However,
// events arrive in order. A store that has seen the newest listed object can only be missing deletions, and in that
// case it contains more objects than the list.
func (live liveVersions) reachedBy(store store) bool {
	version := storeVersion(store)
	return version >= live.list || (version >= live.newest && len(store.List()) == live.count)
}

// storeVersion returns the resource version of the last event that a store has received.
func storeVersion(store store) uint64 {
	return parseVersion(store.LastStoreSyncResourceVersion())
}

// parseVersion parses a resource version, and returns 0 if it is malformed. Kubernetes guarantees that the versions of
// one kind are increasing integers.
func parseVersion(text string) uint64 {
	version, _ := strconv.ParseUint(text, 10, 64)
	return version
}

// noteWrite records an object that this component has just written, or read directly from the API server. The next List
// of its kind waits until the cache has that version. Otherwise the next plan could assign an IP twice, or repeat a
// write.
//
// controller-runtime's read-your-writes option is not used because it would wait forever after an etcd restore, which
// rolls resource versions back.
func (c *Cache) noteWrite(obj client.Object) {
	if kind, err := c.kindOf(obj); err == nil {
		kind.written.raise(parseVersion(obj.GetResourceVersion()))
	}
}

// awaitOwnWrites returns when the cache has all that noteWrite has recorded for a kind. If that takes too long, etcd
// may have been restored from an older backup, so it compares the cache with the API server instead.
func (c *Cache) awaitOwnWrites(ctx context.Context, kind *cachedKind) error {
	version, at := kind.written.get()
	for storeVersion(kind.store()) < version {
		if time.Since(at) > requestTimeout {
			return c.catchUp(ctx, kind)
		}
		if !sleep.For(ctx, catchUpPoll) {
			return ctx.Err()
		}
	}
	return nil
}

// lastWrite is the highest resource version of a kind that this component has written. It is safe for concurrent use.
type lastWrite struct {
	mu      sync.Mutex // guards the rest
	version uint64     // 0: none
	at      time.Time
}

func (w *lastWrite) get() (version uint64, at time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.version, w.at
}

// raise records a version, unless a higher one is known.
func (w *lastWrite) raise(version uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if version > w.version {
		w.version = version
		w.at = time.Now()
	}
}

// forget removes a version, unless a higher one has been recorded since.
func (w *lastWrite) forget(version uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.version == version {
		w.version = 0
	}
}

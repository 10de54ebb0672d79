// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"cmp"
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
// called. A cache can lag arbitrarily, and a new leader must not plan until it has seen its predecessor's writes. After
// etcd is restored from a backup, a cache can also be ahead, with objects that no longer exist.
//
// An object with a namespace stands for the objects of its kind in that namespace.
func (c *Cache) CatchUp(ctx context.Context, kinds []client.Object) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(catchUpLists)
	for _, obj := range kinds {
		g.Go(func() error {
			kind, err := c.kindOf(obj)
			if err != nil {
				return err
			}
			return c.catchUp(ctx, kind, obj.GetNamespace())
		})
	}
	return g.Wait()
}

// catchUp is CatchUp for one kind, in one namespace or in all.
//
// Comparing resource versions is not enough. The list's version advances with writes to any kind, so a cache that is up
// to date may never reach it. And after a restore, a cache that is out of date may be far beyond it. So catchUp
// compares the objects.
func (c *Cache) catchUp(ctx context.Context, kind *cachedKind, namespace string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*RequestTimeout) // for the list, and for the events
	defer cancel()
	written, _ := kind.written.get()
	before := cachedVersions(kind.table, namespace)
	live, err := c.listVersions(ctx, kind, namespace)
	if err != nil {
		return fmt.Errorf("list the versions of %s: %w", kind, err)
	}
	for cached := before; !live.reachedBy(before, cached); cached = cachedVersions(kind.table, namespace) {
		if cached.list != before.list && cached.list >= live.list {
			return fmt.Errorf("the cache of %s differs from the API server; if this persists after a restore of etcd, "+
				"restart the Pod", kind)
		}
		for kind.table.resourceVersion() == cached.list {
			if !sleep.For(ctx, catchUpPoll) {
				return fmt.Errorf("wait until the cache of %s is up to date: %w", kind, ctx.Err())
			}
		}
	}
	if namespace == metav1.NamespaceAll {
		kind.written.forget(written)
	}
	return nil
}

// versions are the resource versions of the objects of one kind at one moment.
type versions struct {
	list    uint64 // that of the list, or of the last event
	objects map[client.ObjectKey]string
}

// cachedVersions returns the versions in a store. The objects may be newer than the result's list version.
func cachedVersions(store anyTableStore, namespace string) versions {
	cached := versions{list: store.resourceVersion(), objects: map[client.ObjectKey]string{}}
	for obj := range store.existing() {
		if namespace == metav1.NamespaceAll || obj.GetNamespace() == namespace {
			cached.objects[client.ObjectKeyFromObject(obj)] = obj.GetResourceVersion()
		}
	}
	return cached
}

// listVersions asks the API server for a consistent list of the kind's metadata.
func (c *Cache) listVersions(ctx context.Context, kind *cachedKind, namespace string) (versions, error) {
	options := selectors(kind.selection)
	options.Namespace = cmp.Or(options.Namespace, namespace)
	options.Limit = pageSize
	live := versions{objects: map[client.ObjectKey]string{}}
	for {
		page := &metav1.PartialObjectMetadataList{}
		page.SetGroupVersionKind(listKind(kind.gvk))
		if err := c.apiReader.List(ctx, page, options); err != nil {
			return versions{}, err
		}
		for i := range page.Items {
			live.objects[client.ObjectKeyFromObject(&page.Items[i])] = page.Items[i].ResourceVersion
		}
		live.list = parseVersion(page.ResourceVersion)
		options.Continue = page.Continue
		if options.Continue == "" {
			return live, nil
		}
	}
}

// reachedBy reports whether a cache is at least as recent as the list. before is the cache before the list was
// requested.
//
// Each object must be as listed, or have been edited since: the cache has passed the list's version, and has received a
// change of the object on the way. So an object that is edited all the time holds nobody up.
func (live versions) reachedBy(before, cached versions) bool {
	isCurrent := func(key client.ObjectKey) bool {
		// An object that was created and deleted in the meantime shows only in the list.
		changed := cached.objects[key] != before.objects[key] || parseVersion(live.objects[key]) > before.list
		return cached.objects[key] == live.objects[key] || (changed && cached.list >= live.list)
	}
	for _, objects := range []map[client.ObjectKey]string{live.objects, cached.objects} {
		for key := range objects { // in any order
			if !isCurrent(key) {
				return false
			}
		}
	}
	return true
}

// parseVersion parses a resource version, and returns 0 if it is malformed. Kubernetes guarantees that the versions of
// one kind are increasing integers.
func parseVersion(text string) uint64 {
	version, _ := strconv.ParseUint(text, 10, 64)
	return version
}

// NoteWrite records an object that this component has just written, or read directly from the API server. The next List
// of its kind waits until the cache has that version. Otherwise the next plan could assign an IP twice, or repeat a
// write.
//
// controller-runtime's read-your-writes option is not used because it would wait forever after an etcd restore, which
// rolls resource versions back.
func (c *Cache) NoteWrite(obj client.Object) {
	if kind, err := c.kindOf(obj); err == nil {
		kind.written.raise(parseVersion(obj.GetResourceVersion()))
	}
}

// awaitOwnWrites returns when the cache has all that NoteWrite has recorded for a kind. If that takes too long, etcd
// may have been restored from an older backup, so it compares the cache with the API server instead.
func (c *Cache) awaitOwnWrites(ctx context.Context, kind *cachedKind) error {
	version, at := kind.written.get()
	for kind.table.resourceVersion() < version {
		if time.Since(at) > RequestTimeout {
			return c.catchUp(ctx, kind, metav1.NamespaceAll)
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

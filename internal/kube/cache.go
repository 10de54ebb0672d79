// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"reflect"
	"slices"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/healthz"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/telemetry"
)

// Cache replaces controller-runtime's cache. It keeps each kind in a table (tablestore.go), and its reads fail instead
// of blocking: they return a *NotSyncedError if a kind has not synced yet, or if its CRD is missing. A reconciler can
// then fall back on a saved plan, or report the missing CRD.
//
// Only the kinds in cache.Options.ByObject are cached. Reading any other kind is an error.
type Cache struct {
	// Informers is nil. Reconcilers watch with Source.
	cache.Informers

	// apiClient fills the tables, and apiReader tells whether the cache has caught up. Both ask the API server.
	apiClient client.WithWatch
	apiReader client.Reader
	log       *slog.Logger
	kinds     map[schema.GroupVersionKind]*cachedKind
	reapers   []*reaper

	mu sync.Mutex // guards subscribers
	// subscribers are called when the result of a List changes without an event; see Source.
	subscribers []func()
}

// newCache creates a cache, and does not contact the API server.
func newCache(apiClient client.WithWatch, selection Selection, log *slog.Logger) *Cache {
	c := &Cache{
		apiClient: apiClient,
		apiReader: apiClient,
		log:       log,
		kinds:     map[schema.GroupVersionKind]*cachedKind{},
	}
	for obj, selected := range selection {
		c.addKind(obj, selected)
	}
	c.keepTombstones()
	return c
}

// NewSibling returns another cache that uses the same connection. A cache has one selector for each kind, so a second
// selection of the same kind needs a second cache. The caller adds it to the Manager.
func (c *Cache) NewSibling(selection Selection) *Cache {
	return newCache(c.apiClient, selection, c.log)
}

// addKind creates the table of a kind, and its reflector.
func (c *Cache) addKind(obj client.Object, selection cache.ByObject) {
	kind := &cachedKind{gvk: KindOf(obj, c.apiClient.Scheme()), selection: selection}
	c.kinds[kind.gvk] = kind
	kind.table = newTableStore(kind.gvk.Kind, selection.Transform, c.notify)
	requests := clientListWatch(c.apiClient, obj, selection)
	noteList := func(err error) { c.noteList(kind, err) }
	kind.reflector = toolscache.NewReflector(listWatch(requests, &kind.connecting, noteList), obj, kind.table, 0)
	if _, isCustom := obj.(interface{ GetDecodeErrors() api.DecodeErrors }); isCustom {
		kind.table.subscribe(func(key client.ObjectKey) { c.logDecodeErrors(kind, key) })
	}
}

// noteList records the result of a list request. Only a missing CRD makes a synced kind unreadable. After any other
// error, the cached objects remain available while the reflector logs the error and retries.
func (c *Cache) noteList(kind *cachedKind, err error) {
	if err == nil {
		kind.listError.Store(nil)
		kind.missing.Store(false)
		return
	}
	firstError := kind.listError.Swap(&err) == nil
	newlyMissing := apierrors.IsNotFound(err) && !kind.missing.Swap(true)
	if newlyMissing {
		c.log.Error("the API server does not know this kind; "+
			"reconciliation is paused until its CustomResourceDefinition is installed",
			telemetry.KeyKind, kind.String())
	}
	if newlyMissing || (firstError && !kind.table.hasSynced()) {
		c.notify() // the NotSyncedError of the kind has changed
	}
}

// logDecodeErrors warns about the parts of an object that cannot be decoded.
func (c *Cache) logDecodeErrors(kind *cachedKind, key client.ObjectKey) {
	obj := kind.table.get(key)
	if obj == nil { // it was deleted
		return
	}
	errs := api.DecodeErrorsOf(obj)
	for _, why := range errs.Descriptions() {
		c.log.Warn("ignoring part of an object that cannot be decoded",
			telemetry.KeyKind, kind.String(), telemetry.KeyObject, key.String(), telemetry.KeyError, why)
	}
}

// Start implements cache.Cache. It keeps the tables up to date until ctx ends.
func (c *Cache) Start(ctx context.Context) error {
	for _, kind := range c.kinds {
		go kind.reflector.RunWithContext(ctx)
	}
	for _, r := range c.reapers {
		go r.run(ctx)
	}
	<-ctx.Done()
	return nil
}

// WaitForCacheSync implements cache.Cache. It does not wait, so that a component starts while the API server is down.
func (*Cache) WaitForCacheSync(context.Context) bool { return true }

// NeedLeaderElection implements manager.LeaderElectionRunnable, for a cache from NewSibling.
func (*Cache) NeedLeaderElection() bool { return false }

// Get implements client.Reader. It returns *NotSyncedError if the kind cannot be read. It finds no tombstones.
func (c *Cache) Get(_ context.Context, key client.ObjectKey, obj client.Object, _ ...client.GetOption) error {
	kind, err := c.readableKind(obj)
	if err != nil {
		return err
	}
	found := kind.table.get(key)
	if found == nil {
		return apierrors.NewNotFound(ResourceOf(kind.gvk), key.Name)
	}
	reflect.ValueOf(obj).Elem().Set(reflect.ValueOf(found.DeepCopyObject()).Elem())
	return nil
}

// List implements client.Reader. It is like Read for one kind, but copies the objects.
func (c *Cache) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	kind, err := c.currentKind(ctx, list)
	if err != nil {
		return err
	}
	if len(opts) > 0 {
		return fmt.Errorf("the cache lists %s only as a whole", kind)
	}
	var items []runtime.Object
	for _, obj := range kind.table.inEffect() {
		items = append(items, obj.DeepCopyObject())
	}
	return meta.SetList(list, items)
}

// kindOf returns the state of the kind of an object or list.
func (c *Cache) kindOf(obj runtime.Object) (*cachedKind, error) {
	gvk := KindOf(obj, c.apiClient.Scheme())
	kind, ok := c.kinds[gvk]
	if !ok {
		return nil, &cache.ErrResourceNotCached{GVK: gvk}
	}
	return kind, nil
}

// readableKind is kindOf, but returns *NotSyncedError if the kind cannot be read.
func (c *Cache) readableKind(obj runtime.Object) (*cachedKind, error) {
	kind, err := c.kindOf(obj)
	if err != nil {
		return nil, err
	}
	notSynced := &NotSyncedError{}
	switch {
	case kind.missing.Load():
		notSynced.Missing = []string{kind.String()}
	case !kind.table.hasSynced():
		notSynced.Waiting = []string{kind.String()}
	default:
		return kind, nil
	}
	if cause := kind.listError.Load(); cause != nil {
		notSynced.Cause = *cause
	}
	return nil, notSynced
}

// currentKind is readableKind, but also waits until the kind reflects this component's own writes.
func (c *Cache) currentKind(ctx context.Context, obj runtime.Object) (*cachedKind, error) {
	kind, err := c.readableKind(obj)
	if err != nil {
		return nil, err
	}
	return kind, c.awaitOwnWrites(ctx, kind)
}

// SyncedChecker returns a readiness check that fails with *NotSyncedError unless all of these kinds can be read.
func (c *Cache) SyncedChecker(kinds []client.Object) healthz.Checker {
	return func(*http.Request) error {
		return forEachKind(kinds, func(kind client.Object) error {
			_, err := c.readableKind(kind)
			return err
		})
	}
}

// Stale reports whether the cache may be out of date, because a list has failed or a watch is reconnecting.
func (c *Cache) Stale() bool {
	for _, kind := range c.kinds {
		if kind.listError.Load() != nil || kind.connecting.Load() {
			return true
		}
	}
	return false
}

func (c *Cache) subscribe(changed func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.subscribers = append(c.subscribers, changed)
}

func (c *Cache) notify() {
	c.mu.Lock()
	subscribers := slices.Clone(c.subscribers)
	c.mu.Unlock()
	for _, changed := range subscribers {
		changed()
	}
}

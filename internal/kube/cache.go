// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/healthz"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/telemetry"
)

// Cache wraps controller-runtime's cache so that reads fail instead of blocking. Get and List return a *NotSyncedError
// if a kind has not synced yet, or if its CRD is missing. A reconciler can then fall back on a saved plan, or report
// the missing CRD.
//
// Only the kinds in cache.Options.ByObject are cached. Reading any other kind is an error. The kinds that have objects
// for each Service are kept in tables (tablestore.go), and the others in informers.
type Cache struct {
	cache.Cache

	config  *rest.Config
	options cache.Options
	// apiClient fills the tables, and apiReader tells whether the cache has caught up. Both ask the API server.
	apiClient client.WithWatch
	apiReader client.Reader
	log       *slog.Logger
	kinds     map[schema.GroupVersionKind]*cachedKind
	// hasInformers is closed when addInformers has set the informer or the table of each kind.
	hasInformers chan struct{}

	mu sync.Mutex // guards subscribers
	// subscribers are called when the result of a List changes without an event; see Source.
	subscribers []func()
}

// newCache creates a cache without informers; see addInformers. options must have a scheme and a mapper.
func newCache(cfg *rest.Config, options cache.Options, log *slog.Logger) (*Cache, error) {
	c := &Cache{
		config:       cfg,
		options:      options,
		log:          log,
		kinds:        map[schema.GroupVersionKind]*cachedKind{},
		hasInformers: make(chan struct{}),
	}
	for obj, selection := range options.ByObject {
		gvk := KindOf(obj, options.Scheme)
		c.kinds[gvk] = &cachedKind{gvk: gvk, selection: selection}
	}
	var err error
	c.apiClient, err = client.NewWithWatch(cfg, client.Options{
		HTTPClient: options.HTTPClient,
		Scheme:     options.Scheme,
		Mapper:     options.Mapper,
	})
	if err != nil {
		return nil, err
	}
	c.apiReader = c.apiClient
	options.NewInformer = c.newInformer
	if c.Cache, err = cache.New(cfg, options); err != nil {
		return nil, err
	}
	return c, nil
}

// NewSibling returns another cache that uses the same connection. A cache has one selector for each kind, so a second
// selection of the same kind needs a second cache. The caller adds it to the Manager.
func (c *Cache) NewSibling(ctx context.Context, selection Selection) (*Cache, error) {
	options := c.options
	options.ByObject = selection
	sibling, err := newCache(c.config, options, c.log)
	if err != nil {
		return nil, err
	}
	return sibling, sibling.addInformers(ctx)
}

// addInformers creates the informers of all kinds, and does not wait for them to sync. It must be called once.
func (c *Cache) addInformers(ctx context.Context) error {
	for obj := range c.options.ByObject {
		if err := c.addInformer(ctx, obj); err != nil {
			return fmt.Errorf("create the informer for %T: %w", obj, err)
		}
	}
	close(c.hasInformers)
	return nil
}

// awaitInformers waits for addInformers, and reports whether ctx is still alive.
func (c *Cache) awaitInformers(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-c.hasInformers:
		return true
	}
}

// hasSynced reports whether the first list of a kind has arrived.
func (c *Cache) hasSynced(kind *cachedKind) bool {
	select {
	case <-c.hasInformers:
		return kind.hasSynced()
	default:
		return false
	}
}

// addInformer creates the table or the informer of a kind, with the handlers that the Cache itself needs.
func (c *Cache) addInformer(ctx context.Context, obj client.Object) error {
	kind := c.kinds[KindOf(obj, c.options.Scheme)]
	if kind.table = newTableStore(obj, kind.selection.Transform, c.notify); kind.table != nil {
		lw := c.listWatch(kind, clientListWatch(c.apiClient, obj, kind.selection))
		kind.reflector = toolscache.NewReflector(lw, blank(obj), kind.table, 0)
	} else if _, err := c.GetInformer(ctx, obj, cache.BlockUntilSynced(false)); err != nil {
		return err
	}
	if kind.tombstones != nil {
		if _, err := kind.informer.AddEventHandler(kind.tombstones); err != nil {
			return err
		}
	}
	if _, isCustom := obj.(interface{ GetDecodeErrors() api.DecodeErrors }); !isCustom {
		return nil
	}
	return kind.onChange(func(key client.ObjectKey) { c.logDecodeErrors(kind.get(key)) })
}

// newInformer implements cache.Options.NewInformer.
func (c *Cache) newInformer(
	lw toolscache.ListerWatcher,
	obj runtime.Object,
	resync time.Duration,
	indexers toolscache.Indexers,
) toolscache.SharedIndexInformer {
	kind, err := c.kindOf(obj)
	if err != nil {
		panic(fmt.Sprintf("kube: %T is watched, but has no entry in the cache's Selection", obj))
	}
	watch := c.listWatch(kind, toolscache.ToListerWatcherWithContext(lw))
	kind.informer = toolscache.NewSharedIndexInformer(watch, obj, resync, indexers)
	return kind.informer
}

// listWatch wraps the ListerWatcher of a kind, so that the Cache knows how its requests fare.
func (c *Cache) listWatch(kind *cachedKind, lw toolscache.ListerWatcherWithContext) *toolscache.ListWatch {
	return listWatch(lw, &kind.connecting, func(err error) { c.noteList(kind, err) })
}

// noteList records the result of a list request. Only a missing CRD makes a synced kind unreadable. After any other
// error, the cached objects remain available while the informer logs the error and retries.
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
	if newlyMissing || (firstError && !kind.hasSynced()) {
		c.notify() // the NotSyncedError of the kind has changed
	}
}

// logDecodeErrors warns about the parts of an object that cannot be decoded. obj is nil if it was deleted.
func (c *Cache) logDecodeErrors(obj client.Object) {
	if obj == nil {
		return
	}
	errs := api.DecodeErrorsOf(obj)
	for _, why := range errs.Descriptions() {
		c.log.Warn("ignoring part of an object that cannot be decoded",
			telemetry.KeyKind, KindOf(obj, c.options.Scheme).GroupKind().String(),
			telemetry.KeyObject, client.ObjectKeyFromObject(obj).String(),
			telemetry.KeyError, why)
	}
}

// Start implements cache.Cache. It runs the informers until ctx ends.
func (c *Cache) Start(ctx context.Context) error {
	for _, kind := range c.kinds {
		go c.run(ctx, kind)
		if kind.tombstones != nil {
			go kind.tombstones.run(ctx)
		}
	}
	return c.Cache.Start(ctx)
}

// run fills the table of a kind, or else tells the subscribers when its informer has synced.
func (c *Cache) run(ctx context.Context, kind *cachedKind) {
	switch {
	case !c.awaitInformers(ctx):
	case kind.table != nil:
		kind.reflector.RunWithContext(ctx)
	case toolscache.WaitFor(ctx, "", kind.informer.HasSyncedChecker()):
		c.notify()
	}
}

// NeedLeaderElection implements manager.LeaderElectionRunnable, for a cache from NewSibling.
func (*Cache) NeedLeaderElection() bool { return false }

// Get implements client.Reader. It returns *NotSyncedError if the kind cannot be read.
func (c *Cache) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	kind, err := c.readableKind(obj)
	if err != nil {
		return err
	}
	if kind.table == nil {
		return c.Cache.Get(ctx, key, obj, opts...)
	}
	found := kind.table.get(key)
	if found == nil {
		return apierrors.NewNotFound(ResourceOf(kind.gvk), key.Name)
	}
	reflect.ValueOf(obj).Elem().Set(reflect.ValueOf(found.DeepCopyObject()).Elem())
	return nil
}

// List implements client.Reader. It returns a *NotSyncedError if the kind cannot be read. It first waits until the
// cache reflects this component's own writes, which usually takes milliseconds. The result includes tombstones.
func (c *Cache) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	kind, err := c.currentKind(ctx, list)
	if err != nil {
		return err
	}
	if kind.table != nil {
		return fmt.Errorf("%s is kept in a table, which only Read returns", kind)
	}
	if kind.tombstones == nil {
		return c.Cache.List(ctx, list, opts...)
	}
	options := (&client.ListOptions{}).ApplyOptions(opts)
	if options.LabelSelector != nil || options.FieldSelector != nil || options.Namespace != "" {
		return errors.New("a kind with tombstones can only be listed as a whole")
	}
	var items []runtime.Object
	for _, obj := range kind.objects() {
		items = append(items, obj.DeepCopyObject())
	}
	return meta.SetList(list, items)
}

// kindOf returns the state of the kind of an object or list.
func (c *Cache) kindOf(obj runtime.Object) (*cachedKind, error) {
	gvk := KindOf(obj, c.options.Scheme)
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
	case !c.hasSynced(kind):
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

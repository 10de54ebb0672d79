// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"reflect"
	"time"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/kube"
)

// RefreshInterval is how often to call Watcher.Read even without a change, to refresh objects that are not watched,
// such as the leader's Lease. It is also the timeout for reading such an object.
const RefreshInterval = 10 * time.Second

// Watcher takes repeated snapshots of a cluster. It lists from a cache, so it puts almost no load on the API server. It
// is not safe for concurrent use.
type Watcher struct {
	config  *rest.Config
	changed func()

	client    *watchedClient
	stopCache context.CancelFunc
}

// NewWatcher returns a Watcher that calls changed when Read would return something new. direct is the result of
// kube.NewViewClient. changed must not block.
func NewWatcher(cfg *rest.Config, direct client.Client, changed func()) *Watcher {
	c := &watchedClient{Client: direct, responses: map[getRequest]getResponse{}}
	// The timeout covers the whole response, so it would cut off every watch. It still applies to direct.
	cfg = rest.CopyConfig(cfg)
	cfg.Timeout = 0
	return &Watcher{config: cfg, changed: changed, client: c, stopCache: func() {}}
}

// ErrNotSynced means that a Watcher's cache is still loading. Call Read again when the changed callback fires.
var ErrNotSynced = errors.New("the cache is not synced yet")

// Read is like the function Read. The first call reads from the API server, and starts a cache that runs until ctx
// ends. So does a call that finds Herald in another namespace than before.
func (w *Watcher) Read(ctx context.Context, opt ReadOptions) (*State, error) {
	c, err := Read(ctx, w.client, opt)
	if notSynced, ok := errors.AsType[*kube.NotSyncedError](err); ok && notSynced.Cause == nil {
		return nil, ErrNotSynced
	}
	if err != nil || c.Namespace == w.client.namespace {
		return c, err
	}
	return c, w.startCache(ctx, c.Namespace, opt.Namespace)
}

// startCache replaces the cache with one for the Herald installation in namespace. searched is the namespace in which
// to look for installations and pools, or "" for all namespaces.
func (w *Watcher) startCache(ctx context.Context, namespace, searched string) error {
	objects, err := kube.NewViewCache(ctx, w.config, kube.ViewSelection(namespace, searched))
	if err != nil {
		return err
	}
	if err := objects.OnChange(w.changed); err != nil {
		return err
	}
	w.stopCache()
	ctx, w.stopCache = context.WithCancel(ctx)
	go func() { _ = objects.Start(ctx) }() // it fails only if it is started twice
	w.client.cache = objects
	w.client.namespace = namespace
	return nil
}

// watchedClient lists from a cache. It gets single objects from the API server, because the user may have no right to
// watch them, but each only once in RefreshInterval. The errors of these requests show when the API server is
// down.
type watchedClient struct {
	client.Client
	// cache is for a Herald in namespace. It is nil before the first Read.
	cache     client.Reader
	namespace string
	responses map[getRequest]getResponse
}

type getRequest struct {
	kind reflect.Type
	key  client.ObjectKey
}

type getResponse struct {
	obj client.Object
	err error
	at  time.Time
}

// List implements client.Reader. It asks the API server for what the cache does not have.
func (c *watchedClient) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	namespace := (&client.ListOptions{}).ApplyOptions(opts).Namespace
	if c.cache == nil || (namespace != "" && namespace != c.namespace) {
		return c.Client.List(ctx, list, opts...)
	}
	return c.cache.List(ctx, list, opts...)
}

// Get implements client.Reader.
func (c *watchedClient) Get(ctx context.Context, key client.ObjectKey, obj client.Object, _ ...client.GetOption) error {
	request := getRequest{kind: reflect.TypeOf(obj), key: key}
	response := c.responses[request]
	if time.Since(response.at) > RefreshInterval {
		ctx, cancel := context.WithTimeout(ctx, RefreshInterval)
		defer cancel()
		response.obj = obj.DeepCopyObject().(client.Object)
		response.err = c.Client.Get(ctx, key, response.obj)
		response.at = time.Now()
		c.responses[request] = response
	}
	reflect.ValueOf(obj).Elem().Set(reflect.ValueOf(response.obj).Elem())
	return response.err
}

// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
)

// ManagerOptions are the options of controller-runtime, and those that NewManager adds.
type ManagerOptions struct {
	manager.Options
	// UserAgent identifies the component in the API server's logs.
	UserAgent string
	// BatchEndpoints gives the watch of EndpointSlices a connection of its own, which is read in batches.
	BatchEndpoints bool
	// Log is required. What the library logs about its progress appears at the level debug.
	Log *slog.Logger
}

// NewManager returns a Manager and its cache, which has the kinds of o.Cache.ByObject. It sends no request.
//
// It sets the scheme, the logger, and the extension points that the package comment lists. It turns the library's
// metrics server off; see AddServers.
func NewManager(ctx context.Context, cfg *rest.Config, o ManagerOptions) (manager.Manager, *Cache, error) {
	cfg = rest.CopyConfig(cfg)
	cfg.UserAgent = o.UserAgent
	cfg.QPS = -1 // no client-side rate limit: the API server has a fairer one
	connections := &dialer{}
	if err := connections.configure(cfg, o.BatchEndpoints); err != nil {
		return nil, nil, err
	}

	var herald *Cache
	o.NewCache = func(cfg *rest.Config, options cache.Options) (_ cache.Cache, err error) {
		herald, err = newCache(ctx, cfg, options, connections, o.Log)
		return herald, err
	}
	o.Scheme = NewScheme()
	o.MapperProvider = func(*rest.Config, *http.Client) (meta.RESTMapper, error) {
		return newRESTMapper(o.Scheme), nil
	}
	o.Logger = logr.FromSlogHandler(o.Log.Handler()).V(1)
	o.Metrics = metricsserver.Options{BindAddress: "0"}
	o.Controller.RecoverPanic = new(false)      // the state of a reconciler cannot be trusted after a panic
	o.Controller.SkipNameValidation = new(true) // tests run several Managers in one process
	mgr, err := manager.New(cfg, o.Options)
	if err != nil {
		return nil, nil, fmt.Errorf("make the manager: %w", err)
	}
	if err := herald.keepTombstones(NewDefinitions(mgr.GetAPIReader())); err != nil {
		return nil, nil, err
	}
	if usesKubernetesService(cfg) {
		follower := &apiServerFollower{reader: mgr.GetAPIReader(), servers: &connections.apiServers}
		if err := mgr.Add(follower); err != nil {
			return nil, nil, fmt.Errorf("follow the API servers: %w", err)
		}
	}
	return mgr, herald, nil
}

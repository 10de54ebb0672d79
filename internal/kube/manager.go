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
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
)

// ManagerOptions are the options of controller-runtime, and those that NewManager adds.
type ManagerOptions struct {
	manager.Options
	// UserAgent identifies the component in the API server's logs.
	UserAgent string
	// Log is required. controller-runtime's progress messages are logged at debug level.
	Log *slog.Logger
}

// NewManager returns a Manager and its cache, which holds the kinds in o.Cache.ByObject. It does not contact the API
// server.
//
// It sets the scheme, the logger, and the extension points listed in the package comment. It disables
// controller-runtime's metrics server in favour of servers.Add.
func NewManager(cfg *rest.Config, o ManagerOptions) (manager.Manager, *Cache, error) {
	cfg = rest.CopyConfig(cfg)
	cfg.UserAgent = o.UserAgent
	cfg.QPS = -1 // no client-side rate limit: the API server has a fairer one
	connections := &dialer{}
	if cfg.Dial == nil && cfg.Transport == nil {
		cfg.Dial = connections.dial
	}

	var herald *Cache
	o.NewCache = func(cfg *rest.Config, options cache.Options) (cache.Cache, error) {
		apiClient, err := client.NewWithWatch(cfg, client.Options{
			HTTPClient: options.HTTPClient,
			Scheme:     options.Scheme,
			Mapper:     options.Mapper,
		})
		if err != nil {
			return nil, err
		}
		herald = newCache(apiClient, options.ByObject, o.Log)
		return herald, nil
	}
	o.NewClient = func(cfg *rest.Config, options client.Options) (client.Client, error) {
		c, err := client.New(cfg, options)
		return &cachedClient{Client: c, cache: herald}, err // the Manager creates its cache first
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
		return nil, nil, fmt.Errorf("create the manager: %w", err)
	}
	if usesKubernetesService(cfg) {
		follow := func(ctx context.Context) error { return connections.apiServers.follow(ctx, mgr.GetAPIReader()) }
		if err := mgr.Add(onEveryReplica{follow}); err != nil {
			return nil, nil, fmt.Errorf("follow the API servers: %w", err)
		}
	}
	return mgr, herald, nil
}

// onEveryReplica is a manager.Runnable that does not wait for leader election.
type onEveryReplica struct{ manager.RunnableFunc }

// NeedLeaderElection implements manager.LeaderElectionRunnable.
func (onEveryReplica) NeedLeaderElection() bool { return false }

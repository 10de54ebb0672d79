// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/sync/semaphore"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/heraldlb/herald/internal/listener"
)

// Limits for clients, which may be untrusted.
const (
	maxConnections  = 16 // on each port
	maxHeader       = 16 << 10
	requestTimeout  = 5 * time.Second
	responseTimeout = time.Minute
	idleTimeout     = 2 * time.Minute
	// pageTimeout limits the time to render the metrics, including the wait for other requests.
	pageTimeout = 20 * time.Second
	// shutdownTimeout is how long requests may delay the end of the process.
	shutdownTimeout = time.Second
)

const busy = "busy: try again"

// Pages returns the handler of the metrics port: /metrics, and /debug/plan for clients on localhost. The metrics are
// those of r, and those of controller-runtime, which include the reconcilers, the API client, the Go runtime and the
// process.
func Pages(r *prometheus.Registry, plan *PlanPage) http.Handler {
	mux := http.NewServeMux()
	all := prometheus.Gatherers{r, ctrlmetrics.Registry}
	metrics := oneAtATime(promhttp.HandlerFor(all, promhttp.HandlerOpts{}))
	// TimeoutHandler buffers the text, so that a slow reader blocks no other client. The plan is too large for that.
	mux.Handle("GET /metrics", http.TimeoutHandler(metrics, pageTimeout, busy))
	mux.Handle("GET /debug/plan", localhostOnly(oneAtATime(plan)))
	return mux
}

// oneAtATime serialises the rendering of a page: with 10,000 Services, the values behind it take much memory. Each
// client has at most one request in the queue, so that one client cannot starve the others. A request stops waiting
// when its connection is closed, so the limit on connections also bounds the queue.
func oneAtATime(h http.Handler) http.Handler {
	rendering := semaphore.NewWeighted(1)
	var last sync.Map // by client: a channel that is closed when its last request is done
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		client, _, _ := net.SplitHostPort(r.RemoteAddr) // net/http always sets a valid host:port
		done := make(chan struct{})
		defer close(done)
		defer last.CompareAndDelete(client, done)
		if before, queued := last.Swap(client, done); queued {
			select {
			case <-before.(chan struct{}):
			case <-r.Context().Done():
			}
		}
		if rendering.Acquire(r.Context(), 1) != nil {
			http.Error(w, busy, http.StatusServiceUnavailable)
			return
		}
		defer rendering.Release(1)
		h.ServeHTTP(w, r)
	})
}

// NewServer listens on an address, and returns a server for a Manager that answers HTTP there, or HTTPS if there is a
// TLS configuration. It limits the number, the size and the duration of requests.
func NewServer(ctx context.Context, address string, secure *tls.Config, h http.Handler) (*manager.Server, error) {
	var lc net.ListenConfig
	l, err := lc.Listen(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", address, err)
	}
	l = listener.Limit(l, maxConnections)
	if secure != nil {
		l = tlsListener{Listener: l, config: secure}
	}
	server := &http.Server{
		Handler:        h,
		ConnContext:    listener.ConnContext,
		MaxHeaderBytes: maxHeader,
		Protocols:      new(http.Protocols),
		ReadTimeout:    requestTimeout,
		WriteTimeout:   responseTimeout,
		IdleTimeout:    idleTimeout,
	}
	server.Protocols.SetHTTP1(true) // a connection of HTTP/2 could carry any number of requests
	return &manager.Server{Server: server, Listener: l, ShutdownTimeout: new(shutdownTimeout)}, nil
}

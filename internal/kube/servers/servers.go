// SPDX-License-Identifier: Apache-2.0

// Package servers adds the health and metrics ports of a component to its Manager.
package servers

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"

	"github.com/go-logr/logr"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/heraldlb/herald/internal/kube/authorizer"
	"github.com/heraldlb/herald/internal/telemetry"
)

// Ports configures a component's HTTP servers.
type Ports struct {
	// Metrics serves /metrics and /debug/plan; 0 turns it off.
	Metrics uint16
	// Secure enables HTTPS and RBAC authorization on the metrics port, except for clients on localhost. Otherwise
	// anyone can read the metrics.
	Secure bool
	// CertPath is a directory that contains tls.crt and tls.key. If it is empty, a self-signed certificate is used.
	CertPath string
	// Health serves /healthz and /readyz; 0 turns it off.
	Health uint16
	// Profiles is the address of net/http/pprof, for manager.Options.PprofBindAddress; empty turns it off.
	Profiles string
}

// Endpoints is what a component serves on its Ports.
type Endpoints struct {
	// LiveChecks and ReadyChecks are the checks of /healthz and /readyz, by name.
	LiveChecks, ReadyChecks map[string]healthz.Checker
	// Pages is the handler of the metrics port.
	Pages http.Handler
	// OpenPages are further pages on the metrics port, by http.ServeMux pattern. They never require a token.
	OpenPages map[string]http.HandlerFunc
}

// Add opens the health and metrics ports, and adds their servers to a Manager. cfg is the configuration that was
// passed to kube.NewManager.
//
// These servers replace the Manager's built-in ones, which accept an unlimited number of connections (see
// TestLibraryServerHasNoLimit). A limit is needed because a speaker's ports are exposed on the node's network.
func Add(ctx context.Context, mgr manager.Manager, cfg *rest.Config, ports Ports, endpoints Endpoints) error {
	add := func(name string, port uint16, secure *tls.Config, handler http.Handler) error {
		server, err := telemetry.NewServer(ctx, fmt.Sprintf(":%d", port), secure, handler)
		if err != nil {
			return err
		}
		server.Name = name
		// Otherwise each failed TLS handshake, which anyone can cause, is printed. The Manager logs at debug level.
		server.Server.ErrorLog = slog.NewLogLogger(logr.ToSlogHandler(mgr.GetLogger()), slog.LevelInfo)
		return mgr.Add(server)
	}
	if ports.Health != 0 {
		probes := telemetry.Health(endpoints.LiveChecks, endpoints.ReadyChecks)
		if err := add("health", ports.Health, nil, probes); err != nil {
			return err
		}
	}
	if ports.Metrics == 0 {
		return nil
	}
	mux := http.NewServeMux()
	for pattern, page := range endpoints.OpenPages {
		mux.Handle(pattern, page)
	}
	if !ports.Secure {
		mux.Handle("/", endpoints.Pages)
		return add("metrics", ports.Metrics, nil, mux)
	}
	certificate, err := telemetry.Certificate(ports.CertPath)
	if err != nil {
		return fmt.Errorf("--metrics-cert-path: %w", err)
	}
	protected, err := authorizer.New(cfg, endpoints.Pages)
	if err != nil {
		return err
	}
	mux.Handle("/", protected)
	return add("metrics", ports.Metrics, certificate, mux)
}

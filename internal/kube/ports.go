// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"golang.org/x/sync/errgroup"

	"github.com/heraldlb/herald/internal/telemetry"
)

// Ports say what a component serves, and how.
type Ports struct {
	// Metrics serves /metrics and /debug/plan; 0 turns it off.
	Metrics uint16
	// Secure serves them with HTTPS, to users who may get these paths. Without it, everybody may read the metrics.
	Secure bool
	// CertPath is a directory with tls.crt and tls.key. Empty: the component signs a certificate itself.
	CertPath string
	// Health serves /healthz and /readyz; 0 turns it off.
	Health uint16
	// Profiles is the address of net/http/pprof; empty turns it off.
	Profiles string
}

// Serve answers on all ports until ctx is done. The component is ready when the
// caches are complete, and ready returns nil.
func (c *Cluster) Serve(ctx context.Context, p Ports, ready func() error, pages http.Handler) error {
	g, ctx := errgroup.WithContext(ctx)
	if p.Health != 0 {
		health := telemetry.Health(func() error { return errors.Join(c.synced(false), ready()) })
		g.Go(func() error { return telemetry.Serve(ctx, fmt.Sprintf(":%d", p.Health), nil, health) })
	}
	if p.Metrics != 0 {
		g.Go(func() error { return c.serveMetrics(ctx, p, pages) })
	}
	if p.Profiles != "" {
		g.Go(func() error { return telemetry.Serve(ctx, p.Profiles, nil, telemetry.Profiles()) })
	}
	return g.Wait()
}

func (c *Cluster) serveMetrics(ctx context.Context, p Ports, pages http.Handler) error {
	address := fmt.Sprintf(":%d", p.Metrics)
	if !p.Secure {
		return telemetry.Serve(ctx, address, nil, pages)
	}
	certificate, err := telemetry.Certificate(p.CertPath)
	if err != nil {
		return fmt.Errorf("--metrics-secure: %w", err)
	}
	return telemetry.Serve(ctx, address, certificate, c.client.Permitted(pages))
}

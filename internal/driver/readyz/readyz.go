// SPDX-License-Identifier: Apache-2.0

// Package readyz asks API servers whether they are ready, without credentials.
package readyz

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/latest"
)

const (
	// timeout is long, because a slow answer is still one.
	timeout = 10 * time.Second
	maxBody = 64 << 10
)

// Answer is what the server on a node has said. There is none for a server that is silent.
type Answer struct {
	Node   netip.Addr
	Health controlplane.Health
}

// Prober asks each server every controlplane.ProbeInterval, or as often as it answers.
type Prober struct {
	port    uint16
	set     latest.Value[[]netip.Addr]
	answers chan Answer
}

// New returns a Prober for the servers at a port. It does nothing until Run.
func New(port uint16) *Prober {
	return &Prober{port, latest.New[[]netip.Addr](), make(chan Answer)}
}

// Set gives the nodes to ask. It is idempotent and returns at once.
func (p *Prober) Set(nodes []netip.Addr) { p.set.Put(nodes) }

// Answers receives the answers.
func (p *Prober) Answers() <-chan Answer { return p.answers }

// Run works until ctx ends.
func (p *Prober) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	stop := map[netip.Addr]context.CancelFunc{}
	for {
		select {
		case <-ctx.Done():
			return nil
		case nodes := <-p.set:
			for node, cancel := range stop { // in any order
				if !slices.Contains(nodes, node) {
					cancel()
					delete(stop, node)
				}
			}
			for _, node := range nodes {
				if stop[node] == nil {
					ctx, cancel := context.WithCancel(ctx)
					stop[node] = cancel
					running.Go(func() { p.follow(ctx, node) })
				}
			}
		}
	}
}

func (p *Prober) follow(ctx context.Context, node netip.Addr) {
	// The request has no secret in it, and there is no certificate to trust before there is a cluster.
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, TLSHandshakeTimeout: timeout} //nolint:gosec // see above
	defer transport.CloseIdleConnections()
	beat := time.NewTicker(controlplane.ProbeInterval)
	defer beat.Stop()
	for ctx.Err() == nil {
		if health := ask(ctx, transport, netip.AddrPortFrom(node, p.port)); health != controlplane.Silent {
			select {
			case p.answers <- Answer{node, health}:
			case <-ctx.Done():
			}
		}
		select {
		case <-beat.C:
		case <-ctx.Done():
		}
	}
}

func ask(ctx context.Context, transport http.RoundTripper, server netip.AddrPort) controlplane.Health {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+server.String()+"/readyz", nil)
	if err != nil {
		return controlplane.Silent
	}
	request.Header.Set("User-Agent", "herald-vip")
	answer, err := transport.RoundTrip(request)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return controlplane.NotListening
	}
	if err != nil {
		return controlplane.Silent
	}
	defer func() { _ = answer.Body.Close() }()
	_, _ = io.CopyN(io.Discard, answer.Body, maxBody) // so that the connection is used again
	if answer.StatusCode == http.StatusOK {
		return controlplane.Ready
	}
	return controlplane.Answering
}

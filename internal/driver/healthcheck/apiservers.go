// SPDX-License-Identifier: Apache-2.0

package healthcheck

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
	// readyzTimeout limits one request. It is long, because a slow response still shows that the server lives.
	readyzTimeout = 10 * time.Second
	// maxReadyzBody is how many bytes of a response are read.
	maxReadyzBody = 64 << 10
)

// APIServerResult is the outcome of one request to /readyz. A request that gets no response has no result.
type APIServerResult struct {
	// Node is the IP of the node on which the API server runs.
	Node   netip.Addr
	Health controlplane.Health
}

// APIServers polls /readyz of API servers: each one every controlplane.ProbeInterval, or as often as it responds.
type APIServers struct {
	port    uint16
	nodes   latest.Value[[]netip.Addr]
	results chan APIServerResult
}

// NewAPIServers returns an APIServers for the servers that listen on a port. It does nothing until Run.
func NewAPIServers(port uint16) *APIServers {
	return &APIServers{port: port, nodes: latest.New[[]netip.Addr](), results: make(chan APIServerResult)}
}

// Set gives the IPs of the nodes to poll. It is idempotent and does not block.
func (a *APIServers) Set(nodes []netip.Addr) { a.nodes.Put(nodes) }

// Results receives the result of each request.
func (a *APIServers) Results() <-chan APIServerResult { return a.results }

// Run polls until ctx ends, with one goroutine for each node. It always returns nil.
func (a *APIServers) Run(ctx context.Context) error {
	var pollers sync.WaitGroup
	defer pollers.Wait()
	cancels := map[netip.Addr]context.CancelFunc{}
	for {
		var nodes []netip.Addr
		select {
		case <-ctx.Done():
			return nil
		case nodes = <-a.nodes:
		}
		for node, cancel := range cancels { // in any order
			if !slices.Contains(nodes, node) {
				cancel()
				delete(cancels, node)
			}
		}
		for _, node := range nodes {
			if cancels[node] == nil {
				nodeCtx, cancel := context.WithCancel(ctx)
				cancels[node] = cancel
				pollers.Go(func() { a.poll(nodeCtx, node) })
			}
		}
	}
}

// poll checks the API server of one node until ctx ends.
func (a *APIServers) poll(ctx context.Context, node netip.Addr) {
	transport := &http.Transport{
		// The request has no secret in it, and there is no certificate to trust before there is a cluster.
		TLSClientConfig:     &tls.Config{InsecureSkipVerify: true}, //nolint:gosec // see above
		TLSHandshakeTimeout: readyzTimeout,
	}
	defer transport.CloseIdleConnections()
	ticker := time.NewTicker(controlplane.ProbeInterval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		health := checkReadyz(ctx, transport, netip.AddrPortFrom(node, a.port))
		if health != controlplane.NotResponding {
			select {
			case a.results <- APIServerResult{Node: node, Health: health}:
			case <-ctx.Done():
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

// checkReadyz sends one request to an API server.
func checkReadyz(ctx context.Context, transport http.RoundTripper, server netip.AddrPort) controlplane.Health {
	ctx, cancel := context.WithTimeout(ctx, readyzTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+server.String()+"/readyz", nil)
	if err != nil {
		return controlplane.NotResponding
	}
	req.Header.Set("User-Agent", "herald-vip")
	resp, err := transport.RoundTrip(req)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return controlplane.NotListening
	}
	if err != nil {
		return controlplane.NotResponding
	}
	defer func() { _ = resp.Body.Close() }()
	_, _ = io.CopyN(io.Discard, resp.Body, maxReadyzBody) // so that the connection is reused
	if resp.StatusCode == http.StatusOK {
		return controlplane.Ready
	}
	return controlplane.Responding
}

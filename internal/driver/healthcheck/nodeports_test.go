// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/readiness"
)

// proxy answers at a port of the loopback as kube-proxy does.
type proxy struct {
	port      uint16
	status    atomic.Int32
	asked     atomic.Int32
	endpoints atomic.Int32
}

func newProxy(t *testing.T, status int) *proxy {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &proxy{port: netip.MustParseAddrPort(l.Addr().String()).Port()}
	p.status.Store(int32(status))
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		p.asked.Add(1)
		w.Header().Set("Location", "http://127.0.0.1:1/")
		w.Header().Set(endpointsHeader, strconv.Itoa(int(p.endpoints.Load())))
		w.WriteHeader(int(p.status.Load()))
	})}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
	return p
}

// withLongTimeout returns a NodePorts that does not give up a request on a busy host.
func withLongTimeout() *NodePorts {
	d := NewNodePorts()
	d.client.Timeout = time.Minute
	return d
}

func running(t *testing.T) *NodePorts {
	t.Helper()
	d := withLongTimeout()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- d.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Run: %v", err)
		}
	})
	return d
}

// await waits, by Changed alone, until a port is as wanted.
func await(t *testing.T, d *NodePorts, port uint16, want readiness.PortState) {
	t.Helper()
	deadline := time.After(10 * time.Second)
	for d.Health(port) != want {
		select {
		case <-d.Changed():
		case <-deadline:
			t.Fatalf("port %d: health %d, want %d", port, d.Health(port), want)
		}
	}
}

// hosts: nobody listens at the first.
var hosts = []netip.Addr{netip.IPv6Loopback(), netip.MustParseAddr("127.0.0.1")}

func TestNodePorts(t *testing.T) {
	t.Parallel()
	d := running(t)
	p := newProxy(t, http.StatusServiceUnavailable)
	other := newProxy(t, http.StatusOK)
	d.Set(map[uint16][]NodeIPs{p.port: {hosts}, other.port: {hosts}})
	await(t, d, other.port, readiness.Serving)
	await(t, d, p.port, readiness.NotServing)
	p.status.Store(http.StatusOK)
	await(t, d, p.port, readiness.Serving)
	if n := other.asked.Load(); n != 1 {
		t.Errorf("what serves was asked %d times, want once", n)
	}

	// A port that is added again is polled again, because its endpoints may have changed.
	d.Set(map[uint16][]NodeIPs{other.port: {hosts}})
	if got := d.Health(p.port); got != readiness.NoAnswer {
		t.Errorf("a port that nobody wants: health %d, want unknown", got)
	}
	asked := p.asked.Load()
	d.Set(map[uint16][]NodeIPs{p.port: {hosts}, other.port: {hosts}})
	await(t, d, p.port, readiness.Serving)
	if n := p.asked.Load(); n != asked+1 {
		t.Errorf("asked %d times more, want once", n-asked)
	}
	if n := other.asked.Load(); n != 1 {
		t.Errorf("what stayed wanted and serves was asked %d times, want once", n)
	}
}

// TestClosedPort: without a listener, the health is unknown.
func TestClosedPort(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port := netip.MustParseAddrPort(l.Addr().String()).Port()
	l.Close()
	if got := withLongTimeout().check(t.Context(), hosts, port); got != readiness.NoAnswer {
		t.Errorf("nobody listens: health %d, want unknown", got)
	}
}

// The kernel still accepts connections for a stalled kube-proxy. Of several nodes, the best answer counts.
func TestUnresponsivePort(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	port := netip.MustParseAddrPort(l.Addr().String()).Port()
	nodes := []NodeIPs{hosts[:1], hosts[1:], hosts[:1]}
	if got := NewNodePorts().checkNodes(t.Context(), nodes, port); got != readiness.Unresponsive {
		t.Errorf("got %v, want Unresponsive", got)
	}
}

// TestRedirect checks that a redirect is not followed, and counts as not serving.
func TestRedirect(t *testing.T) {
	t.Parallel()
	p := newProxy(t, http.StatusFound)
	if got := withLongTimeout().check(t.Context(), hosts, p.port); got != readiness.NotServing {
		t.Errorf("redirect: health %d, want not serving", got)
	}
}

// An unhealthy kube-proxy responds with 503 even if it has programmed a local endpoint.
func TestUnhealthyProxyWithEndpoint(t *testing.T) {
	t.Parallel()
	p := newProxy(t, http.StatusServiceUnavailable)
	p.endpoints.Store(1)
	hosts := []netip.Addr{netip.MustParseAddr("127.0.0.1")}
	if got := withLongTimeout().check(t.Context(), hosts, p.port); got != readiness.Serving {
		t.Errorf("got %v, want Serving", got)
	}
}

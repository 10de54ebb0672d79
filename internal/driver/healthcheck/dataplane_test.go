// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/heraldlb/herald/internal/core/readiness"
)

const (
	refusingURL = "http://127.0.0.1:1/livez"
	// unroutableURL stands in for a ClusterIP on a node without rules. The kernel rejects TCP to a multicast address
	// as unreachable without sending a packet, so the result does not depend on the host's routes.
	unroutableURL = "https://224.0.0.1"
)

// firstState runs a DataPlane until its first check has ended.
func firstState(t *testing.T, d *DataPlane) readiness.Node {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = d.Run(ctx) })
	defer running.Wait()
	defer stop()
	node := <-d.State()
	node.DataPlane = "" // it may have been identified already
	return node
}

func TestKubeProxy(t *testing.T) {
	t.Parallel()
	respond := func(status int, lastUpdated string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, `{"lastUpdated": "`+lastUpdated+`"}`)
		}
	}
	healthy := readiness.Node{HasRules: true, KubeProxy: readiness.KubeProxyHealthy}
	hung := readiness.Node{KubeProxy: readiness.KubeProxyHung}
	for _, tt := range []struct {
		name    string
		handler http.HandlerFunc
		want    readiness.Node
	}{
		{"healthy", respond(http.StatusOK, "2026-01-02T03:04:05Z"), healthy},
		{"before its first sync", respond(http.StatusOK, "0001-01-01T00:00:00Z"), hung},
		{"the same in an older version", respond(http.StatusOK, "0001-01-01 00:00:00 +0000 UTC"), hung},
		{"unhealthy", respond(http.StatusServiceUnavailable, "2026-01-02T03:04:05Z"), hung},
		{"no response", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, hung},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(tt.handler)
			d := NewDataPlane(unroutableURL)
			d.livez = server.URL
			if got := firstState(t, d); got != tt.want {
				t.Errorf("got %+v, want %+v", got, tt.want)
			}
			server.Close()
			if got := d.askKubeProxy(t.Context()); got != readiness.KubeProxyDown {
				t.Errorf("after it has exited, kube-proxy is %q", got)
			}
		})
	}
}

// Without kube-proxy, the ClusterIP of the API server tells whether the node has rules, even if the server is down.
func TestNoKubeProxy(t *testing.T) {
	t.Parallel()
	for apiServer, hasRules := range map[string]bool{refusingURL: true, unroutableURL: false} {
		want := readiness.Node{HasRules: hasRules}
		if got := firstState(t, NewDataPlane(apiServer)); got != want {
			t.Errorf("API server %s: got %+v, want %+v", apiServer, got, want)
		}
	}
}

// A speaker may reach the API server at its node's IP. That says nothing about Service rules.
func TestDirectAPIServerAddress(t *testing.T) {
	t.Parallel()
	d := NewDataPlane(refusingURL)
	d.livez = refusingURL
	d.ClusterIP = unroutableURL
	if got := firstState(t, d); got.HasRules {
		t.Errorf("got %+v, want no rules", got)
	}
}

// Replacements of kube-proxy may listen on its health port. They have no mode, and may use direct server return.
func TestProxyMode(t *testing.T) {
	t.Parallel()
	healthy := readiness.KubeProxyHealthy
	for pages, want := range map[string]readiness.Node{
		"/livez /proxyMode": {HasRules: true, KubeProxy: healthy, ProxyMode: "nftables"},
		"/livez":            {HasRules: true, KubeProxy: healthy},
		"/healthz":          {HasRules: true, KubeProxy: healthy},
		"/other":            {},
	} {
		mux := http.NewServeMux()
		for page := range strings.FieldsSeq(pages) {
			mux.HandleFunc(page, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "nftables") })
		}
		server := httptest.NewServer(mux)
		d := NewDataPlane(unroutableURL)
		d.livez = server.URL + "/livez"
		d.healthz = server.URL + "/healthz"
		d.proxyMode = server.URL + "/proxyMode"
		if got := firstState(t, d); got != want {
			t.Errorf("with %s: got %+v, want %+v", pages, got, want)
		}
		server.Close()
	}
}

func TestObserveOrdinaryConnection(t *testing.T) {
	t.Parallel()
	for _, address := range []string{"127.0.0.1:0", "[::1]:0"} {
		listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
		if err != nil {
			t.Skip(err)
		}
		got := NewDataPlane("https://" + listener.Addr().String()).observe(t.Context())
		if !got.Connected || got.Redirected {
			t.Errorf("%s: got %+v", address, got)
		}
		_ = listener.Close()
	}
}

// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/heraldlb/herald/internal/core/readiness"
)

const (
	refusingURL = "http://127.0.0.1:1/livez"
	// unroutableURL stands in for a ClusterIP on a node without rules. The kernel rejects TCP to a multicast address
	// as unreachable without sending a packet, so the result does not depend on the host's routes.
	unroutableURL     = "https://224.0.0.1"
	unroutableIPv6URL = "https://[ff0e::1]"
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
	const (
		healthy = readiness.KubeProxyHealthy
		hung    = readiness.KubeProxyHung
	)
	var (
		synced   = readiness.Node{HasRules: true, KubeProxy: healthy, ProxyMode: "ipvs"}
		unsynced = readiness.Node{KubeProxy: hung, ProxyMode: "ipvs"}
		ok       = respond(http.StatusOK, healthyBody)
		failing  = respond(http.StatusServiceUnavailable, "")
		silent   = func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
		// k3s has one registry for the metrics of all its components.
		otherComponents = strings.Repeat(`apiserver_request_total{code="200",verb="GET"} 1`+"\n", 20_000)
	)
	for _, tt := range []struct {
		name      string
		pages     pages
		clusterIP string
		want      readiness.Node
	}{
		{"before its first sync", kubeProxyPages("ipvs", unsyncedMetrics), unroutableURL, unsynced},
		{"the same in 1.31", kubeProxyPages("ipvs", unlabeledUnsynced), unroutableURL, unsynced},
		{"only IPv6 is synced", kubeProxyPages("ipvs", ipv6Synced), unroutableURL, unsynced},
		{"only IPv4 is synced in an IPv6 cluster", kubeProxyPages("ipvs", ipv4Synced), unroutableIPv6URL, unsynced},
		{"synced while the API server is down", kubeProxyPages("ipvs", unsyncedMetrics+ipv4Synced), unroutableURL, synced},
		{"that in 1.31", kubeProxyPages("ipvs", unlabeledSynced), unroutableURL, synced},
		{"that with IPv6", kubeProxyPages("ipvs", ipv4Synced+ipv6Synced), unroutableIPv6URL, synced},
		{"that in k3s", kubeProxyPages("ipvs", otherComponents+ipv4Synced), unroutableURL, synced},
		{"restarted, with its earlier rules", kubeProxyPages("ipvs", unsyncedMetrics), refusingURL, synced},
		{"no metrics, no rules", pages{"/livez": ok}, unroutableURL, readiness.Node{KubeProxy: healthy}},
		{"no metrics, but rules", pages{"/livez": ok}, refusingURL, readiness.Node{HasRules: true, KubeProxy: healthy}},
		{"failing metrics", pages{"/livez": ok, "/proxyMode": respond(http.StatusOK, "ipvs"), "/metrics": failing},
			unroutableURL, readiness.Node{KubeProxy: healthy, ProxyMode: "ipvs"}},
		{"another program's metrics", pages{"/livez": ok, "/metrics": respond(http.StatusOK, "up 1\n")},
			unroutableURL, readiness.Node{KubeProxy: healthy}},
		{"a replacement without rules", pages{"/healthz": ok}, unroutableURL, readiness.Node{KubeProxy: healthy}},
		{"a replacement with rules", pages{"/healthz": ok}, refusingURL, readiness.Node{HasRules: true, KubeProxy: healthy}},
		{"unhealthy", pages{"/livez": failing}, unroutableURL, readiness.Node{KubeProxy: hung}},
		{"no response", pages{"/livez": silent}, unroutableURL, readiness.Node{KubeProxy: hung}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			server := tt.pages.serve(t)
			d := dataPlaneAt(server, tt.clusterIP)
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

func TestUnrelatedProgramOnHealthPort(t *testing.T) {
	t.Parallel()
	if got := firstState(t, dataPlaneAt(pages{}.serve(t), unroutableURL)); got != (readiness.Node{}) {
		t.Errorf("got %+v, want no kube-proxy and no rules", got)
	}
}

// If kube-proxy serves its metrics on one loopback address, another program may have that port on the other one.
func TestUnrelatedProgramOnMetricsPort(t *testing.T) {
	t.Parallel()
	proxy := kubeProxyPages("nftables", ipv4Synced).serve(t)
	unrelated := pages{"/": respond(http.StatusOK, "hello")}.serve(t)
	want := readiness.Node{HasRules: true, KubeProxy: readiness.KubeProxyHealthy, ProxyMode: "nftables"}
	for _, servers := range [][]string{{unrelated.URL, proxy.URL}, {proxy.URL, unrelated.URL}} {
		d := dataPlaneAt(proxy, unroutableURL)
		d.metricsServers = servers
		if got := firstState(t, d); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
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

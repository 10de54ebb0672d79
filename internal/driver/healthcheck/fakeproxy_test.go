// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

// These responses were recorded from kube-proxy 1.34. TestRealKubeProxy checks the conclusions drawn from them.
const (
	// healthyBody is /livez before the first sync. Afterwards, only the times differ.
	healthyBody = `{"lastUpdated":"2027-01-05T12:28:32.268070043Z","currentTime":"2027-01-05T12:28:32.268046438Z",` +
		`"healthy":true,"status":{"IPv4":{"lastUpdated":"2027-01-05T12:28:29.975250239Z","healthy":true},` +
		`"IPv6":{"lastUpdated":"2027-01-05T12:28:29.975294204Z","healthy":true}}}`

	// unsyncedMetrics is part of /metrics before the first sync. The sync of each IP family adds a line.
	unsyncedMetrics = `# TYPE kubeproxy_sync_proxy_rules_last_queued_timestamp_seconds gauge
kubeproxy_sync_proxy_rules_last_queued_timestamp_seconds{ip_family="IPv4"} 1.7991521099752815e+09
kubeproxy_sync_proxy_rules_last_queued_timestamp_seconds{ip_family="IPv6"} 1.7991521099752953e+09
`
	ipv4Synced = `kubeproxy_sync_proxy_rules_last_timestamp_seconds{ip_family="IPv4"} 1.7991521134661362e+09` + "\n"
	ipv6Synced = `kubeproxy_sync_proxy_rules_last_timestamp_seconds{ip_family="IPv6"} 1.7991521143251176e+09` + "\n"
)

// In kube-proxy 1.31, the metric has no label, so it exists from the start.
const (
	unlabeledUnsynced = "kubeproxy_sync_proxy_rules_last_timestamp_seconds 0\n"
	unlabeledSynced   = "kubeproxy_sync_proxy_rules_last_timestamp_seconds 1.7991521134661362e+09\n"
)

// pages are the handlers of a fake service proxy, by path.
type pages map[string]http.HandlerFunc

func respond(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

// kubeProxyPages returns the pages of a healthy kube-proxy with these metrics.
func kubeProxyPages(mode, metrics string) pages {
	return pages{
		"/livez":     respond(http.StatusOK, healthyBody),
		"/proxyMode": respond(http.StatusOK, mode),
		"/metrics":   respond(http.StatusOK, metrics),
	}
}

// serve serves the pages until the test ends.
func (p pages) serve(t *testing.T) *httptest.Server {
	t.Helper()
	mux := http.NewServeMux()
	for path, handler := range p {
		mux.Handle("GET "+path, handler)
	}
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server
}

// dataPlaneAt returns a DataPlane that looks for all pages of kube-proxy at one server.
func dataPlaneAt(proxy *httptest.Server, apiServer string) *DataPlane {
	d := NewDataPlane(apiServer)
	d.livez = proxy.URL + "/livez"
	d.healthz = proxy.URL + "/healthz"
	d.metricsServers = []string{proxy.URL}
	return d
}

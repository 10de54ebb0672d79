// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/sleep"
)

// The default endpoints of kube-proxy.
const (
	// livezURL tells whether kube-proxy keeps its rules up to date. /healthz would also fail on a node that the cluster
	// autoscaler has tainted (KEP-3836).
	livezURL = "http://127.0.0.1:10256/livez"
	// healthzURL is the fallback for a replacement of kube-proxy that has no /livez, such as Cilium.
	healthzURL = "http://127.0.0.1:10256/healthz"
	// ciliumSysctls exists if Cilium's interface does. Checking it is cheaper than listing all interfaces.
	ciliumSysctls = "/proc/sys/net/ipv4/conf/cilium_host"
	// kube-proxy serves its mode and its metrics on one loopback address. That is ::1 if its bindAddress is IPv6, as
	// kubeadm configures it for an API server with an IPv6 address.
	metricsServerV4 = "http://127.0.0.1:10249"
	metricsServerV6 = "http://[::1]:10249"
)

const (
	// dataPlaneInterval is the time between two checks. A check may take half as long.
	dataPlaneInterval = 2 * time.Second
	// noRulesInterval replaces that time until the node has rules, because announcements are waiting.
	noRulesInterval = 250 * time.Millisecond
	// checksPerObservation is the number of health checks between two observations. An observation identifies the data
	// plane from a test connection to a ClusterIP: eBPF redirects the socket itself, whereas netfilter applies DNAT.
	checksPerObservation = 30
	// maxResponseSize is how many bytes of a response are read.
	maxResponseSize = 1024
)

// DataPlane finds out whether this node has Service rules, and whether kube-proxy keeps them up to date. If nothing has
// ever listened at kube-proxy's endpoint, the cluster has no kube-proxy, or it has not started yet.
//
// Only a connection to a ClusterIP, or kube-proxy's metrics, show that there are rules. Its health does not.
type DataPlane struct {
	// ClusterIP is a URL with the API server's ClusterIP. It overrides the URL given to NewDataPlane, which says
	// nothing about Service rules if the speaker connects to the API server directly. It may be set before Run.
	ClusterIP string
	// Translated reports whether conntrack shows DNAT for a TCP connection. It may be set before Run.
	Translated func(client, server netip.AddrPort) bool

	livez, healthz, apiServer string
	// metricsServers are where kube-proxy may serve its metrics, and metricsServer is the one that has told its mode.
	metricsServers []string
	metricsServer  string

	state  latest.Value[readiness.Node]
	client *http.Client
	// kubeProxyExists is set once a connection to kube-proxy has succeeded. A timeout proves nothing: on a busy node, a
	// request may time out before it is refused.
	kubeProxyExists atomic.Bool
}

// NewDataPlane returns a DataPlane for the URL of the API server. That usually has a ClusterIP, which
// only a node with Service rules can reach. It does nothing until Run.
func NewDataPlane(apiServer string) *DataPlane {
	return &DataPlane{
		livez:          livezURL,
		healthz:        healthzURL,
		metricsServers: []string{metricsServerV4, metricsServerV6},
		apiServer:      apiServer,
		state:          latest.New[readiness.Node](),
		client:         &http.Client{Timeout: dataPlaneInterval / 2, Transport: &http.Transport{}}, // no HTTP proxy
	}
}

// State receives the result of the first check, and then each change. It has one reader.
func (d *DataPlane) State() <-chan readiness.Node { return d.state }

// Run polls until ctx ends. It always returns nil.
func (d *DataPlane) Run(ctx context.Context) error {
	defer d.client.CloseIdleConnections()
	var last readiness.Node
	checksLeft := 0 // until the next observation
	for first := true; ; first = false {
		node := d.check(ctx, last)
		if ctx.Err() != nil {
			return nil
		}
		if first || node != last {
			last = node
			d.state.Put(node)
			checksLeft = 0
		}
		// Identify the data plane only after publishing the state, so that the readiness gate does not have to wait for
		// a connection to an unreachable API server.
		if checksLeft <= 0 && (first || node.HasRules) {
			seen := d.observe(ctx)
			last.DataPlane = node.Identify(seen)
			if seen.Connected {
				checksLeft = checksPerObservation
			}
		}
		checksLeft--
		if last != node {
			d.state.Put(last)
		}
		interval := dataPlaneInterval
		if !node.HasRules {
			interval = noRulesInterval
		}
		sleep.UntilTick(ctx, interval)
	}
}

// Inspect checks and identifies the data plane once. It is an alternative to Run.
func (d *DataPlane) Inspect(ctx context.Context) readiness.Node {
	defer d.client.CloseIdleConnections()
	node := d.check(ctx, readiness.Node{})
	node.DataPlane = node.Identify(d.observe(ctx))
	return node
}

// check updates the node's previous state. HasRules and ProxyMode are not checked again once they are set.
func (d *DataPlane) check(ctx context.Context, node readiness.Node) readiness.Node {
	node.KubeProxy = d.askKubeProxy(ctx)
	if node.KubeProxy == readiness.KubeProxyHealthy && node.ProxyMode == "" {
		node.ProxyMode = d.findProxyMode(ctx)
	}
	node.HasRules = node.HasRules || d.reachesClusterIP(ctx)
	// The ClusterIP is also unreachable while the API server's host is down, so ask kube-proxy itself.
	if !node.HasRules && node.ProxyMode != "" {
		synced, known := d.hasSynced(ctx)
		node.HasRules = synced
		if known && !synced {
			node.KubeProxy = readiness.KubeProxyHung
		}
	}
	_, err := os.Stat(ciliumSysctls)
	node.CiliumInterface = err == nil
	return node
}

// findProxyMode returns the mode of kube-proxy, and sets d.metricsServer. It returns "" if no server tells a mode.
func (d *DataPlane) findProxyMode(ctx context.Context) string {
	for _, server := range d.metricsServers {
		if mode := d.askProxyMode(ctx, server); mode != "" {
			d.metricsServer = server
			return mode
		}
	}
	return ""
}

// askProxyMode returns the mode of kube-proxy, or "" if it gets none.
func (d *DataPlane) askProxyMode(ctx context.Context, server string) string {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, server+"/proxyMode", nil)
	if err != nil {
		return ""
	}
	resp, err := d.client.Do(req)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxResponseSize))
	if mode := string(body); slices.Contains([]string{"iptables", "ipvs", "nftables"}, mode) {
		return mode
	}
	return ""
}

// askKubeProxy returns the health of kube-proxy or its replacement.
func (d *DataPlane) askKubeProxy(ctx context.Context) readiness.KubeProxyState {
	return d.askHealth(ctx, d.livez)
}

func (d *DataPlane) askHealth(ctx context.Context, page string) readiness.KubeProxyState {
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { d.kubeProxyExists.Store(true) }}
	req, err := http.NewRequestWithContext(httptrace.WithClientTrace(ctx, trace), http.MethodGet, page, nil)
	if err != nil {
		return readiness.KubeProxyAbsent
	}
	resp, err := d.client.Do(req)
	switch {
	case !d.kubeProxyExists.Load():
		return readiness.KubeProxyAbsent
	case errors.Is(err, syscall.ECONNREFUSED):
		return readiness.KubeProxyDown
	case err != nil:
		return readiness.KubeProxyHung
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, maxResponseSize) // frees the connection for reuse
	if resp.StatusCode == http.StatusNotFound && page == d.livez {
		return d.askHealth(ctx, d.healthz)
	}
	if resp.StatusCode == http.StatusNotFound { // an unrelated program has the port
		d.kubeProxyExists.Store(false)
		return readiness.KubeProxyAbsent
	}
	if resp.StatusCode >= http.StatusInternalServerError {
		return readiness.KubeProxyHung
	}
	return readiness.KubeProxyHealthy
}

// clusterIPAddress returns the host and port of the API server's ClusterIP, or "" if they are unknown.
func (d *DataPlane) clusterIPAddress() string { return addressOf(cmp.Or(d.ClusterIP, d.apiServer)) }

// reachesClusterIP reports whether a connection to the API server's ClusterIP is accepted or refused.
func (d *DataPlane) reachesClusterIP(ctx context.Context) bool {
	address := d.clusterIPAddress()
	if address == "" {
		return true // there is nothing to check with, and that must not keep the node from announcing
	}
	ctx, cancel := context.WithTimeout(ctx, dataPlaneInterval/2)
	defer cancel()
	return Probe(ctx, address, NoRequest) != NoAnswer
}

// addressOf returns the host and port of a URL, or "" if it has no host.
func addressOf(rawURL string) string {
	server, err := url.Parse(rawURL)
	if err != nil || server.Host == "" {
		return ""
	}
	return net.JoinHostPort(server.Hostname(), cmp.Or(server.Port(), server.Scheme))
}

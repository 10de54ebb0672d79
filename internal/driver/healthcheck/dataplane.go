// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/latest"
)

// The default endpoints of kube-proxy.
const (
	// livezURL tells whether kube-proxy keeps its rules up to date. /healthz would also fail on a node that the cluster
	// autoscaler has tainted (KEP-3836).
	livezURL = "http://127.0.0.1:10256/livez"
	// proxyModeURL tells its mode.
	proxyModeURL = "http://127.0.0.1:10249/proxyMode"
)

const (
	// dataPlaneInterval is the pause between two checks. A check may take half as long.
	dataPlaneInterval = 2 * time.Second
	// maxResponseSize is how many bytes of a response are read.
	maxResponseSize = 1024
)

// DataPlane finds out whether this node has Service rules, and whether kube-proxy keeps them up to date. If nothing has
// ever listened at kube-proxy's endpoint, the cluster has no kube-proxy, or it has not started yet.
type DataPlane struct {
	livez, proxyMode, apiServer string
	state                       latest.Value[readiness.Node]
	client                      *http.Client
	// kubeProxyExists is set once a connection to kube-proxy has succeeded. A timeout proves nothing: on a busy node, a
	// request may time out before it is refused.
	kubeProxyExists atomic.Bool
}

// NewDataPlane returns a DataPlane for the URL of the API server. That usually has a ClusterIP, which
// only a node with Service rules can reach. It does nothing until Run.
func NewDataPlane(apiServer string) *DataPlane {
	return &DataPlane{
		livez:     livezURL,
		proxyMode: proxyModeURL,
		apiServer: apiServer,
		state:     latest.New[readiness.Node](),
		client:    &http.Client{Timeout: dataPlaneInterval / 2, Transport: &http.Transport{}}, // no HTTP proxy
	}
}

// State receives the result of the first check, and then each change. It has one reader.
func (d *DataPlane) State() <-chan readiness.Node { return d.state }

// Run polls until ctx ends. It always returns nil.
func (d *DataPlane) Run(ctx context.Context) error {
	defer d.client.CloseIdleConnections()
	var last readiness.Node
	for first := true; ; first = false {
		node := d.check(ctx, last)
		if ctx.Err() != nil {
			return nil
		}
		if first || node != last {
			last = node
			d.state.Put(node)
		}
		select {
		case <-ctx.Done():
		case <-time.After(dataPlaneInterval):
		}
	}
}

// check returns the present state of the node. What has been seen once is not asked again.
func (d *DataPlane) check(ctx context.Context, node readiness.Node) readiness.Node {
	node.KubeProxy = d.askKubeProxy(ctx)
	healthy := node.KubeProxy == readiness.KubeProxyHealthy
	node.HasRules = node.HasRules || healthy || d.reachesAPIServer(ctx)
	if healthy && node.ProxyMode == "" {
		node.ProxyMode = d.askProxyMode(ctx)
	}
	return node
}

// askProxyMode returns the mode of kube-proxy, or "" if it gets none.
func (d *DataPlane) askProxyMode(ctx context.Context) string {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, d.proxyMode, nil)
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

// askKubeProxy sends one request to kube-proxy.
func (d *DataPlane) askKubeProxy(ctx context.Context) readiness.KubeProxyState {
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { d.kubeProxyExists.Store(true) }}
	req, err := http.NewRequestWithContext(httptrace.WithClientTrace(ctx, trace), http.MethodGet, d.livez, nil)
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
	if resp.StatusCode == http.StatusNotFound { // another program has the port, such as Cilium's agent
		d.kubeProxyExists.Store(false)
		return readiness.KubeProxyAbsent
	}
	if resp.StatusCode == http.StatusServiceUnavailable || neverSynced(resp.Body) {
		return readiness.KubeProxyHung
	}
	return readiness.KubeProxyHealthy
}

// neverSynced reports whether the response of kube-proxy has the zero time for its last sync. kube-proxy calls itself
// healthy before it has written any rule. The format of the time depends on its version, but begins with the year.
func neverSynced(body io.Reader) bool {
	var livez struct {
		LastUpdated string `json:"lastUpdated"`
	}
	_ = json.NewDecoder(io.LimitReader(body, maxResponseSize)).Decode(&livez) // a replacement may send anything
	return strings.HasPrefix(livez.LastUpdated, "0001-")
}

// reachesAPIServer reports whether a connection to the API server is accepted or refused.
func (d *DataPlane) reachesAPIServer(ctx context.Context) bool {
	server, err := url.Parse(d.apiServer)
	if err != nil || server.Host == "" {
		return true // there is nothing to check with, and that must not keep the node from announcing
	}
	address := net.JoinHostPort(server.Hostname(), cmp.Or(server.Port(), server.Scheme))
	return KernelAnswers(ctx, address, dataPlaneInterval/2)
}

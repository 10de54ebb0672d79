// SPDX-License-Identifier: Apache-2.0

//go:build linux

package healthcheck

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/testing/netns"
)

const kubeProxyProgram = "../../../bin/kubernetes/kube-proxy"

// proxiedCluster is what a real kube-proxy learns from its API server: one node, a Service with an endpoint
// there, and a Service without any.
type proxiedCluster struct {
	family    string
	node      netip.Prefix
	clusterIP netip.Addr
	// deadClusterIP stands in for the ClusterIP of an API server that is down. It never responds.
	deadClusterIP netip.Addr
	// listed is closed to let kube-proxy list the Services and EndpointSlices.
	listed chan struct{}
}

const (
	backendPort        = 6443
	portWithEndpoint   = 30001
	portWithNoEndpoint = 30002
)

func (c *proxiedCluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	node := fmt.Sprintf(`{"kind":"Node","apiVersion":"v1","metadata":{"name":"n"},
		"status":{"addresses":[{"type":"InternalIP","address":%q}]}}`, c.node.Addr())
	service := func(name string, clusterIP netip.Addr, healthPort int) string {
		return fmt.Sprintf(`{"metadata":{"name":%q,"namespace":"default"},"spec":{"type":"LoadBalancer",
			"clusterIP":%[2]q,"clusterIPs":[%[2]q],"ipFamilies":[%q],"ports":[{"port":443,"protocol":"TCP"}],
			"externalTrafficPolicy":"Local","healthCheckNodePort":%d}}`, name, clusterIP, c.family, healthPort)
	}
	slice := fmt.Sprintf(`{"metadata":{"name":"a","namespace":"default","labels":{"kubernetes.io/service-name":"a"}},
		"addressType":%q,"ports":[{"name":"","port":%d,"protocol":"TCP"}],"endpoints":[{"addresses":[%q],"nodeName":"n"}]}`,
		c.family, backendPort, c.node.Addr())
	services := service("a", c.clusterIP, portWithEndpoint) + "," + service("b", c.deadClusterIP.Next(), portWithNoEndpoint)
	items := map[string]string{"nodes": node, "services": services, "endpointslices": slice}

	w.Header().Set("Content-Type", "application/json")
	resource := path.Base(r.URL.Path)
	switch {
	case r.Method != http.MethodGet || r.FormValue("sendInitialEvents") != "":
		w.WriteHeader(http.StatusForbidden)
	case r.FormValue("watch") != "":
		<-r.Context().Done()
	case resource == "n":
		_, _ = io.WriteString(w, node)
	default:
		if resource != "nodes" {
			select {
			case <-c.listed:
			case <-r.Context().Done():
			}
		}
		fmt.Fprintf(w, `{"metadata":{"resourceVersion":"1"},"items":[%s]}`, items[resource])
	}
}

// runKubeProxy runs kube-proxy at its default ports until the test ends.
func (c *proxiedCluster) runKubeProxy(t *testing.T, mode string) {
	t.Helper()
	ns := netns.Host(t)
	ns.IP(t, "link add node up type veth peer name switch")
	t.Cleanup(func() { ns.Delete(t, "node") })
	ns.Up(t, "switch")
	ns.AddAddr(t, "node", c.node)
	api := httptest.NewServer(c)
	t.Cleanup(api.Close)
	backend, err := net.Listen("tcp", netip.AddrPortFrom(c.node.Addr(), backendPort).String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = backend.Close() })

	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	const template = `{"current-context":"c","clusters":[{"name":"c","cluster":{"server":%q}}],
		"contexts":[{"name":"c","context":{"cluster":"c"}}]}`
	if err := os.WriteFile(kubeconfig, fmt.Appendf(nil, template, api.URL), 0o600); err != nil {
		t.Fatal(err)
	}
	// The zeros keep it from changing settings of the host.
	cmd := exec.CommandContext(t.Context(), kubeProxyProgram, "--kubeconfig="+kubeconfig, "--hostname-override=n",
		"--proxy-mode="+mode, "--conntrack-max-per-core=0", "--conntrack-tcp-timeout-established=0",
		"--conntrack-tcp-timeout-close-wait=0", "--oom-score-adj=0")
	if c.family == "IPv6" {
		// kube-proxy derives these from the bindAddress that kubeadm writes into its configuration file.
		cmd.Args = append(cmd.Args, "--metrics-bind-address=[::1]:10249", "--healthz-bind-address=[::]:10256")
	}
	var log strings.Builder
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Wait() // it has been killed
		if t.Failed() {
			t.Log(log.String())
		}
		if out, err := exec.Command(kubeProxyProgram, "--cleanup").CombinedOutput(); err != nil {
			t.Logf("kube-proxy --cleanup: %v: %s", err, out)
		}
	})
}

// TestRealKubeProxy checks what this package assumes about kube-proxy, before and after its first sync.
//
//nolint:paralleltest // kube-proxy takes its default ports and the rules of the namespace
func TestRealKubeProxy(t *testing.T) {
	if _, err := os.Stat(kubeProxyProgram); err != nil || testing.Short() {
		t.Skip("SKIPPED, needs make bin/kubernetes, and no -short")
	}
	for _, tt := range []struct{ mode, family, node string }{
		{"iptables", "IPv4", "198.51.100.1/24"},
		{"nftables", "IPv4", "198.51.100.1/24"},
		{"nftables", "IPv6", "2001:db8:1::1/64"},
	} {
		t.Run(tt.mode+" "+tt.family, func(t *testing.T) {
			c := &proxiedCluster{family: tt.family, node: netip.MustParsePrefix(tt.node), listed: make(chan struct{})}
			c.clusterIP = c.node.Addr().Next()
			c.deadClusterIP = c.clusterIP.Next()
			c.runKubeProxy(t, tt.mode)
			apiServerDown := NewDataPlane("https://" + netip.AddrPortFrom(c.deadClusterIP, 443).String())
			metricsClosed := NewDataPlane("https://" + netip.AddrPortFrom(c.clusterIP, 443).String())
			metricsClosed.metricsServers = []string{refusingURL}

			awaitState(t, apiServerDown, readiness.Node{KubeProxy: readiness.KubeProxyHung, ProxyMode: tt.mode})
			awaitState(t, metricsClosed, readiness.Node{KubeProxy: readiness.KubeProxyHealthy})
			if got := Probe(t.Context(), "127.0.0.1:10256", KubeProxyHealthRequest); got != KubeProxyHealthy {
				t.Errorf("got answer %d: port 10256 now tells that there are no rules, so backups could use that", got)
			}

			close(c.listed)
			healthy := readiness.Node{HasRules: true, KubeProxy: readiness.KubeProxyHealthy}
			awaitState(t, metricsClosed, healthy)
			healthy.ProxyMode = tt.mode
			awaitState(t, apiServerDown, healthy)
			ports := running(t)
			thisNode := []NodeIPs{{c.node.Addr()}}
			ports.Set(map[uint16][]NodeIPs{portWithEndpoint: thisNode, portWithNoEndpoint: thisNode})
			await(t, ports, portWithEndpoint, readiness.Serving)
			await(t, ports, portWithNoEndpoint, readiness.NotServing)
		})
	}
}

// awaitState checks the data plane until it is as wanted.
func awaitState(t *testing.T, d *DataPlane, want readiness.Node) {
	t.Helper()
	defer d.client.CloseIdleConnections()
	netns.Eventually(t, func() error {
		if got := d.check(t.Context(), readiness.Node{}); got != want {
			return fmt.Errorf("got %+v, want %+v", got, want)
		}
		return nil
	})
}

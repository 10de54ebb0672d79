// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
)

// testCluster builds a dump. Its nodes are node1, node2 and so on, and its Services are in the shop namespace.
type testCluster struct {
	lists map[string]map[string]string // YAML objects, by their list in the dump and their name
}

// set adds or replaces an object.
func (c *testCluster) set(list, name, format string, args ...any) {
	if c.lists[list] == nil {
		c.lists[list] = map[string]string{}
	}
	c.lists[list][name] = fmt.Sprintf(format, args...)
}

func newCluster(nodes int) *testCluster {
	c := &testCluster{lists: map[string]map[string]string{}}
	c.set("namespaces", "shop", "{metadata: {name: shop}}")
	c.set("pods", "controller", "{component: controller, pod: controller, node: node1, ready: true}")
	c.set("ipAddressPools", "lan", "{metadata: {name: lan, namespace: lb}, spec: {addresses: [10.0.0.0/22, 'fd00::/64']}}")
	for i := range nodes {
		node := fmt.Sprint("node", i+1)
		c.set("nodes", node, "{metadata: {name: %s}, status: {addresses: [{type: InternalIP, address: 10.1.0.%d}]}}", node, i+1)
		c.set("pods", node, "{component: speaker, pod: speaker-%s, node: %[1]s, ready: true}", node)
	}
	return c
}

// l2Cluster has the Services web1 at 10.0.0.1, web2 at 10.0.0.2 and so on. Their owners and Pods go round the nodes.
func l2Cluster(nodes, services int) *testCluster {
	c := newCluster(nodes)
	c.set("l2Advertisements", "all", "{metadata: {name: all, namespace: lb}}")
	for i := range services {
		name, node := fmt.Sprint("web", i+1), fmt.Sprint("node", i%nodes+1)
		c.service(name, nthIP(i), node)
		c.owner(name, node)
	}
	return c
}

// bgpCluster is like l2Cluster, but all nodes have a session with the router tor, and all Pods are on node1.
func bgpCluster(nodes, services int) *testCluster {
	c := newCluster(nodes)
	c.set("bgpAdvertisements", "all", "{metadata: {name: all, namespace: lb}}")
	c.set("bgpPeers", "tor", "{metadata: {name: tor, namespace: lb}, spec: {myASN: 1, peerASN: 2, peerAddress: 10.1.1.1}}")
	for i := range nodes {
		c.session(fmt.Sprint("node", i+1), "Established")
	}
	for i := range services {
		c.service(fmt.Sprint("web", i+1), nthIP(i), "node1")
	}
	return c
}

func nthIP(i int) string { return fmt.Sprintf("10.0.%d.%d", i/250, i%250+1) }

// service adds a Service with a Pod on each of the nodes. The IP may be empty.
func (c *testCluster) service(name, ip string, podNodes ...string) {
	family, clusterIP, pod := "IPv4", "10.96.0.1", "10.2.0.%d"
	if strings.Contains(ip, ":") {
		family, clusterIP, pod = "IPv6", "fd96::1", "fd02::%d"
	}
	c.set("services", name, "{metadata: {name: %s, namespace: shop, annotations: {metallb.io/allow-shared-ip: %q}}, "+
		"status: {loadBalancer: {ingress: [{ip: %[2]q}]}}, spec: {type: LoadBalancer, clusterIP: %[3]q, clusterIPs: [%[3]q]}}", name, ip, clusterIP)
	var endpoints []string
	for i, node := range podNodes {
		endpoints = append(endpoints, fmt.Sprintf("{addresses: ['"+pod+"'], nodeName: %q}", i+1, node))
	}
	c.set("endpointSlices", name, "{metadata: {name: %s, namespace: shop, labels: {kubernetes.io/service-name: %[1]s}}, "+
		"addressType: %s, endpoints: [%s]}", name, family, strings.Join(endpoints, ", "))
}

func (c *testCluster) owner(service, node string) {
	c.set("serviceL2Statuses", service, "{metadata: {name: %s, namespace: lb}, "+
		"status: {node: %s, serviceName: %[1]s, serviceNamespace: shop, interfaces: [{name: eth0}]}}", service, node)
}

func (c *testCluster) session(node, state string) {
	c.set("bgpSessions", node, "{metadata: {name: %s, namespace: lb}, status: {node: %[1]s, peer: tor, state: %s}}", node, state)
}

// report sets the status of a node's speaker.
func (c *testCluster) report(node, status string) {
	c.set("configurationStates", node, "{metadata: {name: %s, namespace: lb, "+
		"labels: {metallb.io/component-type: speaker, metallb.io/node-name: %[1]s}}, status: %s}", node, status)
}

func (c *testCluster) view(t *testing.T) *ctl.View {
	t.Helper()
	var dump strings.Builder
	fmt.Fprintf(&dump, "format: %s\nnamespace: lb\ntaken: '2026-03-01T12:00:00Z'\n", cluster.Format)
	for list, objects := range c.lists {
		fmt.Fprintf(&dump, "%s:\n", list)
		for _, name := range slices.Sorted(maps.Keys(objects)) {
			fmt.Fprintf(&dump, "- %s\n", objects[name])
		}
	}
	state, err := cluster.Load(strings.NewReader(dump.String()))
	if err != nil {
		t.Fatal(err)
	}
	return ctl.NewView(state)
}

// screen returns what a tab shows for a query string.
func (c *testCluster) screen(t *testing.T, query string) *screen {
	t.Helper()
	o, err := newOverview(c.view(t), nil, time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	params, err := url.ParseQuery(query)
	if err != nil {
		t.Fatal(err)
	}
	return o.screen(params)
}

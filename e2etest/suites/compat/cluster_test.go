// SPDX-License-Identifier: Apache-2.0

//go:build linux

package compat

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/e2etest/internal/harness"
	"github.com/heraldlb/herald/e2etest/internal/labtest"
	"github.com/heraldlb/herald/e2etest/internal/metallb"
	"github.com/heraldlb/herald/e2etest/internal/repo"
	"github.com/heraldlb/herald/e2etest/lab"
)

// birdConfig takes the router's IP and ASN, and the cluster's ASN. It disables the delay after a session error, because
// MetalLB closes its sessions without a notification whenever a BGPPeer changes.
const birdConfig = `router id %s;
protocol device {}
template bgp nodes {
  local as %d;
  passive;
  direct;
  error wait time 0, 0;
  ipv4 { import all; export none; };
}
protocol bgp node1 from nodes { neighbor 192.168.2.11 as %[3]d; }
protocol bgp node2 from nodes { neighbor 192.168.2.12 as %[3]d; }
protocol bgp node3 from nodes { neighbor 192.168.2.13 as %[3]d; }
`

// cluster is a lab that runs one of the two load balancers.
type cluster struct {
	*lab.Lab
	*harness.Cluster

	arp *harness.ARPScanner
}

// startCluster starts a lab with the routers, the Pods, and the marker's pool and L2Advertisement.
func startCluster(t *testing.T, o lab.Options) *cluster {
	for _, name := range routers {
		config := fmt.Sprintf(birdConfig, routerIPs[name], routerASNs[name], clusterASN)
		o.Routers = append(o.Routers, lab.Router{Name: name, Daemon: "bird", Config: config})
	}
	l := labtest.Up(t, o)
	labtest.SaveLogsOnFailure(t, l, repo.Path("bin/test/compat", o.Name))
	if err := metallb.RouteWebhook(t.Context(), l); err != nil {
		t.Fatal(err)
	}
	c := &cluster{Lab: l, Cluster: labtest.Connect(t, l)}
	var err error
	if c.arp, err = c.NewARPScanner(t.Context(), t.Errorf); err != nil {
		t.Fatal(err)
	}

	// MetalLB's webhook can start after its Pod is ready.
	labtest.Eventually(t, func() (bool, string) {
		err := c.send(t.Context(), edit{object: newPool(markerName)})
		return err == nil, fmt.Sprint(err)
	})
	fixtures := []object{{kind: l2Kind, name: markerName, spec: fields{"ipAddressPools": []string{markerName}}}}
	for _, node := range nodes {
		fixtures = append(fixtures, newPod(appOnNode[node], node))
	}
	for _, fixture := range fixtures {
		if err := c.send(t.Context(), edit{object: fixture}); err != nil {
			t.Fatal(err)
		}
	}
	labtest.Run(t, l, "cp", "kubectl", "wait", "pods", "--all", "--for=condition=Ready", "--timeout=2m")
	return c
}

// send submits an edit to the API server.
func (c *cluster) send(ctx context.Context, e edit) error {
	o := e.object
	version, err := schema.ParseGroupVersion(o.kind.apiVersion)
	if err != nil {
		return err
	}
	client := c.Dynamic.Resource(version.WithResource(o.kind.resource)).Namespace(o.kind.namespace)
	if e.deleted {
		return client.Delete(ctx, o.name, metav1.DeleteOptions{})
	}
	_, err = client.Patch(ctx, o.name, types.ApplyPatchType, o.manifest(), metav1.PatchOptions{FieldManager: "compat"})
	return err
}

// state is the externally visible behavior of a load balancer.
type state struct {
	// IPs holds the IPs of each Service.
	IPs map[string][]string
	// Routes holds the BGP attributes of each route.
	Routes map[route]string
	// ARPReplies counts the nodes that answer for each IP. Which node answers is a documented difference ("L2 mode").
	ARPReplies map[netip.Addr]int
}

// route is a prefix that a router has received from a node.
type route struct {
	Router, Node string
	Prefix       netip.Prefix
}

// observe returns the current state, without the marker. It returns an error if the marker is not yet visible.
func (c *cluster) observe(ctx context.Context, m marker, objects map[string]object) (s state, err error) {
	if s.ARPReplies, err = c.arpReplies(ctx, m); err != nil {
		return state{}, err
	}
	if s.IPs, err = c.ServiceIPs(ctx, metav1.NamespaceDefault); err != nil {
		return state{}, err
	}
	if s.Routes, err = c.routes(ctx); err != nil {
		return state{}, err
	}
	if err := m.check(s, objects); err != nil {
		return state{}, fmt.Errorf("%s has not caught up: %w", c.Name(), err)
	}
	delete(s.IPs, markerName)
	delete(s.ARPReplies, m.ip())
	maps.DeleteFunc(s.Routes, func(r route, _ string) bool { return r.Prefix.Contains(m.ip()) })
	return s, nil
}

// arpReplies scans unassigned IPs too, in case a node still answers for one.
func (c *cluster) arpReplies(ctx context.Context, m marker) (map[netip.Addr]int, error) {
	ips := []netip.Addr{m.ip()}
	for _, pool := range pools {
		for _, service := range services {
			ips = append(ips, serviceIP(pool, service))
		}
	}
	replies, err := c.arp.Scan(ctx, ips)
	if err != nil {
		return nil, err
	}
	counts := map[netip.Addr]int{}
	for ip, macs := range replies {
		counts[ip] = len(macs)
	}
	return counts, nil
}

// birdRoute matches a route in the output of "show route all". It captures the prefix, which only the first of its
// routes has, the node, and the indented lines with the attributes.
var birdRoute = regexp.MustCompile(`(?m)^(\S*) +\w+ \[(node\d) .*\n((?:\t.*\n)+)`)

var birdAttribute = regexp.MustCompile(`(?i)\bBGP[._].*`)

func (c *cluster) routes(ctx context.Context) (map[route]string, error) {
	routes := map[route]string{}
	for _, router := range routers {
		socket := filepath.Join(lab.RouterDir, router, "bird.ctl")
		out, err := c.Exec(ctx, router, "birdc", "-s", socket, "show route all")
		if err != nil {
			return nil, err
		}
		r := route{Router: router}
		for _, match := range birdRoute.FindAllStringSubmatch(string(out), -1) {
			if prefix := match[1]; prefix != "" {
				r.Prefix = netip.MustParsePrefix(prefix)
			}
			r.Node = match[2]
			attributes := birdAttribute.FindAllString(match[3], -1)
			routes[r] = strings.Join(attributes, "; ")
		}
	}
	return routes, nil
}

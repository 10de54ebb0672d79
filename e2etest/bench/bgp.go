// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/internal/burst"
	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	bgpRouter  = "tor"
	bgpSingles = 200
	bgpBurst   = 500
	bgpRoutes  = "198.18.0.0/16"
	// routeLimit is how long a route may take before it counts as never.
	routeLimit = 20 * time.Second
)

const bgpRouterConfig = `router bgp 64600
 bgp router-id 192.168.2.200
 no bgp ebgp-requires-policy
 neighbor 192.168.2.11 remote-as 64512
 neighbor 192.168.2.11 bfd 3 100 100
 neighbor 192.168.2.12 remote-as 64512
 neighbor 192.168.2.12 bfd 3 100 100
`

// bgpManifests: both nodes announce everything.
const bgpManifests = `
apiVersion: metallb.io/v1beta1
kind: BFDProfile
metadata: {name: fast, namespace: $namespace}
spec: {transmitInterval: 100, receiveInterval: 100, detectMultiplier: 3}
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: {name: tor, namespace: $namespace}
spec: {myASN: 64512, peerASN: 64600, peerAddress: 192.168.2.200, bfdProfile: fast}
---
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata: {name: load, namespace: $namespace}
`

// routed is a lab with a router, and what the router's kernel says of its routes.
type routed struct {
	*cluster
	routes  *probe.Routes
	address netip.Addr // of the Service that the client connects to
}

// bgp measures what routers see, with FRR.
func bgp(ctx context.Context, c *cluster) ([]Result, error) {
	r := &routed{cluster: c}
	if err := r.prepare(ctx); err != nil {
		return nil, err
	}
	return c.measureAll(ctx, []measurement{
		{c.wantsAny("bgp_dead_node_p50_ms", "bgp_dead_node_max_ms"), r.deadNode},
		{c.wantsAny("bgp_announce_p50_ms", "bgp_announce_p99_ms"), r.announce},
		{c.wantsAny("bgp_burst_ratio_500"), r.burst500},
		{c.wantsAny("bgp_drain_failed_connections"), r.drain},
		{c.wantsAny("bgp_upgrade_failed_connections"), r.upgrade},
		{c.wantsAny("bgp_session_resets_under_churn"), r.resets},
	})
}

// viaRouter sends the client's packets for bgpRoutes through the router.
func (c *cluster) viaRouter(ctx context.Context) error {
	_, err := c.Exec(
		ctx,
		"client1",
		"sh",
		"-ec",
		"sysctl -q -w net.ipv4.conf.all.accept_redirects=0 net.ipv4.conf.eth0.accept_redirects=0; "+
			"ip route add "+bgpRoutes+" via 192.168.2.200",
	)
	return err
}

// watchRoutes follows the routes in the router's kernel.
func (c *cluster) watchRoutes(ctx context.Context) (*probe.Routes, error) {
	cmd, err := c.Command(ctx, bgpRouter, "ip", "-o", "monitor", "route")
	if err != nil {
		return nil, err
	}
	return probe.WatchRoutes(cmd)
}

func (r *routed) prepare(ctx context.Context) (err error) {
	if err := r.viaRouter(ctx); err != nil {
		return err
	}
	if r.routes, err = r.watchRoutes(ctx); err != nil {
		return err
	}
	// The Pods are on node1, so that they outlive node2, which is isolated and drained.
	if err := r.serve(ctx, pool(bgpRoutes), bgpManifests, servers("node1", 2)); err != nil {
		return err
	}
	if r.address, err = r.web(ctx); err != nil {
		return err
	}
	return r.both(ctx)
}

// both waits until the router sends the Service's traffic to both nodes.
func (r *routed) both(ctx context.Context) error {
	_, err := r.routes.Await(ctx, readyLimit, r.address, func(route string) bool {
		return strings.Contains(route, "192.168.2.11 ") && strings.Contains(route, "192.168.2.12 ")
	})
	return err
}

// withoutNode2 waits until the router sends the Service's traffic to node1 only, and returns since when it does.
func (r *routed) withoutNode2(ctx context.Context) (time.Time, error) {
	return r.routes.Await(ctx, routeLimit, r.address,
		func(route string) bool { return route != "" && !strings.Contains(route, "192.168.2.12 ") })
}

// arrival waits until the router has a route to a Service, and returns since when it has.
func (r *routed) arrival(ctx context.Context, s burst.Created) (time.Time, error) {
	return r.routes.Await(ctx, routeLimit, s.Addr, func(route string) bool { return route != "" })
}

// show reads the router's answer to "show WHAT json" into v.
func (c *cluster) show(ctx context.Context, what string, v any) error {
	out, err := c.Exec(ctx, bgpRouter, "vtysh", "-N", bgpRouter, "-c", "show "+what+" json")
	if err != nil {
		return err
	}
	if err := json.Unmarshal(out, v); err != nil {
		return fmt.Errorf("read the router's %s: %w", what, err)
	}
	return nil
}

// routerSession is what the router says of its session with a node.
type routerSession struct {
	Established      int    `json:"connectionsEstablished"`
	Dropped          int    `json:"connectionsDropped"`
	LastReset        string `json:"lastResetDueTo"`
	LastNotification string `json:"lastNotificationReason"`
	Families         map[string]struct {
		Accepted int `json:"acceptedPrefixCounter"`
	} `json:"addressFamilyInfo"`
}

// sessions returns the router's sessions by the addresses of the nodes.
func (c *cluster) sessions(ctx context.Context) (all map[string]routerSession, err error) {
	err = c.show(ctx, "bgp neighbors", &all)
	return all, err
}

// bfdUp says whether the router's BFD sessions with all nodes are up.
func (r *routed) bfdUp(ctx context.Context) error {
	var peers []struct{ Peer, Status string }
	if err := r.show(ctx, "bfd peers", &peers); err != nil {
		return err
	}
	if len(peers) < 2 {
		return fmt.Errorf("the router has %d BFD sessions", len(peers))
	}
	for _, p := range peers {
		if p.Status != "up" {
			return fmt.Errorf("the router's BFD session with %s is %s", p.Peer, p.Status)
		}
	}
	return nil
}

// deadNode cuts the cable of node2 and waits until the router's kernel sends nothing there any more.
func (r *routed) deadNode(ctx context.Context) ([]Result, error) {
	var all []float64
	for i := range r.Cuts {
		if err := r.both(ctx); err != nil {
			return nil, fmt.Errorf("before run %d: %w", i+1, err)
		}
		if err := await(ctx, r.bfdUp); err != nil { // it comes after BGP
			return nil, fmt.Errorf("before run %d: %w", i+1, err)
		}
		begun := time.Now()
		if err := r.Act(ctx, lab.Cut, "node2"); err != nil {
			return nil, err
		}
		at, err := r.withoutNode2(ctx)
		if err != nil {
			return nil, fmt.Errorf("run %d: %w", i+1, err)
		}
		all = append(all, milliseconds(at.Sub(begun)))
		r.say("cut the cable %d: the router has dropped the node after %.0f ms", i+1, all[i])
		if err := r.Act(ctx, lab.Plug, "node2"); err != nil {
			return nil, err
		}
	}
	return []Result{
		{"bgp_dead_node_p50_ms", probe.Percentile(all, 50), "ms"},
		{"bgp_dead_node_max_ms", slices.Max(all), "ms"},
	}, r.both(ctx)
}

// announce gives Services an endpoint, one by one: the time from the API server's answer until the route is in the
// kernel of the router.
func (r *routed) announce(ctx context.Context) ([]Result, error) {
	ctx, cancel := context.WithTimeout(ctx, manyLimit)
	defer cancel()
	all, err := burst.Plan{N: bgpSingles, Namespace: "default", Prefix: "single"}.Run(ctx, r.kube)
	if err != nil {
		return nil, err
	}
	var times []float64
	for _, s := range all {
		if err := wait.Sleep(ctx, 50*time.Millisecond); err != nil {
			return nil, err
		}
		if err := r.endpoint(ctx, s.Name); err != nil {
			return nil, err
		}
		answered := time.Now()
		at, err := r.arrival(ctx, s)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.Name, err)
		}
		times = append(times, milliseconds(max(0, at.Sub(answered))))
	}
	r.say("announced %d Services: p50 %.0f ms, p99 %.0f ms", len(times), probe.Percentile(times, 50),
		probe.Percentile(times, 99))
	return []Result{
		{"bgp_announce_p50_ms", probe.Percentile(times, 50), "ms"},
		{"bgp_announce_p99_ms", probe.Percentile(times, 99), "ms"},
	}, nil
}

// endpoint adds an endpoint that serves, as the controller of EndpointSlices would, but without its queue.
func (c *cluster) endpoint(ctx context.Context, service string) error {
	ready := true
	node := "node1"
	port := int32(80)
	_, err := c.kube.DiscoveryV1().EndpointSlices("default").Create(ctx, &discoveryv1.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Name: service, Labels: map[string]string{discoveryv1.LabelServiceName: service}},
		AddressType: discoveryv1.AddressTypeIPv4,
		Endpoints: []discoveryv1.Endpoint{
			{
				Addresses:  []string{"10.244.1.250"},
				NodeName:   &node,
				Conditions: discoveryv1.EndpointConditions{Ready: &ready},
			},
		},
		Ports: []discoveryv1.EndpointPort{{Port: &port}},
	}, metav1.CreateOptions{})
	return err
}

// burst500 creates Services with endpoints; the ratio is the time until the last route is at the router, divided by the
// time until the last of them is created.
func (r *routed) burst500(ctx context.Context) ([]Result, error) {
	ctx, cancel := context.WithTimeout(ctx, manyLimit)
	defer cancel()
	all, err := burst.Plan{N: bgpBurst, Namespace: "default", Prefix: "many", Also: r.endpoint}.Run(ctx, r.kube)
	if err != nil {
		return nil, err
	}
	begun, created, _ := burst.Took(all)
	var full time.Duration
	for _, s := range all {
		at, err := r.arrival(ctx, s)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.Name, err)
		}
		full = max(full, at.Sub(begun))
	}
	r.say("%d Services with endpoints created in %.1f s, all routes at the router after %.1f s", bgpBurst,
		created.Seconds(), full.Seconds())
	return []Result{{"bgp_burst_ratio_500", full.Seconds() / created.Seconds(), "ratio"}}, nil
}

// failed counts the connections through the router that fail from before work is done until both nodes are used again.
func (r *routed) failed(ctx context.Context, name string, work func(context.Context) error) ([]Result, error) {
	if err := r.both(ctx); err != nil {
		return nil, err
	}
	return r.failedConnections(ctx, name, r.address, func(*probe.Session) error {
		if err := work(ctx); err != nil {
			return err
		}
		return r.both(ctx)
	})
}

// drain evicts everything from one of the nodes, and takes it out of the routes, as somebody does who is about to
// repair it.
func (r *routed) drain(ctx context.Context) ([]Result, error) {
	return r.failed(ctx, "bgp_drain_failed_connections", func(ctx context.Context) error {
		if err := r.kubectl(ctx, drain("node2"), "label node node2 "+excluded+"="); err != nil {
			return err
		}
		_, err := r.withoutNode2(ctx)
		return errors.Join(err, r.kubectl(ctx, "uncordon node2", "label node node2 "+excluded+"-"))
	})
}

// upgrade replaces all speakers, one after the other.
func (r *routed) upgrade(ctx context.Context) ([]Result, error) {
	return r.failed(ctx, "bgp_upgrade_failed_connections", r.rollOut)
}

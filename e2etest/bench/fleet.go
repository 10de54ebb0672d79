// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/bench/report"
	"github.com/heraldlb/herald/e2etest/internal/burst"
	"github.com/heraldlb/herald/e2etest/internal/harness"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	fleetSpeakers = 3
	// localService is the fleet's only Service with externalTrafficPolicy: Local.
	localService = "local"
	// sampledVIPs is how many VIPs a client asks for. Asking for thousands would itself overload the speakers.
	sampledVIPs = 100
	// fleetTimeout limits the wait for thousands of announcements, or for their status updates.
	fleetTimeout = 20 * time.Minute
)

// A fleet is three hollow nodes with a growing number of Services. It outlives a benchmark, because creating the
// Services takes longer than measuring them.
type fleet struct {
	*cluster

	nodes   []hollowNode
	scanner *harness.ARPScanner
	// mode is empty until the first advertisement has been applied.
	mode report.Mode
	// vips are those of all Services except localService, oldest first.
	vips     []netip.Addr
	localVIP netip.Addr
	// localNodes are the nodes with a Pod of localService, and lastPodIP is the IP of its newest Pod.
	localNodes []hollowNode
	lastPodIP  netip.Addr
	// labels counts the calls of labelNode.
	labels int
	// poolExtended is true while the pool contains extraRange. formerPoolSize is its size before the last edit.
	poolExtended   bool
	formerPoolSize int64
}

func fleetLab() lab.Options {
	o := hollowLab()
	o.Routers = []lab.Router{router(hollowRouter, "10.60.1.0/24")}
	return o
}

// fleetBenchmarks returns the steps of growth and overload, in an order in which the fleet never has to shrink. BGP
// comes first at each size, because the following steps all need L2.
func fleetBenchmarks() []benchmark {
	var steps []benchmark
	for _, s := range report.GrowthScales() {
		steps = append(steps, fleetBenchmark("growth", s, (*fleet).measureGrowth))
	}
	for _, s := range report.SizingScales() {
		if !slices.Contains(report.GrowthScales(), s) {
			steps = append(steps, fleetBenchmark("growth", s, (*fleet).measureGrowth))
		}
	}
	for _, s := range report.OverloadScales() {
		steps = append(steps, fleetBenchmark("overload", s, (*fleet).measureOverload))
	}
	slices.SortStableFunc(steps, func(a, b benchmark) int {
		return cmp.Or(cmp.Compare(a.scale.Services, b.scale.Services), cmp.Compare(a.scale.Mode, b.scale.Mode))
	})
	return steps
}

// fleetBenchmark returns a benchmark that brings the cluster's fleet to a scale, and then measures it.
func fleetBenchmark(name string, s report.Scale, measure func(*fleet, context.Context, report.Scale) error) benchmark {
	run := func(ctx context.Context, c *cluster) error {
		if c.fleet == nil {
			if err := c.startFleet(ctx); err != nil {
				return err
			}
		}
		if err := c.fleet.scaleTo(ctx, s); err != nil {
			return err
		}
		return measure(c.fleet, ctx, s)
	}
	return benchmark{name: name, scale: s, run: run}
}

// startFleet sets c.fleet. Its speakers run until the cluster stops.
func (c *cluster) startFleet(ctx context.Context) (err error) {
	if err := c.configure(ctx, pool(largeRange)); err != nil {
		return err
	}
	if err := c.stopDataPlane(ctx); err != nil {
		return err
	}
	f := &fleet{cluster: c, lastPodIP: netip.MustParseAddr("10.244.128.0")}
	if f.nodes, err = c.addHollowNodes(c.lifetime, fleetSpeakers); err != nil {
		return err
	}
	if f.scanner, err = c.NewARPScanner(c.lifetime, c.logf); err != nil {
		return err
	}
	if err := startSpeakers(ctx, f.nodes); err != nil {
		return err
	}
	if err := f.createLocalService(ctx); err != nil {
		return err
	}
	c.fleet = f
	return nil
}

func (f *fleet) createLocalService(ctx context.Context) error {
	services := f.Kube.CoreV1().Services(metav1.NamespaceDefault)
	service := burst.LoadBalancer(localService, "")
	service.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	service, err := services.Create(ctx, service, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("create Service %s: %w", localService, err)
	}
	if err := f.answerHealthChecks(service.Spec.HealthCheckNodePort); err != nil {
		return err
	}
	if err := f.createFakeEndpoint(ctx, localService); err != nil {
		return err
	}
	return await(ctx, func(ctx context.Context) error {
		current, err := services.Get(ctx, localService, metav1.GetOptions{})
		if err != nil {
			return err
		}
		ingress := current.Status.LoadBalancer.Ingress
		if len(ingress) == 0 {
			return fmt.Errorf("no IP is assigned to Service %s", localService)
		}
		f.localVIP, err = netip.ParseAddr(ingress[0].IP)
		return err
	})
}

// answerHealthChecks stands in for kube-proxy at a health check node port, until the cluster stops. Without an answer,
// a speaker would poll the port for a second whenever it gets a Pod.
func (f *fleet) answerHealthChecks(port int32) error {
	healthy := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) })
	server := &http.Server{Handler: healthy, ReadHeaderTimeout: time.Second}
	context.AfterFunc(f.lifetime, func() { _ = server.Close() })
	for _, n := range f.nodes {
		listener, err := f.Listen(f.lifetime, n.name, fmt.Sprintf("%s:%d", n.ip, port))
		if err != nil {
			return err
		}
		go func() { _ = server.Serve(listener) }()
	}
	return nil
}

// scaleTo switches the mode and adds Services as needed, and returns when the fleet is at rest.
func (f *fleet) scaleTo(ctx context.Context, s report.Scale) error {
	want := s.Services / f.opts.Size.ServiceDivisor
	f.logf("scaling to %d Services in %s mode", want, s.Mode)
	if err := f.switchMode(ctx, s.Mode); err != nil {
		return err
	}
	if err := f.runPodsOn(ctx, f.nodes[:1]); err != nil {
		return err
	}
	// This also shows that the speakers are ready. Otherwise, each new Service would first be reported as unannounced.
	if err := f.awaitLocalService(ctx); err != nil {
		return err
	}
	if missing := want - len(f.vips); missing > 0 {
		if err := f.addServices(ctx, missing); err != nil {
			return err
		}
	}
	return f.awaitRest(ctx)
}

// advertisements returns the manifests that enable a mode.
func advertisements(mode report.Mode) []string {
	if mode == report.BGP {
		return []string{bgpAdvertisement(""), bgpPeer(hollowRouter)}
	}
	return []string{l2Advertisement("")}
}

// switchMode enables the new mode before it disables the old one. A gap would cause status updates for all Services.
func (f *fleet) switchMode(ctx context.Context, mode report.Mode) error {
	previous := f.mode
	if mode == previous {
		return nil
	}
	if err := f.configure(ctx, advertisements(mode)...); err != nil {
		return err
	}
	f.mode = mode
	if previous == "" {
		return nil
	}
	if err := f.awaitAnnounced(ctx, f.nodes, f.sample()...); err != nil {
		return err
	}
	obsolete := strings.NewReader(joinManifests(advertisements(previous)))
	_, _, err := f.Kubectl(ctx, obsolete, "delete", "--filename=-")
	return err
}

func (f *fleet) addServices(ctx context.Context, n int) error {
	vips, err := f.createServices(ctx, burst.Plan{N: n, Also: f.createFakeEndpoint})
	f.vips = append(f.vips, vips...)
	return err
}

// runPodsOn replaces the Pods of localService with a new one on each of the nodes. The Pods exist only as endpoints.
func (f *fleet) runPodsOn(ctx context.Context, nodes []hollowNode) error {
	var endpoints []discoveryv1.Endpoint
	for _, n := range nodes {
		f.lastPodIP = f.lastPodIP.Next()
		endpoints = append(endpoints, readyEndpoint(f.lastPodIP.String(), n.name))
	}
	f.localNodes = nodes
	slice := endpointSlice(localService, endpoints...)
	_, err := f.Kube.DiscoveryV1().EndpointSlices(metav1.NamespaceDefault).Update(ctx, slice, metav1.UpdateOptions{})
	return err
}

// sample returns up to sampledVIPs VIPs, spread evenly from the newest to the oldest.
func (f *fleet) sample() []netip.Addr {
	vips := make([]netip.Addr, min(sampledVIPs, len(f.vips)))
	newest := len(f.vips) - 1
	for i := range vips {
		vips[i] = f.vips[newest-i*len(f.vips)/len(vips)]
	}
	return vips
}

// awaitRest waits until the VIPs are announced, and the status updates have ended.
func (f *fleet) awaitRest(ctx context.Context) error {
	f.logf("waiting for the announcements and status updates of %d Services", len(f.vips))
	if err := f.awaitAnnounced(ctx, f.nodes, f.sample()...); err != nil {
		return err
	}
	if err := f.awaitNoWrites(ctx, settleTime, fleetTimeout); err != nil {
		return err
	}
	f.logf("the cluster is at rest")
	return f.checkSpeakers(len(f.nodes))
}

func (f *fleet) awaitLocalService(ctx context.Context) error {
	return f.awaitAnnounced(ctx, f.localNodes, f.localVIP)
}

// awaitAnnounced waits until each VIP is announced by one of the nodes in L2 mode, or by all of them in BGP mode. It
// also requires that no other node announces it.
func (f *fleet) awaitAnnounced(ctx context.Context, nodes []hollowNode, vips ...netip.Addr) error {
	check := f.checkOwners
	if f.mode == report.BGP {
		check = f.checkRoutes
	}
	return wait.Within(ctx, fleetTimeout, scanPause, func(ctx context.Context) error {
		return check(ctx, nodeIPs(nodes), vips)
	})
}

func (f *fleet) checkOwners(ctx context.Context, nodes, vips []netip.Addr) error {
	// The replies for the nodes' own IPs reveal their MAC addresses.
	replies, err := f.scanner.Scan(ctx, slices.Concat(nodes, vips))
	if err != nil {
		return err
	}
	found := soleOwners(replies)
	for _, vip := range vips {
		owner, owned := found[vip]
		isOwner := func(node netip.Addr) bool { return found[node] == owner }
		if !owned || !slices.ContainsFunc(nodes, isOwner) {
			return fmt.Errorf("%s is answered by %v, want one of the nodes %s", vip, replies[vip], nodes)
		}
	}
	return nil
}

func (f *fleet) checkRoutes(ctx context.Context, nodes, vips []netip.Addr) error {
	for _, vip := range vips {
		hops, err := f.nextHops(ctx, vip)
		if err != nil {
			return err
		}
		if !slices.Equal(hops, nodes) {
			return fmt.Errorf("the route to %s has the next hops %s, want %s", vip, hops, nodes)
		}
	}
	return nil
}

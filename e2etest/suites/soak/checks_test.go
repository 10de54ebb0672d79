// SPDX-License-Identifier: Apache-2.0

//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/internal/checker"
	"github.com/heraldlb/herald/e2etest/internal/harness"
	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

const (
	poolAnnotation    = "metallb.io/address-pool"
	connectionsPerVIP = 3
)

// The IPs of the pools in testdata/cluster.yaml.
var (
	lanIPs  = expand("192.168.2.128/29", "fd00:2::1:0/125")
	poolIPs = slices.Concat(lanIPs, expand("198.18.0.0/29", "2001:db8:ff::/125"))
)

func expand(cidrs ...string) []netip.Addr {
	var ips []netip.Addr
	for _, cidr := range cidrs {
		prefix := netip.MustParsePrefix(cidr)
		for ip := prefix.Addr(); prefix.Contains(ip); ip = ip.Next() {
			ips = append(ips, ip)
		}
	}
	return ips
}

// vip describes how an IP must be announced. The zero value stands for an unassigned IP.
type vip struct {
	// candidates are the nodes that may own the IP in L2 mode.
	candidates []string
	// nextHops are the nodes that must advertise it over BGP, in sorted order.
	nextHops []string
}

// checkConverged returns the first difference from a healthy cluster.
func (s *soak) checkConverged(ctx context.Context) error {
	if err := s.checkPods(ctx); err != nil {
		return err
	}
	vips, err := s.expectedVIPs(ctx)
	if err != nil {
		return err
	}
	if err := s.checkRoutes(vips); err != nil {
		return err
	}
	if err := s.checkOwners(ctx, vips); err != nil {
		return err
	}
	if err := s.checkStatus(ctx); err != nil {
		return err
	}
	return s.checkTraffic(vips)
}

// checkPods requires that all Pods are ready, and that no DaemonSet is between two steps of a rollout.
func (s *soak) checkPods(ctx context.Context) error {
	pods, err := s.cluster.Kube.CoreV1().Pods(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, pod := range pods.Items {
		if !harness.PodReady(pod) {
			return fmt.Errorf("the %s Pod on %s is not ready", pod.Name, pod.Spec.NodeName)
		}
	}
	sets, err := s.cluster.Kube.AppsV1().DaemonSets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, set := range sets.Items {
		if set.Status.ObservedGeneration != set.Generation || int(set.Status.UpdatedNumberScheduled) != len(nodes) {
			return fmt.Errorf("the %s DaemonSet is still rolling out", set.Name)
		}
	}
	return nil
}

// expectedVIPs derives the expected announcements from the Services and their Pods.
func (s *soak) expectedVIPs(ctx context.Context) (map[netip.Addr]vip, error) {
	loadBalancers := metav1.ListOptions{FieldSelector: "spec.type=LoadBalancer"}
	services, err := s.cluster.Kube.CoreV1().Services(metav1.NamespaceDefault).List(ctx, loadBalancers)
	if err != nil {
		return nil, err
	}
	vips := map[netip.Addr]vip{}
	for _, service := range services.Items {
		ips, err := s.unchangedIPs(service)
		if err != nil {
			return nil, err
		}
		v, err := s.expectedVIP(ctx, service)
		if err != nil {
			return nil, err
		}
		for _, ip := range ips {
			if _, taken := vips[ip]; taken {
				return nil, fmt.Errorf("%s is assigned to both %s and another Service", ip, service.Name)
			}
			vips[ip] = v
		}
	}
	return vips, nil
}

func (s *soak) expectedVIP(ctx context.Context, service corev1.Service) (vip, error) {
	// A node is eligible if it has a ready Pod. The Services with the Cluster policy have one on every node.
	pods, err := s.cluster.ReadyPods(ctx, service.Namespace, "app="+service.Spec.Selector["app"])
	if err != nil {
		return vip{}, err
	}
	var eligible []string
	for _, pod := range pods {
		eligible = append(eligible, pod.Spec.NodeName)
	}
	slices.Sort(eligible)
	switch service.Annotations[poolAnnotation] {
	case "l2":
		return vip{candidates: eligible}, nil
	case "bgp":
		return vip{nextHops: eligible}, nil
	default:
		return vip{candidates: eligible, nextHops: eligible}, nil
	}
}

// unchangedIPs returns a Service's IPs. If they have changed, it ends the test, even though they might change back.
func (s *soak) unchangedIPs(service corev1.Service) ([]netip.Addr, error) {
	var ips []netip.Addr
	for _, ingress := range service.Status.LoadBalancer.Ingress {
		ips = append(ips, netip.MustParseAddr(ingress.IP))
	}
	if first, seen := s.firstIPs[service.UID]; seen && !slices.Equal(first, ips) {
		s.must(fmt.Errorf("the IPs of Service %s changed from %v to %v", service.Name, first, ips))
	}
	if len(ips) != len(service.Spec.IPFamilies) {
		return nil, fmt.Errorf("the IPs of Service %s are %v, want one per family", service.Name, ips)
	}
	s.firstIPs[service.UID] = ips
	return ips, nil
}

// checkRoutes compares the next hops in the router's kernel with the expected ones.
func (s *soak) checkRoutes(vips map[netip.Addr]vip) error {
	var routes []netlink.Route
	err := s.lab.Do(router, func() (err error) {
		fromBIRD := &netlink.Route{Protocol: unix.RTPROT_BIRD}
		routes, err = netlink.RouteListFiltered(netlink.FAMILY_ALL, fromBIRD, netlink.RT_FILTER_PROTOCOL)
		return err
	})
	if err != nil {
		return err
	}
	nextHops := map[netip.Addr][]string{}
	for _, route := range routes {
		ip := netip.MustParseAddr(route.Dst.IP.String())
		if route.Gw != nil {
			nextHops[ip] = append(nextHops[ip], s.nodeName(route.Gw.String()))
		}
		for _, hop := range route.MultiPath {
			nextHops[ip] = append(nextHops[ip], s.nodeName(hop.Gw.String()))
		}
	}
	for _, ip := range poolIPs {
		slices.Sort(nextHops[ip])
		if !slices.Equal(nextHops[ip], vips[ip].nextHops) {
			return fmt.Errorf("%s is routed via %v, want %v", ip, nextHops[ip], vips[ip].nextHops)
		}
	}
	return nil
}

// checkOwners requires that one eligible node answers ARP or NDP for each L2 VIP, and none for an unassigned IP.
func (s *soak) checkOwners(ctx context.Context, vips map[netip.Addr]vip) error {
	owners, err := s.watchOwners(ctx, func(ctx context.Context) error { return wait.Sleep(ctx, 2*time.Second) })
	if err != nil {
		return err
	}
	for _, ip := range lanIPs {
		got := owners[ip]
		v, assigned := vips[ip]
		switch {
		case !assigned && len(got) > 0:
			return fmt.Errorf("%s is unassigned, but owned by %v", ip, got)
		case assigned && (len(got) != 1 || !slices.Contains(v.candidates, got[0])):
			return fmt.Errorf("%s is owned by %v, want exactly one of %v", ip, got, v.candidates)
		}
	}
	return nil
}

// watchOwners probes lanIPs from the switch while fn runs. It returns the hosts that answered for each IP, in order.
func (s *soak) watchOwners(ctx context.Context, fn func(context.Context) error) (map[netip.Addr][]string, error) {
	var watcher *checker.Watcher
	err := s.lab.Do("lan", func() (err error) {
		watcher, err = checker.Listen(checker.Config{
			Interface: "lan",
			Watch:     func(ip netip.Addr) bool { return slices.Contains(lanIPs, ip) },
			Probe:     lanIPs,
			SourceIP:  netip.MustParseAddr("192.168.2.2"),
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(ctx)
	var group errgroup.Group
	group.Go(func() error { return watcher.Run(ctx) })
	err = fn(ctx)
	stop()
	if err := errors.Join(err, group.Wait()); err != nil {
		return nil, err
	}
	owners := map[netip.Addr][]string{}
	for _, ip := range lanIPs {
		macs, err := watcher.Owners(ip)
		if err != nil {
			return nil, err
		}
		for _, mac := range macs {
			owners[ip] = append(owners[ip], s.nodeName(mac.String()))
		}
	}
	return owners, nil
}

// nodeName returns the node with a MAC or IP address, or the address itself if there is no such node.
func (s *soak) nodeName(address string) string {
	for _, node := range s.cluster.Topology.Nodes {
		if address == node.MAC || address == node.IPs[0].String() || address == node.IPs[1].String() {
			return node.Name
		}
	}
	return address
}

// checkStatus requires that heraldctl reports neither problems nor warnings.
func (s *soak) checkStatus(ctx context.Context) error {
	out, err := s.lab.Exec(ctx, "cp", "heraldctl", "status")
	if err != nil || !strings.Contains(string(out), "all is well") {
		return errors.Join(fmt.Errorf("heraldctl status reports:\n%s", out), err)
	}
	return nil
}

// checkFullPlans requires that all speakers and the leading controller make a full plan. A difference ends the test.
func (s *soak) checkFullPlans(ctx context.Context) error {
	check, err := s.cluster.CheckFullPlans(ctx)
	s.must(err)
	want := map[string]int{"plan": len(nodes), "allocation": 1, "announcements": 1}
	if !maps.Equal(check.Reconcilers, want) {
		return fmt.Errorf("%v; want %v", check, want)
	}
	s.t.Log(check)
	s.totals.checkedProcesses += check.Processes
	return nil
}

// checkTraffic requires that each VIP serves new connections. These replace s.held.
func (s *soak) checkTraffic(vips map[netip.Addr]vip) error {
	for _, connections := range s.held {
		connections.Close()
	}
	s.held = nil
	for ip, v := range vips {
		client := routedClient
		if len(v.candidates) > 0 {
			client = lanClient
		}
		target := netip.AddrPortFrom(ip, 80)
		connections, err := probe.Connect(s.t.Context(), target, connectionsPerVIP, time.Second, s.cluster.From(client))
		if err != nil {
			return fmt.Errorf("%s is unreachable from %s: %w", ip, client, err)
		}
		connections.SetTimeout(30 * time.Second) // the longest node outage, plus TCP's retransmission backoff
		s.held = append(s.held, connections)
	}
	return nil
}

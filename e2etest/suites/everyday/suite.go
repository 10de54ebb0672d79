// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package everyday measures what everyday events cost the clients of a load balancer that runs with its default values.
// It observes only from outside, so it can judge Herald and MetalLB alike.
//
// All events share one lab:
//
//	client1, client2, gateway --+-- switch --+-- node1, node2, node3, each with a Pod of the "web" DaemonSet
//	client3 -- tor (FRR) -------+
package everyday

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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/internal/harness"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	// reactionTime is how long the observation continues after an event, so that a wrong reaction can show.
	reactionTime = 8 * time.Second
	// awaitTimeout limits each wait for a condition.
	awaitTimeout = 90 * time.Second
	pollEvery    = 200 * time.Millisecond
	// stableFor is how long the owners must stay the same before an event begins.
	stableFor = time.Second

	router    = "tor"
	namespace = "metallb-system"
	// routedRange is the range of the pool that is advertised to the router.
	routedRange = "198.18.0.0/28"
)

const routerConfig = `router bgp 64600
 bgp router-id 192.168.2.200
 no bgp ebgp-requires-policy
 neighbor nodes peer-group
 neighbor nodes remote-as 64512
 neighbor nodes passive
 neighbor 192.168.2.11 peer-group nodes
 neighbor 192.168.2.12 peer-group nodes
 neighbor 192.168.2.13 peer-group nodes
`

// objects are in the cluster during all events. The Pods surge and linger, so that their rollout loses no connection.
const objects = `
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  minReadySeconds: 1
  updateStrategy: {rollingUpdate: {maxSurge: 3, maxUnavailable: 0}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 5
      containers: [{name: web, image: example/web, lifecycle: {preStop: {sleep: {seconds: 3}}}}]
---
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: lan, namespace: metallb-system}
spec: {addresses: [192.168.2.140-192.168.2.149, 'fd00:2::1:0/124'], autoAssign: false}
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata: {name: lan, namespace: metallb-system}
spec: {ipAddressPools: [lan]}
---
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: routed, namespace: metallb-system}
spec: {addresses: [198.18.0.0/28], autoAssign: false}
---
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata: {name: routed, namespace: metallb-system}
spec: {ipAddressPools: [routed]}
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: {name: tor, namespace: metallb-system}
spec: {myASN: 64512, peerASN: 64600, peerAddress: 192.168.2.200}
`

// vip is an IP of a Service that serves HTTP on port 80.
type vip string

// The VIPs of the permanent Services, by mode and by externalTrafficPolicy.
const (
	l2Cluster  vip = "192.168.2.140"
	l2Cluster6 vip = "fd00:2::1:1"
	l2Local    vip = "192.168.2.141"
	bgpCluster vip = "198.18.0.1"
	bgpLocal   vip = "198.18.0.2"
)

func l2VIPs() []vip  { return []vip{l2Cluster, l2Cluster6, l2Local} }
func bgpVIPs() []vip { return []vip{bgpCluster, bgpLocal} }
func allVIPs() []vip { return append(l2VIPs(), bgpVIPs()...) }

func nodes() []string { return []string{"node1", "node2", "node3"} }

func (v vip) addr() netip.Addr     { return netip.MustParseAddr(string(v)) }
func (v vip) http() netip.AddrPort { return netip.AddrPortFrom(v.addr(), 80) }
func (v vip) routed() bool         { return netip.MustParsePrefix(routedRange).Contains(v.addr()) }

// client returns the host that connects to the VIP.
func (v vip) client() string {
	if v.routed() {
		return "client3"
	}
	return "client1"
}

// costKinds returns the kinds under which the VIP's established and new connections count.
func (v vip) costKinds() (broken, failed Kind) {
	if v.routed() {
		return brokenBGP, failedBGP
	}
	return brokenL2, failedL2
}

// service returns the manifest of a Service for the web Pods. spec holds further fields.
func service(name, spec string, ips ...vip) string {
	var list []string
	for _, ip := range ips {
		list = append(list, string(ip))
	}
	return fmt.Sprintf(`
apiVersion: v1
kind: Service
metadata: {name: %s, annotations: {metallb.io/loadBalancerIPs: %q}}
spec: {type: LoadBalancer, selector: {app: web}, %s}
`, name, strings.Join(list, ","), spec)
}

// Fields of a Service's spec.
const (
	port80    = "ports: [{name: http, port: 80}]"
	localOnly = "externalTrafficPolicy: Local, "
)

// LabOptions describes the lab that the events need.
func LabOptions() *lab.Options {
	return &lab.Options{
		Nodes:    len(nodes()),
		Clients:  3,
		Families: "dual",
		Routers:  []lab.Router{{Name: router, Daemon: "frr", Config: routerConfig}},
		Behind:   map[string]string{"client3": router},
	}
}

// Suite runs events in one lab, one at a time.
type Suite struct {
	lab     *lab.Lab
	cluster *harness.Cluster
	root    string
	record  Record
	// firstOwner is the node that the load balancer chose for the l2Cluster VIP when it could choose freely.
	firstOwner string
}

// NewSuite creates the Services in a lab that has the LabOptions. root is the absolute path of the source tree.
func NewSuite(ctx context.Context, l *lab.Lab, root string, record Record) (*Suite, error) {
	cluster, err := harness.Connect(ctx, l)
	if err != nil {
		return nil, err
	}
	s := &Suite{lab: l, cluster: cluster, root: root, record: record}
	t := s.newTrial(ctx)
	// The API server calls MetalLB's webhook at a cluster IP.
	t.sh("cp", "ip route replace "+lab.ServiceRange4+" via 192.168.2.11")
	t.apply(objects,
		service("l2-cluster", "ipFamilyPolicy: RequireDualStack, "+port80, l2Cluster, l2Cluster6),
		service("l2-local", localOnly+port80, l2Local),
		service("bgp-cluster", port80, bgpCluster),
		service("bgp-local", localOnly+port80, bgpLocal))
	t.settle()
	s.firstOwner = t.owner()
	return s, t.err
}

// Measure waits until the lab is healthy, runs an event, undoes it, and records its cost.
func (s *Suite) Measure(ctx context.Context, e Event) (Cost, error) {
	if err := s.record.forget(e); err != nil {
		return nil, err
	}
	t := s.newTrial(ctx)
	t.clearConntrack()
	t.settle()
	if t.err != nil {
		return nil, fmt.Errorf("the lab is not healthy before the event: %w", t.err)
	}
	e.run(t)
	t.sleep(reactionTime)
	if err := t.finish(); err != nil {
		return nil, err
	}
	return t.cost, s.record.save(e, t.cost)
}

// clearConntrack deletes the conntrack entries that earlier events have left behind. Such an entry could send a new
// connection with the same source port to a Pod that no longer exists.
func (t *trial) clearConntrack() {
	for _, node := range nodes() {
		t.step(func() error {
			return t.lab.Do(node, func() error {
				_, err4 := netlink.ConntrackDeleteFilters(netlink.ConntrackTable, netlink.FAMILY_V4, toVIPs{})
				_, err6 := netlink.ConntrackDeleteFilters(netlink.ConntrackTable, netlink.FAMILY_V6, toVIPs{})
				return errors.Join(err4, err6)
			})
		})
	}
}

// toVIPs is a filter for the conntrack entries of connections to the permanent VIPs.
type toVIPs struct{}

// MatchConntrackFlow implements netlink.CustomConntrackFilter.
func (toVIPs) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	return slices.Contains(allVIPs(), vip(flow.Forward.DstIP.String()))
}

// settle waits until all Pods are ready, all nodes advertise their routes, and each VIP works and has a stable owner.
func (t *trial) settle() {
	t.await(func() error {
		if err := errors.Join(t.podsReady(namespace), t.podsReady(metav1.NamespaceDefault)); err != nil {
			return err
		}
		paths, err := t.paths()
		if err != nil {
			return err
		}
		if len(paths) != len(bgpVIPs())*len(nodes()) {
			return fmt.Errorf("the router has only the paths %v", paths)
		}
		return t.ownersStable()
	})
	t.awaitResponse(allVIPs()...)
}

func (t *trial) podsReady(namespace string) error {
	pods, err := t.cluster.Kube.CoreV1().Pods(namespace).List(t.ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	if len(pods.Items) < len(nodes()) {
		return fmt.Errorf("the %s namespace has only %d Pods", namespace, len(pods.Items))
	}
	for _, pod := range pods.Items {
		if !harness.PodReady(pod) {
			return fmt.Errorf("the %s Pod is not ready", pod.Name)
		}
	}
	return nil
}

// ownersStable reads the owners twice, and keeps them for the event if they are the same.
func (t *trial) ownersStable() error {
	before, err := t.resolveOwners(l2VIPs()...)
	if err != nil {
		return err
	}
	if err := wait.Sleep(t.ctx, stableFor); err != nil {
		return err
	}
	if t.owners, err = t.resolveOwners(l2VIPs()...); err != nil {
		return err
	}
	if !maps.Equal(before, t.owners) {
		return fmt.Errorf("the owners changed from %v to %v", before, t.owners)
	}
	return nil
}

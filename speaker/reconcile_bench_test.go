// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/testing/fake"
	"github.com/heraldlb/herald/speaker/failover"
)

// benchCluster is a cluster of n Services with an address and an endpoint each, and one node to announce them.
func benchCluster(n int, byBGP bool) snapshot.Objects {
	own := metav1.ObjectMeta{Namespace: worldNamespace, Name: "load"}
	o := snapshot.Objects{
		Namespaces: []*corev1.Namespace{{ObjectMeta: metav1.ObjectMeta{Name: "default"}}},
		Nodes: []*corev1.Node{{ObjectMeta: metav1.ObjectMeta{Name: "node1"}, Status: corev1.NodeStatus{
			Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "10.60.0.11"}},
		}}},
		Pools: []*v1beta1.IPAddressPool{
			{ObjectMeta: own, Spec: v1beta1.IPAddressPoolSpec{Addresses: []string{"10.100.0.0/16"}}},
		},
	}
	if byBGP {
		o.BGPAdvertisements = []*v1beta1.BGPAdvertisement{{ObjectMeta: own}}
		peer := &v1beta2.BGPPeer{ObjectMeta: own}
		peer.Spec.MyASN = 64512
		peer.Spec.PeerASN = 64600
		peer.Spec.PeerAddress = "10.60.0.200"
		o.Peers = []*v1beta2.BGPPeer{peer}
	} else {
		o.L2Advertisements = []*v1beta1.L2Advertisement{{ObjectMeta: own}}
	}
	for i := range n {
		name := fmt.Sprintf("load-%05d", i*7919%n)
		o.Services = append(o.Services, &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: "default", Name: name, UID: types.UID(fmt.Sprint(i)), ResourceVersion: fmt.Sprint(1000 + i),
				CreationTimestamp: metav1.NewTime(time.Unix(1_700_000_000+int64(i/60), 0)),
				Annotations:       map[string]string{api.AnnotationAllocatedFromPool: "load"},
			},
			Spec: corev1.ServiceSpec{
				Type: corev1.ServiceTypeLoadBalancer, ClusterIP: "10.96.0.1", ClusterIPs: []string{"10.96.0.1"},
				Selector: map[string]string{"app": "server"}, IPFamilies: []corev1.IPFamily{corev1.IPv4Protocol},
				IPFamilyPolicy: new(
					corev1.IPFamilyPolicySingleStack,
				), Ports: []corev1.ServicePort{{Protocol: corev1.ProtocolTCP, Port: 80}},
			},
			Status: corev1.ServiceStatus{
				LoadBalancer: corev1.LoadBalancerStatus{
					Ingress: []corev1.LoadBalancerIngress{{IP: fmt.Sprintf("10.100.%d.%d", i/256, i%256)}},
				},
			},
		})
		o.EndpointSlices = append(o.EndpointSlices, &discoveryv1.EndpointSlice{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: "default",
				Name:      name + "-x",
				UID:       types.UID("e" + fmt.Sprint(i)),
				Labels:    map[string]string{discoveryv1.LabelServiceName: name},
			},
			AddressType: discoveryv1.AddressTypeIPv4,
			Endpoints:   []discoveryv1.Endpoint{{Addresses: []string{"10.1.0.1"}, NodeName: new("node1")}},
		})
	}
	return o
}

// benchSpeaker runs the real planner and engine, without drivers or caches.
type benchSpeaker struct {
	*speaker
	objs   snapshot.Objects
	tables snapshot.Tables
}

func newStage(b *testing.B, n int, byBGP bool) *benchSpeaker {
	b.Helper()
	o := Options{Options: snapshot.Options{Namespace: worldNamespace}, NodeName: "node1", BGPStatusLimit: 2000}
	notify := newSignals()
	log := slog.New(slog.DiscardHandler)
	mgr, objects, err := newManager(&rest.Config{Host: "http://api"}, o, log)
	if err != nil {
		b.Fatal(err)
	}
	s, err := newSpeaker(o, mgr, objects, drivers{
		readSysctls:    netlink.ReadSysctls,
		nodePorts:      servingPorts{},
		successorPorts: servingPorts{},
		Drivers: failover.Drivers{
			Responder: &fake.Responder{}, Gossip: (&fake.Network{}).Join("node1"),
			Interfaces: fake.NewInterfaces(fake.Ethernet("eth0", true, "10.60.0.11/16")),
		},
		router: &worldRoutes{
			node:    "node1",
			changed: func() {},
			up:      true,
			since:   time.Now(),
		}, controlPlane: &atomic.Pointer[controlplane.Status]{},
	}, notify, log)
	if err != nil {
		b.Fatal(err)
	}
	ctx, stop := context.WithCancel(b.Context())
	done := make(chan error, 1)
	go func() { done <- s.engine.Run(ctx) }()
	b.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			b.Error(err)
		}
	})
	t := &benchSpeaker{speaker: s, objs: benchCluster(n, byBGP)}
	t.plan()
	t.stepGate()
	return t
}

func (t *benchSpeaker) plan() {
	var lists snapshot.Objects
	lists, t.tables = t.tables.TakeFrom(t.objs)
	t.planner.planFromCluster(lists, t.tables, false)
}

// stepGate passes the newest plan through the gate of a node that has been forwarding all along.
func (t *benchSpeaker) stepGate() {
	gate := t.planner.gate
	gate.step(time.Now(), <-gate.inputs, readiness.Node{HasRules: true})
}

// synced waits until the engine has taken the plan. The engine was idle when it got
// the plan, so it takes the plan before the query.
func (t *benchSpeaker) synced() {
	t.engine.Query(func(*election.Machine) {})
}

// touch replaces one Service, as a watch event does.
func (t *benchSpeaker) touch(i int) {
	fresh := t.objs.Services[i].DeepCopy()
	fresh.Spec.Ports[0].Port++
	t.objs.Services = slices.Clone(t.objs.Services)
	t.objs.Services[i] = fresh
}

// forEachClusterSize runs a benchmark with the sizes and protocols that matter.
func forEachClusterSize(b *testing.B, run func(b *testing.B, t *benchSpeaker)) {
	for _, n := range []int{1_000, 4_000, 10_000} {
		for _, protocol := range []string{announce.ProtocolL2, announce.ProtocolBGP} {
			b.Run(fmt.Sprintf("services=%d/%s", n, protocol), func(b *testing.B) {
				run(b, newStage(b, n, protocol == announce.ProtocolBGP))
			})
		}
	}
}

// BenchmarkPlanReconcile measures a reconcile after one of many Services has changed, until the engine has the plan. It
// excludes cache reads and drivers.
func BenchmarkPlanReconcile(b *testing.B) {
	forEachClusterSize(b, func(b *testing.B, t *benchSpeaker) {
		t.synced()
		i := 0
		b.ReportAllocs()
		for b.Loop() {
			i++
			t.touch(i % len(t.objs.Services))
			t.plan()
			t.stepGate()
			t.synced()
		}
	})
}

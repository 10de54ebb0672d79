// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"fmt"
	"log/slog"
	"maps"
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
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/testing/fake"
	"github.com/heraldlb/herald/speaker/failover"
	"github.com/heraldlb/herald/speaker/routes"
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

// benchSpeaker has the real planner and gate, without caches. Its engine and drivers do not run.
type benchSpeaker struct {
	*speaker
	objs   snapshot.Objects
	tables snapshot.Tables
	events int
}

// idleRouter ignores the routes.
type idleRouter struct{ router }

func (idleRouter) Set(routes.Plan) {}

func newBenchSpeaker(tb testing.TB, n int, byBGP bool) *benchSpeaker {
	tb.Helper()
	o := Options{Options: snapshot.Options{Namespace: worldNamespace}, NodeName: "node1", BGPStatusLimit: 2000}
	notify := newSignals()
	log := slog.New(slog.DiscardHandler)
	mgr, objects, err := newManager(&rest.Config{Host: "http://api"}, o, log)
	if err != nil {
		tb.Fatal(err)
	}
	s, err := newSpeaker(o, mgr, objects, drivers{
		readSysctls:    netlink.ReadSysctls,
		nodePorts:      servingPorts{},
		successorPorts: servingPorts{},
		Drivers: failover.Drivers{
			Responder: &fake.Responder{}, Gossip: (&fake.Network{}).Join("node1"),
			Interfaces: fake.NewInterfaces(fake.Ethernet("eth0", true, "10.60.0.11/16")),
		},
		router:       idleRouter{},
		controlPlane: &atomic.Pointer[controlplane.Status]{},
	}, notify, log)
	if err != nil {
		tb.Fatal(err)
	}
	t := &benchSpeaker{speaker: s}
	objs := benchCluster(n, byBGP)
	t.objs = snapshot.Tables{}.AddTo(objs) // clears the kinds that are kept in tables
	t.tables.Services = snapshot.Relisted(t.tables.Services, objs.Services)
	t.tables.EndpointSlices = snapshot.Relisted(t.tables.EndpointSlices, objs.EndpointSlices)
	t.plan()
	return t
}

// plan makes a plan, and passes it through the gate of a node that has been forwarding all along.
func (t *benchSpeaker) plan() {
	t.planner.planFromCluster(t.objs, t.tables, false)
	t.gate.step(time.Now(), t.planner.planned.Load(), readiness.Node{HasRules: true})
}

// nextIP returns an IP that no Service or endpoint has yet.
func (t *benchSpeaker) nextIP() string {
	t.events++
	return fmt.Sprintf("10.100.%d.%d", 128+t.events/256%128, t.events%256)
}

func (t *benchSpeaker) renumberService() {
	svc := t.tables.Services.Get(snapshot.Name{Namespace: "default", Name: "load-00000"}).DeepCopy()
	svc.Status.LoadBalancer.Ingress[0].IP = t.nextIP()
	t.tables.Services = t.tables.Services.With(snapshot.NameOf(svc), svc)
}

func (t *benchSpeaker) replacePod() {
	s := t.tables.EndpointSlices.Get(snapshot.Name{Namespace: "default", Name: "load-00000-x"}).DeepCopy()
	s.Endpoints[0].Addresses[0] = t.nextIP()
	t.tables.EndpointSlices = t.tables.EndpointSlices.With(snapshot.NameOf(s), s)
}

func (t *benchSpeaker) labelNode() {
	node := t.objs.Nodes[0].DeepCopy()
	node.Labels = map[string]string{"unused": t.nextIP()}
	t.objs.Nodes = []*corev1.Node{node}
}

func (t *benchSpeaker) editPool() {
	t.events++
	pool := t.objs.Pools[0].DeepCopy()
	pool.Spec.Addresses = []string{"10.100.0.0/16", "10.101.0.0/16"}[:1+t.events%2]
	t.objs.Pools = []*v1beta1.IPAddressPool{pool}
}

// routineEvents are those whose cost must not depend on the number of Services.
func routineEvents() map[string]func(*benchSpeaker) {
	return map[string]func(*benchSpeaker){
		"new IP":       (*benchSpeaker).renumberService,
		"replaced Pod": (*benchSpeaker).replacePod,
		"node label":   (*benchSpeaker).labelNode,
	}
}

//nolint:paralleltest // it counts the allocations of the whole process
func TestPlanCostsWhatHasChanged(t *testing.T) {
	for _, byBGP := range []bool{false, true} {
		small, large := newBenchSpeaker(t, 100, byBGP), newBenchSpeaker(t, 10_000, byBGP)
		for name, event := range routineEvents() {
			allocations := func(s *benchSpeaker) float64 {
				return testing.AllocsPerRun(50, func() {
					event(s)
					s.plan()
				})
			}
			// A change copies one path in each table, and those are twice as long.
			if few, many := allocations(small), allocations(large); many > 2*few {
				t.Errorf("%s, BGP %t: %.0f allocations with 100 Services, and %.0f with 10,000", name, byBGP, few, many)
			}
		}
	}
}

// BenchmarkPlan measures the plan and the gate's step after an event.
func BenchmarkPlan(b *testing.B) {
	events := routineEvents()
	events["pool edit"] = (*benchSpeaker).editPool
	for _, n := range []int{100, 10_000} {
		for _, protocol := range []string{announce.ProtocolL2, announce.ProtocolBGP} {
			for _, name := range slices.Sorted(maps.Keys(events)) {
				b.Run(fmt.Sprintf("services=%d/%s/%s", n, protocol, name), func(b *testing.B) {
					t := newBenchSpeaker(b, n, protocol == announce.ProtocolBGP)
					b.ReportAllocs()
					for b.Loop() {
						events[name](t)
						t.plan()
					}
				})
			}
		}
	}
}

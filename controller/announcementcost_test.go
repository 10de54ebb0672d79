// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// largeCluster is a reconciler with a cache of many Services, whose conditions are up to date.
type largeCluster struct {
	r      announcementReconciler
	objs   snapshot.Objects
	tables snapshot.Tables
	now    time.Time
	// round counts the events.
	round int
}

// newLargeCluster returns a cluster with ARP and BGP, in which node1 owns all VIPs. The speaker of node2 is dead.
func newLargeCluster(tb testing.TB, services, nodes int) *largeCluster {
	tb.Helper()
	objs := announced(tb, services)
	for i := len(objs.Nodes); i < nodes; i++ {
		state := objs.ConfigurationStates[0].DeepCopy()
		state.Name = fmt.Sprint("node", i)
		state.Labels[api.LabelNodeName] = state.Name
		objs.ConfigurationStates = append(objs.ConfigurationStates, state)
		objs.Nodes = append(objs.Nodes, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: state.Name}})
	}
	objs.ConfigurationStates[0].Status.Unreachable = []string{"node2"}
	meta := objs.Pools[0].ObjectMeta
	objs.BGPAdvertisements = []*v1beta1.BGPAdvertisement{{ObjectMeta: meta}}
	spec := v1beta1.BGPPeerSpec{MyASN: 64512, PeerASN: 64600, PeerAddress: "198.51.100.1"}
	objs.Peers = []*v1beta2.BGPPeer{{ObjectMeta: meta, Spec: spec}}
	for _, node := range objs.Nodes {
		objs.BGPSessions = append(objs.BGPSessions, &v1alpha1.BGPSession{
			ObjectMeta: metav1.ObjectMeta{Name: node.Name},
			Status:     v1alpha1.BGPSessionStatus{Node: node.Name, Peer: meta.Name, State: v1alpha1.SessionEstablished},
		})
	}

	c := &largeCluster{now: time.Unix(1_800_000_000, 0)}
	c.r.opts.Namespace = meta.Namespace
	c.objs, c.tables = splitTables(objs, c.tables)
	for range 2 {
		if writes := c.reconcile(); len(writes) > 0 {
			tb.Fatalf("%d writes, such as %s", len(writes), writes[0].Patch)
		}
	}
	return c
}

func (c *largeCluster) reconcile() []status.Write {
	c.round++
	c.now = c.now.Add(announce.Debounce)
	return c.r.decide(c.objs, c.tables, c.now).writes
}

// edited returns a table in which a changed copy of the first object replaces the object with its name.
func edited[T snapshot.TableObject](t snapshot.Table[T], edit func(T)) snapshot.Table[T] {
	for obj := range t.Values() {
		obj = obj.DeepCopyObject().(T)
		edit(obj)
		return t.With(snapshot.NameOf(obj), obj)
	}
	return t
}

// routineEvents are changes that must not concern all Services. Each can be repeated.
func routineEvents() map[string]func(*largeCluster) {
	editSlice := func(edit func(*largeCluster, *discoveryv1.EndpointSlice)) func(*largeCluster) {
		return func(c *largeCluster) {
			c.tables.EndpointSlices = edited(c.tables.EndpointSlices, func(s *discoveryv1.EndpointSlice) { edit(c, s) })
		}
	}
	editSession := func(edit func(*largeCluster, *v1alpha1.BGPSessionStatus)) func(*largeCluster) {
		return func(c *largeCluster) {
			c.objs.BGPSessions[0] = c.objs.BGPSessions[0].DeepCopy()
			edit(c, &c.objs.BGPSessions[0].Status)
		}
	}
	return map[string]func(*largeCluster){
		"nothing": func(*largeCluster) {},
		"a new Service": func(c *largeCluster) {
			c.tables.Services = edited(c.tables.Services, func(svc *corev1.Service) {
				svc.Name = "new"
				svc.Status.LoadBalancer.Ingress[0].IP = fmt.Sprint("10.100.200.", c.round%256)
			})
		},
		"a moved Pod": editSlice(func(c *largeCluster, s *discoveryv1.EndpointSlice) {
			s.Endpoints[0].NodeName = new(fmt.Sprint("node", c.round%2))
		}),
		"a replaced Pod": editSlice(func(c *largeCluster, s *discoveryv1.EndpointSlice) {
			s.Endpoints[0].Addresses[0] = fmt.Sprint("10.1.0.", c.round%256)
		}),
		"the endpoints of another Service": editSlice(func(_ *largeCluster, s *discoveryv1.EndpointSlice) {
			s.Name = "other"
			s.Labels[discoveryv1.LabelServiceName] = "other"
		}),
		"an L2 report": func(c *largeCluster) {
			c.tables.L2Statuses = edited(c.tables.L2Statuses, func(s *v1beta1.ServiceL2Status) {
				s.Status.Interfaces[0].Name = fmt.Sprint("eth", c.round)
			})
		},
		"an unused node label": func(c *largeCluster) {
			c.objs.Nodes[0] = c.objs.Nodes[0].DeepCopy()
			c.objs.Nodes[0].Labels = map[string]string{"round": fmt.Sprint(c.round)}
		},
		"the counters of a pool": func(c *largeCluster) {
			c.objs.Pools[0] = c.objs.Pools[0].DeepCopy()
			c.objs.Pools[0].Status.AssignedIPv4++
		},
		"a prefix count": editSession(func(_ *largeCluster, s *v1alpha1.BGPSessionStatus) { s.PrefixesSent++ }),
		"a waiting route": editSession(func(c *largeCluster, s *v1alpha1.BGPSessionStatus) {
			s.Waiting = []string{fmt.Sprintf("default/load-%05d", c.round%2)}
		}),
	}
}

// allocationsFor returns the average number of allocations for an event, and the reconcile that follows.
func (c *largeCluster) allocationsFor(event func(*largeCluster)) float64 {
	objs, tables := c.objs, c.tables
	allocations := testing.AllocsPerRun(4, func() {
		event(c)
		c.reconcile()
	})
	c.objs, c.tables = objs, tables // an unannounced Service would add to the next event
	c.reconcile()
	return allocations
}

func TestAnnouncementCostOfOneEvent(t *testing.T) { //nolint:paralleltest // AllocsPerRun counts all goroutines
	small := newLargeCluster(t, 100, 3)
	manyServices := newLargeCluster(t, 10_000, 3)
	manyNodes := newLargeCluster(t, 100, 1_000)
	aboutNodes := []string{"an unused node label", "a prefix count", "a waiting route"}
	for name, event := range routineEvents() {
		const deeperTables = 60
		limit := small.allocationsFor(event) + deeperTables
		if got := manyServices.allocationsFor(event); got > limit {
			t.Errorf("%s: %v allocations with 10,000 Services, want at most %v", name, got, limit)
		}
		if got := manyNodes.allocationsFor(event); got > limit && !slices.Contains(aboutNodes, name) {
			t.Errorf("%s: %v allocations with 1,000 nodes, want at most %v", name, got, limit)
		}
	}
}

// BenchmarkAnnouncements measures a reconcile after one event, excluding cache reads and API writes.
func BenchmarkAnnouncements(b *testing.B) {
	events := routineEvents()
	events["a dead node"] = func(c *largeCluster) {
		c.objs.ConfigurationStates[0] = c.objs.ConfigurationStates[0].DeepCopy()
		c.objs.ConfigurationStates[0].Status.Unreachable = []string{"node2"}[:c.round%2]
	}
	events["a pool edit"] = func(c *largeCluster) {
		c.objs.Pools[0] = c.objs.Pools[0].DeepCopy()
		c.objs.Pools[0].Spec.Addresses = []string{"10.100.0.0/16", fmt.Sprintf("10.101.%d.0/24", c.round%2)}
	}
	events["a new leader"] = func(c *largeCluster) { c.r = announcementReconciler{opts: c.r.opts} }
	for _, size := range []struct{ services, nodes int }{{100, 3}, {10_000, 3}, {10_000, 1_000}} {
		for _, name := range slices.Sorted(maps.Keys(events)) {
			b.Run(fmt.Sprintf("services=%d/nodes=%d/%s", size.services, size.nodes, name), func(b *testing.B) {
				c := newLargeCluster(b, size.services, size.nodes)
				b.ReportAllocs()
				for b.Loop() {
					events[name](c)
					c.reconcile()
				}
			})
		}
	}
}

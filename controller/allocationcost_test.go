// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/memory"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/kube/writer"
)

// allocatedCluster is a reconciler with a cache of many Services, which all have their IPs.
type allocatedCluster struct {
	fakeCluster
	tb     testing.TB
	r      *allocationReconciler
	writes []status.Write // of the last reconcile
	// round counts the events.
	round int
}

// newAllocatedCluster returns a cluster in which as many Services as deleted have just been deleted.
func newAllocatedCluster(tb testing.TB, services, deleted int) *allocatedCluster {
	tb.Helper()
	objs := announced(tb, services+deleted)
	c := &allocatedCluster{tb: tb}
	c.r = newController(&c.fakeCluster)
	c.r.opts.Namespace = objs.Pools[0].Namespace
	c.r.cache = c
	c.r.writer = c
	c.r.memory = memory.New(time.Hour, &memoStore{})
	c.objs, c.tables = splitTables(objs, c.tables)
	c.reconcile()
	for _, svc := range objs.Services[services:] {
		c.tables.Services = c.tables.Services.With(snapshot.NameOf(svc), nil)
	}
	c.reconcile()
	for _, w := range c.writes {
		switch obj := w.Object.(type) {
		case *v1beta1.IPAddressPool:
			c.objs.Pools[0] = mergePatched(tb, obj, w.Patch)
		case *v1beta1.L2Advertisement:
			c.objs.L2Advertisements[0] = mergePatched(tb, obj, w.Patch)
		case *v1beta1.ConfigurationState:
			c.objs.ConfigurationStates = append(c.objs.ConfigurationStates, mergePatched(tb, obj, w.Patch))
		}
	}
	if c.reconcile(); len(c.writes) > 0 {
		tb.Fatalf("%d writes, such as %s", len(c.writes), c.writes[0].Patch)
	}
	return c
}

func mergePatched[T any](tb testing.TB, obj *T, patch []byte) *T {
	tb.Helper()
	encoded, err := json.Marshal(obj)
	if err == nil {
		encoded, err = jsonpatch.MergePatch(encoded, patch)
	}
	next := new(T)
	if err == nil {
		err = json.Unmarshal(encoded, next)
	}
	if err != nil {
		tb.Fatal(err)
	}
	return next
}

func (c *allocatedCluster) Read(context.Context, []client.Object) (snapshot.Objects, snapshot.Tables, error) {
	return c.objs, c.tables, nil
}

func (*allocatedCluster) ResolveInFlight(context.Context) error { return nil }

func (c *allocatedCluster) Apply(_ context.Context, writes []status.Write) writer.Outcome {
	c.writes = writes
	return writer.Outcome{}
}

func (c *allocatedCluster) reconcile() {
	c.round++
	if _, _, err := c.r.planAndApply(c.tb.Context()); err != nil {
		c.tb.Fatal(err)
	}
}

// create adds a Service without an IP, or recreates the one from the last call.
func (c *allocatedCluster) create(serviceType corev1.ServiceType) {
	svc := service("new", "")
	svc.Namespace = "default"
	svc.UID = types.UID(fmt.Sprint("new-", c.round))
	svc.Spec.Type = serviceType
	c.tables.Services = c.tables.Services.With(snapshot.NameOf(svc), svc)
}

// allocationEvents are changes that must not concern all Services. Each can be repeated.
func allocationEvents() map[string]func(*allocatedCluster) {
	return map[string]func(*allocatedCluster){
		"nothing":                 func(*allocatedCluster) {},
		"a new Service":           func(c *allocatedCluster) { c.create(corev1.ServiceTypeLoadBalancer) },
		"a new ClusterIP Service": func(c *allocatedCluster) { c.create(corev1.ServiceTypeClusterIP) },
		"an edited Service": func(c *allocatedCluster) {
			c.tables.Services = edited(c.tables.Services, func(svc *corev1.Service) { svc.Spec.Ports[0].Port++ })
		},
		"another owner": func(c *allocatedCluster) {
			c.tables.Services = edited(c.tables.Services, func(svc *corev1.Service) {
				svc.Status.Conditions[2].Type = fmt.Sprint(api.ConditionPrefixL2, "node", c.round)
			})
		},
		"a new Namespace": func(c *allocatedCluster) {
			created := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("new-", c.round)}}
			c.objs.Namespaces = []*corev1.Namespace{c.objs.Namespaces[0], created}
		},
		"an unused node label": func(c *allocatedCluster) {
			c.objs.Nodes[0] = c.objs.Nodes[0].DeepCopy()
			c.objs.Nodes[0].Labels = map[string]string{"round": fmt.Sprint(c.round)}
		},
		"the counters of a pool": func(c *allocatedCluster) {
			c.objs.Pools[0] = c.objs.Pools[0].DeepCopy()
			c.objs.Pools[0].Status.AssignedIPv4++
		},
		"a speaker's report": func(c *allocatedCluster) {
			c.objs.ConfigurationStates[0] = c.objs.ConfigurationStates[0].DeepCopy()
			c.objs.ConfigurationStates[0].Status.Interfaces[0] = fmt.Sprint("eth", c.round)
		},
	}
}

// allocationsFor returns the average number of allocations for an event, and the reconcile that follows.
func (c *allocatedCluster) allocationsFor(event func(*allocatedCluster)) float64 {
	tables, pool := c.tables, c.objs.Pools[0]
	allocations := testing.AllocsPerRun(4, func() {
		event(c)
		c.reconcile()
	})
	c.tables, c.objs.Pools[0] = tables, pool // a pending write would add to the next event
	c.reconcile()
	return allocations
}

func TestAllocationCostOfOneEvent(t *testing.T) { //nolint:paralleltest // AllocsPerRun counts all goroutines
	small := newAllocatedCluster(t, 100, 0)
	large := newAllocatedCluster(t, 10_000, 2_000)
	for name, event := range allocationEvents() {
		const deeperTables = 100
		limit := small.allocationsFor(event) + deeperTables
		if got := large.allocationsFor(event); got > limit {
			t.Errorf("%s: %v allocations with 10,000 Services, want at most %v", name, got, limit)
		}
	}
}

// BenchmarkAllocation measures a reconcile after one event, excluding cache reads and API writes.
func BenchmarkAllocation(b *testing.B) {
	events := allocationEvents()
	events["a new leader"] = func(c *allocatedCluster) { c.r.planner = nil }
	for _, size := range []struct{ services, deleted int }{{100, 0}, {10_000, 0}, {10_000, 2_000}} {
		for _, name := range slices.Sorted(maps.Keys(events)) {
			b.Run(fmt.Sprintf("services=%d/deleted=%d/%s", size.services, size.deleted, name), func(b *testing.B) {
				c := newAllocatedCluster(b, size.services, size.deleted)
				b.ReportAllocs()
				for b.Loop() {
					events[name](c)
					c.reconcile()
				}
			})
		}
	}
}

// BenchmarkBurst measures a reconcile while 10,000 new Services wait for their first write.
func BenchmarkBurst(b *testing.B) {
	c := newAllocatedCluster(b, 100, 0)
	for i := range 10_000 {
		svc := service(fmt.Sprint("burst-", i), "")
		c.tables.Services = c.tables.Services.With(snapshot.NameOf(svc), svc)
	}
	c.reconcile()
	b.ReportAllocs()
	for b.Loop() {
		c.reconcile()
	}
}

// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// describeWrites returns all that the Writer sends or records for each write.
func describeWrites(writes []status.Write) (lines []string) {
	for i := range writes {
		w := &writes[i]
		line := fmt.Sprintf("%T %s: %s %v %q %v", w.Object, snapshot.NameOf(w.Object), w.Patch, w.Addresses, w.Drift, w.Events)
		if w.Fallback != nil {
			line += " or " + string(w.Fallback.Patch)
		}
		lines = append(lines, line)
	}
	return lines
}

// A missing pool stops being frozen when its grace period ends, although no object changes.
func TestPlannerFollowsFrozenPools(t *testing.T) {
	t.Parallel()
	web := service("web", "gone")
	web.Status.LoadBalancer.Ingress[0].IP = "203.0.113.1"
	objs := snapshot.Objects{Pools: []*v1beta1.IPAddressPool{pool("main")}, Services: []*corev1.Service{web}}
	in := inputOf(objs, "gone")
	planner := NewPlanner(snapshot.Options{Namespace: ns}).planner
	changesIPs := func(w status.Write) bool { return w.ChangesIPs }
	if slices.ContainsFunc(planner.plan(in).writes, changesIPs) {
		t.Error("the Service loses its IP while the pool is frozen")
	}
	in.frozenPools = nil
	if !slices.ContainsFunc(planner.plan(in).writes, changesIPs) {
		t.Error("the Service keeps its IP after the grace period")
	}
}

// If the bookkeeping has lost a Service, a request for /debug/plan shows it, and the next reconcile makes up for it.
func TestFullPlanCorrectsThePlanner(t *testing.T) {
	t.Parallel()
	f := &fakeCluster{objs: snapshot.Objects{
		Pools:    []*v1beta1.IPAddressPool{pool("main")},
		Services: []*corev1.Service{service("web", "")},
	}}
	r := newController(f)
	check := func(step string, wantDifferences float64) {
		t.Helper()
		if page := planPage(r); !strings.Contains(page, string(reason.AddressAssigned)) {
			t.Errorf("%s: the page has no decision:\n%s", step, page)
		}
		f.take()
		if _, err := reconcileOnce(t, r); err != nil || !slices.Contains(f.written, "web") {
			t.Errorf("%s: wrote %v, error %v; want a write to the Service", step, f.written, err)
		}
		got := testutil.ToFloat64(r.metrics.Client.PlanDifferences.WithLabelValues("allocation"))
		if got != wantDifferences {
			t.Errorf("%s: %v differences, want %v", step, got, wantDifferences)
		}
	}
	if _, err := reconcileOnce(t, r); err != nil {
		t.Fatal(err)
	}
	check("intact", 0)
	r.planner.services = model.Services{}
	check("lost", 3) // the writes to the Service and to the pool, and the usage
	check("corrected", 3)
}

// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"maps"
	"net/netip"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube"
)

func TestOnlyConditionUpdatesWait(t *testing.T) {
	t.Parallel()
	waits := kube.ConditionUpdates()
	before := &corev1.Service{Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer}}
	after := &corev1.Service{ObjectMeta: metav1.ObjectMeta{ResourceVersion: "2"}, Spec: before.Spec}
	after.Status.Conditions = []metav1.Condition{{Type: "l2.heraldlb.io/node1"}}
	update := event.UpdateEvent{ObjectOld: before, ObjectNew: after}
	if !waits.Update(update) {
		t.Error("a new owner is planned immediately")
	}
	after.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}
	if waits.Update(update) {
		t.Error("a new IP waits")
	}
	if waits.Create(event.CreateEvent{Object: after}) || waits.Delete(event.DeleteEvent{Object: after}) {
		t.Error("a new or deleted Service waits")
	}
}

func TestElectionPlanHasNodeIPs(t *testing.T) {
	t.Parallel()
	ip := netip.MustParseAddr
	external := []netip.Addr{ip("203.0.113.1")}
	nodes := []model.Node{
		{Name: "dual", Addresses: []netip.Addr{ip("2001:db8::1"), ip("192.0.2.1")}, ExternalAddresses: external},
		{Name: "external", ExternalAddresses: external},
		{Name: "none"},
	}
	got := electionPlan(&planned{snapshot: &model.Snapshot{Nodes: nodes}}).NodeIPs
	want := map[model.NodeName]netip.Addr{"dual": ip("2001:db8::1"), "external": ip("203.0.113.1")}
	if !maps.Equal(got, want) {
		t.Errorf("NodeIPs = %v, want %v", got, want)
	}
}

func TestServiceWithoutIPCausesNoPlan(t *testing.T) {
	t.Parallel()
	ignored := creationsWithoutIP()
	pending := &corev1.Service{Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer}}
	if !ignored.Create(event.CreateEvent{Object: pending}) {
		t.Error("a Service without an IP is planned")
	}
	assigned := pending.DeepCopy()
	assigned.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}
	egress := pending.DeepCopy()
	egress.Annotations = map[string]string{api.AnnotationEgress: "true"}
	for name, isIgnored := range map[string]bool{
		"a new Service with an IP":  ignored.Create(event.CreateEvent{Object: assigned}),
		"a new Service with egress": ignored.Create(event.CreateEvent{Object: egress}),
		"a new Node":                ignored.Create(event.CreateEvent{Object: &corev1.Node{}}),
		"a new IP":                  ignored.Update(event.UpdateEvent{ObjectOld: pending, ObjectNew: assigned}),
		"a lost IP":                 ignored.Update(event.UpdateEvent{ObjectOld: assigned, ObjectNew: pending}),
		"a deletion":                ignored.Delete(event.DeleteEvent{Object: pending}),
	} {
		if isIgnored {
			t.Errorf("%s is not planned", name)
		}
	}
}

func TestUnusedPeersFollowTheAdvertisements(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1")
		defer w.stopAll()
		w.advertise(true, false)
		w.startAll()
		unused := &w.alive["n1"].speaker.planner.metrics.UnusedPeers
		if got := unused.Get(); len(got) != 1 || got[0] != "tor" {
			t.Errorf("without a BGPAdvertisement: unused peers %q, want tor", got)
		}
		w.advertise(true, true)
		w.converge("a BGPAdvertisement is created")
		if got := unused.Get(); len(got) > 0 {
			t.Errorf("with a BGPAdvertisement: unused peers %q, want none", got)
		}
	})
}

// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/telemetry"
)

func TestUnreachable(t *testing.T) {
	t.Parallel()
	service := func(name, class string, address bool, allocated, announced reason.Code) *corev1.Service {
		s := &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name},
			Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer},
		}
		if class != "" {
			s.Spec.LoadBalancerClass = &class
		}
		if address {
			s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}
		}
		for kind, code := range map[string]reason.Code{
			api.ConditionAllocated: allocated,
			api.ConditionAnnounced: announced,
		} {
			c := metav1.Condition{Type: kind, Status: metav1.ConditionFalse, Reason: string(code)}
			if info, ok := reason.Lookup(code); ok && info.Good {
				c.Status = metav1.ConditionTrue
			}
			if code != "" {
				s.Status.Conditions = append(s.Status.Conditions, c)
			}
		}
		return s
	}
	s := newStage(t)
	s.objs.Services = []*corev1.Service{
		service("fine", "", true, reason.AddressAssigned, reason.Announcing),
		service("unreachable", "", true, reason.AddressAssigned, reason.NoSpeaker),
		// it has an address, though not the one that it asks for
		service("kept", "", true, reason.InvalidRequest, reason.Announcing),
		service("waits", "", false, reason.PoolsExhausted, ""),
		service("new", "", false, "", ""),
		service("not-ours", "example.com/other", true, reason.AddressAssigned, reason.NoSpeaker),
	}
	s.decide(s.now)
	got := slices.Collect(s.a.inputs.unreachable.Values())
	want := []telemetry.Unreachable{
		{Service: "shop/unreachable", Reason: "NoSpeaker"},
		{Service: "shop/waits", Reason: "PoolsExhausted"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestInvalid(t *testing.T) {
	t.Parallel()
	got := invalidObjects([]snapshot.Problem{
		{Kind: snapshot.KindPool, Name: "main", Reason: reason.New(reason.PoolOverlap, "")},
		// informational, not an error
		{Kind: snapshot.KindPool, Name: "far", Reason: reason.New(reason.OutsideNodeSubnets, "")},
	})
	if diff := cmp.Diff([]telemetry.Invalid{{Kind: "IPAddressPool", Name: "main", Reason: "PoolOverlap"}},
		got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestNoBackup(t *testing.T) {
	t.Parallel()
	local := func(s *announceFixture) {
		s.objs.Services[0].Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	}
	for name, tc := range map[string]struct {
		change func(*announceFixture)
		lost   bool
	}{
		"two nodes":          {change: func(*announceFixture) {}},
		"one node":           {change: func(s *announceFixture) { s.objs.Nodes = s.objs.Nodes[:1] }},
		"Local with one Pod": {change: local},
		"the backup is dead": {change: func(s *announceFixture) { s.reports("a", "b") }, lost: true},
		"the backup is drained": {lost: true, change: func(s *announceFixture) {
			s.objs.Nodes[1].Annotations = map[string]string{api.AnnotationDrain: "true"}
		}},
		"the backup is in another subnet": {lost: true, change: func(s *announceFixture) {
			s.objs.ConfigurationStates[0].Status.Subnets = []string{"192.0.2.0/24"}
		}},
		"Local with a Pod on a dead backup": {lost: true, change: func(s *announceFixture) {
			local(s)
			slice := s.objs.EndpointSlices[0]
			slice.Endpoints = append(slice.Endpoints,
				discoveryv1.Endpoint{Addresses: []string{"10.1.0.2"}, NodeName: new("b")})
			s.reports("a", "b")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t, "a", "b")
			s.endpoint()
			s.answers("a")
			s.after(0)
			tc.change(s)
			s.after(0)
			var want []telemetry.NoBackup
			if tc.lost {
				want = []telemetry.NoBackup{{Service: "shop/web", Node: "a"}}
			}
			if diff := cmp.Diff(want, s.a.health.servicesWithoutBackup()); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}

			s.objs.Services = nil
			s.decide(s.now)
			if got := s.a.health.servicesWithoutBackup(); got != nil {
				t.Errorf("the Service was deleted, but is still listed: %v", got)
			}
		})
	}
}

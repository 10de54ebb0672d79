// SPDX-License-Identifier: Apache-2.0

package status_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// withIPs gives a Service IPs of the pool "main".
func withIPs(addrs ...string) func(*corev1.Service) {
	return func(s *corev1.Service) {
		s.Annotations = map[string]string{api.AnnotationAllocatedFromPool: "main"}
		for _, a := range addrs {
			s.Status.LoadBalancer.Ingress = append(s.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{IP: a})
		}
	}
}

func requesting(addrs string) func(*corev1.Service) {
	return func(s *corev1.Service) {
		if s.Annotations == nil {
			s.Annotations = map[string]string{}
		}
		s.Annotations[api.AnnotationLoadBalancerIPs] = addrs
	}
}

func dual(policy corev1.IPFamilyPolicy) func(*corev1.Service) {
	return func(s *corev1.Service) {
		s.Spec.IPFamilyPolicy = &policy
		s.Spec.ClusterIPs = []string{"10.96.0.1", "fd00::1"}
	}
}

// allocation is what the Services say after the writes: IPs, pools, reason.
func allocation(o snapshot.Objects) []string {
	var out []string
	for _, s := range o.Services {
		var ips []string
		for _, in := range s.Status.LoadBalancer.Ingress {
			ips = append(ips, in.IP)
		}
		line := fmt.Sprintf("%s %v %s", s.Name, ips, s.Annotations[api.AnnotationAllocatedFromPool])
		for _, c := range s.Status.Conditions {
			if !strings.HasPrefix(c.Type, api.ConditionPrefixIP) {
				line += fmt.Sprintf(" %s %s: %s", c.Status, c.Reason, c.Message)
			}
		}
		out = append(out, line)
	}
	return out
}

func TestHold(t *testing.T) {
	t.Parallel()
	open := func(name, version string, addrs ...string) []status.InFlight {
		u := status.InFlight{UID: service(name).UID, Version: version}
		for _, a := range addrs {
			u.Addresses = append(u.Addresses, netip.MustParseAddr(a))
		}
		return []status.InFlight{u}
	}
	tests := []struct {
		name         string
		in           []*corev1.Service
		open         []status.InFlight
		first, later []string // after the first reconcile, and after the second
	}{
		{
			name: "two Services swap",
			in: []*corev1.Service{
				service("a", withIPs("192.0.2.1"), requesting("192.0.2.2")),
				service("b", withIPs("192.0.2.2"), requesting("192.0.2.1")),
			},
			first: []string{
				"a [] main",
				"b [] main",
			},
			later: []string{
				`a [192.0.2.2] main True AddressAssigned: 192.0.2.2 from pool "main"`,
				`b [192.0.2.1] main True AddressAssigned: 192.0.2.1 from pool "main"`,
			},
		},
		{
			name: "PreferDualStack: the other family does not wait",
			in: []*corev1.Service{
				service("a", withIPs("192.0.2.0"), requesting("192.0.2.3")),
				service("b", dual(corev1.IPFamilyPolicyPreferDualStack)),
			},
			first: []string{
				`a [192.0.2.3] main True AddressAssigned: 192.0.2.3 from pool "main"`,
				`b [2001:db8::] main False AddressReleasing: waiting for 192.0.2.0 to be released by Service shop/a; ` +
					`the Service has 2001:db8::`,
			},
			later: []string{
				`a [192.0.2.3] main True AddressAssigned: 192.0.2.3 from pool "main"`,
				`b [192.0.2.0 2001:db8::] main True AddressAssigned: 192.0.2.0 from pool "main" and 2001:db8:: ` +
					`from pool "main"`,
			},
		},
		{
			name: "RequireDualStack: both or nothing",
			in: []*corev1.Service{
				service("a", withIPs("192.0.2.0"), requesting("192.0.2.3")),
				service("b", dual(corev1.IPFamilyPolicyRequireDualStack)),
			},
			first: []string{
				`a [192.0.2.3] main True AddressAssigned: 192.0.2.3 from pool "main"`,
				`b []  False AddressReleasing: waiting for 192.0.2.0 to be released by Service shop/a`,
			},
			later: []string{
				`a [192.0.2.3] main True AddressAssigned: 192.0.2.3 from pool "main"`,
				`b [192.0.2.0 2001:db8::] main True AddressAssigned: 192.0.2.0 from pool "main" and 2001:db8:: ` +
					`from pool "main"`,
			},
		},
		{
			name: "a request in flight may give it to another Service",
			in:   []*corev1.Service{service("a", requesting("192.0.2.3")), service("b")},
			open: open("a", "5", "192.0.2.0"),
			first: []string{
				`a [192.0.2.3] main True AddressAssigned: 192.0.2.3 from pool "main"`,
				`b []  False AddressReleasing: waiting for 192.0.2.0 to be released by Service shop/a`,
			},
			later: []string{
				`a [192.0.2.3] main True AddressAssigned: 192.0.2.3 from pool "main"`,
				`b [192.0.2.0] main True AddressAssigned: 192.0.2.0 from pool "main"`,
			},
		},
		{
			name: "a request for an older version can do nothing any more",
			in:   []*corev1.Service{service("a", requesting("192.0.2.3")), service("b")},
			open: open("a", "4", "192.0.2.0"),
			first: []string{
				`a [192.0.2.3] main True AddressAssigned: 192.0.2.3 from pool "main"`,
				`b [192.0.2.0] main True AddressAssigned: 192.0.2.0 from pool "main"`,
			},
		},
		{
			name: "a request to a Service that is not seen",
			in:   []*corev1.Service{service("b")},
			open: open("a", "4", "192.0.2.0"),
			first: []string{
				`b []  False AddressReleasing: waiting for 192.0.2.0 to be released by an unreadable Service`,
			},
			later: []string{`b [192.0.2.0] main True AddressAssigned: 192.0.2.0 from pool "main"`},
		},
		{
			name: "its own request in flight does not hold a Service up",
			in:   []*corev1.Service{service("a")},
			open: open("a", "5", "192.0.2.0"),
			first: []string{
				`a [192.0.2.0] main True AddressAssigned: 192.0.2.0 from pool "main"`,
			},
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			first := opt
			first.InFlight = tt.open
			o := cluster(tt.in...)
			writes := reconcile(o, first)
			checkNoAllocationFailed(t, writes)
			o = apply(t, o, writes)
			if diff := cmp.Diff(tt.first, allocation(o)); diff != "" {
				t.Errorf("first reconcile (-want +got):\n%s", diff)
			}
			if tt.later == nil {
				tt.later = tt.first
			}
			o = apply(t, o, reconcile(o, later))
			if diff := cmp.Diff(tt.later, allocation(o)); diff != "" {
				t.Errorf("second reconcile (-want +got):\n%s", diff)
			}
		})
	}
}

// An up-to-date Service is still written if another write to it is in flight, because the new resource version
// invalidates that write.
func TestInFlightForcesAWrite(t *testing.T) {
	t.Parallel()
	o := cluster(service("a"))
	o = apply(t, o, reconcile(o, opt))
	before := slices.Clone(o.Services[0].Status.Conditions)
	if w := reconcile(o, opt); len(w) > 0 {
		t.Fatalf("not converged: %s", w[0].Patch)
	}
	force := opt
	force.InFlight = []status.InFlight{{UID: o.Services[0].UID, Version: o.Services[0].ResourceVersion}}
	writes := reconcile(o, force)
	if len(writes) != 1 || !strings.Contains(string(writes[0].Patch), `"resourceVersion":"5"`) {
		t.Fatalf("writes %v, want one to the Service", writes)
	}
	if writes[0].ChangesIPs || len(writes[0].Events) > 0 {
		t.Fatalf("the write %+v does more than change the version", writes[0])
	}
	o = apply(t, o, writes)
	before[0].LastTransitionTime = metav1.NewTime(before[0].LastTransitionTime.Add(time.Second))
	if diff := cmp.Diff(before, o.Services[0].Status.Conditions); diff != "" {
		t.Errorf("conditions (-want +got):\n%s", diff)
	}
}

func checkNoAllocationFailed(t *testing.T, writes []status.Write) {
	t.Helper()
	for _, w := range writes {
		for _, e := range w.Events {
			if e.Reason == api.EventAllocationFailed {
				t.Errorf("event %v: nothing has failed", e)
			}
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package status_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

func converged(t *testing.T, services ...*corev1.Service) snapshot.Objects {
	t.Helper()
	o := cluster(services...)
	return apply(t, o, reconcile(o, opt))
}

// kube-proxy creates no rules for an IP with ipMode Proxy.
func TestProxyIPModeIsRemoved(t *testing.T) {
	t.Parallel()
	o := converged(t, service("a"))
	o.Services[0].Status.LoadBalancer.Ingress[0].IPMode = new(corev1.LoadBalancerIPModeProxy)
	o = apply(t, o, reconcile(o, opt))
	if in := o.Services[0].Status.LoadBalancer.Ingress; len(in) != 1 || in[0].IP != "192.0.2.0" ||
		*in[0].IPMode != corev1.LoadBalancerIPModeVIP {
		t.Errorf("ingress: %+v", in)
	}
}

func TestIngressHostnameIsRemoved(t *testing.T) {
	t.Parallel()
	o := converged(t, service("a"))
	o.Services[0].Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{Hostname: "lb.example.com"}}
	o = apply(t, o, reconcile(o, opt))
	if in := o.Services[0].Status.LoadBalancer.Ingress; len(in) != 1 || in[0].IP != "192.0.2.0" {
		t.Errorf("ingress: %+v", in)
	}
}

func TestNoGapBetweenPools(t *testing.T) {
	t.Parallel()
	o := converged(t, service("a"))
	other := o.Pools[0].DeepCopy()
	other.Name = "other"
	other.UID = "other"
	other.Spec.Addresses = []string{"198.51.100.1/32"}
	o.Pools = append(o.Pools, other)
	o.Services[0].Annotations[api.AnnotationAddressPool] = other.Name
	if in := afterPatch(t, o.Services[0], reconcile(o, opt)[0]).Status.LoadBalancer.Ingress; len(in) != 1 ||
		in[0].IP != "198.51.100.1" {
		t.Errorf("ingress: %+v", in)
	}
}

// A Service that gets another IP never has none, unless that write fails.
func TestNoGapBetweenAddresses(t *testing.T) {
	t.Parallel()
	o := converged(t, service("a"))
	o.Services[0].Annotations[api.AnnotationLoadBalancerIPs] = "192.0.2.2"
	w := reconcile(o, opt)[0]
	if in := afterPatch(t, o.Services[0], w).Status.LoadBalancer.Ingress; len(in) != 1 || in[0].IP != "192.0.2.2" ||
		!w.ChangesIPs {
		t.Errorf("ingress: %+v", in)
	}
	if w.Fallback == nil || !w.Fallback.Revokes ||
		len(afterPatch(t, o.Services[0], *w.Fallback).Status.LoadBalancer.Ingress) > 0 {
		t.Errorf("fallback: %+v", w.Fallback)
	}
}

// A restored Service gets the IP that its annotation names, even if its pool is restored after it and after another
// pool.
func TestRestored(t *testing.T) {
	t.Parallel()
	o := cluster(service("a", func(s *corev1.Service) {
		s.CreationTimestamp = metav1.NewTime(opt.Now)
		s.Annotations = map[string]string{api.AnnotationAssignedAt: "192.0.2.2=2020-01-01T00:00:00Z"}
	}))
	pools := o.Pools
	o.Services[0].Annotations[api.AnnotationAllocatedFromPool] = pools[0].Name
	other := pools[0].DeepCopy()
	other.Name = "other"
	other.Spec.Addresses = []string{"203.0.113.0/24"}
	o.Pools = nil
	o = apply(t, o, reconcile(o, opt))
	o.Pools = append(o.Pools, other)
	for range 2 {
		o = apply(t, o, reconcile(o, opt))
	}
	o.Pools = append(o.Pools, pools...)
	o = apply(t, o, reconcile(o, opt))
	if got := snapshot.Assigned(o.Services[0]); len(got) != 1 || got[0].String() != "192.0.2.2" {
		t.Errorf("addresses: %v", got)
	}
}

func TestExternalIPs(t *testing.T) {
	t.Parallel()
	o := converged(t, service("a", func(s *corev1.Service) {
		s.Spec.ExternalIPs = []string{"198.51.100.2"}
	}), service("b", func(s *corev1.Service) {
		s.Spec.ExternalIPs = []string{"198.51.100.1"}
		s.Spec.LoadBalancerIP = "192.0.2.2"
	}))
	for i, want := range []bool{true, false} {
		if c := meta.FindStatusCondition(o.Services[i].Status.Conditions,
			api.ConditionAllocated); strings.Contains(c.Message, "ignores spec.externalIPs") != want {
			t.Errorf("%s: %s", o.Services[i].Name, c.Message)
		}
	}
}

// The status records that an IP is from spec.externalIPs, so that another one replaces it.
func TestExternalIPIsReplaced(t *testing.T) {
	t.Parallel()
	o := converged(t, service("a", func(s *corev1.Service) { s.Spec.ExternalIPs = []string{"192.0.2.2"} }))
	c := meta.FindStatusCondition(o.Services[0].Status.Conditions, api.ConditionPrefixExternal+"192.0.2.2")
	if c == nil || c.Reason != string(reason.ExternalIP) {
		t.Fatalf("conditions: %v", o.Services[0].Status.Conditions)
	}
	o.Services[0].Spec.ExternalIPs = []string{"192.0.2.1"}
	svc := converged(t, o.Services[0]).Services[0]
	want := []netip.Addr{netip.MustParseAddr("192.0.2.1")}
	if !slices.Equal(snapshot.Assigned(svc), want) || !slices.Equal(snapshot.RecordOf(svc).ExternalIPs, want) {
		t.Errorf("status: %v", svc.Status)
	}
}

// Only writes that undo what another controller did are marked so.
func TestDrift(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*corev1.Service){
		"": func(s *corev1.Service) {
			s.Annotations = map[string]string{api.AnnotationLoadBalancerIPs: "192.0.2.2"}
		},
		"another controller": func(s *corev1.Service) { s.Annotations = nil },
		"another load":       func(s *corev1.Service) { s.Status.LoadBalancer.Ingress[0].IP = "203.0.113.1" },
		"another load balancer writes to": func(s *corev1.Service) {
			s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{Hostname: "lb.example.com"}}
		},
		"another load balancer writes to its": func(s *corev1.Service) {
			proxy := corev1.LoadBalancerIPModeProxy
			s.Status.LoadBalancer.Ingress[0].IPMode = &proxy
		},
		"another controller removes": func(s *corev1.Service) {
			meta.FindStatusCondition(s.Status.Conditions, api.ConditionAllocated).Reason = "LeaseNotRenewed"
			s.Annotations = nil
		},
		"another controller clears":     func(s *corev1.Service) { s.Status.LoadBalancer.Ingress = nil },
		"another controller clears its": func(s *corev1.Service) { s.Status.Conditions = nil },
	} {
		o := converged(t, service("a"))
		change(o.Services[0])
		if got := reconcile(o, opt)[0].Drift; !strings.HasPrefix(got, want) || (want == "" && got != "") {
			t.Errorf("drift %q, want %q", got, want)
		}
	}
}

// An IP that was announced stays the Service's, although its other IP is not announced.
func TestOneOfTwoIPsAnnounced(t *testing.T) {
	t.Parallel()
	svc := converged(t, service("a")).Services[0]
	half := announce.Outcome{Announcer: answeredByA, Reason: reason.New(reason.NoSession, "text")}
	w, _ := writeOutcome(svc, half, time.Now())
	if next := afterPatch(t, svc, w); !meta.IsStatusConditionFalse(next.Status.Conditions, api.ConditionAnnounced) ||
		tentative(next) != nil {
		t.Errorf("conditions: %+v", next.Status.Conditions)
	}
}

// Herald does not know whether the IP of another load balancer is announced.
func TestNoAnnouncedConditionForForeignIP(t *testing.T) {
	t.Parallel()
	svc := &corev1.Service{
		Status: corev1.ServiceStatus{
			Conditions: []metav1.Condition{{Type: api.ConditionAllocated, Reason: string(reason.OtherLoadBalancer)}},
		},
	}
	if w, ok := writeOutcome(svc, announce.Outcome{
		Reason: reason.New(reason.NoAdvertisement, "text"),
	}, time.Now()); ok {
		t.Errorf("writes %v", w)
	}
}

func TestHostOfNodeIPIsRecorded(t *testing.T) {
	t.Parallel()
	o := converged(t, service("a"))
	node := &corev1.Node{}
	node.Name = "node1"
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.0.2.0"}}
	o.Nodes = append(o.Nodes, node)
	o.ConfigurationStates = []*v1beta1.ConfigurationState{{
		ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{api.LabelNodeName: node.Name}},
		Status:     v1beta1.ConfigurationStateStatus{Interfaces: []string{"eth0"}, NodeIPs: []string{"192.0.2.0"}},
	}}
	o = apply(t, o, reconcile(o, opt))
	c := meta.FindStatusCondition(o.Services[0].Status.Conditions, "192.0.2.0.host.heraldlb.io/node1")
	if c == nil || c.Reason != "NodeIP" {
		t.Errorf("conditions: %+v", o.Services[0].Status.Conditions)
	}
}

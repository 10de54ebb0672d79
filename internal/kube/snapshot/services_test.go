// SPDX-License-Identifier: Apache-2.0

package snapshot_test

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

var compareAddrs = cmpopts.EquateComparable(netip.Addr{})

func addrs(texts ...string) []netip.Addr {
	var out []netip.Addr
	for _, t := range texts {
		out = append(out, netip.MustParseAddr(t))
	}
	return out
}

func TestService(t *testing.T) {
	t.Parallel()
	const seventeenIPs = "::1,::2,::3,::4,::5,::6,::7,::8,::9,::a,::b,::c,::d,::e,::f,::10,::11"
	dual := corev1.IPFamilyPolicyPreferDualStack
	tests := []struct {
		name   string
		change func(*corev1.Service)
		want   func(*model.Service)
	}{
		{"plain", func(*corev1.Service) {}, func(*model.Service) {}},
		{"dual stack, in the order of the ClusterIPs", func(s *corev1.Service) {
			s.Spec.ClusterIPs = []string{"fd00::1", "10.96.0.1"}
			s.Spec.IPFamilyPolicy = &dual
		}, func(s *model.Service) {
			s.Families = []model.Family{model.IPv6, model.IPv4}
			s.FamilyPolicy = model.PreferDualStack
		}},
		{"headless", func(s *corev1.Service) {
			s.Spec.ClusterIP = "None"
			s.Spec.ClusterIPs = []string{"None"}
		}, func(s *model.Service) {
			s.Headless = true
			s.Families = nil
		}},
		{"ports", func(s *corev1.Service) {
			s.Spec.Ports = []corev1.ServicePort{{Port: 53, Protocol: corev1.ProtocolUDP}, {Port: 443}}
		}, func(s *model.Service) {
			s.Ports = []model.Port{{Protocol: "TCP", Number: 443}, {Protocol: "UDP", Number: 53}}
		}},
		{"traffic policy Cluster: any backends may share", func(s *corev1.Service) {
			s.Spec.Selector = map[string]string{"app": "web"}
		}, func(*model.Service) {}},
		{"traffic policy Local: the selector, in one form", func(s *corev1.Service) {
			s.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
			s.Spec.Selector = map[string]string{"tier": "1", "app": "web", "b": "c"}
			s.Spec.HealthCheckNodePort = 30001
		}, func(s *model.Service) {
			s.Local = true
			s.BackendKey = "app=web,b=c,tier=1"
			s.HealthPort = 30001
		}},
		{"consent to different Pods", func(s *corev1.Service) {
			s.Annotations = map[string]string{"heraldlb.io/allow-different-pods": "true"}
		}, func(s *model.Service) { s.DifferentPods = true }},
		{"Cilium's consent to different Pods", func(s *corev1.Service) {
			s.Annotations = map[string]string{"lbipam.cilium.io/sharing-permit-different-pods": "true"}
		}, func(s *model.Service) { s.DifferentPods = true }},
		{"Herald's annotation overrides Cilium's", func(s *corev1.Service) {
			s.Annotations = map[string]string{
				"heraldlb.io/allow-different-pods": "false", "lbipam.cilium.io/sharing-permit-different-pods": "true",
			}
		}, func(*model.Service) {}},
		{"without endpoints: Local does not count", func(s *corev1.Service) {
			s.Annotations = map[string]string{"heraldlb.io/announce-without-endpoints": "true"}
			s.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
			s.Spec.HealthCheckNodePort = 30001
		}, func(s *model.Service) { s.Everywhere = true }},
		{"without endpoints: only true counts", annotated("heraldlb.io/announce-without-endpoints", "yes"),
			func(*model.Service) {}},
		{"assigned: host names of others do not count", func(s *corev1.Service) {
			s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{
				{IP: "192.0.2.2"}, {Hostname: "h"}, {IP: "2001:DB8::1"}, {IP: "192.0.2.2"},
			}
			s.Annotations = map[string]string{"metallb.io/ip-allocated-from-pool": "a, b"}
		}, func(s *model.Service) {
			s.Foreign = true
			s.Assigned = addrs("192.0.2.2", "2001:db8::1")
			s.AssignedPools = []string{"a", "b"}
		}},
		{"assigned by an old release", annotated("metallb.universe.tf/ip-allocated-from-pool", "a"),
			func(s *model.Service) { s.AssignedPools = []string{"a"} }},
		{"addresses asked for", annotated("metallb.io/loadBalancerIPs", "192.0.2.5, 2001:db8::5"),
			func(s *model.Service) { s.Request.Addresses = addrs("192.0.2.5", "2001:db8::5") }},
		{"spec.loadBalancerIP", func(s *corev1.Service) { s.Spec.LoadBalancerIP = "192.0.2.5" },
			func(s *model.Service) { s.Request.Addresses = addrs("192.0.2.5") }},
		{"pool and sharing key", annotated("metallb.io/address-pool", "p", "metallb.io/allow-shared-ip", "k"),
			func(s *model.Service) {
				s.Request.Pool = "p"
				s.SharingKey = "k"
			}},
		{"a sharing key: the selector, and the recorded sharing properties", func(s *corev1.Service) {
			s.Annotations = map[string]string{"metallb.io/allow-shared-ip": "k"}
			s.Spec.Selector = map[string]string{"app": "web"}
			s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}
			s.Status.Conditions = []metav1.Condition{
				{Type: "sharing.heraldlb.io/d", Message: "not parsed"},
				{Type: "ip.heraldlb.io/192.0.2.1"},
			}
		}, func(s *model.Service) {
			s.SharingKey = "k"
			s.BackendKey = "app=web"
			s.SharingProperties.Digest = "d"
			s.Assigned = addrs("192.0.2.1")
			s.Records = []model.IPRecord{{IP: s.Assigned[0], PredatesNodes: true}}
			s.Foreign = true
		}},
		{"old names are honoured and named", annotated(
			"metallb.universe.tf/address-pool", "p", "metallb.universe.tf/allow-shared-ip", "k",
			"metallb.universe.tf/loadBalancerIPs", "192.0.2.5"),
			func(s *model.Service) {
				s.Request.Addresses = addrs("192.0.2.5")
				s.Request.Pool = "p"
				s.SharingKey = "k"
				s.Request.Deprecated = []string{
					"metallb.universe.tf/address-pool", "metallb.universe.tf/allow-shared-ip",
					"metallb.universe.tf/loadBalancerIPs",
				}
			}},
		{"the new name wins", annotated("metallb.io/address-pool", "new", "metallb.universe.tf/address-pool", "old"),
			func(s *model.Service) { s.Request.Pool = "new" }},
		{"an empty annotation is none", annotated("metallb.io/loadBalancerIPs", "", "metallb.io/address-pool", " "),
			func(*model.Service) {}},
		{"no address", annotated("metallb.io/loadBalancerIPs", "192.0.2.5,typo"), func(s *model.Service) {
			s.Request.Invalid = `the annotation metallb.io/loadBalancerIPs "192.0.2.5,typo" contains "typo", ` +
				`which is not an IP address`
		}},
		{"a leading zero", annotated("metallb.io/loadBalancerIPs", "192.0.2.05"), func(s *model.Service) {
			s.Request.Invalid = `the annotation metallb.io/loadBalancerIPs "192.0.2.05" contains "192.0.2.05", ` +
				`which has a number with a leading zero: remove the zero`
		}},
		{"only commas", annotated("metallb.io/loadBalancerIPs", ", ,"), func(s *model.Service) {
			s.Request.Invalid = `the annotation metallb.io/loadBalancerIPs ", ," contains no address`
		}},
		{"several of a family", annotated("metallb.io/loadBalancerIPs", "192.0.2.6,192.0.2.5,192.0.2.6"),
			func(s *model.Service) { s.Request.Addresses = addrs("192.0.2.6", "192.0.2.5") }},
		{"too many", annotated("metallb.io/loadBalancerIPs", seventeenIPs), func(s *model.Service) {
			s.Request.Invalid = `the annotation metallb.io/loadBalancerIPs "` + seventeenIPs +
				`" contains too many addresses: request at most 16`
		}},
		{"external IPs", func(s *corev1.Service) { s.Spec.ExternalIPs = []string{"192.0.2.5"} },
			func(s *model.Service) { s.Request.ExternalIPs = addrs("192.0.2.5") }},
		{"annotation and field", func(s *corev1.Service) {
			s.Annotations = map[string]string{"metallb.io/loadBalancerIPs": "192.0.2.5"}
			s.Spec.LoadBalancerIP = "192.0.2.5"
		}, func(s *model.Service) {
			s.Request.Invalid = `the annotation metallb.io/loadBalancerIPs "192.0.2.5" and spec.loadBalancerIP ` +
				`"192.0.2.5" are both set: remove one of them`
		}},
		{"the name that was written", annotated("metallb.universe.tf/loadBalancerIPs", "typo"), func(s *model.Service) {
			s.Request.Invalid = `the annotation metallb.universe.tf/loadBalancerIPs "typo" contains "typo", ` +
				`which is not an IP address`
			s.Request.Deprecated = []string{"metallb.universe.tf/loadBalancerIPs"}
		}},
		{"as kube-vip's cloud provider writes it", func(s *corev1.Service) {
			s.Annotations = map[string]string{"kube-vip.io/loadbalancerIPs": "2001:db8::5,192.0.2.5"}
			s.Spec.LoadBalancerIP = "2001:db8::5"
		}, func(s *model.Service) {
			s.Request = model.Request{Addresses: addrs("2001:db8::5", "192.0.2.5"), FromOtherLB: true}
		}},
		{"kube-vip's DHCP is any address", func(s *corev1.Service) {
			s.Annotations = map[string]string{"kube-vip.io/loadbalancerIPs": "0.0.0.0,2001:db8::5"}
			s.Spec.LoadBalancerIP = "0.0.0.0"
		}, func(s *model.Service) { s.Request = model.Request{Addresses: addrs("2001:db8::5"), FromOtherLB: true} }},
		{"kube-vip's DHCP in the field alone", func(s *corev1.Service) {
			s.Spec.LoadBalancerIP = "0.0.0.0"
		}, func(s *model.Service) { s.Request = model.Request{Addresses: []netip.Addr{}} }},
		{"kube-vip's annotation against the field", func(s *corev1.Service) {
			s.Annotations = map[string]string{"kube-vip.io/loadbalancerIPs": "192.0.2.5"}
			s.Spec.LoadBalancerIP = "192.0.2.6"
		}, func(s *model.Service) {
			s.Request.FromOtherLB = true
			s.Request.Invalid = `the annotation kube-vip.io/loadbalancerIPs "192.0.2.5" and spec.loadBalancerIP ` +
				`"192.0.2.6" are both set: remove one of them`
		}},
		{"Cilium", annotated("lbipam.cilium.io/ips", "192.0.2.5", "lbipam.cilium.io/sharing-key", "k"),
			func(s *model.Service) {
				s.Request = model.Request{Addresses: addrs("192.0.2.5"), FromOtherLB: true}
				s.SharingKey, s.SharingNamespaces = "k", []string{s.Key.Namespace}
			}},
		{"Cilium's aliases", annotated("io.cilium/lb-ipam-ips", "192.0.2.5", "io.cilium/lb-ipam-sharing-key", "k"),
			func(s *model.Service) {
				s.Request = model.Request{Addresses: addrs("192.0.2.5"), FromOtherLB: true}
				s.SharingKey, s.SharingNamespaces = "k", []string{s.Key.Namespace}
			}},
		{"Cilium's key for more namespaces",
			annotated("lbipam.cilium.io/sharing-key", "k", "lbipam.cilium.io/sharing-cross-namespace", "zoo, a"),
			func(s *model.Service) { s.SharingKey, s.SharingNamespaces = "k", []string{"a", s.Key.Namespace, "zoo"} }},
		{"Cilium's key for all namespaces",
			annotated("lbipam.cilium.io/sharing-key", "k", "io.cilium/lb-ipam-sharing-cross-namespace", "a,*"),
			func(s *model.Service) { s.SharingKey = "k" }},
		{"Cilium allows two of a family", annotated("lbipam.cilium.io/ips", "192.0.2.5,192.0.2.6"),
			func(s *model.Service) {
				s.Request.FromOtherLB = true
				s.Request.Addresses = addrs("192.0.2.5", "192.0.2.6")
			}},
		{"MetalLB's annotations win", annotated(
			"metallb.io/loadBalancerIPs", "192.0.2.5", "kube-vip.io/loadbalancerIPs", "192.0.2.6",
			"lbipam.cilium.io/ips", "typo",
			"metallb.io/allow-shared-ip", "ours", "lbipam.cilium.io/sharing-key", "theirs"),
			func(s *model.Service) {
				s.Request.Addresses = addrs("192.0.2.5")
				s.SharingKey = "ours"
			}},
		{"a bad field", func(s *corev1.Service) { s.Spec.LoadBalancerIP = "fe80::1%eth0" }, func(s *model.Service) {
			s.Request.Invalid = `spec.loadBalancerIP "fe80::1%eth0" contains "fe80::1%eth0", which is not an IP address`
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			want := model.Service{
				Key: model.ServiceKey{Namespace: "shop", Name: "web"}, Families: []model.Family{model.IPv4},
				FamilyPolicy: model.SingleStack, Ports: []model.Port{{Protocol: "TCP", Number: 80}},
			}
			tt.want(&want)
			got := build(snapshot.Objects{Services: []*corev1.Service{svc("web", tt.change)}})
			if diff := cmp.Diff([]model.Service{want}, got.Services, compareAddrs); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestServicesServed(t *testing.T) {
	t.Parallel()
	ours := "example.com/ours"
	other := "example.com/other"
	classed := func(c *string) func(*corev1.Service) {
		return func(s *corev1.Service) { s.Spec.LoadBalancerClass = c }
	}
	deleted := func(s *corev1.Service) { s.DeletionTimestamp = &metav1.Time{Time: time.Unix(0, 0)} }
	withAddress := func(s *corev1.Service) {
		s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}
	}
	objs := snapshot.Objects{Services: []*corev1.Service{
		svc("plain"), svc("ours", classed(&ours)), svc("other", classed(&other)),
		svc("cluster-ip", func(s *corev1.Service) { s.Spec.Type = corev1.ServiceTypeClusterIP }),
		svc("terminating-with-address", deleted, withAddress), svc("terminating", deleted),
	}}
	for class, want := range map[string][]string{
		"":               {"plain", "terminating-with-address"},
		ours:             {"ours"},
		"example.com/no": nil,
	} {
		s, _ := snapshot.Build(objs, snapshot.Options{Namespace: ns, LBClass: class})
		var got []string
		for _, x := range s.Services {
			got = append(got, x.Key.Name)
			if gone := x.Key.Name == "terminating-with-address"; x.Deleting != gone {
				t.Errorf("%s: Deleting is %v", x.Key.Name, x.Deleting)
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("--lb-class %q (-want +got):\n%s", class, diff)
		}
	}
}

func TestServicesOldestFirst(t *testing.T) {
	t.Parallel()
	at := func(minute int) func(*corev1.Service) {
		return func(s *corev1.Service) { s.CreationTimestamp = metav1.NewTime(time.Unix(int64(minute)*60, 0)) }
	}
	got := build(snapshot.Objects{
		Services: []*corev1.Service{svc("c", at(1)), svc("b", at(2)), svc("a", at(2)), svc("d", at(0))},
	})
	var names []string
	for _, s := range got.Services {
		names = append(names, s.Key.Name)
	}
	if diff := cmp.Diff([]string{"d", "c", "a", "b"}, names); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestEndpoints(t *testing.T) {
	t.Parallel()
	const v4, v6 = discoveryv1.AddressTypeIPv4, discoveryv1.AddressTypeIPv6
	ep := endpointOf
	tests := []struct {
		name   string
		slices []*discoveryv1.EndpointSlice
		want   []model.NodeEndpoints
	}{
		{"none", nil, nil},
		{"of another Service", []*discoveryv1.EndpointSlice{slice("other", v4, ep('r', "10.1.0.1", "n1"))}, nil},
		{"ready ones, by node", []*discoveryv1.EndpointSlice{
			slice("web", v4, ep('r', "10.1.0.2", "n2"), ep('r', "10.1.0.1", "n1"), ep('n', "10.1.0.3", "n3")),
			slice("web", v4, ep('r', "10.1.0.4", "n2")),
		}, []model.NodeEndpoints{{Node: "n1", Count: 1}, {Node: "n2", Count: 2}}},
		{"terminating ones do not serve while one is ready", []*discoveryv1.EndpointSlice{
			slice("web", v4, ep('r', "10.1.0.1", "n1"), ep('t', "10.1.0.2", "n2"), ep('t', "10.1.0.3", "n1"),
				ep('d', "10.1.0.4", "n3")),
		}, []model.NodeEndpoints{{Node: "n1", Count: 1, Terminating: 1}, {Node: "n2", Terminating: 1}}},
		{"what is ready in one slice is ready", []*discoveryv1.EndpointSlice{
			slice("web", v4, ep('t', "10.1.0.1", "n1")), slice("web", v4, ep('r', "10.1.0.1", "n1")),
		}, []model.NodeEndpoints{{Node: "n1", Count: 1}}},
		{"none ready: those that serve while they terminate", []*discoveryv1.EndpointSlice{
			slice("web", v4, ep('n', "10.1.0.1", "n1"), ep('t', "10.1.0.2", "n2"), ep('d', "10.1.0.3", "n3")),
		}, []model.NodeEndpoints{{Node: "n2", Count: 1}}},
		{"an absent serving condition means true", []*discoveryv1.EndpointSlice{
			slice("web", v4, ep('u', "10.1.0.1", "n1"), ep('d', "10.1.0.2", "n2")),
		}, []model.NodeEndpoints{{Node: "n1", Count: 1}}},
		{"unknown conditions mean ready", []*discoveryv1.EndpointSlice{
			slice("web", v4, ep('?', "10.1.0.1", "n1")),
		}, []model.NodeEndpoints{{Node: "n1", Count: 1}}},
		{"a Pod of a dual-stack Service counts once", []*discoveryv1.EndpointSlice{
			slice("web", v4, ep('r', "10.1.0.1", "n1"), ep('r', "10.1.0.2", "n1")),
			slice("web", v6, ep('r', "fd00::1", "n1")),
		}, []model.NodeEndpoints{{Node: "n1", Count: 2}}},
		{"an endpoint on its way between slices counts once", []*discoveryv1.EndpointSlice{
			slice("web", v4, ep('r', "10.1.0.1", "n1")), slice("web", v4, ep('r', "10.1.0.1", "n1")),
		}, []model.NodeEndpoints{{Node: "n1", Count: 1}}},
		{"outside the cluster", []*discoveryv1.EndpointSlice{
			slice("web", v4, ep('r', "203.0.113.1", "")),
		}, []model.NodeEndpoints{{Node: "", Count: 1}}},
		{"names are no endpoints", []*discoveryv1.EndpointSlice{
			slice("web", discoveryv1.AddressTypeFQDN, ep('r', "host.example.com", "n1")),
		}, nil},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got := build(snapshot.Objects{Services: []*corev1.Service{svc("web")}, EndpointSlices: tt.slices})
			if diff := cmp.Diff(tt.want, got.Services[0].Endpoints); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestEndpointsOfOneFamily(t *testing.T) {
	t.Parallel()
	web := svc("web")
	web.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}, {IP: "2001:db8::1"}}
	for state, want := range map[byte][2]bool{'r': {}, 'n': {model.IPv6: true}} {
		got := build(snapshot.Objects{Services: []*corev1.Service{web}, EndpointSlices: []*discoveryv1.EndpointSlice{
			slice("web", discoveryv1.AddressTypeIPv4, endpointOf('r', "10.1.0.1", "n1")),
			slice("web", discoveryv1.AddressTypeIPv6, endpointOf(state, "fd00::1", "n1")),
		}})
		if got := got.Services[0].Unserved; got != want {
			t.Errorf("%c: unserved families are %v, want %v", state, got, want)
		}
	}
}

func TestHealthPortNeedsReadyEndpoint(t *testing.T) {
	t.Parallel()
	web := svc("web")
	web.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	web.Spec.HealthCheckNodePort = 30001
	for state, want := range map[byte]uint16{'r': 30001, 'n': 0, 't': 0} {
		pods := slice("web", discoveryv1.AddressTypeIPv4,
			endpointOf('t', "10.1.0.1", "n1"), endpointOf(state, "10.2.0.1", "n2"))
		objs := snapshot.Objects{Services: []*corev1.Service{web}, EndpointSlices: []*discoveryv1.EndpointSlice{pods}}
		if got := build(objs).Services[0].HealthPort; got != want {
			t.Errorf("%c: the port is %d, want %d", state, got, want)
		}
	}
}

func TestTerminatingPorts(t *testing.T) {
	t.Parallel()
	web := svc("web")
	web.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	pods := slice("web", discoveryv1.AddressTypeIPv4,
		endpointOf('t', "10.1.0.1", "n1"), endpointOf('d', "10.1.0.2", "n1"), endpointOf('r', "10.2.0.1", "n2"),
		endpointOf('t', "127.0.0.1", "n3"), endpointOf('t', "169.254.169.254", "n3"), endpointOf('t', "0.0.0.0", "n3"))
	for i := range 20 {
		pods.Endpoints = append(pods.Endpoints, endpointOf('t', fmt.Sprint("10.4.0.", i+1), "n4"))
	}
	pods.Ports = []discoveryv1.EndpointPort{
		{Port: new(int32(443))}, {Port: new(int32(53)), Protocol: new(corev1.ProtocolUDP)}, {Port: new(int32(80))}, {},
	}
	objs := snapshot.Objects{Services: []*corev1.Service{web}, EndpointSlices: []*discoveryv1.EndpointSlice{pods}}
	got := build(objs).Services[0].TerminatingPorts
	if len(got) != 2 || fmt.Sprint(got["n1"]) != "[10.1.0.1:80 10.1.0.1:443]" || len(got["n4"]) != 8 {
		t.Errorf("got %v, want the 2 TCP ports of the serving Pod on n1, and 8 ports on n4", got)
	}
}

func TestMisspeltTargetPort(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		target intstr.IntOrString
		ports  int
		want   bool
	}{{intstr.FromString("htp"), 0, true}, {intstr.FromString("http"), 1, false}, {intstr.FromInt32(80), 0, false}} {
		web := svc("web")
		pods := slice("web", discoveryv1.AddressTypeIPv4, endpointOf('r', "10.1.0.1", "n1"))
		web.Spec.Ports = []corev1.ServicePort{{Port: 80, TargetPort: tt.target}}
		pods.Ports = make([]discoveryv1.EndpointPort, tt.ports)
		got := build(snapshot.Objects{
			Services: []*corev1.Service{web}, EndpointSlices: []*discoveryv1.EndpointSlice{pods},
		})
		if got := got.Services[0].Portless; got != tt.want {
			t.Errorf("targetPort %s, and a slice with %d ports: portless is %t", tt.target.String(), tt.ports, got)
		}
	}
}

// Pods that lack a named target port are in a slice without ports, which kube-proxy ignores.
func TestSliceWithoutPortsDoesNotServe(t *testing.T) {
	t.Parallel()
	with := slice("web", discoveryv1.AddressTypeIPv4, endpointOf('r', "10.1.0.1", "n1"))
	with.Ports = make([]discoveryv1.EndpointPort, 1)
	without := slice("web", discoveryv1.AddressTypeIPv4, endpointOf('r', "10.1.0.2", "n2"))
	got := build(snapshot.Objects{
		Services: []*corev1.Service{svc("web")}, EndpointSlices: []*discoveryv1.EndpointSlice{with, without},
	})
	if diff := cmp.Diff([]model.NodeEndpoints{{Node: "n1", Count: 1}}, got.Services[0].Endpoints); diff != "" {
		t.Errorf("endpoints (-want +got):\n%s", diff)
	}
}

func TestNodesAndNamespaces(t *testing.T) {
	t.Parallel()
	down := node("b", map[string]string{"zone": "1"})
	down.Status = corev1.NodeStatus{
		Conditions: []corev1.NodeCondition{{Type: corev1.NodeNetworkUnavailable, Status: corev1.ConditionTrue}},
		Addresses: []corev1.NodeAddress{
			{Type: corev1.NodeHostName, Address: "b"}, {Type: corev1.NodeInternalIP, Address: "192.0.2.9"},
		},
	}
	up := node("a", map[string]string{"node.kubernetes.io/exclude-from-external-load-balancers": ""})
	up.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeNetworkUnavailable, Status: corev1.ConditionFalse}}
	up.Annotations = map[string]string{"heraldlb.io/drain": "false"}
	down.Annotations = map[string]string{"heraldlb.io/drain": "true"}
	objs := snapshot.Objects{
		Nodes: []*corev1.Node{down, up},
		Namespaces: []*corev1.Namespace{
			{Name: "z"},
			{Name: "y", Labels: map[string]string{"a": "b"}},
		},
	}
	got := build(objs)
	want := []model.Node{
		{Name: "a", Labels: up.Labels, Annotations: up.Annotations, Excluded: true},
		{
			Name: "b", Labels: down.Labels, Annotations: down.Annotations,
			Drained: true, NetworkUnavailable: true, Addresses: addrs("192.0.2.9"),
		},
	}
	if diff := cmp.Diff(want, got.Nodes, compareAddrs); diff != "" {
		t.Errorf("nodes (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]model.Namespace{
		{Name: "y", Labels: map[string]string{"a": "b"}}, {Name: "z"},
	}, got.Namespaces); diff != "" {
		t.Errorf("namespaces (-want +got):\n%s", diff)
	}
	ignoring, _ := snapshot.Build(objs, snapshot.Options{Namespace: ns, IgnoreExcludeLB: true})
	if ignoring.Nodes[0].Excluded {
		t.Error("--ignore-exclude-lb: the node is still excluded")
	}
	if !ignoring.Nodes[1].Drained {
		t.Error("--ignore-exclude-lb: the node is no longer drained")
	}
}

// SPDX-License-Identifier: Apache-2.0

package snapshot_test

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

func nodeAt(name, podCIDR string, addresses ...corev1.NodeAddress) *corev1.Node {
	n := node(name, nil)
	n.Spec.PodCIDRs = []string{podCIDR}
	n.Status.Addresses = addresses
	n.Status.DaemonEndpoints.KubeletEndpoint.Port = 10250
	return n
}

// TestOccupied checks that a snapshot names the IPs of the pools that the cluster uses, and no others.
func TestOccupied(t *testing.T) {
	t.Parallel()
	port := int32(6443)
	protocol := corev1.ProtocolTCP
	servers := slice("kubernetes", discoveryv1.AddressTypeIPv4)
	servers.Ports = []discoveryv1.EndpointPort{{Port: &port, Protocol: &protocol}}
	servers.Endpoints = []discoveryv1.Endpoint{
		{Addresses: []string{"192.0.2.1"}}, {Addresses: []string{"192.0.2.9"}}, {Addresses: []string{"198.51.100.1"}},
	}
	got := build(snapshot.Objects{
		Pools: []*v1beta1.IPAddressPool{pool(t, "lan", 1, "addresses: [192.0.2.0-192.0.2.20, 2001:db8::/64]")},
		Nodes: []*corev1.Node{
			nodeAt("cp", "192.0.2.16/28", corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: "192.0.2.1"}),
			nodeAt("n1", "10.1.1.0/24",
				corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: "10.0.0.2"},
				corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: "2001:db8::2"},
				corev1.NodeAddress{Type: corev1.NodeExternalIP, Address: "192.0.2.2"},
				corev1.NodeAddress{Type: corev1.NodeHostName, Address: "192.0.2.3"}),
		},
		APIServers: []*discoveryv1.EndpointSlice{servers},
		ConfigurationStates: []*v1beta1.ConfigurationState{
			{Status: v1beta1.ConfigurationStateStatus{
				ControlPlane: &v1beta1.ControlPlaneStatus{Addresses: []string{"192.0.2.10", "192.0.2.2"}},
			}},
		},
		Services: []*corev1.Service{svc("a", func(s *corev1.Service) {
			s.Spec.Type = corev1.ServiceTypeClusterIP
			s.Spec.ClusterIPs = []string{"192.0.2.18", "10.96.0.1"}
		})},
	})
	kubelet := []model.Port{
		{Protocol: "TCP", Number: 10250}, {Protocol: "TCP", Number: 7946}, {Protocol: "UDP", Number: 7946},
	}
	api := []model.Port{
		{Protocol: "TCP", Number: 2379}, {Protocol: "TCP", Number: 2380}, {Protocol: "TCP", Number: 6443},
	}
	want := []model.Occupied{
		{IP: netip.MustParseAddr("192.0.2.1"), By: `the API server on node "cp"`, Kind: model.APIAddress, Node: true,
			Ports: append(append([]model.Port{}, kubelet...), api...)},
		{IP: netip.MustParseAddr("192.0.2.2"), By: `node "n1"`, Node: true, Ports: kubelet},
		{IP: netip.MustParseAddr("192.0.2.9"), By: "the API server", Kind: model.APIAddress, Ports: api},
		{IP: netip.MustParseAddr("192.0.2.10"), By: "the control plane", Kind: model.ControlPlaneAddress},
		{IP: netip.MustParseAddr("192.0.2.18"), By: "Service shop/a as its ClusterIP"},
		{IP: netip.MustParseAddr("2001:db8::2"), By: `node "n1"`, Node: true, Ports: kubelet},
	}
	if diff := cmp.Diff(want, got.Occupied, compareAddrs); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// A pool that overlaps a podCIDR is valid, and has a hint.
func TestPodCIDROnlyWarns(t *testing.T) {
	t.Parallel()
	s, problems := snapshot.Build(snapshot.Objects{
		Pools: []*v1beta1.IPAddressPool{pool(t, "lan", 1, "addresses: [192.168.2.128/28]")},
		Nodes: []*corev1.Node{nodeAt("n1", "192.168.1.0/24"), nodeAt("n2", "192.168.2.0/24")},
	}, snapshot.Options{Namespace: ns})
	if len(s.Occupied) > 0 || s.Pools[0].Frozen {
		t.Errorf("occupied: %v, pool: %+v", s.Occupied, s.Pools[0])
	}
	const want = `OverlapsPodCIDR: spec.addresses "192.168.2.128-192.168.2.143": the range overlaps 192.168.2.0/24, ` +
		`the podCIDR of node "n2": if the CNI assigns Pod IPs from it, use other addresses`
	if len(problems) != 1 || !problems[0].Reason.Good() || problems[0].Reason.String() != want {
		t.Errorf("problems: %v, want %s", problems, want)
	}
}

func TestExternalIPsOnlyWarn(t *testing.T) {
	t.Parallel()
	_, problems := snapshot.Build(snapshot.Objects{
		Pools: []*v1beta1.IPAddressPool{pool(t, "lan", 1, "addresses: [192.0.2.0/28]")},
		Services: []*corev1.Service{svc("legacy", func(s *corev1.Service) {
			s.Spec.Type = corev1.ServiceTypeClusterIP
			s.Spec.ExternalIPs = []string{"192.0.2.2"}
		})},
	}, snapshot.Options{Namespace: ns})
	if len(problems) != 1 || !problems[0].Reason.Good() || problems[0].Reason.Code != "ListedInExternalIPs" {
		t.Errorf("problems: %v, want one warning about the listing", problems)
	}
}

func TestOccupiedByServices(t *testing.T) {
	t.Parallel()
	lists := func(ips ...string) func(*corev1.Service) {
		return func(s *corev1.Service) { s.Spec.ExternalIPs = ips }
	}
	has := func(ip string) func(*corev1.Service) {
		return func(s *corev1.Service) { s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: ip}} }
	}
	otherClass := func(s *corev1.Service) { s.Spec.LoadBalancerClass = new("example.com/gateway") }
	clusterIP := func(s *corev1.Service) { s.Spec.Type = corev1.ServiceTypeClusterIP }
	shares := func(s *corev1.Service) { s.Annotations = map[string]string{api.AnnotationAllowSharedIP: "k"} }
	s := build(snapshot.Objects{
		Pools: []*v1beta1.IPAddressPool{pool(t, "lan", 1, "addresses: [192.0.2.0/28]")},
		Services: []*corev1.Service{
			svc("edge", otherClass, has("192.0.2.1")),
			svc("legacy", clusterIP, lists("192.0.2.2", "198.51.100.1")),
			svc("alone", lists("192.0.2.3")),
			svc("rival-a", lists("192.0.2.4")),
			svc("rival-b", lists("192.0.2.4", "192.0.2.1")),
			svc("sharer-a", shares, lists("192.0.2.5")),
			svc("sharer-b", shares, lists("192.0.2.5")),
			svc("holder", has("192.0.2.6"), lists("192.0.2.6")),
		},
	})
	var got []string
	for _, o := range s.Occupied {
		got = append(got, fmt.Sprint(o.IP, " ", o.By))
		if o.Kind != model.ServiceAddress {
			t.Errorf("%s is of kind %d", o.IP, o.Kind)
		}
	}
	for _, l := range s.Listings {
		got = append(got, fmt.Sprint(l.IP, " listed by ", l.By))
	}
	want := []string{
		"192.0.2.1 Service shop/edge, from another load balancer",
		"192.0.2.2 listed by shop/legacy",
		"192.0.2.3 listed by shop/alone",
		"192.0.2.4 listed by shop/rival-a",
		"192.0.2.4 listed by shop/rival-b",
		"192.0.2.5 listed by shop/sharer-a",
		"192.0.2.5 listed by shop/sharer-b",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestResourceQuotas checks that the lowest limit of a namespace counts.
func TestResourceQuotas(t *testing.T) {
	t.Parallel()
	quota := func(namespace string, hard map[corev1.ResourceName]string) *corev1.ResourceQuota {
		q := &corev1.ResourceQuota{
			ObjectMeta: metav1.ObjectMeta{Namespace: namespace},
			Spec:       corev1.ResourceQuotaSpec{Hard: corev1.ResourceList{}},
		}
		for name, n := range hard {
			q.Spec.Hard[name] = resource.MustParse(n)
		}
		return q
	}
	var namespaces []*corev1.Namespace
	for _, name := range []string{"free", "jail", "shop"} {
		namespaces = append(namespaces, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}})
	}
	got := build(snapshot.Objects{Namespaces: namespaces, ResourceQuotas: []*corev1.ResourceQuota{
		quota("free", map[corev1.ResourceName]string{"pods": "0"}),
		quota("jail", map[corev1.ResourceName]string{"count/services": "0", "services.loadbalancers": "2"}),
		quota("shop", map[corev1.ResourceName]string{"services": "20", "services.loadbalancers": "5"}),
		quota("shop", map[corev1.ResourceName]string{"services.loadbalancers": "4"}),
	}})
	limits := map[string]int64{}
	for _, n := range got.Namespaces {
		if n.LoadBalancers != nil {
			limits[n.Name] = *n.LoadBalancers
		}
	}
	if diff := cmp.Diff(map[string]int64{"jail": 0, "shop": 4}, limits); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// SPDX-License-Identifier: Apache-2.0

package status_test

import (
	"net/netip"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// A node's IP becomes an ordinary VIP when the node is renumbered, but not when its Node object is deleted.
func TestNodeIPOutlivesNodeObject(t *testing.T) {
	t.Parallel()
	for ip, clusterIP := range map[string]string{"192.0.2.1": "10.96.0.1", "2001:db8::1": "fd00::1"} {
		o := cluster(service("web", func(s *corev1.Service) {
			s.Annotations = map[string]string{api.AnnotationWithoutEndpoints: "true"}
			s.Spec.ClusterIP = clusterIP
			s.Spec.ClusterIPs = []string{clusterIP}
		}))
		addr := netip.MustParseAddr(ip)
		o.Pools[0].Spec.Addresses = []string{netip.PrefixFrom(addr, addr.BitLen()).String()}
		other := nodeWithIPs("other", "198.51.100.2")
		for _, step := range []struct {
			name  string
			nodes []*corev1.Node
			want  []string
		}{
			{"registered", []*corev1.Node{other, nodeWithIPs("host", ip)}, []string{"host"}},
			{"deleted", []*corev1.Node{other}, nil},
			{"registering again", []*corev1.Node{other, nodeWithIPs("host")}, []string{"host"}},
			{"renamed", []*corev1.Node{other, nodeWithIPs("new", ip)}, []string{"new"}},
			{"renumbered", []*corev1.Node{other, nodeWithIPs("new", "198.51.100.1")}, []string{"new", "other"}},
		} {
			o.Nodes = step.nodes
			o = apply(t, o, reconcile(o, opt))
			if got := candidatesOnNewSpeaker(o); !slices.Equal(got, step.want) {
				t.Errorf("%s, %s: the candidates are %v, want %v", ip, step.name, got, step.want)
			}
		}
	}
}

// The kubelet runs for a while without listing an IP that a Service uses.
func TestNodeGetsItsIPBack(t *testing.T) {
	t.Parallel()
	for ip, clusterIP := range map[string]string{"192.0.2.1": "10.96.0.1", "2001:db8::1": "fd00::1"} {
		o := cluster(service("web", func(s *corev1.Service) {
			s.Annotations = map[string]string{api.AnnotationWithoutEndpoints: "true"}
			s.Spec.ClusterIP = clusterIP
			s.Spec.ClusterIPs = []string{clusterIP}
			s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: ip}} // so it is not tentative
		}))
		addr := netip.MustParseAddr(ip)
		o.Pools[0].Spec.Addresses = []string{netip.PrefixFrom(addr, addr.BitLen()).String()}
		with := nodeWithIPs("host", "198.51.100.1", ip)
		without := nodeWithIPs("host", "198.51.100.1")
		dead := with.DeepCopy()
		dead.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}
		other := nodeWithIPs("other", "198.51.100.2")
		lister := nodeWithIPs("other", "198.51.100.2", ip)
		both := []string{"host", "other"}
		for _, step := range []struct {
			name       string
			nodes      []*corev1.Node
			configured []string
			want       []string
		}{
			{"listed", []*corev1.Node{with, other}, []string{ip}, []string{"host"}},
			{"not listed", []*corev1.Node{without, other}, nil, both},
			{"still not listed", []*corev1.Node{without, other}, nil, both},
			{"merely listed by another node", []*corev1.Node{without, lister}, nil, both},
			{"merely listed by its former node", []*corev1.Node{with, other}, nil, both},
			{"found on an interface", []*corev1.Node{with, other}, []string{ip}, []string{"host"}},
			{"rebooting", []*corev1.Node{dead, other}, []string{ip}, []string{"host"}},
		} {
			o.Nodes = step.nodes
			o.ConfigurationStates = []*v1beta1.ConfigurationState{{
				ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{api.LabelNodeName: "host"}},
				Status:     v1beta1.ConfigurationStateStatus{Interfaces: []string{"eth0"}, NodeIPs: step.configured},
			}}
			o = apply(t, o, reconcile(o, opt))
			if got := candidatesOnNewSpeaker(o); !slices.Equal(got, step.want) {
				t.Errorf("%s, %s: the candidates are %v, want %v", ip, step.name, got, step.want)
			}
		}
	}
}

func TestExternalIPBindsOnlyIfConfigured(t *testing.T) {
	t.Parallel()
	const ip = "192.0.2.1"
	o := cluster(service("web", func(s *corev1.Service) {
		s.Annotations = map[string]string{api.AnnotationWithoutEndpoints: "true"}
	}))
	o.Pools[0].Spec.Addresses = []string{ip + "/32"}
	host := nodeWithIPs("host", "198.51.100.1", ip)
	host.Status.Addresses[1].Type = corev1.NodeExternalIP
	o.Nodes = []*corev1.Node{host, nodeWithIPs("other", "198.51.100.2")}
	report := func(configured ...string) []*v1beta1.ConfigurationState {
		return []*v1beta1.ConfigurationState{{
			ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{api.LabelNodeName: "host"}},
			Status:     v1beta1.ConfigurationStateStatus{Interfaces: []string{"eth0"}, NodeIPs: configured},
		}}
	}
	for _, step := range []struct {
		name    string
		reports []*v1beta1.ConfigurationState
		want    []string
	}{
		{"no speaker", nil, []string{"host", "other"}},
		{"configured", report(ip), []string{"host"}},
		{"speaker restarts", nil, []string{"host"}},
		{"merely listed", report(), []string{"host", "other"}},
		{"configured again", report(ip), []string{"host"}},
		{"removed again", report(), []string{"host", "other"}},
	} {
		o.ConfigurationStates = step.reports
		o = apply(t, o, reconcile(o, opt))
		if got := candidatesOnNewSpeaker(o); !slices.Equal(got, step.want) {
			t.Errorf("%s: the candidates are %v, want %v", step.name, got, step.want)
		}
		if len(snapshot.RecordOf(o.Services[0]).Hosts) == 0 {
			t.Errorf("%s: the record no longer says that the node had the IP first", step.name)
		}
	}
	o.Nodes = append(o.Nodes, nodeWithIPs("lister", ip))
	o = apply(t, o, reconcile(o, opt))
	if got := candidatesOnNewSpeaker(o); len(got) != len(o.Nodes) {
		t.Errorf("after another Node has listed the IP, the candidates are %v", got)
	}
}

// A Node lists a VIP that a Service already has, and claims the Service's port for its kubelet.
func TestNodeListsLiveVIP(t *testing.T) {
	t.Parallel()
	const ip = "192.0.2.1"
	o := cluster(service("web", func(s *corev1.Service) {
		s.Annotations = map[string]string{api.AnnotationWithoutEndpoints: "true", api.AnnotationAllowSharedIP: "key"}
		s.Spec.Ports = []corev1.ServicePort{{Protocol: corev1.ProtocolTCP, Port: 443}}
		s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: ip}}
	}))
	o.Pools[0].Spec.Addresses = []string{ip + "/32"}
	other := nodeWithIPs("other", "198.51.100.2")
	lister := nodeWithIPs("lister", "198.51.100.1", ip)
	lister.Status.DaemonEndpoints.KubeletEndpoint.Port = 443
	lost := lister.DeepCopy()
	lost.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}
	report := func(configured ...string) []*v1beta1.ConfigurationState {
		return []*v1beta1.ConfigurationState{{
			ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{api.LabelNodeName: "lister"}},
			Status:     v1beta1.ConfigurationStateStatus{Interfaces: []string{"eth0"}, NodeIPs: configured},
		}}
	}
	both := []string{"lister", "other"}
	for _, step := range []struct {
		name    string
		nodes   []*corev1.Node
		reports []*v1beta1.ConfigurationState
		want    []string
	}{
		{"before", []*corev1.Node{other}, nil, []string{"other"}},
		{"listed, without a speaker", []*corev1.Node{other, lister}, nil, both},
		{"merely listed", []*corev1.Node{other, lister}, report(), both},
		{"configured", []*corev1.Node{other, lister}, report(ip), []string{"lister"}},
		{"speaker restarts", []*corev1.Node{other, lister}, nil, []string{"lister"}},
		{"dead", []*corev1.Node{other, lost}, report(ip), both},
		{"back", []*corev1.Node{other, lister}, report(ip), []string{"lister"}},
		{"deleted", []*corev1.Node{other}, report(ip), []string{"other"}},
	} {
		o.Nodes = step.nodes
		o.ConfigurationStates = step.reports
		o = apply(t, o, reconcile(o, opt))
		if len(snapshot.Assigned(o.Services[0])) != 1 {
			t.Fatalf("%s: the Service has lost its IP", step.name)
		}
		if got := candidatesOnNewSpeaker(o); !slices.Equal(got, step.want) {
			t.Errorf("%s: the candidates are %v, want %v", step.name, got, step.want)
		}
		if len(o.Nodes) > 1 && len(o.Services) == 1 { // a Service that shares the VIP must not bind it either
			o.Services = append(o.Services, service("sharer", func(s *corev1.Service) {
				s.Annotations = map[string]string{api.AnnotationAllowSharedIP: "key"}
			}))
		}
	}
	for _, svc := range o.Services {
		if record := snapshot.RecordOf(svc); len(record.IPs) != 1 || len(record.Hosts) > 0 {
			t.Errorf("%s has the IPs %v and the hosts %v, want one IP and no host", svc.Name, record.IPs, record.Hosts)
		}
	}
}

func nodeWithIPs(name string, ips ...string) *corev1.Node {
	n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}}
	for _, ip := range ips {
		n.Status.Addresses = append(n.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: ip})
	}
	return n
}

// candidatesOnNewSpeaker returns the nodes that may answer for the only VIP, based on what a speaker caches.
func candidatesOnNewSpeaker(o snapshot.Objects) (nodes []string) {
	o.Services = slices.Clone(o.Services)
	for i, svc := range o.Services {
		o.Services[i] = svc.DeepCopy()
		o.Services[i].Status.Conditions = snapshot.SpeakerConditions(svc)
	}
	s, _ := snapshot.Build(o, snapshot.Options{Namespace: "herald"})
	for _, c := range announce.Plan(&s, "").Groups[0].Candidates {
		nodes = append(nodes, string(c.Node))
	}
	return nodes
}

// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// noisy is the metadata that real objects have.
func noisy(annotations map[string]string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Name:            "n",
		Namespace:       "ns",
		UID:             "u",
		ResourceVersion: "7",
		Generation:      3,
		Labels:          map[string]string{"app": "web"},
		Annotations:     annotations,
		ManagedFields:   []metav1.ManagedFieldsEntry{{Manager: "kubectl"}},
		OwnerReferences: []metav1.OwnerReference{{Name: "o"}},
	}
}

func quiet(annotations map[string]string) metav1.ObjectMeta {
	m := noisy(annotations)
	m.ManagedFields = nil
	m.OwnerReferences = nil
	return m
}

// Annotations of other load balancers are kept only if Herald reads them. Sharing needs the selector.
func TestStripServiceWithForeignAnnotations(t *testing.T) {
	t.Parallel()
	want := &corev1.Service{
		ObjectMeta: quiet(map[string]string{
			api.AnnotationKubeVIPIPs: "a", api.AnnotationCiliumIPs: "b", api.AnnotationCiliumIPsAlias: "c",
			api.AnnotationCiliumSharingKey: "d", api.AnnotationCiliumSharingKeyAlias: "e",
			"MetalLB.io/loadBalancerIPs": "f", "metalb.io/address-pool": "g",
		}),
		Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": "web"}},
	}
	svc := want.DeepCopy()
	svc.Annotations["kube-vip.io/vipHost"] = "node1"
	svc.Annotations["metalb.io/password"] = "x"
	stripControllerService(svc)
	if diff := cmp.Diff(want, svc); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestStripService(t *testing.T) {
	t.Parallel()
	policy := corev1.IPFamilyPolicySingleStack
	svc := &corev1.Service{
		ObjectMeta: noisy(map[string]string{
			"kubectl.kubernetes.io/last-applied-configuration": "{}",
			api.AnnotationAddressPool:                          "p",
			api.AnnotationAllowSharedIPLegacy:                  "k",
		}),
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, ClusterIP: "10.0.0.1", ClusterIPs: []string{"10.0.0.1"},
			IPFamilies: []corev1.IPFamily{corev1.IPv4Protocol}, IPFamilyPolicy: &policy,
			HealthCheckNodePort: 30001, ExternalTrafficPolicy: corev1.ServiceExternalTrafficPolicyLocal,
			Selector: map[string]string{"app": "web"}, SessionAffinity: corev1.ServiceAffinityClientIP,
			Ports: []corev1.ServicePort{{Name: "http", Protocol: corev1.ProtocolTCP, Port: 80, NodePort: 30080}},
		},
		Status: corev1.ServiceStatus{
			LoadBalancer: corev1.LoadBalancerStatus{Ingress: []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}},
			Conditions: []metav1.Condition{
				{Type: api.ConditionAllocated},
				{Type: "notheraldlb.io/X"},
				{Type: "other"},
			},
		},
	}
	want := &corev1.Service{
		ObjectMeta: quiet(map[string]string{api.AnnotationAddressPool: "p", api.AnnotationAllowSharedIPLegacy: "k"}),
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, ClusterIP: "10.0.0.1", ClusterIPs: []string{"10.0.0.1"},
			IPFamilies: []corev1.IPFamily{corev1.IPv4Protocol}, IPFamilyPolicy: &policy,
			HealthCheckNodePort: 30001, ExternalTrafficPolicy: corev1.ServiceExternalTrafficPolicyLocal,
			Selector: map[string]string{"app": "web"}, SessionAffinity: corev1.ServiceAffinityClientIP,
			Ports: []corev1.ServicePort{{Protocol: corev1.ProtocolTCP, Port: 80}},
		},
		Status: corev1.ServiceStatus{
			LoadBalancer: corev1.LoadBalancerStatus{Ingress: []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}},
			Conditions:   []metav1.Condition{{Type: api.ConditionAllocated}},
		},
	}
	stripControllerService(svc)
	if diff := cmp.Diff(want, svc); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}

	svc.Spec.ExternalTrafficPolicy = ""
	want.Spec.ExternalTrafficPolicy = ""
	stripControllerService(svc)
	if diff := cmp.Diff(want, svc); diff != "" {
		t.Errorf("policy Cluster with a sharing key (-want +got):\n%s", diff)
	}
	delete(svc.Annotations, api.AnnotationAllowSharedIPLegacy)
	delete(want.Annotations, api.AnnotationAllowSharedIPLegacy)
	want.Spec.Selector = nil
	stripControllerService(svc)
	if diff := cmp.Diff(want, svc); diff != "" {
		t.Errorf("policy Cluster (-want +got):\n%s", diff)
	}

	svc.Spec.Type = ""
	want.Labels = nil
	svc.Spec.ExternalIPs = []string{"192.0.2.2"}
	want.Spec = corev1.ServiceSpec{ClusterIPs: []string{"10.0.0.1"}, ExternalIPs: []string{"192.0.2.2"}}
	stripControllerService(svc)
	if diff := cmp.Diff(want, svc); diff != "" {
		t.Errorf("no load balancer (-want +got):\n%s", diff)
	}
}

func TestStripOtherKinds(t *testing.T) {
	t.Parallel()
	node := "n1"
	yes := true

	slice := &discoveryv1.EndpointSlice{
		ObjectMeta: noisy(nil), AddressType: discoveryv1.AddressTypeIPv4, Ports: []discoveryv1.EndpointPort{{}},
		Endpoints: []discoveryv1.Endpoint{{
			Addresses:  []string{"10.1.0.1", "10.1.0.2"},
			NodeName:   &node,
			Conditions: discoveryv1.EndpointConditions{Ready: &yes},
			TargetRef:  &corev1.ObjectReference{Kind: "Pod", Namespace: "default", Name: "pod", UID: "1"},
		}},
	}
	slice.Labels = map[string]string{discoveryv1.LabelServiceName: "web", "app": "web"}
	withPods := slice.DeepCopy()
	stripEndpointSlice(slice, false)
	wantSlice := &discoveryv1.EndpointSlice{
		ObjectMeta: quiet(nil), AddressType: discoveryv1.AddressTypeIPv4, Ports: []discoveryv1.EndpointPort{{}},
		Endpoints: []discoveryv1.Endpoint{{
			Addresses:  []string{"10.1.0.1"},
			NodeName:   &node,
			Conditions: discoveryv1.EndpointConditions{Ready: &yes},
		}},
	}
	wantSlice.Labels = map[string]string{discoveryv1.LabelServiceName: "web"}
	if diff := cmp.Diff(wantSlice, slice); diff != "" {
		t.Errorf("EndpointSlice (-want +got):\n%s", diff)
	}
	stripEndpointSlice(withPods, true)
	stripEndpointSlice(withPods, true) // the cache does so with all that a list has
	wantSlice.Endpoints[0].TargetRef = &corev1.ObjectReference{Kind: "Pod", Name: "pod", UID: "1"}
	if diff := cmp.Diff(wantSlice, withPods); diff != "" {
		t.Errorf("EndpointSlice of the controller (-want +got):\n%s", diff)
	}

	n := &corev1.Node{
		ObjectMeta: noisy(map[string]string{"a": "b"}),
		Spec:       corev1.NodeSpec{PodCIDR: "10.1.0.0/24", PodCIDRs: []string{"10.1.0.0/24"}},
		Status: corev1.NodeStatus{
			Conditions: []corev1.NodeCondition{{
				Type:              corev1.NodeNetworkUnavailable,
				Status:            corev1.ConditionTrue,
				Reason:            "R",
				LastHeartbeatTime: metav1.Now(),
			}},
			Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.0.2.9"}},
			Images:    []corev1.ContainerImage{{SizeBytes: 1}},

			DaemonEndpoints: corev1.NodeDaemonEndpoints{KubeletEndpoint: corev1.DaemonEndpoint{Port: 10250}},
		},
	}
	stripNode(n)
	wantNode := &corev1.Node{
		ObjectMeta: quiet(nil),
		Spec:       corev1.NodeSpec{PodCIDRs: []string{"10.1.0.0/24"}},
		Status: corev1.NodeStatus{
			Conditions: []corev1.NodeCondition{{
				Type:   corev1.NodeNetworkUnavailable,
				Status: corev1.ConditionTrue,
			}},
			Addresses:       []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.0.2.9"}},
			DaemonEndpoints: corev1.NodeDaemonEndpoints{KubeletEndpoint: corev1.DaemonEndpoint{Port: 10250}},
		},
	}
	if diff := cmp.Diff(wantNode, n); diff != "" {
		t.Errorf("Node (-want +got):\n%s", diff)
	}

	p := &corev1.Pod{ObjectMeta: noisy(nil), Spec: corev1.PodSpec{NodeName: "n1", HostNetwork: true,
		Containers: []corev1.Container{{Name: "speaker", Ports: []corev1.ContainerPort{{ContainerPort: 7946}}}}},
		Status: corev1.PodStatus{Phase: corev1.PodRunning, PodIP: "192.0.2.9", Message: "m"}}
	stripPod(p)
	wantPod := &corev1.Pod{ObjectMeta: quiet(nil),
		Spec: corev1.PodSpec{
			NodeName:   "n1",
			Containers: []corev1.Container{{Ports: []corev1.ContainerPort{{ContainerPort: 7946}}}},
		},
		Status: corev1.PodStatus{Phase: corev1.PodRunning, PodIP: "192.0.2.9"}}
	wantPod.OwnerReferences = noisy(nil).OwnerReferences // its DaemonSet
	if diff := cmp.Diff(wantPod, p); diff != "" {
		t.Errorf("Pod (-want +got):\n%s", diff)
	}
}

// TestStripNodeAnnotations checks that Herald's annotations are kept, because a BGPPeer may take values from them.
func TestStripNodeAnnotations(t *testing.T) {
	t.Parallel()
	n := &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{
			Annotations: map[string]string{
				"heraldlb.io/router": "2001:db8::1", "herald.io/drain": "true", "example.com/password": "x",
			},
		},
	}
	stripNode(n)
	want := map[string]string{"heraldlb.io/router": "2001:db8::1", "herald.io/drain": "true"}
	if diff := cmp.Diff(want, n.Annotations); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestStripQuota checks that a quota's status, which changes with every Pod, does not trigger a reconcile.
func TestStripQuota(t *testing.T) {
	t.Parallel()
	five := corev1.ResourceList{"pods": resource.MustParse("5")}
	quota := &corev1.ResourceQuota{
		ObjectMeta: noisy(nil),
		Spec:       corev1.ResourceQuotaSpec{Hard: five},
		Status:     corev1.ResourceQuotaStatus{Used: five},
	}
	stripQuota(quota)
	if diff := cmp.Diff(&corev1.ResourceQuota{
		ObjectMeta: quiet(nil),
		Spec:       corev1.ResourceQuotaSpec{Hard: five},
	}, quota); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// The cache strips the objects of a list twice. The owner is all that speakers know when they start together.
func TestStripKeepsOwner(t *testing.T) {
	t.Parallel()
	svc := &corev1.Service{}
	svc.Status.Conditions = []metav1.Condition{
		{Type: api.ConditionAnnounced},
		{Type: api.ConditionPrefixL2 + "n1", Reason: "CurrentNode"},
	}
	stripSpeakerService(svc)
	stripSpeakerService(svc)
	if c := svc.Status.Conditions; len(c) != 1 || snapshot.RecordOf(svc).Announcer.LastOwner != "n1" {
		t.Errorf("got %v, want n1 as the last owner", c)
	}
}

// Some clusters make a namespace every few seconds, and none of these concerns a speaker.
func TestSpeakerCachesOneNamespace(t *testing.T) {
	t.Parallel()
	for obj, kind := range speakerSelection() {
		if _, isNamespace := obj.(*corev1.Namespace); !isNamespace {
			continue
		}
		if got := kind.Field.String(); got != "metadata.name=kube-system" {
			t.Errorf("a speaker lists the namespaces with %q", got)
		}
		return
	}
	t.Error("a speaker knows no namespace")
}

func TestSpeakerKeepsPortsOfTerminatingEndpoints(t *testing.T) {
	t.Parallel()
	for terminating, want := range map[bool][]discoveryv1.EndpointPort{false: {{}}, true: {{Port: new(int32(80))}}} {
		slice := &discoveryv1.EndpointSlice{
			Ports: []discoveryv1.EndpointPort{
				{Port: new(int32(53)), Protocol: new(corev1.ProtocolUDP)},
				{Port: new(int32(80)), Protocol: new(corev1.ProtocolTCP), Name: new("http")},
			},
			Endpoints: []discoveryv1.Endpoint{{Conditions: discoveryv1.EndpointConditions{Terminating: &terminating}}},
		}
		stripSpeakerEndpointSlice(slice)
		stripSpeakerEndpointSlice(slice) // the cache does so with all that a list has
		if diff := cmp.Diff(want, slice.Ports); diff != "" {
			t.Errorf("terminating is %t (-want +got):\n%s", terminating, diff)
		}
	}
}

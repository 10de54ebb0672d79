// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// The functions in this file strip each object before it enters a cache, keeping only the fields that Herald reads.
// This saves most of the memory. It also means that changes to other fields, such as node heartbeats, do not trigger a
// reconcile. A stripped object must never be sent in an update, which would erase those fields; use a patch.
//
// heraldctl dump writes stripped objects to files that users share. Annotations that Herald does not read must
// therefore be removed: kubectl's last-applied-configuration contains a copy of the object, including any password.
//
// The objects of a streaming list are transformed twice, so these functions must be idempotent.

// stripMeta removes the annotations, managed fields and owner references.
func stripMeta(m *metav1.ObjectMeta) {
	m.Annotations = nil
	m.ManagedFields = nil
	m.OwnerReferences = nil
}

// stripCustomResource removes only the managed fields and the annotations.
func stripCustomResource(obj client.Object) {
	obj.SetManagedFields(nil)
	obj.SetAnnotations(nil)
}

// stripSpeakerPool also removes the counters, which change with each allocation.
func stripSpeakerPool(p *v1beta1.IPAddressPool) {
	stripCustomResource(p)
	snapshot.ClearCounters(p)
}

func stripNamespace(n *corev1.Namespace) { stripMeta(&n.ObjectMeta) }

func stripDaemonSet(d *appsv1.DaemonSet) {
	stripMeta(&d.ObjectMeta)
	d.Spec = appsv1.DaemonSetSpec{}
	d.Status = appsv1.DaemonSetStatus{}
}

func stripDeployment(d *appsv1.Deployment) {
	stripMeta(&d.ObjectMeta)
	d.Spec = appsv1.DeploymentSpec{}
	d.Status = appsv1.DeploymentStatus{}
}

func stripQuota(q *corev1.ResourceQuota) {
	stripMeta(&q.ObjectMeta)
	q.Status = corev1.ResourceQuotaStatus{} // it changes with each Pod
}

// stripControllerService removes the annotations, conditions and port details that Herald does not read. For a Service
// that is not of type LoadBalancer, it also reduces the spec to the type and the IPs. The controller needs those
// Services to avoid their IPs, and to clean up its annotations and conditions after a change of type.
func stripControllerService(s *corev1.Service) {
	annotations := s.Annotations
	stripMeta(&s.ObjectMeta)
	maps.DeleteFunc(annotations, func(k, _ string) bool { return !snapshot.IsRelevantAnnotation(k) })
	if len(annotations) > 0 {
		s.Annotations = annotations
	}
	if s.Spec.Type != corev1.ServiceTypeLoadBalancer {
		s.Labels = nil
		s.Spec = corev1.ServiceSpec{Type: s.Spec.Type, ClusterIPs: s.Spec.ClusterIPs, ExternalIPs: s.Spec.ExternalIPs}
	}
	for i, p := range s.Spec.Ports {
		s.Spec.Ports[i] = corev1.ServicePort{
			Protocol:   p.Protocol,
			Port:       p.Port,
			TargetPort: intstr.IntOrString{Type: p.TargetPort.Type},
		}
	}
	key, _ := snapshot.SharingKey(s)
	if key == "" && s.Spec.ExternalTrafficPolicy != corev1.ServiceExternalTrafficPolicyLocal {
		s.Spec.Selector = nil // 10,000 selectors would take 4 MB on each node
	}
	unused := func(c metav1.Condition) bool { return !status.OwnCondition(c) }
	s.Status.Conditions = slices.Clone(slices.DeleteFunc(s.Status.Conditions, unused))
}

// stripSpeakerService is stripControllerService for a speaker, which uses only a part of the conditions.
func stripSpeakerService(s *corev1.Service) {
	stripControllerService(s)
	s.Status.Conditions = snapshot.SpeakerConditions(s)
}

// stripEndpointSlice keeps the node, conditions and first address of each endpoint, and whether the slice has any
// ports. If pods is true, it also keeps the references to Pods.
func stripEndpointSlice(s *discoveryv1.EndpointSlice, pods bool) {
	service := s.Labels[discoveryv1.LabelServiceName]
	stripMeta(&s.ObjectMeta)
	s.Labels = nil
	if service != "" {
		s.Labels = map[string]string{discoveryv1.LabelServiceName: service}
	}
	s.Ports = make([]discoveryv1.EndpointPort, min(1, len(s.Ports)))
	for i := range s.Endpoints {
		e := &s.Endpoints[i]
		var pod *corev1.ObjectReference
		if pods && e.TargetRef != nil && e.TargetRef.Kind == "Pod" {
			pod = &corev1.ObjectReference{Kind: e.TargetRef.Kind, Name: e.TargetRef.Name, UID: e.TargetRef.UID}
		}
		// One address is enough to tell endpoints apart.
		*e = discoveryv1.Endpoint{
			Addresses:  e.Addresses[:min(1, len(e.Addresses))],
			Conditions: e.Conditions,
			NodeName:   e.NodeName,
			TargetRef:  pod,
		}
	}
}

// stripControllerEndpointSlice is like stripEndpointSlice, but keeps the references to Pods and whether any port uses
// UDP. For the API servers' slice it keeps all IPs and ports, which the allocator must protect.
func stripControllerEndpointSlice(s *discoveryv1.EndpointSlice) {
	if isAPIServerEndpoints(s) {
		stripMeta(&s.ObjectMeta)
		return
	}
	servesUDP := snapshot.HasUDPPort(s)
	stripEndpointSlice(s, true)
	if servesUDP {
		s.Ports[0].Protocol = new(corev1.ProtocolUDP)
	}
}

// stripSpeakerEndpointSlice is stripEndpointSlice without Pods. While an endpoint is terminating, it keeps the numbers
// of the TCP ports, which the speaker may have to probe.
func stripSpeakerEndpointSlice(s *discoveryv1.EndpointSlice) {
	numbers := snapshot.TCPPorts(s)
	stripEndpointSlice(s, false)
	isTerminating := func(e discoveryv1.Endpoint) bool { return ptr.Deref(e.Conditions.Terminating, false) }
	if len(numbers) == 0 || !slices.ContainsFunc(s.Endpoints, isTerminating) {
		return
	}
	s.Ports = make([]discoveryv1.EndpointPort, len(numbers))
	for i, number := range numbers {
		s.Ports[i].Port = new(int32(number))
	}
}

func stripNode(n *corev1.Node) {
	annotations := n.Annotations
	stripMeta(&n.ObjectMeta)
	maps.DeleteFunc(annotations, func(k, v string) bool { return !snapshot.IsRelevantNodeAnnotation(k, v) })
	if len(annotations) > 0 {
		n.Annotations = annotations
	}
	var taints []corev1.Taint
	for _, t := range n.Spec.Taints {
		if snapshot.IsRelevantTaint(t.Key) {
			taints = append(taints, corev1.Taint{Key: t.Key, Effect: t.Effect})
		}
	}
	n.Spec = corev1.NodeSpec{PodCIDRs: n.Spec.PodCIDRs, Unschedulable: n.Spec.Unschedulable, Taints: taints}
	var conditions []corev1.NodeCondition
	for _, c := range n.Status.Conditions {
		if snapshot.IsRelevantNodeCondition(c.Type) {
			// Drop the timestamps, which change with every heartbeat.
			conditions = append(conditions, corev1.NodeCondition{Type: c.Type, Status: c.Status})
		}
	}
	n.Status = corev1.NodeStatus{
		Conditions:      conditions,
		Addresses:       n.Status.Addresses,
		DaemonEndpoints: n.Status.DaemonEndpoints,
	}
}

// stripPod strips a speaker Pod.
func stripPod(p *corev1.Pod) {
	owners := p.OwnerReferences
	stripMeta(&p.ObjectMeta)
	p.OwnerReferences = owners
	for i := range p.Spec.Containers { // other speakers may use a different gossip port
		p.Spec.Containers[i] = corev1.Container{Ports: p.Spec.Containers[i].Ports}
	}
	p.Spec = corev1.PodSpec{NodeName: p.Spec.NodeName, NodeSelector: p.Spec.NodeSelector, Containers: p.Spec.Containers}
	containers := p.Status.ContainerStatuses
	p.Status = corev1.PodStatus{Phase: p.Status.Phase, PodIP: p.Status.PodIP, PodIPs: p.Status.PodIPs}
	for _, c := range containers { // the readiness gate needs to know for how long a speaker has been running
		if c.Name == api.ComponentSpeaker && c.State.Running != nil {
			p.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: c.Name, State: c.State}}
		}
	}
}

// stripNodePod strips any Pod on the speaker's own node. The egress rules need its IPs.
func stripNodePod(p *corev1.Pod) {
	stripMeta(&p.ObjectMeta)
	p.Spec = corev1.PodSpec{HostNetwork: p.Spec.HostNetwork}
	p.Status = corev1.PodStatus{Phase: p.Status.Phase, PodIPs: p.Status.PodIPs}
}

// stripComponentPod keeps the fields that heraldctl shows for a Herald Pod: its node, image, flags and state.
func stripComponentPod(p *corev1.Pod) {
	stripMeta(&p.ObjectMeta)
	for i, c := range p.Spec.Containers {
		p.Spec.Containers[i] = corev1.Container{Name: c.Name, Image: c.Image, Args: c.Args}
	}
	p.Spec = corev1.PodSpec{NodeName: p.Spec.NodeName, Containers: p.Spec.Containers}
	for i, c := range p.Status.ContainerStatuses {
		p.Status.ContainerStatuses[i] = corev1.ContainerStatus{Name: c.Name, State: c.State, Ready: c.Ready}
	}
	p.Status = corev1.PodStatus{Conditions: p.Status.Conditions, ContainerStatuses: p.Status.ContainerStatuses}
}

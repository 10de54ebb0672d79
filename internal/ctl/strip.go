// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// People send dumps to each other, so a Cluster has no secrets. Of Kubernetes'
// own objects it has only the parts that are named here. Annotations are the
// dangerous part: kubectl keeps a whole copy of the object in one, passwords
// included.

// removed stands for a password. It is not empty, because whether there is one
// decides whether the object is valid.
const removed = "(removed)"

func meta(m metav1.ObjectMeta) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Name:              m.Name,
		Namespace:         m.Namespace,
		Generation:        m.Generation,
		CreationTimestamp: m.CreationTimestamp,
		DeletionTimestamp: m.DeletionTimestamp,
		Labels:            m.Labels,
	}
}

func stripService(s *corev1.Service) *corev1.Service {
	out := &corev1.Service{ObjectMeta: meta(s.ObjectMeta)}
	for name, value := range s.Annotations {
		if name == api.AnnotationAssignedAt || strings.HasPrefix(name, api.Prefix) || strings.HasPrefix(name, api.PrefixLegacy) {
			metav1.SetMetaDataAnnotation(&out.ObjectMeta, name, value)
		}
	}
	out.Spec = corev1.ServiceSpec{
		Type:                  s.Spec.Type,
		ClusterIP:             s.Spec.ClusterIP,
		ClusterIPs:            s.Spec.ClusterIPs,
		Selector:              s.Spec.Selector,
		IPFamilies:            s.Spec.IPFamilies,
		IPFamilyPolicy:        s.Spec.IPFamilyPolicy,
		ExternalTrafficPolicy: s.Spec.ExternalTrafficPolicy,
		HealthCheckNodePort:   s.Spec.HealthCheckNodePort,
		LoadBalancerClass:     s.Spec.LoadBalancerClass,
		LoadBalancerIP:        s.Spec.LoadBalancerIP,
	}
	for _, p := range s.Spec.Ports {
		out.Spec.Ports = append(out.Spec.Ports, corev1.ServicePort{Protocol: p.Protocol, Port: p.Port})
	}
	for _, in := range s.Status.LoadBalancer.Ingress {
		out.Status.LoadBalancer.Ingress = append(out.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{IP: in.IP, Hostname: in.Hostname})
	}
	for _, of := range []string{api.ConditionAllocated, api.ConditionShareable, api.ConditionTentative, api.ConditionAnnounced} {
		if c := condition(s, of); c != nil {
			out.Status.Conditions = append(out.Status.Conditions, *c)
		}
	}
	return out
}

func stripEndpointSlice(s *discoveryv1.EndpointSlice) *discoveryv1.EndpointSlice {
	out := &discoveryv1.EndpointSlice{ObjectMeta: meta(s.ObjectMeta), AddressType: s.AddressType}
	out.Labels = map[string]string{discoveryv1.LabelServiceName: s.Labels[discoveryv1.LabelServiceName]}
	for _, e := range s.Endpoints {
		out.Endpoints = append(out.Endpoints, discoveryv1.Endpoint{Addresses: e.Addresses, Conditions: e.Conditions, NodeName: e.NodeName})
	}
	return out
}

func stripNode(n *corev1.Node) *corev1.Node {
	out := &corev1.Node{ObjectMeta: meta(n.ObjectMeta), Spec: corev1.NodeSpec{PodCIDRs: n.Spec.PodCIDRs}}
	out.Status.DaemonEndpoints = n.Status.DaemonEndpoints
	for _, c := range n.Status.Conditions {
		if c.Type == corev1.NodeNetworkUnavailable {
			out.Status.Conditions = append(out.Status.Conditions, corev1.NodeCondition{Type: c.Type, Status: c.Status})
		}
	}
	for _, a := range n.Status.Addresses {
		if a.Type == corev1.NodeInternalIP || a.Type == corev1.NodeExternalIP {
			out.Status.Addresses = append(out.Status.Addresses, a)
		}
	}
	return out
}

// bare keeps everything but most of the metadata: for objects that hold nothing
// secret elsewhere.
func bare[T snapshot.Object](o T) T {
	if m, ok := any(o).(metav1.ObjectMetaAccessor).GetObjectMeta().(*metav1.ObjectMeta); ok {
		*m = meta(*m)
	}
	return o
}

func stripPeer(p *v1beta2.BGPPeer) *v1beta2.BGPPeer {
	if p.Spec.Password != "" {
		p.Spec.Password = removed
	}
	return bare(p)
}

// stripped sorts the objects by namespace and name and keeps what strip keeps
// of each.
func stripped[T snapshot.Object](objs []T, strip func(T) T) []T {
	var out []T
	for _, o := range objs {
		out = append(out, strip(o))
	}
	slices.SortFunc(out, func(a, b T) int {
		return cmp.Or(cmp.Compare(a.GetNamespace(), b.GetNamespace()), cmp.Compare(a.GetName(), b.GetName()))
	})
	return out
}

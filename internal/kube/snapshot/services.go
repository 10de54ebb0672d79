// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"hash/fnv"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
)

// Serves reports whether a Service is of type LoadBalancer, and has the load balancer class that Herald serves.
func (o Options) Serves(s *corev1.Service) bool {
	return s.Spec.Type == corev1.ServiceTypeLoadBalancer && ptr.Deref(s.Spec.LoadBalancerClass, "") == o.LBClass
}

// services converts the Services that Herald serves, oldest first.
func services(o Objects, opt Options) []model.Service {
	endpoints := map[model.ServiceKey][]*discoveryv1.EndpointSlice{}
	for _, s := range o.EndpointSlices {
		endpoints[ServiceOf(s)] = append(endpoints[ServiceOf(s)], s)
	}
	out := make([]model.Service, 0, len(o.Services))
	for _, obj := range slices.SortedFunc(slices.Values(o.Services), oldestFirst) {
		if s := convert(obj, endpoints[NameOf(obj)], o.NodePods, opt); s != nil {
			out = append(out, *s)
		}
	}
	return out
}

// convert returns nil for a Service that Herald does not serve. One that is being deleted counts while it has an IP.
func convert(
	obj *corev1.Service, endpoints []*discoveryv1.EndpointSlice, nodePods []*corev1.Pod, opt Options,
) *model.Service {
	if !opt.Serves(obj) {
		return nil
	}
	s := service(obj)
	if s.Deleting && len(s.Assigned) == 0 {
		return nil
	}
	s.Egress = egressRequest(obj, endpoints, nodePods)
	setEndpoints(&s, obj, endpoints)
	return &s
}

// service converts a Service and its Record, without what depends on its endpoints.
func service(obj *corev1.Service) model.Service {
	s := model.Service{
		Key:           model.ServiceKey{Namespace: obj.Namespace, Name: obj.Name},
		ID:            hashUID(obj),
		Created:       obj.CreationTimestamp.Time,
		Labels:        obj.Labels,
		Deleting:      obj.DeletionTimestamp != nil,
		FamilyPolicy:  model.FamilyPolicy(ptr.Deref(obj.Spec.IPFamilyPolicy, corev1.IPFamilyPolicySingleStack)),
		Headless:      obj.Spec.ClusterIP == corev1.ClusterIPNone,
		Everywhere:    obj.Annotations[api.AnnotationWithoutEndpoints] == "true",
		Request:       request(obj),
		Move:          moveRequest(obj),
		Assigned:      Assigned(obj),
		AssignedPools: AllocatedPools(obj),
		RestoredIPs:   RestoredIPs(obj),
	}
	s.NoHealthChecks = obj.Annotations[api.AnnotationHealthChecks] == "false"
	s.SourceRanges = SourceRanges(obj)
	if !s.Headless {
		s.Families = families(obj)
	}
	for _, p := range obj.Spec.Ports {
		protocol := cmp.Or(p.Protocol, corev1.ProtocolTCP)
		s.Ports = append(s.Ports, model.Port{Protocol: string(protocol), Number: uint16(p.Port)})
	}
	slices.SortFunc(s.Ports, model.Port.Compare)
	if obj.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal && !s.Everywhere {
		s.Local = true
		s.HealthPort = uint16(obj.Spec.HealthCheckNodePort)
	}
	s.SharingKey, _ = SharingKey(obj)
	s.SharingNamespaces = sharingNamespaces(obj)
	consent, _ := firstAnnotation(obj, api.AnnotationDifferentPods, api.AnnotationCiliumDifferentPods)
	s.DifferentPods = consent == "true"
	if s.Local || s.SharingKey != "" {
		s.BackendKey = labels.Set(obj.Spec.Selector).String() // sorted by key
	}
	applyRecord(&s, obj)
	return s
}

// SourceRanges parses spec.loadBalancerSourceRanges. The API server has validated them, but allows spaces around each.
func SourceRanges(obj *corev1.Service) (ranges []netip.Prefix) {
	for _, text := range obj.Spec.LoadBalancerSourceRanges {
		if prefix, err := netip.ParsePrefix(strings.TrimSpace(text)); err == nil {
			ranges = append(ranges, prefix)
		}
	}
	return model.Outermost(ranges)
}

// setEndpoints fills in where the endpoints of a Service are, and which of its IPs and ports they cannot serve.
// Portless means that no endpoint has a port that the Service names, and Unserved that none serves an IP's family.
// Neither applies to a Service that is announced regardless of its endpoints (Everywhere).
func setEndpoints(s *model.Service, obj *corev1.Service, all []*discoveryv1.EndpointSlice) {
	endpoints := usable(all)
	s.Endpoints = perNode(endpoints)
	if len(s.Endpoints) == 0 || s.Everywhere {
		return
	}
	if s.Local {
		s.TerminatingPorts = terminatingPorts(endpoints...)
	}
	if !slices.ContainsFunc(endpoints, anyReady) {
		// kube-proxy forwards to terminating endpoints, but its health check node port never counts them.
		s.HealthPort = 0
	}
	s.Portless = onlyNamedTargetPorts(obj) && !slices.ContainsFunc(endpoints, servesPort)
	for _, ip := range s.Assigned {
		family := model.FamilyOf(ip)
		s.Unserved[family] = !servesFamily(endpoints, family)
	}
}

// onlyNamedTargetPorts reports whether a Service has ports, and the targetPort of each is a name.
func onlyNamedTargetPorts(obj *corev1.Service) bool {
	numbered := func(p corev1.ServicePort) bool { return p.TargetPort.Type != intstr.String }
	return len(obj.Spec.Ports) > 0 && !slices.ContainsFunc(obj.Spec.Ports, numbered)
}

// families returns the IP families of the ClusterIPs, in their order. It does not use spec.ipFamilies, and falls back
// to spec.clusterIP, because the API server may not have filled in all three fields yet.
func families(obj *corev1.Service) []model.Family {
	texts := obj.Spec.ClusterIPs
	if len(texts) == 0 && obj.Spec.ClusterIP != "" {
		texts = []string{obj.Spec.ClusterIP}
	}
	var out []model.Family
	for _, text := range texts {
		ip, err := netip.ParseAddr(text)
		if err != nil {
			continue
		}
		if family := model.FamilyOf(ip.Unmap()); !slices.Contains(out, family) {
			out = append(out, family)
		}
	}
	return out
}

// Assigned returns the IPs that a Service has in its status.
func Assigned(obj *corev1.Service) []netip.Addr { return IngressIPs(obj.Status.LoadBalancer) }

// IngressIPs returns the IPs of status.Ingress, without duplicates. It ignores host names, which Herald does not write.
func IngressIPs(status corev1.LoadBalancerStatus) []netip.Addr {
	var out []netip.Addr
	for _, in := range status.Ingress {
		if ip, err := netip.ParseAddr(in.IP); err == nil && !slices.Contains(out, ip.Unmap()) {
			out = append(out, ip.Unmap())
		}
	}
	return out
}

// hashUID returns a hash of the UID, or 0 if there is none.
func hashUID(obj *corev1.Service) uint64 {
	if obj.UID == "" {
		return 0
	}
	h := fnv.New64a()
	h.Write([]byte(obj.UID))
	return h.Sum64()
}

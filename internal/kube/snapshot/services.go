// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
)

// services returns the Services that Herald serves, oldest first.
func (b *builder) services(objs []*corev1.Service, slicesOf []*discoveryv1.EndpointSlice, pods []*corev1.Pod) []model.Service {
	endpoints := groupSlices(slicesOf)
	b.records.trim(len(objs))
	out := make([]model.Service, 0, len(objs))
	for _, obj := range slices.SortedFunc(slices.Values(objs), older) {
		if !b.opt.Serves(obj) {
			continue
		}
		s := service(obj, b.records.Of(obj))
		if s.Deleting && len(s.Assigned) == 0 {
			continue // a Service that is being deleted counts while it has an address
		}
		s.Endpoints, s.Rules = endpoints.of(s.Key), rules(obj, endpoints[s.Key], pods)
		counts := len(s.Endpoints) > 0 && !s.Everywhere
		s.Portless = counts && namesPorts(obj) && !slices.ContainsFunc(endpoints[s.Key], hasPorts)
		for _, ip := range s.Assigned {
			family := model.FamilyOf(ip)
			s.Unserved[family] = counts && !endpoints.serve(s.Key, family)
		}
		out = append(out, s)
	}
	return out
}

// Serves reports whether the Service is Herald's to serve.
func (o Options) Serves(s *corev1.Service) bool {
	if s.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return false
	}
	class := ""
	if s.Spec.LoadBalancerClass != nil {
		class = *s.Spec.LoadBalancerClass
	}
	return class == o.LBClass
}

func service(obj *corev1.Service, record Record) model.Service {
	s := model.Service{
		Key:           model.ServiceKey{Namespace: obj.Namespace, Name: obj.Name},
		Created:       obj.CreationTimestamp.Time,
		Labels:        obj.Labels,
		Deleting:      obj.DeletionTimestamp != nil,
		FamilyPolicy:  model.SingleStack,
		Headless:      obj.Spec.ClusterIP == corev1.ClusterIPNone,
		Everywhere:    obj.Annotations[api.AnnotationWithoutEndpoints] == "true",
		Assigned:      Assigned(obj),
		AssignedPools: AllocatedPools(obj),
	}
	if p := obj.Spec.IPFamilyPolicy; p != nil {
		s.FamilyPolicy = model.FamilyPolicy(*p)
	}
	if !s.Headless {
		s.Families = families(obj)
	}
	for _, p := range obj.Spec.Ports {
		s.Ports = append(s.Ports, model.Port{Protocol: cmp.Or(string(p.Protocol), string(corev1.ProtocolTCP)), Number: uint16(p.Port)})
	}
	if obj.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal && !s.Everywhere {
		s.Local = true
		s.HealthPort = uint16(obj.Spec.HealthCheckNodePort)
	}
	s.Request, s.SharingKey = request(obj)
	if s.Local || s.SharingKey != "" {
		s.BackendKey = labels.Set(obj.Spec.Selector).String() // sorted by key
	}
	record.applyTo(&s)
	s.ID = id(obj)
	s.RestoredIPs = Former(obj)
	s.Move = move(obj)
	return s
}

// namesPorts reports whether each targetPort of a Service is a name.
func namesPorts(obj *corev1.Service) bool {
	return len(obj.Spec.Ports) > 0 && !slices.ContainsFunc(obj.Spec.Ports, func(p corev1.ServicePort) bool { return p.TargetPort.Type != intstr.String })
}

// families returns the address families of the ClusterIPs, in their order. The API
// server may not have filled in all three fields yet.
func families(obj *corev1.Service) []model.Family {
	ips := obj.Spec.ClusterIPs
	if len(ips) == 0 && obj.Spec.ClusterIP != "" {
		ips = []string{obj.Spec.ClusterIP}
	}
	var out []model.Family
	for _, ip := range ips {
		if a, err := netip.ParseAddr(ip); err == nil && !slices.Contains(out, model.FamilyOf(a.Unmap())) {
			out = append(out, model.FamilyOf(a.Unmap()))
		}
	}
	return out
}

// Assigned returns the addresses in the status. It ignores host names, which Herald
// does not write.
func Assigned(obj *corev1.Service) []netip.Addr {
	var out []netip.Addr
	for _, in := range obj.Status.LoadBalancer.Ingress {
		if a, err := netip.ParseAddr(in.IP); err == nil && !slices.Contains(out, a.Unmap()) {
			out = append(out, a.Unmap())
		}
	}
	return out
}

// Former returns the addresses that a Service had before it was restored, one of each family at most. A backup keeps the annotations
// and loses the status, so the Service has no address, and its annotation names some that are older than the Service.
func Former(obj *corev1.Service) (out []netip.Addr) {
	if len(obj.Status.LoadBalancer.Ingress) > 0 {
		return nil
	}
	times := AssignedAt(obj)
	for _, a := range slices.SortedFunc(maps.Keys(times), netip.Addr.Compare) {
		if times[a].Before(obj.CreationTimestamp.Time) && (out == nil || model.FamilyOf(out[len(out)-1]) != model.FamilyOf(a)) {
			out = append(out, a)
		}
	}
	return out
}

// AssignedAt reads the annotation that says when a Service got each address.
func AssignedAt(obj *corev1.Service) map[netip.Addr]time.Time {
	out := map[netip.Addr]time.Time{}
	for _, part := range list(obj.Annotations[api.AnnotationAssignedAt]) {
		address, text, _ := strings.Cut(part, "=")
		a, err := netip.ParseAddr(address)
		if at, bad := time.Parse(time.RFC3339, text); err == nil && bad == nil && a.Zone() == "" {
			out[a.Unmap()] = at
		}
	}
	return out
}

// id returns a hash of the UID, or 0 if there is none.
func id(obj *corev1.Service) uint64 {
	if obj.UID == "" {
		return 0
	}
	h := fnv.New64a()
	h.Write([]byte(obj.UID))
	return h.Sum64()
}

// AllocatedPools returns the pools named by the annotation that Herald writes.
func AllocatedPools(obj *corev1.Service) []string {
	text, _ := first(obj, api.AnnotationAllocatedFromPool, api.AnnotationAllocatedFromPoolLegacy)
	return list(text)
}

// first returns the value and the name of the first of these annotations that a Service has. An empty value counts as none.
func first(obj *corev1.Service, names ...string) (value, name string) {
	for _, name := range names {
		if v := strings.TrimSpace(obj.Annotations[name]); v != "" {
			return v, name
		}
	}
	return "", ""
}

// list splits a comma list and leaves out empty parts.
func list(text string) []string {
	var out []string
	for part := range strings.SplitSeq(text, ",") {
		if part = strings.TrimSpace(part); part != "" {
			out = append(out, part)
		}
	}
	return out
}

// request reads the annotations and fields with which a user asks for addresses, and
// the sharing key.
func request(obj *corev1.Service) (model.Request, string) {
	ips, named := first(obj, api.AnnotationLoadBalancerIPs, api.AnnotationLoadBalancerIPsLegacy)
	pool, poolBy := first(obj, api.AnnotationAddressPool, api.AnnotationAddressPoolLegacy)
	sharing, sharingBy := SharingKey(obj)
	r := model.Request{Pool: pool}
	for _, name := range []string{poolBy, sharingBy, named} { // sorted
		if strings.HasPrefix(name, api.PrefixLegacy) {
			r.Deprecated = append(r.Deprecated, name)
		}
	}
	one := obj.Spec.LoadBalancerIP
	if others, name := first(obj, othersForAddresses()...); ips == "" && others != "" {
		ips, named, r.FromOtherLB = others, name, true
		if slices.Contains(list(ips), one) { // kube-vip's cloud provider writes both
			one = ""
		}
	}

	var err error
	switch {
	case ips != "" && one != "":
		r.Invalid = fmt.Sprintf("the annotation %s %q and spec.loadBalancerIP %q are both set: remove one of the two", named, ips, one)
	case ips != "":
		if r.Addresses, err = requested(ips); err != nil {
			r.Invalid = fmt.Sprintf("the annotation %s %q %v", named, ips, err)
		}
	case one != "":
		if r.Addresses, err = requested(one); err != nil {
			r.Invalid = fmt.Sprintf("spec.loadBalancerIP %q %v", one, err)
		}
	}
	if r.FromOtherLB { // with 0.0.0.0 or ::, kube-vip takes any address from DHCP
		r.Addresses = slices.DeleteFunc(r.Addresses, netip.Addr.IsUnspecified)
	}
	return r, sharing
}

// othersForAddresses are the annotations with which users of other load balancers ask for addresses.
func othersForAddresses() []string {
	return []string{api.AnnotationKubeVIPIPs, api.AnnotationCiliumIPs, api.AnnotationCiliumIPsAlias}
}

// SharingKey returns the sharing key of a Service, and the annotation that has it.
func SharingKey(obj *corev1.Service) (key, name string) {
	return first(obj, api.AnnotationAllowSharedIP, api.AnnotationAllowSharedIPLegacy, api.AnnotationCiliumSharingKey, api.AnnotationCiliumSharingKeyAlias)
}

// Reads reports whether an annotation of a Service may matter to Herald.
func Reads(name string) bool {
	return strings.HasPrefix(name, api.Prefix) || strings.HasPrefix(name, api.PrefixLegacy) || strings.HasPrefix(name, api.GroupHerald+"/") ||
		slices.Contains(othersForAddresses(), name) || name == api.AnnotationCiliumSharingKey || name == api.AnnotationCiliumSharingKeyAlias
}

// RequestsIP reports whether a Service asks for certain addresses.
func RequestsIP(obj *corev1.Service) bool {
	r, _ := request(obj)
	return len(r.Addresses) > 0 || r.Invalid != ""
}

// requested parses the addresses that a user asks for. The error continues a sentence.
func requested(text string) ([]netip.Addr, error) {
	var out []netip.Addr
	for _, part := range list(text) {
		a, err := netip.ParseAddr(part)
		if err != nil || a.Zone() != "" {
			return nil, fmt.Errorf("has %q in it, which is no IP address", part)
		}
		a = a.Unmap()
		if slices.ContainsFunc(out, func(o netip.Addr) bool { return model.FamilyOf(o) == model.FamilyOf(a) }) {
			return nil, fmt.Errorf("has more than one %s address in it: ask for at most one of each family", model.FamilyOf(a))
		}
		out = append(out, a)
	}
	if len(out) == 0 {
		return nil, errors.New("names no address")
	}
	return out, nil
}

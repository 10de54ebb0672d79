// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
)

// IsRelevantAnnotation reports whether the cache must keep a Service annotation. It accepts any name with Herald's or
// MetalLB's prefixes, and the misspelt names that MisspeltAnnotations reports.
func IsRelevantAnnotation(name string) bool {
	for _, prefix := range []string{api.Prefix, api.PrefixLegacy, api.GroupHerald + "/"} {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	switch name {
	case api.AnnotationCiliumSharingKey, api.AnnotationCiliumSharingKeyAlias, api.AnnotationCiliumDifferentPods,
		api.AnnotationCiliumCrossNamespace, api.AnnotationCiliumCrossNamespaceAlias:
		return true
	}
	return slices.Contains(otherLBsIPAnnotations(), name) || nearestAnnotation(name) != ""
}

// otherLBsIPAnnotations returns the annotations with which users of other load balancers request IPs.
func otherLBsIPAnnotations() []string {
	return []string{api.AnnotationKubeVIPIPs, api.AnnotationCiliumIPs, api.AnnotationCiliumIPsAlias}
}

// SharingKey returns the sharing key of a Service, and the name of the annotation that has it. Both are empty if there
// is none.
func SharingKey(obj *corev1.Service) (key, name string) {
	return firstAnnotation(obj,
		api.AnnotationAllowSharedIP, api.AnnotationAllowSharedIPLegacy,
		api.AnnotationCiliumSharingKey, api.AnnotationCiliumSharingKeyAlias)
}

// HasCiliumSharingKey reports whether the sharing key of a Service comes from one of Cilium's annotations.
func HasCiliumSharingKey(obj *corev1.Service) bool {
	_, name := SharingKey(obj)
	return name == api.AnnotationCiliumSharingKey || name == api.AnnotationCiliumSharingKeyAlias
}

// sharingNamespaces returns model.Service.SharingNamespaces. Cilium's keys apply within one namespace by default, and
// MetalLB's in the whole cluster.
func sharingNamespaces(obj *corev1.Service) []string {
	if !HasCiliumSharingKey(obj) {
		return nil
	}
	list, _ := firstAnnotation(obj, api.AnnotationCiliumCrossNamespace, api.AnnotationCiliumCrossNamespaceAlias)
	namespaces := append(splitList(list), obj.Namespace)
	if slices.Contains(namespaces, "*") {
		return nil
	}
	slices.Sort(namespaces)
	return slices.Compact(namespaces)
}

// RequestsIP reports whether a Service requests specific IPs, even if the request is malformed.
func RequestsIP(obj *corev1.Service) bool {
	r := request(obj)
	return len(r.Addresses) > 0 || r.Invalid != ""
}

// request reads the annotations and the field with which a user requests IPs or a pool.
func request(obj *corev1.Service) model.Request {
	ips, ipsName := firstAnnotation(obj, api.AnnotationLoadBalancerIPs, api.AnnotationLoadBalancerIPsLegacy)
	pool, poolName := firstAnnotation(obj, api.AnnotationAddressPool, api.AnnotationAddressPoolLegacy)
	_, sharingName := SharingKey(obj)
	r := model.Request{Pool: pool, ExternalIPs: externalIPs(obj)}
	for _, name := range []string{poolName, sharingName, ipsName} { // in alphabetical order
		if strings.HasPrefix(name, api.PrefixLegacy) {
			r.Deprecated = append(r.Deprecated, name)
		}
	}
	specIP := obj.Spec.LoadBalancerIP
	if ips == "" {
		ips, ipsName = firstAnnotation(obj, otherLBsIPAnnotations()...)
		r.FromOtherLB = ips != ""
	}
	if r.FromOtherLB && slices.Contains(splitList(ips), specIP) { // kube-vip's cloud provider writes both
		specIP = ""
	}
	r.Addresses, r.Invalid = requestedIPs(ipsName, ips, specIP)
	if r.FromOtherLB || specIP != "" { // for kube-vip, 0.0.0.0 and :: mean any IP from DHCP
		r.Addresses = slices.DeleteFunc(r.Addresses, netip.Addr.IsUnspecified)
	}
	return r
}

// requestedIPs returns the IPs in the value of an annotation or in spec.loadBalancerIP. If the request is malformed,
// it returns none, and an explanation for the user.
func requestedIPs(annotation, value, specIP string) (ips []netip.Addr, invalid string) {
	if value != "" && specIP != "" {
		return nil, fmt.Sprintf("the annotation %s %q and spec.loadBalancerIP %q are both set: remove one of them",
			annotation, value, specIP)
	}
	text := cmp.Or(value, specIP)
	if text == "" {
		return nil, ""
	}
	ips, err := parseIPList(text)
	switch {
	case err == nil:
		return ips, ""
	case value != "":
		return nil, fmt.Sprintf("the annotation %s %q %v", annotation, value, err)
	}
	return nil, fmt.Sprintf("spec.loadBalancerIP %q %v", specIP, err)
}

// parseIPList parses a comma-separated list of IPs, and omits duplicates. The error continues a sentence whose subject
// is the list.
func parseIPList(text string) ([]netip.Addr, error) {
	var out []netip.Addr
	for _, part := range splitList(text) {
		ip, err := netip.ParseAddr(part)
		if err != nil || ip.Zone() != "" {
			return nil, fmt.Errorf("contains %q, which %s", part, cmp.Or(addressTypo(part), "is not an IP address"))
		}
		if !slices.Contains(out, ip.Unmap()) {
			out = append(out, ip.Unmap())
		}
		if len(out) > model.MaxRequestedIPs {
			return nil, fmt.Errorf("contains too many addresses: request at most %d", model.MaxRequestedIPs)
		}
	}
	if len(out) == 0 {
		return nil, errors.New("contains no address")
	}
	return out, nil
}

// maxRestoredIPs is the largest number of IPs that a Service can have had: those that it requested, plus one
// automatically assigned IP per family.
const maxRestoredIPs = model.MaxRequestedIPs + 2

// RestoredIPs returns the IPs that a Service had before it was restored from a backup. A restore preserves annotations,
// but resets the status and the creation timestamp. A restored Service is therefore one that has no IP, but whose
// assigned-at annotation lists IPs that were assigned before it was created.
func RestoredIPs(obj *corev1.Service) []netip.Addr {
	if len(obj.Status.LoadBalancer.Ingress) > 0 {
		return nil
	}
	var out []netip.Addr
	times := AssignedAt(obj)
	for _, ip := range slices.SortedFunc(maps.Keys(times), netip.Addr.Compare) {
		if times[ip].Before(obj.CreationTimestamp.Time) && len(out) < maxRestoredIPs {
			out = append(out, ip)
		}
	}
	return out
}

// AssignedAt parses the annotation that says when a Service got each IP. It skips malformed entries.
func AssignedAt(obj *corev1.Service) map[netip.Addr]time.Time {
	out := map[netip.Addr]time.Time{}
	for _, entry := range splitList(obj.Annotations[api.AnnotationAssignedAt]) {
		ipText, timeText, _ := strings.Cut(entry, "=")
		ip, ipErr := netip.ParseAddr(ipText)
		at, timeErr := time.Parse(time.RFC3339, timeText)
		if ipErr == nil && timeErr == nil && ip.Zone() == "" {
			out[ip.Unmap()] = at
		}
	}
	return out
}

// AllocatedPools returns the pools in the ip-allocated-from-pool annotation, which the controller writes.
func AllocatedPools(obj *corev1.Service) []string {
	text, _ := firstAnnotation(obj, api.AnnotationAllocatedFromPool, api.AnnotationAllocatedFromPoolLegacy)
	names := splitList(text)
	return names[:min(len(names), maxRestoredIPs)] // one for each IP at most, but a tenant can write any number
}

// firstAnnotation returns the value and the name of the first of these annotations that a Service has. An annotation
// with an empty value does not count.
func firstAnnotation(obj *corev1.Service, names ...string) (value, name string) {
	for _, name := range names {
		if v := strings.TrimSpace(obj.Annotations[name]); v != "" {
			return v, name
		}
	}
	return "", ""
}

// splitList splits a comma-separated list. It trims spaces, and omits empty entries.
func splitList(text string) []string {
	var out []string
	for part := range strings.SplitSeq(text, ",") {
		if trimmed := strings.TrimSpace(part); trimmed != "" {
			out = append(out, trimmed)
		}
	}
	return out
}

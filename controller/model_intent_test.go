// SPDX-License-Identifier: Apache-2.0

package controller_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
)

// Intents are simplified specs, from which the model generates API objects.

// heraldNamespace is Herald's namespace in the model.
const heraldNamespace = "herald"

// svcIntent describes a Service. Intents are immutable once stored.
type svcIntent struct {
	ns, name   string
	tier       string // label
	families   []model.Family
	policy     model.FamilyPolicy
	headless   bool
	ports      []model.Port
	local      bool
	selector   string
	sharingKey string

	requestedIPs  []netip.Addr
	requestedPool string
	invalid       bool // requests a malformed IP
	legacy        bool // uses the legacy annotation prefix
	viaSpec       bool // uses spec.loadBalancerIP where possible

	externalIPs []string // set only on Services that Herald does not manage

	loadBalancer bool // type LoadBalancer
	otherClass   bool // has another loadBalancerClass
	deleting     bool // terminating, but blocked by a finalizer
}

func (in *svcIntent) key() string { return in.ns + "/" + in.name }

// wantedFamilies returns the families in which the Service needs an IP.
func (in *svcIntent) wantedFamilies() []model.Family {
	switch {
	case in.headless:
		return nil
	case in.policy == model.SingleStack:
		return in.families[:1]
	}
	return in.families
}

func inputAnnotations() []string {
	return []string{
		api.AnnotationLoadBalancerIPs,
		api.AnnotationLoadBalancerIPsLegacy,
		api.AnnotationAddressPool,
		api.AnnotationAddressPoolLegacy,
		api.AnnotationAllowSharedIP,
		api.AnnotationAllowSharedIPLegacy,
	}
}

func (in *svcIntent) requestsInSpec() bool {
	return in.viaSpec && len(in.requestedIPs) == 1 && !in.invalid
}

func (in *svcIntent) annotations() map[string]string {
	out := map[string]string{}
	set := func(name, legacy, value string) {
		switch {
		case value == "":
		case in.legacy:
			out[legacy] = value
		default:
			out[name] = value
		}
	}
	var ips []string
	for _, a := range in.requestedIPs {
		ips = append(ips, a.String())
	}
	if in.invalid {
		ips = append(ips, "nonsense")
	}
	if !in.requestsInSpec() {
		set(api.AnnotationLoadBalancerIPs, api.AnnotationLoadBalancerIPsLegacy, strings.Join(ips, ","))
	}
	set(api.AnnotationAddressPool, api.AnnotationAddressPoolLegacy, in.requestedPool)
	set(api.AnnotationAllowSharedIP, api.AnnotationAllowSharedIPLegacy, in.sharingKey)
	return out
}

func (in *svcIntent) labels() map[string]string { return tierLabels(in.tier) }

func tierLabels(tier string) map[string]string {
	if tier == "" {
		return nil
	}
	return map[string]string{"tier": tier}
}

func (in *svcIntent) object() *corev1.Service {
	policy := corev1.IPFamilyPolicy(in.policy)
	s := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{
			Namespace:   in.ns,
			Name:        in.name,
			Labels:      in.labels(),
			Annotations: in.annotations(),
		},
	}
	s.Spec = corev1.ServiceSpec{
		Type:                  corev1.ServiceTypeClusterIP,
		IPFamilyPolicy:        &policy,
		ClusterIP:             corev1.ClusterIPNone,
		ClusterIPs:            []string{corev1.ClusterIPNone},
		Selector:              map[string]string{"app": in.selector},
		ExternalTrafficPolicy: corev1.ServiceExternalTrafficPolicyCluster,
	}
	s.Spec.ExternalIPs = in.externalIPs
	if in.loadBalancer {
		s.Spec.Type = corev1.ServiceTypeLoadBalancer
	}
	if in.otherClass {
		class := "other/class"
		s.Spec.LoadBalancerClass = &class
	}
	if in.local {
		s.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	}
	if in.requestsInSpec() {
		s.Spec.LoadBalancerIP = in.requestedIPs[0].String()
	}
	if !in.headless {
		s.Spec.ClusterIPs = nil
		for _, f := range in.families {
			s.Spec.ClusterIPs = append(s.Spec.ClusterIPs, map[model.Family]string{
				model.IPv4: "10.96.0.1",
				model.IPv6: "fd00:96::1",
			}[f])
		}
		s.Spec.ClusterIP = s.Spec.ClusterIPs[0]
	}
	for _, p := range in.ports {
		s.Spec.Ports = append(s.Spec.Ports, corev1.ServicePort{
			Protocol: corev1.Protocol(p.Protocol),
			Port:     int32(p.Number),
		})
	}
	return s
}

// poolIntent describes an IPAddressPool.
type poolIntent struct {
	name          string
	ranges        []ipRange
	malformed     bool // has an additional range that cannot be parsed
	manual        bool // autoAssign: false
	avoidBuggyIPs bool // skips .0
	allocateTo    *allocationIntent
	quotas        []quotaIntent
	deleting      bool
}

type allocationIntent struct {
	priority   int
	namespaces []string
	nsTiers    []string // namespace selectors on the tier label
	tiers      []string // Service selectors on the tier label
}

// ipRange is a range of IPs in one family, identified by their last byte.
type ipRange struct {
	family   model.Family
	from, to int
	cidr     bool // written as a prefix, with host bits
}

// address returns the n-th address of a family.
func address(f model.Family, n int) netip.Addr {
	if f == model.IPv4 {
		return netip.AddrFrom4([4]byte{203, 0, 113, byte(n)})
	}
	return netip.AddrFrom16([16]byte{0x20, 0x01, 0x0d, 0xb8, 15: byte(n)})
}

// hostNumber is the inverse of address.
func hostNumber(a netip.Addr) int {
	b := a.As16()
	return int(b[15])
}

func (s ipRange) contains(a netip.Addr) bool {
	return model.FamilyOf(a) == s.family && s.from <= hostNumber(a) && hostNumber(a) <= s.to
}

func (s ipRange) overlaps(o ipRange) bool {
	return s.family == o.family && s.from <= o.to && o.from <= s.to
}

func (s ipRange) String() string {
	if !s.cidr {
		return fmt.Sprintf("%s - %s", address(s.family, s.from), address(s.family, s.to))
	}
	bits := address(s.family, 0).BitLen()
	for size := s.to - s.from + 1; size > 1; size /= 2 {
		bits--
	}
	return fmt.Sprintf("%s/%d", address(s.family, s.to), bits)
}

func (in *poolIntent) contains(a netip.Addr) bool {
	return slices.ContainsFunc(in.ranges, func(s ipRange) bool { return s.contains(a) })
}

// provides reports whether the pool can allocate a.
func (in *poolIntent) provides(a netip.Addr) bool {
	buggy := a.Is4() && hostNumber(a) == 0 // the model has no .255
	return in.contains(a) && !(in.avoidBuggyIPs && buggy)
}

// admits reports whether the pool's serviceAllocation matches s. ns is nil if the namespace is not cached.
func (in *poolIntent) admits(s *svcIntent, ns *nsIntent) bool {
	if in.allocateTo == nil {
		return true
	}
	p := in.allocateTo
	namespaceMatches := len(p.namespaces)+len(p.nsTiers) == 0 || slices.Contains(p.namespaces, s.ns) ||
		(ns != nil && ns.tier != "" && slices.Contains(p.nsTiers, ns.tier))
	return namespaceMatches && p.selects(s)
}

func (p *allocationIntent) selects(s *svcIntent) bool {
	return len(p.tiers) == 0 || (s.tier != "" && slices.Contains(p.tiers, s.tier))
}

func (in *poolIntent) object() *v1beta1.IPAddressPool {
	auto := !in.manual
	p := &v1beta1.IPAddressPool{ObjectMeta: metav1.ObjectMeta{Namespace: heraldNamespace, Name: in.name}}
	p.Spec = v1beta1.IPAddressPoolSpec{AutoAssign: &auto, AvoidBuggyIPs: in.avoidBuggyIPs}
	for _, s := range in.ranges {
		p.Spec.Addresses = append(p.Spec.Addresses, s.String())
	}
	if in.malformed {
		p.Spec.Addresses = append(p.Spec.Addresses, "203.0.113.300/28")
	}
	for i := range in.quotas {
		p.Spec.Quotas = append(p.Spec.Quotas, in.quotas[i].object())
	}
	if in.allocateTo != nil {
		p.Spec.AllocateTo = &v1beta1.ServiceAllocation{
			Priority: in.allocateTo.priority, Namespaces: in.allocateTo.namespaces,
			NamespaceSelectors: tierSelectors(in.allocateTo.nsTiers),
			ServiceSelectors:   tierSelectors(in.allocateTo.tiers),
		}
	}
	return p
}

func tierSelectors(tiers []string) []v1beta1.LabelSelector {
	var out []v1beta1.LabelSelector
	for _, t := range tiers {
		out = append(out, v1beta1.LabelSelector{MatchLabels: map[string]string{"tier": t}})
	}
	return out
}

// nsIntent describes a Namespace.
type nsIntent struct{ name, tier string }

func (in *nsIntent) object() *corev1.Namespace {
	return &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: in.name, Labels: tierLabels(in.tier)}}
}

// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"errors"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// setBuiltInDefaults stands in for a dry run of a built-in kind. It fills in the fields that the planners read, and
// returns a rejection for the mistakes that would mislead them. previous is nil unless the State has the object.
func (p *previewer) setBuiltInDefaults(obj, previous snapshot.Object) error {
	switch obj := obj.(type) {
	case *corev1.Namespace:
		metav1.SetMetaDataLabel(&obj.ObjectMeta, corev1.LabelMetadataName, obj.Name)
	case *corev1.Service:
		if err := checkEnums(&obj.Spec); err != nil {
			return rejection{err}
		}
		if obj.Spec.Type != corev1.ServiceTypeLoadBalancer {
			return nil
		}
		previous, _ := previous.(*corev1.Service)
		if err := checkLoadBalancer(obj, previous); err != nil {
			return rejection{err}
		}
		p.setClusterIPs(&obj.Spec)
	}
	return nil
}

// checkEnums rejects misspelt values, which the planners would take for another value.
func checkEnums(spec *corev1.ServiceSpec) error {
	path := field.NewPath("spec")
	errs := slices.Concat(
		checkEnum(path.Child("type"), spec.Type, corev1.ServiceTypeClusterIP, corev1.ServiceTypeExternalName,
			corev1.ServiceTypeLoadBalancer, corev1.ServiceTypeNodePort),
		checkEnum(path.Child("externalTrafficPolicy"), spec.ExternalTrafficPolicy,
			corev1.ServiceExternalTrafficPolicyCluster, corev1.ServiceExternalTrafficPolicyLocal),
		checkEnum(path.Child("ipFamilyPolicy"), ptr.Deref(spec.IPFamilyPolicy, ""), corev1.IPFamilyPolicySingleStack,
			corev1.IPFamilyPolicyPreferDualStack, corev1.IPFamilyPolicyRequireDualStack),
	)
	for i, family := range spec.IPFamilies {
		at := path.Child("ipFamilies").Index(i)
		errs = append(errs, checkEnum(at, family, corev1.IPv4Protocol, corev1.IPv6Protocol)...)
	}
	for i, port := range spec.Ports {
		errs = append(errs, checkEnum(path.Child("ports").Index(i).Child("protocol"), port.Protocol,
			corev1.ProtocolSCTP, corev1.ProtocolTCP, corev1.ProtocolUDP)...)
	}
	return errs.ToAggregate()
}

// checkEnum accepts one of the allowed values, or none.
func checkEnum[T ~string](path *field.Path, value T, allowed ...T) field.ErrorList {
	if value == "" || slices.Contains(allowed, value) {
		return nil
	}
	return field.ErrorList{field.NotSupported(path, value, allowed)}
}

func checkLoadBalancer(svc, previous *corev1.Service) error {
	wasLoadBalancer := previous != nil && previous.Spec.Type == corev1.ServiceTypeLoadBalancer
	switch {
	case len(svc.Spec.Ports) == 0:
		return errors.New("spec.ports is required")
	case svc.Spec.ClusterIP == corev1.ClusterIPNone:
		return errors.New("spec.clusterIP must not be None in a LoadBalancer Service")
	case wasLoadBalancer && !ptr.Equal(svc.Spec.LoadBalancerClass, previous.Spec.LoadBalancerClass):
		return errors.New("spec.loadBalancerClass cannot be changed: recreate the Service")
	}
	return nil
}

// setClusterIPs gives a Service one ClusterIP for each of its families. The planners read only the family of a
// ClusterIP, so a new one is the unspecified address.
func (p *previewer) setClusterIPs(spec *corev1.ServiceSpec) {
	if len(spec.ClusterIPs) == 0 && spec.ClusterIP != "" {
		spec.ClusterIPs = []string{spec.ClusterIP}
	}
	wanted := slices.Concat(spec.IPFamilies, p.families)
	count := 2
	switch ptr.Deref(spec.IPFamilyPolicy, corev1.IPFamilyPolicySingleStack) {
	case corev1.IPFamilyPolicySingleStack:
		count = 1
	case corev1.IPFamilyPolicyRequireDualStack:
		wanted = append(wanted, corev1.IPv4Protocol, corev1.IPv6Protocol)
	}
	unspecified := map[corev1.IPFamily]string{corev1.IPv4Protocol: "0.0.0.0", corev1.IPv6Protocol: "::"}
	for _, family := range wanted {
		if !slices.ContainsFunc(spec.ClusterIPs, func(ip string) bool { return familyOf(ip) == family }) {
			spec.ClusterIPs = append(spec.ClusterIPs, unspecified[family])
		}
	}
	spec.ClusterIPs = spec.ClusterIPs[:min(count, len(spec.ClusterIPs))]
	spec.ClusterIP = spec.ClusterIPs[0]
}

// clusterFamilies guesses the IP families of the cluster, the primary one first. That is the API server's. Any other
// shows in a Service's ClusterIPs or a node's Pod CIDRs.
func clusterFamilies(objs *snapshot.Objects) (families []corev1.IPFamily) {
	add := func(family corev1.IPFamily) {
		if family != corev1.IPFamilyUnknown && !slices.Contains(families, family) {
			families = append(families, family)
		}
	}
	for _, slice := range objs.APIServers {
		add(corev1.IPFamily(slice.AddressType))
	}
	for _, svc := range objs.Services {
		for _, ip := range svc.Spec.ClusterIPs {
			add(familyOf(ip))
		}
	}
	for _, node := range objs.Nodes {
		for _, cidr := range node.Spec.PodCIDRs {
			add(familyOf(cidr))
		}
	}
	if len(families) == 0 {
		add(corev1.IPv4Protocol)
	}
	return families
}

// familyOf returns the family of an IP or CIDR.
func familyOf(text string) corev1.IPFamily {
	text, _, _ = strings.Cut(text, "/")
	switch ip, err := netip.ParseAddr(text); {
	case err != nil:
		return corev1.IPFamilyUnknown
	case ip.Is4():
		return corev1.IPv4Protocol
	}
	return corev1.IPv6Protocol
}

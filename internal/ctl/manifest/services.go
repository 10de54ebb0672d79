// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"cmp"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// The API server's code for built-in kinds is not available as a library. This file has the defaults that the planners
// read, and the checks for common mistakes in Services, or for those that would mislead the planners.

// setBuiltInDefaults fills in the fields of a built-in kind that the planners read.
func (p *preview) setBuiltInDefaults(obj snapshot.Object) {
	switch obj := obj.(type) {
	case *corev1.Namespace:
		metav1.SetMetaDataLabel(&obj.ObjectMeta, corev1.LabelMetadataName, obj.Name)
	case *corev1.Service:
		spec := &obj.Spec
		spec.Type = cmp.Or(spec.Type, corev1.ServiceTypeClusterIP)
		if spec.Type != corev1.ServiceTypeLoadBalancer {
			return
		}
		spec.ExternalTrafficPolicy = cmp.Or(spec.ExternalTrafficPolicy, corev1.ServiceExternalTrafficPolicyCluster)
		for i := range spec.Ports {
			spec.Ports[i].Protocol = cmp.Or(spec.Ports[i].Protocol, corev1.ProtocolTCP)
		}
		p.setClusterIPs(spec)
	}
}

// withSelector returns a stored Service with the selector that stripping has removed, if that is known.
func (p *preview) withSelector(stored *corev1.Service) *corev1.Service {
	target, isKnown := p.targets[cluster.IDOf(cluster.KindService, stored)]
	if !isKnown {
		return stored
	}
	svc := new(*stored)
	svc.Spec.Selector = target.Selector
	return svc
}

// compareTargets compares a stored Service with its edited version, which has not been stripped yet. That has its
// targetPorts only if the manifest sets the ports.
func (p *preview) compareTargets(stored, edited *corev1.Service, setsPorts bool) TargetChange {
	if stored.Spec.Type != corev1.ServiceTypeLoadBalancer || edited.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return SameTarget
	}
	after := cluster.TargetOf(edited)
	before, isKnown := p.targets[after.ObjectID]
	switch {
	case !isKnown:
		return UnknownTarget
	case !maps.Equal(before.Selector, after.Selector):
		return NewTarget
	case !setsPorts:
		return SameTarget
	}
	for port, old := range before.TargetPorts {
		if next, isKept := after.TargetPorts[port]; isKept && next != old {
			return NewTarget
		}
	}
	return SameTarget
}

// keepAssignedFields adds to the manifest of a Service the fields that the API server keeps if an update omits them.
func keepAssignedFields(manifest, stored map[string]any) {
	ensureMap(manifest, "spec")
	spec, isMap := manifest["spec"].(map[string]any)
	if !isMap {
		return
	}
	for _, name := range []string{"clusterIP", "clusterIPs", "ipFamilyPolicy", "healthCheckNodePort"} {
		value, isAssigned, _ := unstructured.NestedFieldCopy(stored, "spec", name)
		if isAssigned && (spec[name] == nil || spec[name] == "") {
			spec[name] = value
		}
	}
}

// checkService returns why the API server would reject a Service. previous may be nil. The ports are checked only if
// they are from the manifest, because stored ones are stripped.
func checkService(svc, previous *corev1.Service, setsPorts bool) error {
	errs := checkEnums(&svc.Spec)
	if setsPorts {
		errs = append(errs, checkPorts(svc.Spec.Ports)...)
	}
	if previous != nil && svc.Spec.Type != corev1.ServiceTypeExternalName {
		errs = append(errs, checkClusterIP(&svc.Spec, previous.Spec.ClusterIPs)...)
	}
	if len(errs) > 0 || svc.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return oneLine(errs)
	}
	return checkLoadBalancer(svc, previous)
}

func checkPorts(ports []corev1.ServicePort) (errs field.ErrorList) {
	names := sets.New[string]()
	numbers := sets.New[string]()
	for i, port := range ports {
		path := field.NewPath("spec", "ports").Index(i)
		for _, problem := range validation.IsValidPortNum(int(port.Port)) {
			errs = append(errs, field.Invalid(path.Child("port"), port.Port, problem))
		}
		number := cluster.PortKey(port)
		switch {
		case numbers.Has(number):
			errs = append(errs, field.Duplicate(path, number))
		case port.Name == "" && len(ports) > 1:
			errs = append(errs, field.Required(path.Child("name"), "the Service has several ports"))
		case names.Has(port.Name):
			errs = append(errs, field.Duplicate(path.Child("name"), port.Name))
		}
		names.Insert(port.Name)
		numbers.Insert(number)
	}
	return errs
}

// checkClusterIP rejects a change of the primary ClusterIP, or of its family.
func checkClusterIP(spec *corev1.ServiceSpec, assigned []string) field.ErrorList {
	const immutable = "cannot be changed: recreate the Service"
	path := field.NewPath("spec")
	switch {
	case len(assigned) == 0:
		return nil
	case spec.ClusterIP != "" && spec.ClusterIP != assigned[0]:
		return field.ErrorList{field.Invalid(path.Child("clusterIP"), spec.ClusterIP, immutable)}
	case assigned[0] != corev1.ClusterIPNone && len(spec.IPFamilies) > 0 && spec.IPFamilies[0] != familyOf(assigned[0]):
		return field.ErrorList{field.Invalid(path.Child("ipFamilies").Index(0), spec.IPFamilies[0], immutable)}
	}
	return nil
}

// checkEnums rejects misspelt values, which the planners would take for another value.
func checkEnums(spec *corev1.ServiceSpec) field.ErrorList {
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
	return errs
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
	case svc.Spec.ClusterIP == corev1.ClusterIPNone, slices.Contains(svc.Spec.ClusterIPs, corev1.ClusterIPNone):
		return errors.New("spec.clusterIP must not be None in a LoadBalancer Service")
	case wasLoadBalancer && !ptr.Equal(svc.Spec.LoadBalancerClass, previous.Spec.LoadBalancerClass):
		return errors.New("spec.loadBalancerClass cannot be changed: recreate the Service")
	}
	return nil
}

// setClusterIPs gives a Service one ClusterIP for each of its families. The planners read only the family of a
// ClusterIP, so a new one is the unspecified address.
func (p *preview) setClusterIPs(spec *corev1.ServiceSpec) {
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

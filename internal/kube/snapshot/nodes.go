// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
)

// nodes converts the Nodes, sorted by name.
func (b *builder) nodes(objs []*corev1.Node) []model.Node {
	out := make([]model.Node, 0, len(objs))
	for _, obj := range objs {
		// Only the presence of the label counts, as for the Service controller of a cloud provider.
		_, labelled := obj.Labels[api.LabelExcludeNode]
		out = append(out, model.Node{
			Name:               model.NodeName(obj.Name),
			Labels:             obj.Labels,
			Annotations:        obj.Annotations,
			Excluded:           labelled && !b.opt.IgnoreExcludeLB,
			Drained:            obj.Annotations[api.AnnotationDrain] == "true",
			Departure:          departure(obj, b.opt),
			NetworkUnavailable: hasCondition(obj, corev1.NodeNetworkUnavailable, corev1.ConditionTrue),
			Addresses:          nodeIPs(obj, corev1.NodeInternalIP),
			ExternalAddresses:  nodeIPs(obj, corev1.NodeExternalIP),
			PodCIDRs:           podCIDRs(obj),
		})
	}
	slices.SortFunc(out, func(a, b model.Node) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

func hasCondition(n *corev1.Node, kind corev1.NodeConditionType, status corev1.ConditionStatus) bool {
	return slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == kind && c.Status == status
	})
}

func nodeIPs(n *corev1.Node, kind corev1.NodeAddressType) []netip.Addr {
	var out []netip.Addr
	for _, a := range n.Status.Addresses {
		if a.Type != kind {
			continue
		}
		if ip, err := netip.ParseAddr(a.Address); err == nil {
			out = append(out, ip.Unmap())
		}
	}
	return out
}

func podCIDRs(n *corev1.Node) []netip.Prefix {
	var out []netip.Prefix
	for _, text := range n.Spec.PodCIDRs {
		if p, err := netip.ParsePrefix(text); err == nil {
			out = append(out, p)
		}
	}
	return out
}

func kubeletPort(n *corev1.Node) uint16 {
	const defaultPort = 10250
	return uint16(cmp.Or(n.Status.DaemonEndpoints.KubeletEndpoint.Port, defaultPort))
}

// namespaces converts the Namespaces, sorted by name.
func namespaces(objs []*corev1.Namespace, quotas []*corev1.ResourceQuota) []model.Namespace {
	limits := loadBalancerLimits(quotas)
	out := make([]model.Namespace, 0, len(objs))
	for _, obj := range objs {
		out = append(out, model.Namespace{Name: obj.Name, Labels: obj.Labels, LoadBalancers: limits[obj.Name]})
	}
	slices.SortFunc(out, func(a, b model.Namespace) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// loadBalancerLimits returns, by namespace, how many Services of type LoadBalancer its ResourceQuotas allow. A
// namespace without a limit has no entry. The allocator uses the limit to cap the namespace's reserved IPs, and the
// further IPs of its Services.
func loadBalancerLimits(quotas []*corev1.ResourceQuota) map[string]*int64 {
	resources := []corev1.ResourceName{corev1.ResourceServicesLoadBalancers, corev1.ResourceServices, "count/services"}
	limits := make(map[string]*int64, len(quotas))
	for _, q := range quotas {
		for _, name := range resources {
			hard, limited := q.Spec.Hard[name]
			if !limited {
				continue
			}
			limit := hard.Value()
			if lowest := limits[q.Namespace]; lowest == nil || limit < *lowest {
				limits[q.Namespace] = &limit
			}
		}
	}
	return limits
}

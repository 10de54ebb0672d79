// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
)

func (b *builder) nodes(objs []*corev1.Node) []model.Node {
	out := make([]model.Node, 0, len(objs))
	for _, obj := range objs {
		n := model.Node{Name: model.NodeName(obj.Name), Labels: obj.Labels, Annotations: obj.Annotations}
		// Only the label's presence counts, as for the service controller of
		// a cloud.
		if _, ok := obj.Labels[api.LabelExcludeNode]; ok && !b.opt.IgnoreExcludeLB {
			n.Excluded = true
		}
		for _, c := range obj.Status.Conditions {
			if c.Type == corev1.NodeNetworkUnavailable && c.Status == corev1.ConditionTrue {
				n.NetworkUnavailable = true
			}
		}
		for _, a := range obj.Status.Addresses {
			if a.Type != corev1.NodeInternalIP {
				continue
			}
			if ip, err := netip.ParseAddr(a.Address); err == nil {
				n.Addresses = append(n.Addresses, ip.Unmap())
			}
		}
		for _, text := range obj.Spec.PodCIDRs {
			if p, err := netip.ParsePrefix(text); err == nil {
				n.PodCIDRs = append(n.PodCIDRs, p)
			}
		}
		out = append(out, n)
	}
	slices.SortFunc(out, func(a, b model.Node) int { return strings.Compare(string(a.Name), string(b.Name)) })
	return out
}

func namespaces(objs []*corev1.Namespace, quotas []*corev1.ResourceQuota) []model.Namespace {
	limits := make(map[string]*int64, len(quotas))
	for _, q := range quotas {
		for _, name := range []corev1.ResourceName{corev1.ResourceServicesLoadBalancers, corev1.ResourceServices, "count/services"} {
			hard, ok := q.Spec.Hard[name]
			if n := hard.Value(); ok && (limits[q.Namespace] == nil || n < *limits[q.Namespace]) {
				limits[q.Namespace] = &n
			}
		}
	}
	out := make([]model.Namespace, 0, len(objs))
	for _, obj := range objs {
		out = append(out, model.Namespace{Name: obj.Name, Labels: obj.Labels, LoadBalancers: limits[obj.Name]})
	}
	slices.SortFunc(out, func(a, b model.Namespace) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
)

// egressRequest returns what the egress annotation of a Service requests, or nil if nothing. The annotation makes the
// Service's Pods use its LoadBalancer IPs as their source IPs. localPods are the Pods on this speaker's node. The IPs
// to translate come from them, because a tenant may be able to forge endpoints.
func egressRequest(obj *corev1.Service, endpoints []*discoveryv1.EndpointSlice, localPods []*corev1.Pod) *model.Egress {
	value, given := obj.Annotations[api.AnnotationEgress]
	switch {
	case given && !isBool(value):
		const format = `the %s annotation is %.40q: use "true" or "false"`
		return &model.Egress{Invalid: fmt.Sprintf(format, api.AnnotationEgress, value)}
	case !requestsEgress(obj):
		return nil
	}
	selected := selectedPods(obj, localPods)
	return &model.Egress{Pods: placements(endpoints), LocalPodIPs: podIPs(selected)}
}

func requestsEgress(obj *corev1.Service) bool { return obj.Annotations[api.AnnotationEgress] == "true" }

// placements returns the node of each Pod that is not terminating, sorted by Pod.
func placements(endpoints []*discoveryv1.EndpointSlice) []model.Placement {
	var out []model.Placement
	for _, s := range endpoints {
		for _, e := range s.Endpoints {
			if e.NodeName == nil || ptr.Deref(e.Conditions.Terminating, false) {
				continue
			}
			pod := ptr.Deref(e.TargetRef, corev1.ObjectReference{}).Name
			out = append(out, model.Placement{Pod: pod, Node: model.NodeName(*e.NodeName)})
		}
	}
	slices.SortFunc(out, func(a, b model.Placement) int {
		return cmp.Or(cmp.Compare(a.Pod, b.Pod), cmp.Compare(a.Node, b.Node))
	})
	return slices.Compact(out)
}

// selectedPods returns those Pods that a Service selects.
func selectedPods(obj *corev1.Service, pods []*corev1.Pod) []*corev1.Pod {
	selector := labels.SelectorFromValidatedSet(obj.Spec.Selector)
	if selector.Empty() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(pods), func(p *corev1.Pod) bool {
		return p.Namespace != obj.Namespace || !selector.Matches(labels.Set(p.Labels))
	})
}

// podIPs returns the sorted IPs of the given Pods, skipping Pods that do not have exclusive use of their IPs.
func podIPs(pods []*corev1.Pod) []netip.Addr {
	var out []netip.Addr
	for _, p := range pods {
		if !ownsItsIPs(p) {
			continue
		}
		for _, a := range p.Status.PodIPs {
			if ip, err := netip.ParseAddr(a.IP); err == nil {
				out = append(out, ip.Unmap())
			}
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return out
}

// ownsItsIPs reports whether only this Pod sends from its IPs. Those of a finished Pod may have been reused, and a Pod
// with hostNetwork shares them with all processes on the node.
func ownsItsIPs(p *corev1.Pod) bool {
	finished := p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
	return !finished && !p.Spec.HostNetwork
}

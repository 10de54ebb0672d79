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

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// rules reads what a Service asks of the kernel; nil: nothing.
func rules(obj *corev1.Service, endpoints []*discoveryv1.EndpointSlice, pods []*corev1.Pod) *model.Rules {
	var invalid string
	asks := func(name string) bool {
		value, given := obj.Annotations[name]
		if given && value != "true" && value != "false" {
			invalid = fmt.Sprintf(`the annotation %s is %.40q: write "true" or "false"`, name, value)
		}
		return value == "true"
	}
	wake, egress := asks(api.AnnotationResetConnections), asks(api.AnnotationEgress)
	if !wake && !egress && invalid == "" {
		return nil
	}
	r := &model.Rules{ResetConnections: wake, Egress: egress, Invalid: invalid}
	if egress {
		r.Pods, r.LocalPodIPs = placements(endpoints), selectedBy(obj, pods)
	}
	return r
}

func placements(endpoints []*discoveryv1.EndpointSlice) (out []model.Placement) {
	for _, s := range endpoints {
		for _, e := range s.Endpoints {
			if e.NodeName != nil && !either(e.Conditions.Terminating, false) {
				out = append(out, model.Placement{Pod: either(e.TargetRef, corev1.ObjectReference{}).Name, Node: model.NodeName(*e.NodeName)})
			}
		}
	}
	slices.SortFunc(out, func(a, b model.Placement) int { return cmp.Or(cmp.Compare(a.Pod, b.Pod), cmp.Compare(a.Node, b.Node)) })
	return slices.Compact(out)
}

// selectedBy returns the addresses of the Pods of a Service. A Pod that has ended may have passed its address on, and one in the
// network of its node has that of all programs there.
func selectedBy(obj *corev1.Service, pods []*corev1.Pod) (out []netip.Addr) {
	selector := labels.SelectorFromValidatedSet(obj.Spec.Selector)
	for _, p := range pods {
		ended := p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
		if p.Namespace != obj.Namespace || ended || p.Spec.HostNetwork || selector.Empty() || !selector.Matches(labels.Set(p.Labels)) {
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

// gateway reads the gateway of a family. An advertisement with a wrong one goes on announcing.
func (s *subject) gateway(field, text string, family model.Family) netip.Addr {
	ip, err := netip.ParseAddr(text)
	if err == nil && model.FamilyOf(ip) == family && !ip.Is4In6() && ip.Zone() == "" && (ip.IsGlobalUnicast() || ip.IsLinkLocalUnicast()) {
		return ip
	}
	if text != "" {
		s.note(reason.BadField, field, text, "it is no %s address of a router: correct it, or leave it out", family)
	}
	return netip.Addr{}
}

// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/heraldlb/herald/internal/core/model"
)

// slicesByService groups EndpointSlices by the Service that their label names.
type slicesByService map[model.ServiceKey][]*discoveryv1.EndpointSlice

func groupSlices(objs []*discoveryv1.EndpointSlice) slicesByService {
	m := make(slicesByService, len(objs))
	for _, s := range objs {
		if key := serviceOf(s); key.Name != "" {
			m[key] = append(m[key], s)
		}
	}
	return m
}

// serviceOf returns the Service of an EndpointSlice. The name is empty if the slice has no Service.
func serviceOf(s *discoveryv1.EndpointSlice) model.ServiceKey {
	return model.ServiceKey{Namespace: s.Namespace, Name: s.Labels[discoveryv1.LabelServiceName]}
}

// EndpointsMatter reports whether the change of an EndpointSlice can alter who announces a Service. A slice is nil before it is
// created and after it is deleted; service returns nil for a Service that is not known.
//
// Most slices of a cluster belong to no load balancer. And unless a Service has externalTrafficPolicy Local, it matters only
// whether any endpoint serves.
func EndpointsMatter(before, after *discoveryv1.EndpointSlice, service func(model.ServiceKey) *corev1.Service) bool {
	if before == nil || after == nil || serviceOf(before) != serviceOf(after) {
		return slices.ContainsFunc([]*discoveryv1.EndpointSlice{before, after}, func(s *discoveryv1.EndpointSlice) bool {
			return s != nil && balanced(service(serviceOf(s)))
		})
	}
	svc := service(serviceOf(after))
	return balanced(svc) && (svc.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal ||
		anyServes(before) != anyServes(after) || hasPorts(before) != hasPorts(after))
}

// hasPorts reports whether a slice has a port. Kubernetes leaves out those whose name its Pods do not know.
func hasPorts(s *discoveryv1.EndpointSlice) bool { return len(s.Ports) > 0 }

func balanced(svc *corev1.Service) bool {
	return svc != nil && svc.Spec.Type == corev1.ServiceTypeLoadBalancer
}

func anyServes(s *discoveryv1.EndpointSlice) bool {
	return s.AddressType != discoveryv1.AddressTypeFQDN && slices.ContainsFunc(s.Endpoints, func(e discoveryv1.Endpoint) bool {
		ready, draining := serves(&e)
		return (ready || draining) && len(e.Addresses) > 0
	})
}

// serve reports whether an endpoint of a family serves a Service.
func (m slicesByService) serve(key model.ServiceKey, family model.Family) bool {
	return slices.ContainsFunc(m[key], func(s *discoveryv1.EndpointSlice) bool {
		return string(s.AddressType) == family.String() && anyServes(s)
	})
}

// endpoint is one backend of one family that serves.
type endpoint struct {
	node     model.NodeName
	family   discoveryv1.AddressType
	address  string
	draining int // 1: it terminates
}

// of counts the endpoints of a Service that serve, by node. As in kube-proxy,
// ready ones serve; if there is none at all, those that still serve while they
// terminate do. Otherwise these are draining. A Pod of a dual-stack Service is in a slice of each family and
// counts once. Endpoints outside the cluster count for the node named "".
func (m slicesByService) of(key model.ServiceKey) []model.NodeEndpoints {
	var eps []endpoint
	for _, s := range m[key] {
		for i := range s.Endpoints {
			e := &s.Endpoints[i]
			ready, draining := serves(e)
			if (!ready && !draining) || len(e.Addresses) == 0 || s.AddressType == discoveryv1.AddressTypeFQDN {
				continue // kube-proxy has no use for names either
			}
			one := endpoint{node: model.NodeName(either(e.NodeName, "")), family: s.AddressType, address: e.Addresses[0]}
			if !ready {
				one.draining = 1
			}
			eps = append(eps, one)
		}
	}
	slices.SortFunc(eps, func(a, b endpoint) int {
		return cmp.Or(cmp.Compare(a.node, b.node), cmp.Compare(a.family, b.family), cmp.Compare(a.address, b.address), cmp.Compare(a.draining, b.draining))
	})
	// One that moves from one slice to another is in both for a moment, and ready if it is ready in one.
	eps = slices.CompactFunc(eps, func(a, b endpoint) bool { return a.address == b.address && a.node == b.node })
	if !slices.ContainsFunc(eps, func(e endpoint) bool { return e.draining == 0 }) {
		for i := range eps {
			eps[i].draining = 0
		}
	}
	return count(eps)
}

// serves reads the conditions of an endpoint. The API says: unknown readiness counts as ready, unknown serving as
// ready is, unknown terminating as false.
func serves(e *discoveryv1.Endpoint) (ready, draining bool) {
	ready = either(e.Conditions.Ready, true)
	return ready, either(e.Conditions.Serving, ready) && either(e.Conditions.Terminating, false)
}

// count adds up endpoints sorted by node and family: per node, the family that
// has most.
func count(eps []endpoint) []model.NodeEndpoints {
	var out []model.NodeEndpoints
	for i := 0; i < len(eps); {
		first, one := eps[i], model.NodeEndpoints{Node: eps[i].node}
		for ; i < len(eps) && eps[i].node == first.node && eps[i].family == first.family; i++ {
			one.Count += 1 - eps[i].draining
			one.Draining += eps[i].draining
		}
		if n := len(out); n > 0 && out[n-1].Node == one.Node {
			one.Count, one.Draining = max(out[n-1].Count, one.Count), max(out[n-1].Draining, one.Draining)
			out = out[:n-1]
		}
		out = append(out, one)
	}
	return out
}

// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/deadnode"
	"github.com/heraldlb/herald/internal/core/model"
)

// DeadNodes returns the part of the input of deadnode.Plan that comes from the cluster. The caller adds what the
// controller itself knows. That plan decides which Pods to mark not ready because their node is dead.
func DeadNodes(objs Objects, o Options, now time.Time) deadnode.Snapshot {
	s := deadnode.Snapshot{
		Now:      now,
		Speakers: map[model.NodeName]*announce.Speaker{},
		Served:   map[model.ServiceKey]bool{},
	}
	reported := Reports(Objects{ConfigurationStates: objs.ConfigurationStates, Nodes: objs.Nodes}).Speakers
	for _, n := range objs.Nodes { // the report of a speaker may outlive its node
		if speaker := reported[model.NodeName(n.Name)]; speaker != nil {
			s.Speakers[speaker.Node] = speaker
		}
	}
	local := map[model.ServiceKey]bool{} // also those of other load balancers
	for _, svc := range objs.Services {
		key := model.ServiceKey{Namespace: svc.Namespace, Name: svc.Name}
		if o.Serves(svc) {
			s.Served[key] = true
		}
		if svc.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal {
			local[key] = true
		}
	}
	for _, slice := range objs.EndpointSlices {
		needsReadiness := local[ServiceOf(slice)] || HasUDPPort(slice)
		s.Endpoints = appendReadyEndpoints(s.Endpoints, slice, needsReadiness)
	}
	return s
}

// HasUDPPort reports whether the endpoints of a slice serve UDP.
func HasUDPPort(slice *discoveryv1.EndpointSlice) bool {
	return slices.ContainsFunc(slice.Ports, func(p discoveryv1.EndpointPort) bool {
		return ptr.Deref(p.Protocol, corev1.ProtocolTCP) == corev1.ProtocolUDP
	})
}

// appendReadyEndpoints appends the endpoints of a slice that are ready, belong to a Service, and are on a node.
// needsReadiness means that marking them not ready breaks established connections: kube-proxy deletes the conntrack
// entries of UDP flows, and with externalTrafficPolicy Local, the node loses the VIP or the route.
func appendReadyEndpoints(
	out []deadnode.Endpoint, slice *discoveryv1.EndpointSlice, needsReadiness bool,
) []deadnode.Endpoint {
	key := ServiceOf(slice)
	if key.Name == "" {
		return out
	}
	for i := range slice.Endpoints {
		e := &slice.Endpoints[i]
		if ready, _ := endpointState(e); !ready || e.NodeName == nil {
			continue
		}
		one := deadnode.Endpoint{Service: key, Node: model.NodeName(*e.NodeName), NeedsReadiness: needsReadiness}
		if e.TargetRef != nil {
			one.Pod = deadnode.Pod{Namespace: slice.Namespace, Name: e.TargetRef.Name, UID: string(e.TargetRef.UID)}
		}
		out = append(out, one)
	}
	return out
}

// Kubelet returns the internal IPs of a node, each with the port of its kubelet.
func Kubelet(n *corev1.Node) []netip.AddrPort {
	var out []netip.AddrPort
	for _, ip := range nodeIPs(n, corev1.NodeInternalIP) {
		out = append(out, netip.AddrPortFrom(ip, kubeletPort(n)))
	}
	return out
}

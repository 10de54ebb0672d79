// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"net/netip"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/deadnode"
	"github.com/heraldlb/herald/internal/core/model"
)

// DeadNodes reads what the decision about the Pods of dead nodes is made from, without what the controller itself knows.
func DeadNodes(objs Objects, o Options, now time.Time) deadnode.Snapshot {
	s := deadnode.Snapshot{Now: now, Speakers: map[model.NodeName]*announce.Speaker{}, Served: map[model.ServiceKey]bool{}}
	said := Reports(Objects{ConfigurationStates: objs.ConfigurationStates, Nodes: objs.Nodes}).Speakers
	for _, n := range objs.Nodes { // what a speaker has said may outlive its node
		if speaker := said[model.NodeName(n.Name)]; speaker != nil {
			s.Speakers[speaker.Node] = speaker
		}
	}
	for _, svc := range objs.Services {
		if o.Serves(svc) {
			s.Served[model.ServiceKey{Namespace: svc.Namespace, Name: svc.Name}] = true
		}
	}
	for _, slice := range objs.EndpointSlices {
		key := serviceOf(slice)
		for i := range slice.Endpoints {
			e := &slice.Endpoints[i]
			if ready, _ := serves(e); key.Name == "" || e.NodeName == nil || !ready {
				continue
			}
			out := deadnode.Endpoint{Service: key, Node: model.NodeName(*e.NodeName)}
			if e.TargetRef != nil {
				out.Pod = deadnode.Pod{Namespace: slice.Namespace, Name: e.TargetRef.Name, UID: string(e.TargetRef.UID)}
			}
			s.Endpoints = append(s.Endpoints, out)
		}
	}
	return s
}

// Kubelet returns where the kubelet of a node can be reached.
func Kubelet(n *corev1.Node) []netip.AddrPort {
	var out []netip.AddrPort
	port := uint16(cmp.Or(n.Status.DaemonEndpoints.KubeletEndpoint.Port, 10250))
	for _, a := range n.Status.Addresses {
		if ip, err := netip.ParseAddr(a.Address); err == nil && a.Type == corev1.NodeInternalIP {
			out = append(out, netip.AddrPortFrom(ip.Unmap(), port))
		}
	}
	return out
}

// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"
	"net/netip"
	"slices"
)

// Rules is what the annotations of a Service ask of the kernels of the nodes.
type Rules struct {
	// ResetConnections asks to wake its clients when its node dies. Egress asks that its Pods call out with its addresses.
	ResetConnections, Egress bool
	// Invalid says, when not empty, which annotation cannot be understood.
	Invalid string
	// With Egress, Pods are its endpoints that do not terminate, ready or not, by name. Only the controller knows the names.
	Pods []Placement
	// LocalPodIPs are the addresses of the Pods on a speaker's own node that its selector selects, sorted. A tenant may be able to make up
	// endpoints, but not these.
	LocalPodIPs []netip.Addr
}

// Placement is a Pod and its node.
type Placement struct {
	Pod  string
	Node NodeName
}

// HasEgress reports whether a Service asks for egress, and may have it.
func (s *Snapshot) HasEgress(svc *Service) bool {
	return svc.Rules != nil && svc.Rules.Egress && s.EgressRefusal(svc) == ""
}

// EgressRefusal says why the Pods of a Service may not call out with its addresses, and what to do; empty: they may.
func (s *Snapshot) EgressRefusal(svc *Service) string {
	switch {
	case svc.Everywhere:
		return "it does not go with announce-without-endpoints, because the address must be on the node of the Pod"
	case !svc.Local:
		return "it needs spec.externalTrafficPolicy: Local, so that the address is on the node of the Pod"
	case svc.BackendKey == "":
		return "it needs spec.selector, which says whose connections get the address"
	}
	for _, ip := range svc.Assigned {
		if !slices.ContainsFunc(s.Pools, func(p Pool) bool { return p.AllowEgress && p.Contains(ip) }) {
			return fmt.Sprintf("the IPAddressPool of %s needs spec.allowEgress: true", ip)
		}
	}
	return ""
}

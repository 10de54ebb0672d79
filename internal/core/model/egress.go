// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"
	"net/netip"
	"slices"
)

// Egress describes a Service's request for an egress IP: its Pods use its LoadBalancer IPs as their source IPs (SNAT).
// This requires nftables rules on the nodes.
type Egress struct {
	// Invalid, if not empty, says that the annotation is malformed.
	Invalid string
	// Pods are the endpoints that are not terminating, ready or not, sorted by name. Only the controller knows
	// their names.
	Pods []Placement
	// LocalPodIPs are the IPs of the Pods on the speaker's own node that match the Service's selector,
	// sorted. A tenant may be able to forge endpoints, but not these.
	LocalPodIPs []netip.Addr
}

// Feature is something that a speaker with NET_ADMIN does with rules in the kernel. A kernel may support only some.
type Feature string

// The features, as a ConfigurationState names them.
const (
	ConnectionHandoff Feature = "ConnectionHandoff"
	PolicyRouting     Feature = "PolicyRouting"
	EgressIP          Feature = "Egress"
)

// Features returns all values of Feature.
func Features() []Feature {
	return []Feature{ConnectionHandoff, PolicyRouting, EgressIP}
}

// Placement is a Pod and its node.
type Placement struct {
	Pod  string
	Node NodeName
}

// HasEgress reports whether a Service requests egress, and is allowed to use it.
func (s *Snapshot) HasEgress(svc *Service) bool {
	return svc.Egress != nil && svc.Egress.Invalid == "" && s.EgressRefusal(svc) == ""
}

// EgressRefusal says why a Service's Pods may not use its LoadBalancer IPs as their source IP, and
// how to fix that. It returns "" if they may.
func (s *Snapshot) EgressRefusal(svc *Service) string {
	switch {
	case svc.Everywhere:
		return "it cannot be combined with announce-without-endpoints, because the address must be on the Pod's node"
	case !svc.Local:
		return "it requires spec.externalTrafficPolicy: Local, so that the address is on the Pod's node"
	case svc.BackendKey == "":
		return "it requires spec.selector to identify the Pods"
	case svc.sharesBothFamilies():
		return "a dual-stack Service with a sharing key has an owner for each IP: " +
			"remove the key, and list all ports in one Service"
	case s.HasSeparateIPs(svc):
		return "its IPs have separate owners: request only one IP per family, and move both to the same node"
	case len(svc.Assigned) == 0 && !slices.ContainsFunc(s.Pools, func(p Pool) bool { return p.AllowEgress }):
		return "no IPAddressPool has spec.allowEgress: true"
	}
	for _, ip := range svc.Assigned {
		if !slices.ContainsFunc(s.Pools, func(p Pool) bool { return p.AllowEgress && p.Contains(ip) }) {
			return fmt.Sprintf("the IPAddressPool of %s needs spec.allowEgress: true", ip)
		}
	}
	return ""
}

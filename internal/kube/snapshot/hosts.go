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

// HostIndex finds the host of a LoadBalancer IP: the node, if any, that has the IP as its own address.
type HostIndex struct {
	// byIP has the first node, by name, that uses each IP.
	byIP map[netip.Addr]model.NodeName
	// possible lists the IPs that each node may be using: those that it is known to use, plus all its ExternalIPs as
	// long as its speaker has not reported which of them are on an interface.
	possible map[model.NodeName][]netip.Addr
}

// NewHostIndex indexes the InternalIPs of nodes, and the ExternalIPs that their speakers have found on an interface.
func NewHostIndex(o Objects) HostIndex {
	reported := map[string][]string{}
	for _, s := range o.ConfigurationStates {
		if s.Status.Interfaces != nil {
			reported[s.Labels[api.LabelNodeName]] = s.Status.ExternalIPs
		}
	}
	x := HostIndex{byIP: map[netip.Addr]model.NodeName{}, possible: map[model.NodeName][]netip.Addr{}}
	for _, n := range o.Nodes {
		name := model.NodeName(n.Name)
		configured, hasReport := reported[n.Name]
		internal := nodeIPs(n, corev1.NodeInternalIP)
		for _, ip := range slices.Concat(internal, nodeIPs(n, corev1.NodeExternalIP)) {
			used := slices.Contains(internal, ip) || slices.Contains(configured, ip.String())
			if used || !hasReport {
				x.possible[name] = append(x.possible[name], ip)
			}
			if other, found := x.byIP[ip]; used && (!found || name < other) {
				x.byIP[ip] = name
			}
		}
	}
	return x
}

// Hosts returns the host of each of a Service's IPs that has one. old is what the controller last recorded in the
// Service's status conditions.
//
// A recorded host is forgotten only when the node is known to have different IPs. Deleting a Node object, for example,
// does not remove the IP from the machine, so another node that announced it would cause an address conflict.
func (x HostIndex) Hosts(ips []netip.Addr, old Record) (hosts map[netip.Addr]model.NodeName) {
	for _, ip := range ips {
		host := x.byIP[ip]
		recorded := old.Hosts[ip]
		if possible := x.possible[recorded]; len(possible) == 0 || slices.Contains(possible, ip) {
			host = cmp.Or(host, recorded)
		}
		if host == "" {
			continue
		}
		if hosts == nil {
			hosts = map[netip.Addr]model.NodeName{}
		}
		hosts[ip] = host
	}
	return hosts
}

// HostConditionType returns the type of the condition which records that an IP belongs to a node.
func HostConditionType(ip netip.Addr, host model.NodeName) string {
	return IPName(ip) + "." + api.ConditionPrefixHost + string(host)
}

// addHost adds the node that a condition type names, if the type is a result of HostConditionType. The caller has split
// the type after its slash, into prefix and host.
func (r *Record) addHost(prefix string, host model.NodeName) {
	name, isHost := strings.CutSuffix(prefix, "."+api.ConditionPrefixHost)
	if !isHost {
		return
	}
	if ip, ok := parseIPName(name); ok {
		if r.Hosts == nil {
			r.Hosts = map[netip.Addr]model.NodeName{}
		}
		r.Hosts[ip] = host
	}
}

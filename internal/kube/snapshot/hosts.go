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

// HostIndex finds the node to which an IP belongs.
type HostIndex struct {
	// byIP has the first node, by name, that lists each IP.
	byIP map[netip.Addr]model.NodeName
	// listsIPs is the set of nodes that list any IP.
	listsIPs map[model.NodeName]bool
}

// NewHostIndex indexes the internal and external IPs of nodes.
func NewHostIndex(nodes []*corev1.Node) HostIndex {
	x := HostIndex{byIP: map[netip.Addr]model.NodeName{}, listsIPs: map[model.NodeName]bool{}}
	for _, n := range nodes {
		name := model.NodeName(n.Name)
		for _, ip := range slices.Concat(nodeIPs(n, corev1.NodeInternalIP), nodeIPs(n, corev1.NodeExternalIP)) {
			x.listsIPs[name] = true
			if other, found := x.byIP[ip]; !found || name < other {
				x.byIP[ip] = name
			}
		}
	}
	return x
}

// Hosts returns the next value of Record.Hosts for a Service with the given IPs. A machine keeps its IP when its Node
// object is deleted, so a recorded host is forgotten only when its Node lists other IPs instead.
func (x HostIndex) Hosts(ips []netip.Addr, old Record) (hosts map[netip.Addr]model.NodeName) {
	for _, ip := range ips {
		host := x.byIP[ip]
		if recorded := old.Hosts[ip]; host == "" && !x.listsIPs[recorded] {
			host = recorded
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

// addHost adds the node that a condition type names, if the type is a result of HostConditionType.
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

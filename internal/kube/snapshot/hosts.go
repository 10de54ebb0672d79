// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Host is the node that has a LoadBalancer IP as its own address.
type Host struct {
	Node model.NodeName
	// State is reason.NodeIP, reason.NodeIPUnconfirmed or reason.NodeIPConflict.
	State reason.Code
}

// HostIndex finds the Host of a LoadBalancer IP. If several nodes qualify, it picks the first by name.
type HostIndex struct {
	// listed has all InternalIPs and ExternalIPs.
	listed map[netip.Addr]model.NodeName
	// used has the InternalIPs, and the ExternalIPs that a speaker has found on an interface.
	used map[netip.Addr]model.NodeName
	// confirmed has the IPs of either type that the speaker of a live node has found on an interface.
	confirmed map[netip.Addr]model.NodeName
	// unreported has the IPs of the live nodes whose speakers have not reported.
	unreported map[netip.Addr]model.NodeName
	// possible lists the IPs that each node may be using: those that it is known to use, plus all its ExternalIPs as
	// long as its speaker has not reported which of them are on an interface.
	possible map[model.NodeName][]netip.Addr
	// vips has the listed IPs that some Service had first. That also counts for those that share the IP later.
	vips map[netip.Addr]bool
}

// NewHostIndex indexes the IPs that the Nodes list.
func NewHostIndex(o Objects) HostIndex {
	reported := map[string][]string{}
	for _, s := range o.ConfigurationStates {
		if s.Status.Interfaces != nil {
			reported[s.Labels[api.LabelNodeName]] = s.Status.NodeIPs
		}
	}
	live := Reports(Objects{Nodes: o.Nodes, ConfigurationStates: o.ConfigurationStates})
	live.Forget(live.Dead())
	x := HostIndex{
		listed:     map[netip.Addr]model.NodeName{},
		used:       map[netip.Addr]model.NodeName{},
		confirmed:  map[netip.Addr]model.NodeName{},
		unreported: map[netip.Addr]model.NodeName{},
		possible:   map[model.NodeName][]netip.Addr{},
		vips:       map[netip.Addr]bool{},
	}
	for _, n := range o.Nodes {
		x.addNode(n, live.NodesUp[model.NodeName(n.Name)], reported)
	}
	for _, svc := range o.Services {
		for _, ip := range Assigned(svc) {
			if x.listed[ip] != "" && x.staysVIP(ip, RecordOf(svc)) {
				x.vips[ip] = true
			}
		}
	}
	return x
}

// addNode indexes the IPs of one Node. reported has the IPs that each speaker has found on an interface, by node.
func (x HostIndex) addNode(n *corev1.Node, alive bool, reported map[string][]string) {
	name := model.NodeName(n.Name)
	configured, hasReport := reported[n.Name]
	internal := nodeIPs(n, corev1.NodeInternalIP)
	for _, ip := range slices.Concat(internal, nodeIPs(n, corev1.NodeExternalIP)) {
		addTo := func(index map[netip.Addr]model.NodeName) { index[ip] = min(cmp.Or(index[ip], name), name) }
		addTo(x.listed)
		onInterface := slices.Contains(configured, ip.String())
		used := onInterface || slices.Contains(internal, ip)
		if used || !hasReport {
			x.possible[name] = append(x.possible[name], ip)
		}
		if used {
			addTo(x.used)
		}
		if alive && onInterface {
			addTo(x.confirmed)
		} else if alive && !hasReport {
			addTo(x.unreported)
		}
	}
}

// Hosts returns the host of each of a Service's IPs that has one. old is what the controller last recorded in the
// Service's status conditions.
func (x HostIndex) Hosts(ips []netip.Addr, old Record) map[netip.Addr]Host {
	hosts := map[netip.Addr]Host{}
	for _, ip := range ips {
		if host := x.hostOf(ip, old); host.Node != "" {
			hosts[ip] = host
		}
	}
	return hosts
}

// hostOf depends on who had the IP first. The result has no Node if the IP is an ordinary VIP.
//
// If the Service did, a listing means nothing, because any kubelet can list any IP. A node is the host only while it is
// alive and has the IP on an interface.
//
// If a node did, it stays the host until it is known to have different IPs. Deleting a Node object, for example, does
// not remove the IP from the machine, so another node that announced it would cause an address conflict. A former host
// stays on record as unconfirmed, or the Service would seem to have had the IP first when the node gets it back.
func (x HostIndex) hostOf(ip netip.Addr, old Record) Host {
	recorded := old.Hosts[ip]
	possible := x.possible[recorded.Node]
	unconfirmed := Host{Node: cmp.Or(x.listed[ip], recorded.Node), State: reason.NodeIPUnconfirmed}
	switch {
	case recorded.State == reason.NodeIPConflict && recorded.Node == x.unreported[ip]: // its speaker may be restarting
		return recorded
	case x.vips[ip] || x.staysVIP(ip, old):
		return Host{Node: x.confirmed[ip], State: reason.NodeIPConflict}
	case recorded.State == reason.NodeIPUnconfirmed && x.confirmed[ip] == "": // a new listing is no confirmation
		return unconfirmed
	case x.used[ip] != "":
		return Host{Node: x.used[ip], State: reason.NodeIP}
	case recorded.Node != "" && (len(possible) == 0 || slices.Contains(possible, ip)):
		return recorded
	}
	return unconfirmed
}

// staysVIP reports whether a Service had an IP first. One that was never announced, and then turns up on an interface
// of a node, belonged to that machine before it joined the cluster.
func (x HostIndex) staysVIP(ip netip.Addr, old Record) bool {
	joinedSince := x.confirmed[ip] != "" && slices.Contains(old.Tentative, ip)
	return old.predatesNodes(ip) && !joinedSince
}

// predatesNodes reports whether the Service had an IP before any node did.
func (r Record) predatesNodes(ip netip.Addr) bool {
	host, hasHost := r.Hosts[ip]
	return r.Covers(ip) && (!hasHost || host.State == reason.NodeIPConflict)
}

// HostConditionType returns the type of the condition which records that an IP belongs to a node.
func HostConditionType(ip netip.Addr, host model.NodeName) string {
	return IPName(ip) + "." + api.ConditionPrefixHost + string(host)
}

// isHostCondition reports whether the type of a condition may be a result of HostConditionType.
func isHostCondition(c metav1.Condition) bool {
	return strings.Contains(c.Type, "."+api.ConditionPrefixHost)
}

// addHost adds the node that a condition type names, if the type is a result of HostConditionType. The caller has split
// the type after its slash, into prefix and host.Node.
func (r *Record) addHost(prefix string, host Host) {
	name, isHost := strings.CutSuffix(prefix, "."+api.ConditionPrefixHost)
	if !isHost {
		return
	}
	if ip, ok := parseIPName(name); ok {
		if r.Hosts == nil {
			r.Hosts = map[netip.Addr]Host{}
		}
		r.Hosts[ip] = host
	}
}

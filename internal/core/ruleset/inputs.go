// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/handoffchain"
	"github.com/heraldlb/herald/internal/core/model"
)

// Inputs is the configuration from which a node's nftables and policy routing rules are derived. Unlike Roles, it does
// not depend on which node currently owns a VIP.
type Inputs struct {
	// Egress has the Pods on this node that must use a VIP as their source IP. The requests of a Service are adjacent.
	Egress []EgressRequest
	// ReturnPaths has the VIPs whose replies go to the gateway that their L2Advertisement names, bypassing the default
	// route.
	ReturnPaths []ReturnPath
	// BGP lists the VIPs that any node advertises over BGP, sorted. Announced is set if this node does.
	BGP []handoffchain.VIP
	// Advertised lists the VIPs that this node advertises over BGP, except for the nodes' own IPs, sorted.
	Advertised []netip.Addr
	// Nodes are the IPs of all nodes, sorted.
	Nodes []netip.Addr
	// ClusterPrefixes covers the IPs of all nodes and Pods. The prefixes are sorted and do not overlap.
	ClusterPrefixes []netip.Prefix

	// The remaining fields describe the node itself. NewInputs leaves them empty.

	// ConnectionHandoff means that the feature is enabled: after a VIP has moved, the packets of established
	// connections are forwarded to the node that has their conntrack entry (see Role).
	ConnectionHandoff bool
	// LoopGuard enables Desired.DropUntranslated.
	LoopGuard bool
	// Unreachable are the nodes that connection handoff skips, because probes to them are lost; see Prober.
	Unreachable []model.NodeName
	// Unsupported is what the node's kernel cannot do.
	Unsupported []Unsupported
	// DataPlane is what forwards Service traffic on the node. One that bypasses netfilter rules out some features.
	DataPlane model.DataPlane
}

// ReturnPath is a VIP with the advertisement that names its gateway.
type ReturnPath struct {
	VIP           netip.Addr
	Advertisement *model.L2Advertisement
}

// NewInputs collects the Inputs for the node plan.Self. clusterCIDRs are additional subnets inside the cluster, such as
// a Pod network that the CNI does not record in the Node objects.
func NewInputs(s *model.Snapshot, plan *announce.Result, clusterCIDRs []netip.Prefix) *Inputs {
	in := &Inputs{BGP: bgpVIPs(plan)}
	for _, vip := range in.BGP {
		if vip.Announced && !plan.IsNodeIP(vip.Addr) {
			in.Advertised = append(in.Advertised, vip.Addr)
		}
	}
	inside := slices.Clone(clusterCIDRs)
	self := &model.Node{}
	for i := range s.Nodes {
		node := &s.Nodes[i]
		in.Nodes = append(in.Nodes, node.Addresses...)
		inside = append(inside, node.PodCIDRs...)
		if node.Name == plan.Self {
			self = node
		}
	}
	slices.SortFunc(in.Nodes, netip.Addr.Compare)
	in.Nodes = slices.Compact(in.Nodes)
	for _, ip := range in.Nodes {
		inside = append(inside, netip.PrefixFrom(ip, ip.BitLen()))
	}
	in.ClusterPrefixes = model.Outermost(inside)

	for i := range s.Services {
		svc := &s.Services[i]
		for _, vip := range svc.Assigned {
			if ad := plan.ReturnPath(svc.Key, vip, self); ad != nil {
				in.ReturnPaths = append(in.ReturnPaths, ReturnPath{VIP: vip, Advertisement: ad})
			}
		}
		if plan.RestrictsEgress(svc) {
			in.addEgress(svc)
		}
	}
	return in
}

// bgpVIPs returns Inputs.BGP. A VIP counts as announced even if this node has only terminating endpoints for it
// (TerminatingBGP), because the node may keep the route until another one has taken over.
func bgpVIPs(plan *announce.Result) (vips []handoffchain.VIP) {
	announced := map[netip.Addr]bool{}
	for _, a := range slices.Concat(plan.BGP, plan.TerminatingBGP) {
		announced[a.Address] = true
	}
	for _, ip := range plan.BGPVIPs() {
		vips = append(vips, handoffchain.VIP{Addr: ip, Announced: announced[ip]})
	}
	return vips
}

// addEgress adds an EgressRequest for each IP family in which the Service has Pods on this node.
func (in *Inputs) addEgress(svc *model.Service) {
	for _, family := range []model.Family{model.IPv4, model.IPv6} {
		request := EgressRequest{Service: svc.Key, AwaitsIP: len(svc.Assigned) == 0}
		isOfFamily := func(ip netip.Addr) bool { return model.FamilyOf(ip) == family }
		if i := slices.IndexFunc(svc.Assigned, isOfFamily); i >= 0 {
			request.VIP = svc.Assigned[i]
		}
		for _, pod := range svc.Egress.LocalPodIPs {
			if isOfFamily(pod) {
				request.Pods = append(request.Pods, pod)
			}
		}
		if len(request.Pods) > 0 {
			in.Egress = append(in.Egress, request)
		}
	}
}

// InCluster reports whether an IP is that of a node or a Pod.
func (in *Inputs) InCluster(ip netip.Addr) bool {
	return model.AnyContains(in.ClusterPrefixes, ip)
}

// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/speaker/failover"
)

// updateEngine passes a plan to the failover engine, and to the responder for ping.
func (r *planReconciler) updateEngine(p *planned) {
	if r.ping != nil {
		r.ping.Set(r.pingIPs(p))
	}
	r.engine.SetPlan(failover.Plan{
		Plan:            electionPlan(p),
		Directory:       p.units,
		VIPs:            slices.Collect(maps.Keys(p.plan.LocalVIPs())),
		NamedInterfaces: p.input.Interfaces,
	})
}

// electionPlan returns the part of a plan that the election needs.
func electionPlan(p *planned) election.Plan {
	plan := election.Plan{Groups: p.plan.Groups, Speakers: p.input.Peers, NodeIPs: map[model.NodeName]netip.Addr{}}
	for _, node := range p.snapshot.Nodes {
		plan.Nodes = append(plan.Nodes, node.Name)
		// The kubelet gives a host-network Pod the node's first InternalIP or, without one, its first ExternalIP.
		if ips := slices.Concat(node.Addresses, node.ExternalAddresses); len(ips) > 0 {
			plan.NodeIPs[node.Name] = ips[0]
		}
	}
	return plan
}

// pingIPs returns the VIPs that answer ping. Leased IPs always do, because a DHCP server pings an IP before it offers
// it to another host (RFC 2131 section 2.2).
func (r *planReconciler) pingIPs(p *planned) []netip.Addr {
	if !r.opts.L2AnswerPing {
		return p.leasedIPs
	}
	var ips []netip.Addr
	for i := range p.plan.Groups {
		ips = append(ips, p.plan.Groups[i].Addresses...)
	}
	return ips
}

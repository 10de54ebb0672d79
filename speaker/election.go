// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/table"
	"github.com/heraldlb/herald/speaker/failover"
)

// engineInput is what the failover engine and the responder for ping need of a plan, besides its groups.
type engineInput struct {
	// units is the plan from which the rest is derived.
	units announce.Units

	nodes   []model.NodeName
	nodeIPs map[model.NodeName]netip.Addr
	// localVIPs are those that this node may own, or advertises.
	localVIPs table.Map[netip.Addr, bool]
	// l2VIPs are the VIPs of all groups. It stays empty unless they answer ping.
	l2VIPs table.Map[netip.Addr, bool]
}

// updateEngine passes a plan to the failover engine, and to the responder for ping.
func (r *planReconciler) updateEngine(p *planned) {
	in := &r.engineInput
	in.update(p.units, r.opts.L2AnswerPing)
	if r.ping != nil {
		r.ping.Set(r.pingIPs(p))
	}
	plan := election.Plan{Groups: p.units.Groups, Nodes: in.nodes, Speakers: p.input.Peers, NodeIPs: in.nodeIPs}
	r.engine.SetPlan(failover.Plan{
		Plan:            plan,
		VIPs:            in.localVIPs,
		Directory:       p.units,
		Services:        p.units.Services,
		NamedInterfaces: p.input.Interfaces,
	})
}

// pingIPs returns the VIPs that answer ping. Leased IPs always do, because a DHCP server pings an IP before it offers
// it to another host (RFC 2131 section 2.2).
func (r *planReconciler) pingIPs(p *planned) table.Map[netip.Addr, bool] {
	if r.opts.L2AnswerPing {
		return r.engineInput.l2VIPs
	}
	leased := map[netip.Addr]bool{}
	for _, ip := range p.leasedIPs {
		leased[ip] = true
	}
	return table.Of(leased)
}

// update handles the difference from the last plan.
func (in *engineInput) update(units *announce.Units, answerPing bool) {
	if units.Config != in.units.Config {
		in.setNodes(units.Config.Nodes)
	}
	local := map[netip.Addr]bool{}
	for c := range units.VIPs.Since(in.units.VIPs) {
		local[c.Key] = c.After != nil && c.After.Local
	}
	in.localVIPs = in.localVIPs.WithAll(local)
	if answerPing {
		in.l2VIPs = in.l2VIPs.WithAll(changedVIPs(in.units.Groups, units.Groups))
	}
	in.units = *units
}

func (in *engineInput) setNodes(nodes []model.Node) {
	in.nodes = nil
	in.nodeIPs = map[model.NodeName]netip.Addr{}
	for _, node := range nodes {
		in.nodes = append(in.nodes, node.Name)
		// The kubelet gives a host-network Pod the node's first InternalIP or, without one, its first ExternalIP.
		if ips := slices.Concat(node.Addresses, node.ExternalAddresses); len(ips) > 0 {
			in.nodeIPs[node.Name] = ips[0]
		}
	}
}

// changedVIPs tells for each VIP of a changed group whether it is still in some group.
func changedVIPs(before, after election.Groups) map[netip.Addr]bool {
	vips := map[netip.Addr]bool{}
	var current []netip.Addr
	for c := range after.Since(before) {
		if c.After != nil {
			current = append(current, c.After.Addresses...)
		}
		if c.Before != nil {
			for _, ip := range c.Before.Addresses {
				vips[ip] = false
			}
		}
	}
	for _, ip := range current {
		vips[ip] = true
	}
	return vips
}

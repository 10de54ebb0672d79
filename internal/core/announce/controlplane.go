// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// This file is about Services that use the control-plane VIP. They have no group and no routes: kube-proxy serves them
// on whichever node "speaker vip" attracts the VIP to.

// ControlPlane is what a speaker reports about "speaker vip" on its node.
type ControlPlane struct {
	VIPs []netip.Addr
	// Serving means that the node answers ARP and NDP for the VIPs, or announces them with BGP.
	Serving bool
	// APIPort (TCP) and NodePorts are translated to the node's own IP, so they reach no Service that has the VIP.
	APIPort   uint16
	NodePorts model.PortRange
	// APIPortBlocked is the verdict of the node's controlplane.PortMonitor.
	APIPortBlocked bool
}

// ControlPlaneNodes returns the nodes that report that they serve an IP as the control-plane VIP, sorted.
func (r *Reports) ControlPlaneNodes(ip netip.Addr) []model.NodeName {
	var nodes []model.NodeName
	for node, s := range r.Speakers { // sorted below
		if s.ControlPlane.Serving && slices.Contains(s.ControlPlane.VIPs, ip) {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// APIPortBlocked reports whether the control-plane VIP in a pool has live backups, and all of them find its API port
// blocked. If only some do, the fault is theirs.
func (r *Reports) APIPortBlocked(pool *model.Pool) (blocked bool) {
	dead := r.Dead()
	for node, s := range r.Speakers { // the result does not depend on the order
		report := &s.ControlPlane
		running := !dead[node] && report.APIPort != 0
		if !running || report.Serving || !slices.ContainsFunc(report.VIPs, pool.Contains) {
			continue
		}
		if !report.APIPortBlocked {
			return false
		}
		blocked = true
	}
	return blocked
}

// ControlPlaneVIPs returns those IPs of a Service that are from a pool with spec.controlPlane.
func (r *Result) ControlPlaneVIPs(key model.ServiceKey) (vips []netip.Addr) {
	i, ok := r.byKey[key]
	if !ok {
		return nil
	}
	svc := &r.snapshot.Services[i]
	for _, ip := range svc.Assigned {
		if r.selection.isControlPlaneVIP(ip, svc) {
			vips = append(vips, ip)
		}
	}
	return vips
}

// FollowsControlPlane reports whether a Service has a control-plane VIP, and no other IP.
func (r *Result) FollowsControlPlane(key model.ServiceKey) bool {
	vips := r.ControlPlaneVIPs(key)
	return len(vips) > 0 && len(vips) == len(r.service(key).Assigned)
}

// atControlPlane is the Outcome of a Service that follows the control plane. It has no Announcer, because no speaker
// announces it.
func (r *Outcomes) atControlPlane(svc *model.Service) Outcome {
	if !serves(svc) {
		return Outcome{Reason: noEndpoints(), Delay: Debounce}
	}
	nodes := r.reports.ControlPlaneNodes(svc.Assigned[0])
	if len(nodes) == 0 {
		why := reason.New(reason.ControlPlaneNotServing, "no node serves %s: %s", svc.Assigned[0], noReportText)
		return Outcome{Reason: why, Delay: Debounce}
	}
	where := fmt.Sprintf("node %q", nodes[0])
	if len(nodes) > 1 {
		where = "the nodes " + list(nodes)
	}
	out := Outcome{Reason: reason.New(reason.Announcing, "speaker vip announces the control-plane VIP from %s", where)}
	if why := r.unreachableIP(svc.Key, false); why.Code != "" {
		return out.partial(why)
	}
	if why := r.notServedByControlPlane(svc, svc.Assigned[0]); why.Code != "" { // unreachableIP skips a single IP
		return out.partial(why)
	}
	return out
}

const noReportText = "no speaker reports that speaker vip on its node serves this IP"

// notServedByControlPlane explains why clients do not reach a Service at a control-plane VIP. It returns the zero
// Reason if they do. The text continues a sentence about the announcement.
func (r *Outcomes) notServedByControlPlane(svc *model.Service, ip netip.Addr) reason.Reason {
	nodes := r.reports.ControlPlaneNodes(ip)
	if len(nodes) == 0 {
		return reason.New(reason.ControlPlaneNotServing, "but not %s: %s", ip, noReportText)
	}
	for _, node := range nodes {
		if why := r.reports.Speakers[node].ControlPlane.translatedPort(svc.Ports); why.Code != "" {
			return why
		}
	}
	return reason.Reason{}
}

// translatedPort explains that one of a Service's ports leads to the node itself, or returns the zero Reason.
func (c *ControlPlane) translatedPort(ports []model.Port) reason.Reason {
	for _, port := range ports {
		switch {
		case port.Protocol == "TCP" && port.Number == c.APIPort:
			return reason.New(reason.ControlPlaneNotServing, "but port %d leads to the API server: "+
				"use a different Service port, and add this one to the pool's spec.controlPlane.reservedPorts",
				port.Number)
		case port.Protocol != "SCTP" && c.NodePorts.Contains(port.Number):
			return reason.New(reason.ControlPlaneNotServing, "but port %d leads to the NodePort of that number: "+
				"use a different Service port, or change --node-ports of speaker vip", port.Number)
		}
	}
	return reason.Reason{}
}

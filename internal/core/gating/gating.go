// SPDX-License-Identifier: Apache-2.0

// Package gating applies the readiness gate (package readiness) to the plan of a node. It decides which VIPs the node
// may take with L2, and which routes it advertises with which rank.
//
// A route is advertised once its VIP has passed the gate. It stays while its endpoints terminate, until another node
// can take over (readiness.Switchover). A route for a shared IP passes the gate again before it gets the best rank.
//
// A step visits only the VIPs that have changed, are waiting, or have terminating endpoints.
package gating

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/core/sorted"
	"github.com/heraldlb/herald/internal/core/table"
)

// unreportedDelay keeps short waits out of the status: routes that are only waiting for --announce-delay are not
// reported unless that delay is longer than this.
const unreportedDelay = 500 * time.Millisecond

// Gate follows the plans of a node. It is not safe for concurrent use.
type Gate struct {
	// Readiness and Switchover are configured by the caller, except for Readiness.ServedElsewhere.
	Readiness  readiness.Gate
	Switchover readiness.Switchover

	// planned are the VIPs of the last plan, and terminating is those of them that have TerminatingBGP.
	planned, terminating table.Map[netip.Addr, *announce.VIP]
	// kept are the terminating VIPs whose routes stay for now.
	kept map[netip.Addr]bool
	// local and open are the last input and output of Readiness.
	local  readiness.VIPs
	open   table.Map[netip.Addr, bool]
	routes bgp.VIPs
}

// Decision is the result of a Step. It must not be changed.
type Decision struct {
	State readiness.State
	// Routes are the announcements to advertise. An entry keeps its pointer for as long as it stays the same.
	Routes bgp.VIPs
	// Waiting are the Services whose routes are held back, sorted.
	Waiting []model.ServiceKey
	// Successors has the health check node ports to poll for Switchover, each with the nodes to ask.
	Successors map[uint16][]*model.Node
	// Next is when the next Step is due, or the zero time.
	Next time.Time
}

// Step decides what the node may announce.
func (g *Gate) Step(now time.Time, plan *announce.Units, node readiness.Node) Decision {
	changed := g.follow(now, plan)
	changed = slices.AppendSeq(changed, maps.Keys(g.kept))
	switchoverDue := g.stepSwitchover(now)
	changed = slices.AppendSeq(changed, maps.Keys(g.kept))
	g.local = updated(g.local, changed, g.localVIP)

	g.Readiness.ServedElsewhere = func(ip netip.Addr) bool { return plan.At(ip).ServedElsewhere(ip) }
	state, gateDue := g.Readiness.Step(now, g.local, node)
	for c := range state.Open.Since(g.open) {
		changed = append(changed, c.Key)
	}
	g.open = state.Open
	g.routes = updated(g.routes, changed, g.dueRoutes)
	return Decision{
		State:      state,
		Routes:     g.routes,
		Waiting:    g.waitingServices(state.Waiting),
		Successors: g.successors(plan),
		Next:       pace.Earlier(gateDue, switchoverDue),
	}
}

// updated returns a table in which the values of some IPs are recomputed.
func updated[V comparable](
	t table.Map[netip.Addr, V], ips []netip.Addr, valueOf func(netip.Addr) V,
) table.Map[netip.Addr, V] {
	values := map[netip.Addr]V{}
	for _, ip := range ips {
		if value := valueOf(ip); value != t.Get(ip) {
			values[ip] = value
		}
	}
	return t.WithAll(values)
}

// follow takes a plan, and returns the IPs whose entries have changed.
//
// It closes the gate for each shared VIP whose oldest Service has just got a Pod on this node. The node is about to
// attract that Service's traffic, so it must wait for its health check node port.
func (g *Gate) follow(now time.Time, plan *announce.Units) (changed []netip.Addr) {
	for c := range plan.VIPs.Since(g.planned) {
		changed = append(changed, c.Key)
		wasLastResort := c.Before != nil && c.Before.LastResort
		isLastResort := c.After != nil && c.After.LastResort
		if wasLastResort && !isLastResort {
			g.Readiness.Reset(c.Key)
		} else if isLastResort && !wasLastResort {
			g.Readiness.NoteEndpointsLost(now, c.Key)
		}
	}
	g.planned = plan.VIPs
	g.terminating = updated(g.terminating, changed, func(ip netip.Addr) *announce.VIP {
		if vip := g.planned.Get(ip); vip != nil && len(vip.TerminatingBGP) > 0 {
			return vip
		}
		return nil
	})
	return changed
}

// stepSwitchover updates g.kept, and returns when the first of these routes times out.
func (g *Gate) stepSwitchover(now time.Time) (next time.Time) {
	ports := map[netip.Addr]uint16{}
	for ip, vip := range g.terminating.All() {
		if routes := g.routes.Get(ip); routes != nil && bestRank(routes)&announce.MissingOldest == 0 {
			ports[ip] = terminatingPort(vip)
		}
	}
	g.kept, next = g.Switchover.Step(now, ports)
	return next
}

// terminatingPort returns the health check node port of the one Service that vip.TerminatingBGP is for.
func terminatingPort(vip *announce.VIP) uint16 { return vip.TerminatingBGP[0].HealthPort }

// bestRank returns the rank with which an IP is advertised.
func bestRank(routes *bgp.VIP) announce.Missing {
	byRank := func(a, b announce.Announcement) int { return cmp.Compare(a.Missing, b.Missing) }
	return slices.MinFunc(routes.Announcements, byRank).Missing
}

// localVIP returns the entry of g.local for an IP. The gate stays open for a kept route, in case the node becomes
// eligible again.
func (g *Gate) localVIP(ip netip.Addr) readiness.VIP {
	switch vip := g.planned.Get(ip); {
	case g.kept[ip]:
		return readiness.VIP{Local: true, HealthPort: terminatingPort(vip)}
	case vip != nil && vip.Local:
		return readiness.VIP{Local: true, HealthPort: vip.HealthPort}
	}
	return readiness.VIP{}
}

// dueRoutes returns the next entry of g.routes for an IP. A route that must pass the gate again keeps its former rank
// meanwhile.
func (g *Gate) dueRoutes(ip netip.Addr) *bgp.VIP {
	vip, before := g.planned.Get(ip), g.routes.Get(ip)
	if vip == nil {
		return nil
	}
	var due []announce.Announcement
	if g.open.Get(ip) {
		due = vip.BGP
	} else if before != nil {
		rank := bestRank(before)
		for _, a := range vip.BGP {
			a.Missing = rank
			due = append(due, a)
		}
	}
	if g.kept[ip] {
		due = slices.Concat(due, vip.TerminatingBGP)
	}
	switch {
	case len(due) == 0:
		return nil
	case before != nil && slices.Equal(before.Announcements, due):
		return before
	}
	return &bgp.VIP{Announcements: due}
}

// waitingServices returns Decision.Waiting.
func (g *Gate) waitingServices(waiting map[netip.Addr]readiness.Condition) (services []model.ServiceKey) {
	for ip, condition := range waiting { // sorted below
		opensSoon := condition == readiness.AnnounceDelay && g.Readiness.Delay <= unreportedDelay
		if opensSoon || g.routes.Get(ip) != nil {
			continue
		}
		for _, a := range g.planned.Get(ip).BGP {
			services = append(services, a.Service)
		}
	}
	return sorted.SetFunc(services, model.ServiceKey.Compare)
}

// successors returns Decision.Successors.
func (g *Gate) successors(plan *announce.Units) map[uint16][]*model.Node {
	nodes := map[uint16][]*model.Node{}
	for ip, vip := range g.terminating.All() {
		port := terminatingPort(vip)
		if !g.kept[ip] || nodes[port] != nil { // the Service may have several IPs
			continue
		}
		if successors := plan.At(ip).Successors(ip); len(successors) > 0 {
			nodes[port] = successors
		}
	}
	return nodes
}

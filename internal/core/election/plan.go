// SPDX-License-Identifier: Apache-2.0

package election

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/replication"
)

// groupPlan has the groups of the current Plan.
type groupPlan struct {
	*view
	replicator *replication.Replicator
	cluster    *cluster
	scheduler  *scheduler

	// received is set by the first SetPlan, and firstAt is the time of that call.
	received bool
	firstAt  time.Time

	specs  Groups                // Plan.Groups
	groups []*group              // sorted by key
	byVIP  map[netip.Addr]*group // by each of their claimedIPs
	rings  ringIndex
	census census
	// outdatedIPs are those for which this node's answers may have changed since the last responderLink.emit.
	outdatedIPs []netip.Addr
}

// SetPlan sets the current plan, which the caller must not change afterwards. Only the groups that differ from the last
// plan are reconciled, unless the nodes differ too.
func (m *Machine) SetPlan(p Plan) {
	first := !m.plan.received
	if first {
		m.plan.received = true
		m.plan.firstAt = m.now
		m.plan.byVIP = make(map[netip.Addr]*group, p.Groups.Len())
		m.scheduler.origin = m.now
	}
	nodesChanged := m.cluster.setNodes(m.now, p)
	if nodesChanged {
		m.plan.rebuildRings()
	}
	if removed := m.plan.setGroups(p.Groups, first); removed {
		m.responder.stale = true
	}
	m.ranker.resetScopes()
	m.scheduler.reselectPeers = true
	if !nodesChanged {
		return
	}
	m.extension.stale = true
	for _, removed := range m.replicator.SetCluster(p.Nodes, m.cluster.speakers) {
		m.cluster.onRecordChanged(replication.RecordChange{Before: removed})
	}
	m.scheduler.requestSweep()
}

// setGroups handles the groups that differ from those of the last plan, and reports whether it has removed any.
func (p *groupPlan) setGroups(specs Groups, first bool) (removed bool) {
	var comparer announce.GroupComparer
	byKey := func(g *group, key netip.Addr) int { return g.Key.Compare(key) }
	for c := range specs.Since(p.specs) {
		i, _ := slices.BinarySearchFunc(p.groups, c.Key, byKey)
		switch {
		case c.Before == nil:
			p.groups = slices.Insert(p.groups, i, p.addGroup(c.After, first))
		case c.After == nil:
			p.removeGroup(p.groups[i])
			p.groups = slices.Delete(p.groups, i, i+1)
			removed = true
		default:
			g := p.groups[i]
			p.rings.remove(g)
			if comparer.Differ(g.Group, c.After) {
				p.updateGroup(g, c.After)
			}
			g.Group = c.After // even if unchanged, so that the previous plan can be freed
			p.rings.add(g, p.cluster)
		}
	}
	p.specs = specs
	return removed
}

// has reports whether a group is still in the plan.
func (p *groupPlan) has(g *group) bool { return p.byVIP[g.Key] == g }

// addGroup makes a group that is new in the plan.
func (p *groupPlan) addGroup(spec *announce.Group, firstPlan bool) *group {
	g := &group{Group: spec}
	if !firstPlan {
		g.recreatedAt = p.now
		p.detectInvalidClaim(g)
	}
	p.registerVIPs(g)
	p.rings.add(g, p.cluster)
	p.census.update(g)
	return g
}

// updateGroup applies a change of the plan to a group. A valid claim stays valid if the Service that it names leaves
// while others still share the VIP (departedService), but not if all Services are replaced (recreatedAt).
func (p *groupPlan) updateGroup(g *group, spec *announce.Group) {
	c := p.claim(g)
	wasAllowed := g.allows(c)
	if wasAllowed {
		g.departedService = c.ServiceID // in case that Service leaves
	}
	if !slices.ContainsFunc(spec.IDs, g.hasService) {
		g.recreatedAt = p.now
		g.departedService = 0
	}
	for _, ip := range g.claimedIPs() {
		if ip != spec.Key && !spec.Has(ip) {
			p.unregisterVIP(g, ip)
		}
	}
	g.Group = spec
	g.rings = nil
	if wasAllowed {
		p.detectInvalidClaim(g)
	}
	p.registerVIPs(g)
}

// detectInvalidClaim marks a group's claim as invalid if the plan, which has just changed, does not allow it. The
// backups then take the group, unless its owner hands it over first.
//
// A mismatch between claim and plan is not enough without such a change, because this node's plan may be the stale one.
// For example, a node that cannot reach the API server does not learn that a Pod has moved, and must not take the VIP
// back from the Pod's new node.
func (p *groupPlan) detectInvalidClaim(g *group) {
	if !g.allows(p.claim(g)) {
		g.invalidClaim = condition{holds: true, since: p.now}
	}
}

// removeGroup drops a group that has left the plan.
func (p *groupPlan) removeGroup(g *group) {
	p.rings.remove(g)
	p.census.remove(g)
	for _, ip := range g.claimedIPs() {
		p.unregisterVIP(g, ip)
	}
}

// registerVIPs indexes the IPs of a new or changed group, and schedules it to be reconciled.
func (p *groupPlan) registerVIPs(g *group) {
	for _, ip := range g.claimedIPs() {
		p.byVIP[ip] = g
		p.replicator.Track(ip)
		p.outdatedIPs = append(p.outdatedIPs, ip)
	}
	p.scheduler.schedule(g, p.now)
}

// unregisterVIP removes an IP that has left a group from the index, unless another group has registered it already.
func (p *groupPlan) unregisterVIP(g *group, ip netip.Addr) {
	if p.byVIP[ip] == g {
		delete(p.byVIP, ip)
		p.replicator.Untrack(ip)
		p.outdatedIPs = append(p.outdatedIPs, ip)
	}
}

// rebuildRings gives all groups new rings, after the nodes have changed.
func (p *groupPlan) rebuildRings() {
	p.rings = ringIndex{}
	for _, g := range p.groups {
		g.rings = nil
		p.rings.add(g, p.cluster)
	}
}

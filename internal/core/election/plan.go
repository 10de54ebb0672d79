// SPDX-License-Identifier: Apache-2.0

package election

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/core/ring"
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

	groups []*group              // sorted by key
	byVIP  map[netip.Addr]*group // by each of their claimedIPs
}

// SetPlan sets the current plan, which the caller must not change afterwards. Only the groups that differ from the last
// plan are reconciled, unless the nodes differ too.
func (m *Machine) SetPlan(p Plan) {
	first := !m.plan.received
	if first {
		m.plan.received = true
		m.plan.firstAt = m.now
		m.plan.byVIP = make(map[netip.Addr]*group, len(p.Groups))
		m.scheduler.origin = m.now
	}
	nodesChanged := m.cluster.setNodes(m.now, p)
	if removed := m.plan.setGroups(p.Groups, first); removed {
		m.responder.stale = true
	}
	m.plan.assignRings(nodesChanged)
	m.ranker.resetScopes(m.plan.groups)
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

// setGroups merges the sorted groups of a new plan with the sorted groups of the last one, and reports whether it
// has removed any.
func (p *groupPlan) setGroups(specs []announce.Group, first bool) (removed bool) {
	old := p.groups
	p.groups = make([]*group, len(specs))
	var comparer announce.GroupComparer
	for i := range specs {
		spec := &specs[i]
		for len(old) > 0 && old[0].Key.Less(spec.Key) {
			p.removeGroup(old[0])
			removed = true
			old = old[1:]
		}
		if len(old) == 0 || old[0].Key != spec.Key {
			p.groups[i] = p.addGroup(spec, first)
			continue
		}
		g := old[0]
		old = old[1:]
		if comparer.Differ(g.Group, spec) {
			p.updateGroup(g, spec)
		}
		g.Group = spec // even if unchanged, so that the previous plan can be freed
		p.groups[i] = g
	}
	for _, g := range old {
		p.removeGroup(g)
	}
	return removed || len(old) > 0
}

// addGroup makes a group that is new in the plan.
func (p *groupPlan) addGroup(spec *announce.Group, firstPlan bool) *group {
	g := &group{Group: spec}
	if !firstPlan {
		g.recreatedAt = p.now
		p.detectInvalidClaim(g)
	}
	p.registerVIPs(g)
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
	for _, ip := range g.claimedIPs() {
		p.unregisterVIP(g, ip)
	}
}

// registerVIPs indexes the IPs of a new or changed group, and schedules it to be reconciled.
func (p *groupPlan) registerVIPs(g *group) {
	for _, ip := range g.claimedIPs() {
		p.byVIP[ip] = g
		p.replicator.Track(ip)
	}
	p.scheduler.schedule(g, p.now)
}

// unregisterVIP removes an IP that has left a group from the index, unless another group has registered it already.
func (p *groupPlan) unregisterVIP(g *group, ip netip.Addr) {
	if p.byVIP[ip] == g {
		delete(p.byVIP, ip)
		p.replicator.Untrack(ip)
	}
}

// assignRings sets group.rings where it is missing, or on all groups if rebuild is set. A ring orders the candidates of
// one score by the hashes of their names, and determines an owner's backups.
//
// A ring of 1,000 nodes for each of 10,000 groups would be too expensive, so groups share rings. Package announce
// reuses one Candidates slice for many groups, and the address of its first element identifies that slice. Groups with
// equal but separate slices merely get separate rings.
func (p *groupPlan) assignRings(rebuild bool) {
	shared := map[*announce.Candidate][]ring.Ring{} // by the first element of the slice
	for _, g := range p.groups {
		if rebuild {
			g.rings = nil
		}
		if g.rings != nil {
			shared[&g.Candidates[0]] = g.rings
		}
	}
	for _, g := range p.groups {
		if g.rings != nil || len(g.Candidates) == 0 {
			continue
		}
		rings, known := shared[&g.Candidates[0]]
		if !known {
			rings = p.cluster.ringsOf(g.Candidates)
			shared[&g.Candidates[0]] = rings
		}
		g.rings = rings
	}
}

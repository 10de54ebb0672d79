// SPDX-License-Identifier: Apache-2.0

package election

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/core/ring"
)

// groupPlan has the groups of the current Plan.
type groupPlan struct {
	// received means that there has been a plan, and firstAt is when the first one came.
	received bool
	firstAt  time.Time

	groups []*group              // sorted by key
	byVIP  map[netip.Addr]*group // by each of their claimedIPs
	// scopes are shared by the groups that the same nodes can own.
	scopes map[scopeKey]*scope
}

// SetPlan sets the current plan, which the caller must not change afterwards. Only the groups that differ from the last
// plan are reconciled, unless the nodes differ too.
func (m *Machine) SetPlan(p Plan) {
	first := !m.plan.received
	if first {
		m.plan = groupPlan{received: true, firstAt: m.now, byVIP: make(map[netip.Addr]*group, len(p.Groups))}
		m.scheduler.origin = m.now
	}
	nodesChanged := m.cluster.setNodes(m.now, p)
	m.setGroups(p.Groups, first)
	m.assignRings(nodesChanged)
	m.resetScopes()
	m.reselectPeers = true
	m.setDirectory(p.Directory)
	if !nodesChanged {
		return
	}
	m.extension.stale = true
	for _, removed := range m.replicator.SetCluster(p.Nodes, m.cluster.speakers) {
		m.cluster.onRecordChanged(replication.RecordChange{Before: removed})
	}
	m.scheduler.requestSweep()
}

// setGroups merges the sorted groups of a new plan with the sorted groups of the last one.
func (m *Machine) setGroups(specs []announce.Group, first bool) {
	old := m.plan.groups
	m.plan.groups = make([]*group, len(specs))
	var comparer announce.GroupComparer
	for i := range specs {
		spec := &specs[i]
		for len(old) > 0 && old[0].Key.Less(spec.Key) {
			m.removeGroup(old[0])
			old = old[1:]
		}
		if len(old) == 0 || old[0].Key != spec.Key {
			m.plan.groups[i] = m.addGroup(spec, first)
			continue
		}
		g := old[0]
		old = old[1:]
		if comparer.Differ(g.Group, spec) {
			m.updateGroup(g, spec)
		}
		g.Group = spec // also if it is equal, so that the last plan can be freed
		m.plan.groups[i] = g
	}
	for _, g := range old {
		m.removeGroup(g)
	}
}

// addGroup makes a group that is new in the plan.
func (m *Machine) addGroup(spec *announce.Group, firstPlan bool) *group {
	g := &group{Group: spec}
	if !firstPlan {
		g.recreatedAt = m.now
		m.detectInvalidClaim(g)
	}
	m.registerVIPs(g)
	return g
}

// updateGroup applies a change of the plan to a group.
func (m *Machine) updateGroup(g *group, spec *announce.Group) {
	c := m.claim(g)
	wasAllowed := g.allows(c)
	if wasAllowed {
		g.departedService = c.ServiceID // in case that Service leaves
	}
	if !slices.ContainsFunc(spec.IDs, g.hasService) {
		g.recreatedAt = m.now
		g.departedService = 0
	}
	for _, ip := range g.claimedIPs() {
		if ip != spec.Key && !spec.Has(ip) {
			m.unregisterVIP(g, ip)
		}
	}
	g.Group = spec
	g.rings = nil
	if wasAllowed {
		m.detectInvalidClaim(g)
	}
	m.registerVIPs(g)
}

// detectInvalidClaim is called when the plan of a group has changed. Only such a change makes a claim invalid: a node
// that cannot reach the API server sees none, and so does not take a group for the sake of its own stale plan.
func (m *Machine) detectInvalidClaim(g *group) {
	if !g.allows(m.claim(g)) {
		g.invalidClaim = condition{holds: true, since: m.now}
	}
}

// removeGroup drops a group that has left the plan.
func (m *Machine) removeGroup(g *group) {
	for _, ip := range g.claimedIPs() {
		m.unregisterVIP(g, ip)
	}
	m.responder.stale = true
}

// registerVIPs indexes the IPs of a new or changed group, and makes it due.
func (m *Machine) registerVIPs(g *group) {
	for _, ip := range g.claimedIPs() {
		m.plan.byVIP[ip] = g
		m.replicator.Track(ip)
	}
	m.scheduler.schedule(g, m.now)
}

// unregisterVIP removes an IP that has left a group from the index, unless another group has registered it already.
func (m *Machine) unregisterVIP(g *group, ip netip.Addr) {
	if m.plan.byVIP[ip] == g {
		delete(m.plan.byVIP, ip)
		m.replicator.Untrack(ip)
	}
}

// assignRings gives rings to the groups that have none, or to all if rebuild is set. Groups that share their slice of
// candidates share the rings: 10,000 groups cannot each have a ring of 1,000 nodes.
func (m *Machine) assignRings(rebuild bool) {
	shared := map[*announce.Candidate][]ring.Ring{} // by the first element of the slice
	for _, g := range m.plan.groups {
		if rebuild {
			g.rings = nil
		}
		if g.rings != nil {
			shared[&g.Candidates[0]] = g.rings
		}
	}
	for _, g := range m.plan.groups {
		if g.rings != nil || len(g.Candidates) == 0 {
			continue
		}
		rings, known := shared[&g.Candidates[0]]
		if !known {
			rings = m.ringsOf(g.Candidates)
			shared[&g.Candidates[0]] = rings
		}
		g.rings = rings
	}
}

// ringsOf returns a ring of the candidates for each score, the highest first. It leaves out the candidates that neither
// should run a speaker nor have run one: speakers may run on a few nodes of a thousand.
func (m *Machine) ringsOf(candidates []announce.Candidate) (rings []ring.Ring) {
	byScore := map[int][]model.NodeName{}
	var scores []int
	for _, c := range candidates {
		if !m.cluster.hasSpeaker(c.Node) && !m.cluster.hasRecord(c.Node) {
			continue
		}
		if byScore[c.Score] == nil {
			scores = append(scores, c.Score)
		}
		byScore[c.Score] = append(byScore[c.Score], c.Node)
	}
	slices.SortFunc(scores, func(a, b int) int { return cmp.Compare(b, a) })
	for _, score := range scores {
		rings = append(rings, ring.New(byScore[score]...))
	}
	return rings
}

// SPDX-License-Identifier: Apache-2.0

package election

import (
	"slices"

	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/replication"
)

// reconcile brings one group up to date with the claim, the plan and the liveness of its peers. It is level-triggered:
// it does not matter which event has made the group due, and reconciling it once more does no harm.
func (m *Machine) reconcile(g *group) {
	if m.awaitProbeResults(g) {
		return
	}
	m.scheduler.work += workPerReconcile
	c := m.claim(g)
	m.observe(g, c)

	before := g.groupState
	m.applyRules(g, c)
	m.informRival(g)
	m.redirectClients(g)

	answersChanged := !slices.Equal(before.answers, g.answers)
	if answersChanged {
		m.responder.stale = true
	}
	proxyingChanged := answersChanged && g.monitor.owner != ""
	if proxyingChanged || before.monitor.owner != g.monitor.owner {
		m.reselectPeers = true
	}
	m.updateAssignment(g)
}

// observe updates the facts about a group that the rules read, whatever its state.
func (m *Machine) observe(g *group, c replication.Claim) {
	g.scope.outOfScope = false
	m.locateVIPs(g)
	if g.allows(c) {
		g.invalidClaim.clear()
	} else if m.now.Sub(g.recreatedAt) < liveness.PartitionMemory {
		g.invalidClaim.set(m.now) // the claim for the old Service has arrived after the plan with the new one
	}
	if c.Owner == g.Move.To {
		g.fulfilledMove = g.Move
	}
	m.expireHoldDown(g)
}

// applyRules applies the first rule that matches. This is the table of section 6.2.
func (m *Machine) applyRules(g *group, c replication.Claim) {
	switch {
	case m.sync.state == joining || m.local.lifecycle == restarting:
		g.becomeInactive()
	case c.Owner == m.cfg.Self:
		m.actAsOwner(g, c)
	case m.canAcceptOffer(g, c):
		m.acceptOffer(g, c)
	case g.isServing():
		m.resolveConflict(g, c)
	case c.Owner == "":
		m.elect(g, c)
	default:
		m.actAsBackup(g, c)
	}
}

// elect claims a group without an owner when it is this node's turn (section 6.4). Each eligible node that ranks higher
// has claimTimeoutWithGrace to claim it first.
func (m *Machine) elect(g *group, c replication.Claim) {
	if m.sync.state == resyncing || !m.canOwn(g, m.cfg.Self) || !m.checkGate(g) {
		g.becomeUnowned()
		return
	}
	g.becomeElecting(m.now)
	// The time of the nodes that go first counts from when their claims can have arrived. The best node does not wait.
	turn := m.replicator.ConvergedBy(g.since)
	for other := range g.ringNodes {
		// The cheapest test comes first: there may be a thousand candidates.
		goesFirst := m.alive(other) && m.compareNodes(g, other, m.cfg.Self) < 0 && m.canOwnSoon(g, other)
		if !goesFirst {
			continue
		}
		turn = turn.Add(m.claimTimeoutWithGrace())
		if turn.After(m.now) {
			m.scheduler.schedule(g, turn)
			return
		}
	}
	m.takeOver(g, c, CauseUnowned, false)
}

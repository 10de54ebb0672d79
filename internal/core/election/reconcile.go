// SPDX-License-Identifier: Apache-2.0

package election

import (
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/replication"
)

// elector applies the rules of section 6.2. It decides the State of each group, and every move of a VIP.
type elector struct {
	*view
	replicator        *replication.Replicator
	cluster           *cluster
	scheduler         *scheduler
	local             *localNode
	plan              *groupPlan
	ranker            *ranker
	claims            *claimWriter
	sync              *synchronizer
	responder         *responderLink
	gate              *gate
	connectionHandoff *connectionHandoff
	ready             *Ready
}

// reconcile brings one group up to date with the claim, the plan and the liveness of its peers. It is level-triggered:
// it does not matter which event has made the group due, and reconciling it once more does no harm.
func (e *elector) reconcile(g *group) {
	if e.responder.awaitProbeResults(g) {
		return
	}
	e.scheduler.work += workPerReconcile
	c := e.claim(g)
	e.observe(g, c)

	before := g.groupState
	e.applyRules(g, c)
	e.informRival(g)
	e.redirectClients(g)

	answersChanged := !slices.Equal(before.answers, g.answers)
	if answersChanged {
		e.responder.stale = true
	}
	proxyingChanged := answersChanged && g.monitor.owner != ""
	dutyChanged := before.state.hasDuty() != g.state.hasDuty() || before.monitor.owner != g.monitor.owner
	if proxyingChanged || dutyChanged {
		e.scheduler.reselectPeers = true
	}
	e.connectionHandoff.updateAssignment(g)
}

// observe updates the facts about a group that the rules read, whatever its state.
func (e *elector) observe(g *group, c replication.Claim) {
	g.scope.outOfScope = false
	e.cluster.updateOnSubnet(g)
	if g.allows(c) {
		g.invalidClaim.clear()
	} else if e.now.Sub(g.recreatedAt) < recreationWindow {
		g.invalidClaim.set(e.now) // the claim for the old Service has arrived after the plan with the new one
	}
	if c.Owner == g.Move.To {
		g.fulfilledMove = g.Move
	}
	e.expireHoldDown(g)
}

// applyRules applies the first rule that matches. This is the table of section 6.2.
func (e *elector) applyRules(g *group, c replication.Claim) {
	switch {
	case e.sync.state == joining || e.local.lifecycle == restarting:
		g.becomeInactive()
	case c.Owner == e.cfg.Self && e.silentOwnerIsBack(g, c):
		e.abandonTakeover(g, c)
	case c.Owner == e.cfg.Self:
		e.actAsOwner(g, c)
	case e.canAcceptOffer(g, c):
		e.acceptOffer(g, c)
	case g.isServing():
		e.resolveConflict(g, c)
	case c.Owner == "":
		e.elect(g, c)
	default:
		e.actAsBackup(g, c)
	}
}

// elect claims a group without an owner when it is this node's turn (section 6.4). Each eligible node that ranks higher
// has claimTimeout to claim it first.
func (e *elector) elect(g *group, c replication.Claim) {
	if e.sync.state == resyncing || !e.ranker.canOwn(g, e.cfg.Self) || !e.gate.admitsClaim(g) {
		g.becomeUnowned()
		return
	}
	if begin := e.sync.earliestElection(); e.now.Before(begin) {
		g.becomeUnowned()
		e.scheduler.schedule(g, begin)
		return
	}
	g.becomeElecting(e.now)
	// The time of the nodes that go first counts from when their claims can have arrived. The best node does not wait.
	turn := e.replicator.ConvergedBy(g.since)
	siblings := e.predictSiblingCounts(g)
	for other := range g.ringNodes {
		// The cheapest test comes first: there may be a thousand candidates.
		goesFirst := e.alive(other) &&
			e.ranker.compareNodes(g, other, e.cfg.Self, siblings) < 0 &&
			e.ranker.canOwnSoon(g, other)
		if !goesFirst {
			continue
		}
		turn = turn.Add(e.stretched(claimTimeout))
		if turn.After(e.now) {
			e.scheduler.schedule(g, turn)
			return
		}
	}
	e.takeOver(g, c, CauseUnowned, false)
}

// reconcileDueGroups reconciles the groups that are due, as far as the limit of work allows.
func (e *elector) reconcileDueGroups() {
	s := e.scheduler
	s.pass++
	lazySweepDue := s.sweepLazily && !e.now.Before(s.sweepEnd)
	if s.sweepNow || lazySweepDue {
		e.sweep()
	}
	for !s.exhausted() {
		g := s.popDue(e.now)
		if g == nil {
			return
		}
		if inPlan := e.plan.byVIP[g.Key] == g; inPlan {
			e.reconcile(g)
		}
	}
}

// sweep makes all groups due that may concern this node. Those that it owns or monitors come before everything else.
// The others are spread over time.
func (e *elector) sweep() {
	s := e.scheduler
	batchTime := func(index int) time.Time { return e.now.Add(time.Duration(index/sweepBatch) * sweepPause) }
	s.sweepNow = false
	s.sweepLazily = false
	s.sweepEnd = batchTime(len(e.plan.groups))
	e.scheduler.reselectPeers = true
	if e.sync.state == joining {
		return
	}
	for i, g := range e.plan.groups {
		// Skipping may use half of a step's work. The other half is for the groups that come first.
		canSkip := g.scope.outOfScope && s.work < maxWorkPerStep/2
		switch {
		case canSkip && e.ranker.ownerOutOfScope(g):
		case g.monitor.owner != "" || e.claim(g).Owner == e.cfg.Self:
			s.schedule(g, s.origin)
		default:
			s.schedule(g, batchTime(i))
		}
	}
}

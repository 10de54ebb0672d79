// SPDX-License-Identifier: Apache-2.0

package election

import (
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/replication"
)

// elector applies the rules of docs/development/protocol.md, section 6.2. It decides the State of each group, and every
// move of a VIP. A group is a set of VIPs with one owner, and its claim is the replicated entry that names that owner.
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
		e.plan.outdatedIPs = append(e.plan.outdatedIPs, g.claimedIPs()...)
	}
	e.plan.census.update(g)
	firstOnInterface := e.local.noteVIPs(g, e.cluster)
	proxyingChanged := answersChanged && g.monitor.owner != ""
	dutyChanged := before.state.hasDuty() != g.state.hasDuty() || before.monitor.owner != g.monitor.owner
	if proxyingChanged || dutyChanged || firstOnInterface {
		e.scheduler.reselectPeers = true
	}
	e.connectionHandoff.updateAssignment(g)
}

// observe refreshes the derived fields of a group that the rules depend on in every state.
func (e *elector) observe(g *group, c replication.Claim) {
	g.scope.outOfScope = false
	e.cluster.updateOnSubnet(g)
	if g.allows(c) {
		g.invalidClaim.clear()
	} else if e.now.Sub(g.recreatedAt) < recreationWindow {
		// The Service was just recreated, and a claim for the old one has arrived after the new plan, too late for
		// detectInvalidClaim.
		g.invalidClaim.set(e.now)
	}
	if c.Owner == g.Move.To {
		g.fulfilledMove = g.Move
	}
	e.expireHoldDown(g)
}

// applyRules applies the first rule that matches. This is the table of section 6.2. The isServing case is a conflict:
// this node still answers as the owner, although the claim no longer names it.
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

// elect claims an unowned group when it is this node's turn (section 6.4). All nodes compute the same order, and each
// waits one claimTimeout per node ahead of it. The best node claims immediately, the second best after one claimTimeout
// if it has seen no claim by then, and so on. A node stays out while its table may be stale after a pause (resyncing),
// or while the readiness gate holds it back.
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
	// In a large cluster, a better node's claim may still be in flight, so start counting when it should have arrived.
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

// reconcileDueGroups reconciles the groups that are due, until the step has used up maxWorkPerStep.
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
		if e.plan.has(g) {
			e.reconcile(g)
		}
	}
}

// sweep schedules every group that a change to a node may affect. Groups that this node owns or backs up go to the
// front of the queue, because a failover may be due. The rest are scheduled in batches, sweepPause apart. A group is
// skipped if it is out of scope: its owner has enough closer backups that this node cannot be one.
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
		// Checking whether a group can be skipped also counts as work. Leave half of the step's budget for reconciling
		// the urgent groups.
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

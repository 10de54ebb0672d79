// SPDX-License-Identifier: Apache-2.0

package election

import (
	"math"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// offersPerHandover is the number of offers, each for offerTime, after which an owner backs off.
const offersPerHandover = 3

// handover is what an owner has decided about giving a group away (section 6.7).
type handover struct {
	// to is the node that the group is offered to now. It is empty if the owner makes no offer.
	to model.NodeName
	// since is when the current series of offers began.
	since time.Time
}

// offerPacing limits how often this node offers a group.
type offerPacing struct {
	// lastSent is when the offer was last due for a retransmission.
	lastSent time.Time
	// backoff is the current pause after a series of offers that nobody has accepted, and notBefore is when it ends.
	backoff   time.Duration
	notBefore time.Time
	// couldKeep means that the node could keep the group when the pause began.
	couldKeep bool
}

// backOff begins a pause. It doubles each time for an owner that can keep the group: that handover is not urgent.
func (p *offerPacing) backOff(now time.Time, canKeep bool) {
	if canKeep {
		p.backoff = min(max(minOfferBackoff, 2*p.backoff), maxOfferBackoff)
	} else {
		p.backoff = minOfferBackoff
	}
	p.notBefore = now.Add(p.backoff)
	p.couldKeep = canKeep
}

func (p *offerPacing) resetBackoff() {
	p.backoff = 0
	p.notBefore = time.Time{}
}

// planHandover decides to whom this node offers a group that it owns, and retransmits the offer. canKeep is false if
// the node is no longer eligible, or is leaving the cluster.
func (m *Machine) planHandover(g *group, c replication.Claim, canKeep bool) handover {
	targets := m.handoverTargets(g, c, canKeep)
	if better := m.healthTarget(g, c); canKeep && better != "" {
		targets = []model.NodeName{better}
	}
	h := handover{since: m.now}
	if g.state == Offering {
		h.since = g.since
	}
	elapsed := m.now.Sub(h.since)
	if elapsed >= m.handoverTime() {
		g.offers.backOff(m.now, canKeep)
	}
	becameUrgent := !canKeep && g.offers.couldKeep
	if len(targets) == 0 || becameUrgent {
		g.offers.resetBackoff()
	}
	if len(targets) == 0 {
		return h
	}
	if m.now.Before(g.offers.notBefore) {
		m.scheduler.schedule(g, g.offers.notBefore)
		return h
	}
	attempt := int(elapsed / m.offerTime())
	h.to = targets[attempt%len(targets)]
	m.retransmitOffer(g, c, h.to)
	return h
}

// retransmitOffer repeats an offer every offerRetransmitInterval. A target that has accepted already replies with its
// own claim, so this also repairs the loss of that claim.
func (m *Machine) retransmitOffer(g *group, c replication.Claim, to model.NodeName) {
	if m.now.Sub(g.offers.lastSent) >= offerRetransmitInterval {
		g.offers.lastSent = m.now
		alreadyWritten := to == c.OfferedTo
		if alreadyWritten && m.replicator.CanRetransmit() {
			m.sendClaims(g, to)
		}
	}
	m.scheduler.schedule(g, g.offers.lastSent.Add(offerRetransmitInterval))
}

// handoverTargets returns the nodes to offer a group to, best first. An owner that can keep the group offers it to the
// best node only. The owner wins a tie, so no group moves for the sake of balance.
func (m *Machine) handoverTargets(g *group, c replication.Claim, canKeep bool) []model.NodeName {
	targets := m.backups(g, m.cfg.Self)
	for _, node := range []model.NodeName{g.Move.To, g.incumbency.replies.node} {
		if node != m.cfg.Self && !slices.Contains(targets, node) && m.canOwn(g, node) {
			targets = append(targets, node)
		}
	}

	own := m.rankAsOwner(g, c, canKeep)
	targets = slices.DeleteFunc(targets, func(node model.NodeName) bool { return m.rank(g, node).compare(own) <= 0 })

	if !canKeep || len(targets) == 0 {
		m.sortByRank(g, targets)
		return targets
	}
	best := slices.MinFunc(targets, func(a, b model.NodeName) int { return m.compareNodes(g, a, b) })
	if !m.mayPreempt(g, best) {
		return nil
	}
	return []model.NodeName{best}
}

// rankAsOwner returns the rank of this node for a group that it owns. An owner has the connections, so it does not lose
// rank for what only speaks against getting a group.
func (m *Machine) rankAsOwner(g *group, c replication.Claim, canKeep bool) rank {
	own := m.rank(g, m.cfg.Self)
	own.eligible = canKeep
	own.requested = g.Move.To == m.cfg.Self // for as long as the annotation stays
	if c.Announced {
		own.healthy = true // only healthTarget moves it for the sake of health
	}
	if own.score < 0 { // its endpoints are terminating; see EndpointDrain
		own.score = math.MaxInt
	}
	return own
}

// mayPreempt reports whether a node may get a group from an owner that could keep it: at once if a user has asked for
// that or clients use the node already, and otherwise when its speaker has been alive for preemptDelay.
func (m *Machine) mayPreempt(g *group, node model.NodeName) bool {
	aliveSince, _ := m.peers.AliveSince(node)
	r := m.rank(g, node)
	return r.requested || r.incumbent || m.elapsed(g, aliveSince, preemptDelay)
}

// canAcceptOffer reports whether a claim offers a group to this node, and this node can own it.
func (m *Machine) canAcceptOffer(g *group, c replication.Claim) bool {
	if c.OfferedTo != m.cfg.Self || m.sync.state == resyncing {
		return false
	}
	return g.hasService(c.ServiceID) && m.canOwn(g, m.cfg.Self) && m.checkGate(g)
}

// acceptOffer takes a group that is offered to this node, as soon as it can drain the owner's connections.
func (m *Machine) acceptOffer(g *group, c replication.Claim) {
	if m.prepareDraining(g, c) {
		m.takeOver(g, c, CauseHandover, false)
		return
	}
	serving := g.serving
	m.actAsBackup(g, c) // the owner may fail meanwhile
	if !g.state.owns() {
		g.becomeAccepting(serving)
	}
}

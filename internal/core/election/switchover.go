// SPDX-License-Identifier: Apache-2.0

package election

import (
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// offersPerSwitchover is the number of offers, each for offerTime, after which an owner backs off.
const offersPerSwitchover = 3

// switchover is an owner's decision on whether to offer a group, and to which node (section 6.7). An offer is a planned
// move: the owner names the target in its claim (OfferedTo), and keeps answering until the target accepts by writing a
// claim of its own.
type switchover struct {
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
	// couldKeep is the value of canKeep when the backoff began. If the node can no longer keep the group, for example
	// because it is being drained, the switchover has become urgent and the backoff is cancelled.
	couldKeep bool
}

// backOff suspends offers after a series that no node accepted. If the owner can keep the group, the switchover is not
// urgent, and the delay doubles each time.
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

// planSwitchover decides to whom this node offers a group that it owns, and retransmits the offer. canKeep is false if
// the node is no longer eligible, or is leaving the cluster.
func (e *elector) planSwitchover(g *group, c replication.Claim, canKeep bool) switchover {
	targets := e.ranker.switchoverTargets(g, canKeep, e.predictSiblingCounts(g))
	offer := switchover{since: e.now}
	if g.state == Offering {
		offer.since = g.since
	}
	elapsed := e.now.Sub(offer.since)
	if elapsed >= e.switchoverTime() {
		g.offers.backOff(e.now, canKeep)
	}
	becameUrgent := !canKeep && g.offers.couldKeep
	if len(targets) == 0 || becameUrgent {
		g.offers.resetBackoff()
	}
	if len(targets) == 0 {
		return offer
	}
	if e.now.Before(g.offers.notBefore) {
		e.scheduler.schedule(g, g.offers.notBefore)
		return offer
	}
	attempt := int(elapsed / e.offerTime())
	offer.to = targets[attempt%len(targets)]
	e.retransmitOffer(g, c, offer.to)
	return offer
}

// retransmitOffer repeats an offer every offerRetransmitInterval. A target that has accepted already replies with
// its own claim, so this also repairs the loss of that claim.
func (e *elector) retransmitOffer(g *group, c replication.Claim, to model.NodeName) {
	if e.now.Sub(g.offers.lastSent) >= offerRetransmitInterval {
		g.offers.lastSent = e.now
		alreadyWritten := to == c.OfferedTo
		if alreadyWritten && e.replicator.CanRetransmit() {
			e.claims.send(g, to)
		}
	}
	e.scheduler.schedule(g, g.offers.lastSent.Add(offerRetransmitInterval))
}

// canAcceptOffer reports whether a claim offers a group to this node, and this node can own it. It cannot while its
// table may be stale after a pause (resyncing), or before it can forward the group's traffic (the gate).
func (e *elector) canAcceptOffer(g *group, c replication.Claim) bool {
	if c.OfferedTo != e.cfg.Self || e.sync.state == resyncing {
		return false
	}
	return g.hasService(c.ServiceID) && e.ranker.canOwn(g, e.cfg.Self) && e.gate.admits(g)
}

// acceptOffer takes a group that is offered to this node, as soon as the rules that forward existing connections to the
// old owner are in the kernel, are not needed, or have timed out.
func (e *elector) acceptOffer(g *group, c replication.Claim) {
	if e.connectionHandoff.prepare(g, c) {
		e.takeOver(g, c, CauseSwitchover, false)
		return
	}
	serving := g.serving
	e.actAsBackup(g, c) // the owner may fail meanwhile
	if !g.state.owns() {
		g.becomeAccepting(serving)
	}
}

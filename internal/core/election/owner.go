// SPDX-License-Identifier: Apache-2.0

package election

import (
	"math"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// takeOver replaces the claim on a group by one of this node, and begins to answer. With probeFirst, the node probes
// even the VIPs that were announced before (section 6.9).
func (e *elector) takeOver(g *group, old replication.Claim, cause Cause, probeFirst bool) {
	c := replication.Claim{
		Owner:          e.cfg.Self,
		ServiceID:      g.IDs[0],
		PreviousOwners: e.connectionHandoff.previousOwnersAfterTakeover(g, old, cause),
	}
	if g.invalidClaim.holds {
		c.PartitionSize = math.MaxUint16 // an owner with a stale plan must not defend its claim, whatever its side
	}
	if probeFirst {
		e.claims.write(g, c, announcedNone)
	} else {
		e.claims.write(g, c, announcedIfKnown)
	}
	g.unreportedTakeover = Takeover{}
	if old.Announced && old.Owner != "" {
		g.unreportedTakeover = Takeover{Key: g.Key, From: old.Owner, Cause: cause}
	}
	if !probeFirst {
		e.reportTakeover(g)
	}
	if cause == CauseNodeFailed && !e.alive(old.Owner) {
		e.claims.send(g, old.Owner) // it may only be unable to send, and then cannot ask for the table
	}
	g.invalidClaim.clear()
	g.conflicts.recordTakeover(e.now, old, cause)
	g.becomeProbing(e.claim(g), g.answers) // resets the state; actAsOwner decides whether to probe
	e.actAsOwner(g, e.claim(g))
}

// silentOwnerIsBack reports whether this node has taken a group because its owner's speaker was silent, and has heard
// from that speaker before it has announced anything.
func (e *elector) silentOwnerIsBack(g *group, c replication.Claim) bool {
	wasSilent := g.conflicts.cause == CauseSpeakerDown || g.conflicts.cause == CauseNodeHung
	if !wasSilent || c.Announced || g.state != Probing {
		return false
	}
	aliveSince, alive := e.peers.AliveSince(g.conflicts.rival)
	return alive && aliveSince.After(g.conflicts.takenAt)
}

// abandonTakeover returns a group to the node that this one has taken it from. That node still has the connections.
func (e *elector) abandonTakeover(g *group, c replication.Claim) {
	owner := g.conflicts.rival
	earlier := slices.DeleteFunc(c.PreviousOwners.List(), func(node model.NodeName) bool { return node == owner })
	restored := replication.Claim{
		Owner:          owner,
		ServiceID:      c.ServiceID,
		PreviousOwners: replication.NewPreviousOwners(earlier...),
	}
	flag := announcedAll
	if len(g.Tentative) > 0 || !g.conflicts.replacedAnnounced {
		flag = announcedNone // it may never have finished its own probes
	}
	e.claims.write(g, restored, flag)
	g.becomeObserver()
	e.scheduler.schedule(g, e.now)
}

// actAsOwner handles a group whose claim names this node. It keeps the claim up to date, answers for the VIPs, and
// offers the group to a node that ranks higher (section 6.7).
func (e *elector) actAsOwner(g *group, current replication.Claim) {
	eligible, _ := e.cluster.eligibility(g, e.cfg.Self)
	canKeep := eligible && e.local.lifecycle == operating
	offer := e.planSwitchover(g, current, canKeep)

	c := e.updatedClaim(g, current, offer)
	claimedByOther := func(ip netip.Addr) bool { return e.table.Claim(ip).Owner != e.cfg.Self }
	if c != current || slices.ContainsFunc(g.claimedIPs(), claimedByOther) {
		e.claims.write(g, c, announcedIfKnown)
	}

	answers := e.responder.ownerAnswers(g)
	written := e.table.Claim(g.Key)
	switch {
	case c.Owner == "":
		g.becomeUnowned()
	case c.OfferedTo != "":
		if !canKeep {
			answers = g.remainingAnswers()
		}
		for i := range answers {
			answers[i].AnswerOnly = true // the network must believe the announcement of the next owner
		}
		g.becomeOffering(offer.since, written, answers)
	case !canKeep || len(answers) == 0:
		g.becomeHolding()
	case slices.ContainsFunc(answers, isProbed):
		g.becomeProbing(written, answers)
	default:
		g.becomeOwner(written, answers)
		g.conflicts.macMayBeCached = true
		e.reportTakeover(g)
	}
}

// reportTakeover puts the last takeover of a group into Ready, once.
func (e *elector) reportTakeover(g *group) {
	if g.unreportedTakeover != (Takeover{}) {
		e.ready.Takeovers = append(e.ready.Takeovers, g.unreportedTakeover)
		g.unreportedTakeover = Takeover{}
	}
}

// updatedClaim returns this node's claim on a group as it should be now.
func (e *elector) updatedClaim(g *group, current replication.Claim, offer switchover) replication.Claim {
	c := current
	c.OfferedTo = offer.to
	c.NoCandidates = len(g.Candidates) == 0
	if !g.hasService(c.ServiceID) {
		c.ServiceID = g.IDs[0]
	}
	if c.OfferedTo != "" {
		return c // any other change would raise the epoch, and could win over the claim that accepts the offer
	}
	c.PreviousOwners = e.connectionHandoff.unexpiredPreviousOwners(g, current)
	if e.local.lifecycle == leavingCluster {
		c.Owner = "" // nobody takes the group: release it
	}
	return c
}

// remainingAnswers returns what an owner that is no longer eligible answers until its offer is accepted: a copy of what
// it has answered so far with its own MAC address, for the VIPs that are still in the group.
func (g *group) remainingAnswers() (answers []l2.VIP) {
	for _, a := range g.answers {
		if g.Has(a.IP) && !isProxied(a) {
			answers = append(answers, a)
		}
	}
	return answers
}

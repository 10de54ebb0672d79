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

// takeOver makes this node the owner of a group: it writes a new claim and starts answering. With probeFirst, it first
// probes all VIPs, even those that were announced before, to check that no other node still answers for them (section
// 6.9).
func (e *elector) takeOver(g *group, old replication.Claim, cause Cause, probeFirst bool) {
	c := replication.Claim{
		Owner:          e.cfg.Self,
		ServiceID:      g.IDs[0],
		PreviousOwners: e.connectionHandoff.previousOwnersAfterTakeover(g, old, cause),
	}
	if g.invalidClaim.holds {
		// The plan no longer allows the old claim, but its owner may have a stale plan and defend it. Of two owners,
		// the one from the larger side of a partition wins, so report a size that it cannot exceed.
		c.PartitionSize = math.MaxUint16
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
		// Updates are normally sent only to live speakers. But if the old owner's link has failed in one direction, it
		// can still receive this claim and stop answering, although it cannot request it.
		e.claims.send(g, old.Owner)
	}
	g.invalidClaim.clear()
	g.conflicts.recordTakeover(e.now, old, cause)
	g.becomeProbing(e.claim(g), g.answers) // resets the state; actAsOwner decides whether to probe
	e.actAsOwner(g, e.claim(g))
}

// silentOwnerIsBack reports whether the speaker of the previous owner (the rival) has come back while this node is
// still probing after a SpeakerDown or NodeHung takeover. Nothing has been announced yet, so the takeover can still be
// undone.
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
		// The previous owner may not have finished its own VIP probes, so have it probe again.
		flag = announcedNone
	}
	e.claims.write(g, restored, flag)
	g.becomeObserver()
	e.scheduler.schedule(g, e.now)
}

// actAsOwner handles a group whose claim names this node. It keeps the claim up to date, answers for the VIPs, and
// offers the group to a node that ranks higher (section 6.7). If it can neither answer nor make an offer, it keeps the
// claim in silence (Holding).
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
			// Clients follow the last announcement that they receive, which must be the new owner's.
			answers[i].AnswerOnly = true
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
		// Change nothing else during an offer. Each change raises the epoch, and could supersede the claim with which
		// the target is accepting at the same moment.
		return c
	}
	c.PreviousOwners = e.connectionHandoff.unexpiredPreviousOwners(g, current)
	if e.local.lifecycle == leavingCluster {
		c.Owner = "" // nobody takes the group: release it
	}
	return c
}

// remainingAnswers returns a copy of the current answers, without proxied ones and without VIPs that have left the
// group. An owner that is leaving or no longer eligible keeps these until its offer is accepted, so that clients see no
// gap.
func (g *group) remainingAnswers() (answers []l2.VIP) {
	for _, a := range g.answers {
		if g.Has(a.IP) && !isProxied(a) {
			answers = append(answers, a)
		}
	}
	return answers
}

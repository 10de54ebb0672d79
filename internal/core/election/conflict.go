// SPDX-License-Identifier: Apache-2.0

package election

import (
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// conflictHistory is what this node remembers of its takeovers and conflicts for one group (section 6.8). A time is
// zero, and so very long ago, until its event has happened.
type conflictHistory struct {
	// takenAt is when this speaker last took the group.
	takenAt time.Time
	// cause is why it did.
	cause Cause
	// replacedAnnounced means that the claim which it replaced was announced.
	replacedAnnounced bool
	// defendedAt is when it last kept the group against the claim of another node.
	defendedAt time.Time

	// rival is the node that this one last took the group from, or defended it against. It may not know that yet.
	rival model.NodeName
	// rivalInformedAt is the time up to which the rival has been sent the claims, if it was reachable.
	rivalInformedAt time.Time
	// rivalAnsweredAt is when the rival, with an unreachable speaker, last kept the group by answering a VIP probe.
	rivalAnsweredAt time.Time

	// macMayBeCached means that this node has announced the group, and has not asked a later owner to announce it since.
	// So some clients may still have this node's MAC address.
	macMayBeCached bool

	// winner is the node that this one has yielded the group to. Until its speaker is known to be alive, this node
	// does not take failed probes for a failure of the winner: they may be from before the conflict.
	winner model.NodeName
	// holdDownUntil is when memberlist alone can vouch for a winner that this node did not monitor.
	holdDownUntil time.Time
}

func (h *conflictHistory) recordTakeover(now time.Time, old replication.Claim, cause Cause) {
	if old.Owner != h.rival {
		h.rivalAnsweredAt = time.Time{}
	}
	h.takenAt = now
	h.cause = cause
	h.replacedAnnounced = old.Announced
	h.rival = old.Owner
	h.rivalInformedAt = now
}

func (h *conflictHistory) recordDefence(now time.Time, against model.NodeName) {
	h.defendedAt = now
	h.rival = against
	h.rivalInformedAt = now
}

// resolveConflict handles a group that this node answers for, while the table has the winning claim of another node.
// That is how a switchover ends, and how two owners meet after a partition or a false suspicion.
func (e *elector) resolveConflict(g *group, theirs replication.Claim) {
	if e.shouldDefend(g, theirs) {
		e.defend(g, theirs)
	} else {
		e.yield(g, theirs)
	}
}

// shouldDefend reports whether this node has more to lose than the other owner: clients use this node's claim, and they
// do not use the other one yet, or this node was on the larger side of a partition.
func (e *elector) shouldDefend(g *group, theirs replication.Claim) bool {
	inUse := g.serving.Announced && g.serving.OfferedTo == ""
	if !inUse || !g.hasService(theirs.ServiceID) {
		return false
	}
	if !theirs.Announced {
		return true
	}
	return e.wasPartitionedFrom(g, theirs) && e.partitionSize(g) > theirs.PartitionSize
}

// wasPartitionedFrom reports whether this node could not reach the other owner of a group lately.
func (e *elector) wasPartitionedFrom(g *group, theirs replication.Claim) bool {
	aliveSince, alive := e.peers.AliveSince(theirs.Owner)
	if !alive {
		return true
	}
	if e.peers.UnheardBy(theirs.Owner) {
		return false // this node cannot send, so the other one was right to take over
	}
	justReturned := aliveSince.After(e.sync.joinedAt) && e.now.Sub(aliveSince) < liveness.PartitionMemory
	if justReturned {
		return true
	}
	// A short partition from an unmonitored node goes unnoticed, so assume one. But not again and again, and not if
	// this node may simply have taken over before the other one's claim could arrive.
	defendedLately := e.now.Sub(g.conflicts.defendedAt) < liveness.PartitionMemory
	tookOverLately := e.now.Before(e.replicator.ConvergedBy(g.conflicts.takenAt))
	return e.takenByUnmonitoredNode(g, theirs) && !defendedLately && !tookOverLately
}

// takenByUnmonitoredNode reports whether a node that this one does not monitor, or has only just begun to, has taken a
// group from it unasked. It is false if both have taken over at the same time, which gives their claims the same epoch.
func (e *elector) takenByUnmonitoredNode(g *group, theirs replication.Claim) bool {
	unmonitored := !e.peers.WouldNoticeOutage(theirs.Owner)
	return unmonitored && g.serving.OfferedTo == "" && theirs.Epoch > g.serving.Epoch
}

// partitionSize returns the size of this node's side of the last partition. It is 0 if this node itself was paused, or
// isolated from the group's clients, since it took the group: then its backup was right to take over.
func (e *elector) partitionSize(g *group) uint64 {
	clientInterfaces := e.cluster.localClientInterfaces(g)
	for _, nic := range e.local.interfaces {
		recent := nic.lastOutage.After(g.conflicts.takenAt) && e.now.Sub(nic.lastOutage) < liveness.PartitionMemory
		if recent && slices.Contains(clientInterfaces, nic.Name) {
			return 0
		}
	}
	return uint64(e.peers.PartitionSize())
}

// defend writes this node's claim again, with a higher epoch and the size of its side. If the other owner was on a
// still larger side, it defends in turn, and this node then yields.
func (e *elector) defend(g *group, theirs replication.Claim) {
	ours := g.serving
	ours.PartitionSize = e.partitionSize(g)
	g.conflicts.recordDefence(e.now, theirs.Owner)
	e.claims.write(g, ours, announcedAll)
	e.actAsOwner(g, e.claim(g))
}

// yield stops answering for a group.
func (e *elector) yield(g *group, theirs replication.Claim) {
	if g.serving.Announced {
		e.requestAnnouncement(g, theirs) // clients may have learnt this node's MAC address last
	}
	g.conflicts.winner = theirs.Owner
	if e.takenByUnmonitoredNode(g, theirs) {
		// No heartbeats have come from the winner yet. Do not take that for a failure.
		g.conflicts.holdDownUntil = e.now.Add(e.holdDownTime())
	}
	g.becomeObserver()
	e.scheduler.schedule(g, e.now) // this node may be a backup of the winner
}

// requestAnnouncement makes the owner of a group announce its VIPs again, by repeating its claim with a higher epoch;
// see Machine.onClaimReceived.
func (e *elector) requestAnnouncement(g *group, theirs replication.Claim) {
	e.claims.write(g, theirs, announcedUnchanged)
	g.conflicts.macMayBeCached = false
}

// redirectClients handles a group that this node has lost without a conflict, because it was isolated and did not
// answer. Clients that were cut off with it have missed the announcements of the new owner. So it asks for more, when
// its interfaces work again: then its table is current, too.
func (e *elector) redirectClients(g *group) {
	if !g.conflicts.macMayBeCached || (g.state != Observer && g.state != Backup) {
		return
	}
	clientInterfaces := e.cluster.localClientInterfaces(g)
	cutOff := slices.ContainsFunc(e.local.interfaces, func(nic *nicState) bool {
		return !nic.usable() && slices.Contains(clientInterfaces, nic.Name)
	})
	c := e.claim(g)
	settled := c.Announced && c.OfferedTo == ""
	if settled && !cutOff {
		e.requestAnnouncement(g, c)
	}
}

// expireHoldDown forgets the winner of the last conflict once its speaker is known to be alive.
func (e *elector) expireHoldDown(g *group) {
	if e.now.Before(g.conflicts.holdDownUntil) {
		e.scheduler.schedule(g, g.conflicts.holdDownUntil)
	} else if e.alive(g.conflicts.winner) {
		g.conflicts.winner = ""
	}
}

// informRival sends the claims of a group to the node that this one took it from, when that node comes back. It may
// still be answering, and anti-entropy is slow in a large cluster. If the group has moved on since, only this node
// knows of both owners.
func (e *elector) informRival(g *group) {
	aliveSince, alive := e.peers.AliveSince(g.conflicts.rival)
	if alive && aliveSince.After(g.conflicts.rivalInformedAt) {
		g.conflicts.rivalInformedAt = aliveSince
		e.claims.send(g, g.conflicts.rival)
	}
}

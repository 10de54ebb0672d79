// SPDX-License-Identifier: Apache-2.0

package election

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// With connection handoff (section 6.10), a new owner forwards the packets of existing connections to the previous
// owners. The election has two tasks in this: it lists the previous owners in the claim, and it delays a takeover until
// the forwarding rules are in the kernel. Package ruleset computes those rules.

// Assignments tells package ruleset which VIPs this node is involved in.
type Assignments struct {
	// Version is to be passed to SetRulesApplied when the kernel has the rules for these assignments.
	Version uint64
	// Self is this node, and Interfaces are its NICs.
	Self       model.NodeName
	Interfaces []LocalNIC
	// List has the VIPs that this node owns, has owned, or is about to take, in the order of the plan.
	List []Assignment
	// Peers has the other nodes that List names as an owner, as a previous owner or in TakeoverFrom.
	Peers map[model.NodeName]Peer
}

// Assignment describes the current and previous owners of a VIP.
type Assignment struct {
	VIP netip.Addr
	// Owner and PreviousOwners are those of the claim. They are set only if this node is one of them.
	Owner          model.NodeName
	PreviousOwners []model.NodeName
	// TakeoverFrom is the owner that this node is about to replace. It is empty if no takeover is pending.
	TakeoverFrom model.NodeName
	// AnnouncedOn has the indexes of the NICs on which this node has announced the VIP as its owner.
	AnnouncedOn []int
}

// Peer describes how to reach another node. Callers must not change its Interfaces.
type Peer struct {
	SpeakerAddr netip.Addr
	Interfaces  []replication.NICRecord
}

// connectionHandoff keeps the previous owners of the groups, and tracks which Assignments the kernel has applied.
type connectionHandoff struct {
	*view
	replicator *replication.Replicator
	cluster    *cluster
	scheduler  *scheduler
	local      *localNode
	plan       *groupPlan
	sync       *synchronizer

	// stale means that the involvement of some group has changed since the last Assignments.
	stale bool
	// version is the Version of the last Assignments, and topologyVersion is the cluster.topologyVersion that they were
	// computed for.
	version         uint64
	topologyVersion uint64
	// applied is the Version of the last Assignments whose rules were written to the kernel.
	applied uint64
	// waiting are the groups to reconcile at the next SetRulesApplied.
	waiting []*group
}

// groupConnectionHandoff is the part of a group that concerns connection handoff.
type groupConnectionHandoff struct {
	involvement involvement
	incoming    incomingTakeover
	// waiting means that the group is in connectionHandoff.waiting.
	waiting bool
}

// involvement is the part of an Assignment that all VIPs of a group share, in a form that can be compared with ==. It
// is zero if this node is not involved.
type involvement struct {
	owner          model.NodeName
	previousOwners replication.PreviousOwners
	takeoverFrom   model.NodeName
}

// incomingTakeover is a takeover for which this node has requested handoff rules. It is zero if there is none.
type incomingTakeover struct {
	from  model.NodeName
	since time.Time
	// version is that of the first Assignments that include the takeover.
	version uint64
}

// SetRulesApplied records that the rules for the given Assignments.Version are in the kernel, or could not be written.
// Either way, takeovers stop waiting for them.
func (m *Machine) SetRulesApplied(version uint64) { m.connectionHandoff.setRulesApplied(version) }

func (h *connectionHandoff) setRulesApplied(version uint64) {
	h.applied = version
	for _, g := range h.waiting {
		g.connectionHandoff.waiting = false
		h.scheduler.schedule(g, h.now)
	}
	h.waiting = nil
}

// appliesTo reports whether a claim that this node replaces may have connections to hand off.
func (h *connectionHandoff) appliesTo(g *group, old replication.Claim) bool {
	return h.cfg.ConnectionHandoffTimeout > 0 && old.Announced && g.hasService(old.ServiceID)
}

// prepare requests the rules that forward packets without a local conntrack entry to the current owner of a group.
// Without them, this node would reset the owner's connections on taking over. It reports whether the takeover may
// proceed, because the rules are in place, are not needed, or have timed out.
func (h *connectionHandoff) prepare(g *group, old replication.Claim) (ready bool) {
	if !h.appliesTo(g, old) {
		return true
	}
	incoming := &g.connectionHandoff.incoming
	if incoming.from != old.Owner {
		*incoming = incomingTakeover{from: old.Owner, since: h.now, version: h.version + 1}
		h.stale = true
	}
	if h.applied >= incoming.version || h.scheduler.elapsedOrSchedule(g, incoming.since, rulesTimeout) {
		return true
	}
	if !g.connectionHandoff.waiting {
		g.connectionHandoff.waiting = true
		h.waiting = append(h.waiting, g)
	}
	return false
}

// previousOwnersAfterTakeover returns the previous owners for the claim with which this node replaces an old one.
func (h *connectionHandoff) previousOwnersAfterTakeover(
	g *group, old replication.Claim, cause Cause,
) replication.PreviousOwners {
	if !h.appliesTo(g, old) {
		return replication.PreviousOwners{}
	}
	nodes := old.PreviousOwners.List()
	// List the old owner even if it appears to have failed: it may be a paused VM that resumes with its connections
	// intact. Omit it only if it has itself reported that its interface is down.
	if cause != CauseInterfaceDown && old.Owner != "" {
		nodes = slices.Insert(nodes, 0, old.Owner)
	}
	nodes = slices.DeleteFunc(nodes, func(node model.NodeName) bool { return node == h.cfg.Self })
	return replication.NewPreviousOwners(nodes...)
}

// unexpiredPreviousOwners returns the previous owners in this node's claim that may still serve connections.
func (h *connectionHandoff) unexpiredPreviousOwners(g *group, c replication.Claim) replication.PreviousOwners {
	nodes := c.PreviousOwners.List()
	if len(nodes) == 0 {
		return replication.PreviousOwners{}
	}
	ownedSince := g.conflicts.takenAt
	if ownedSince.IsZero() { // an earlier speaker of this node took the group
		ownedSince = h.sync.joinedAt
	}
	if h.scheduler.elapsedOrSchedule(g, ownedSince, h.cfg.ConnectionHandoffTimeout) {
		return replication.PreviousOwners{}
	}
	nodes = slices.DeleteFunc(nodes, func(node model.NodeName) bool {
		if !h.replicator.InCluster(node) {
			return true
		}
		failedAt, failed := h.peers.FailedSince(node, h.cluster.localClientInterfaces(g))
		// The timeout runs from when the node fell silent. A dead interval above the minimum delays failedAt by the
		// difference (grace), so subtract that.
		return failed && h.scheduler.elapsedOrSchedule(g, failedAt, PreviousOwnerTimeout-h.grace())
	})
	return replication.NewPreviousOwners(nodes...)
}

// previousOwnersToMonitor returns up to liveness.MaxMonitored previous owners of this node's groups. Those whose
// speaker is down come first: their nodes may have failed.
func (h *connectionHandoff) previousOwnersToMonitor() []model.NodeName {
	if h.cfg.ConnectionHandoffTimeout == 0 {
		return nil
	}
	var nodes []model.NodeName
	for _, g := range h.plan.groups {
		if involved := &g.connectionHandoff.involvement; involved.owner == h.cfg.Self {
			nodes = append(nodes, involved.previousOwners.List()...)
		}
	}
	slices.Sort(nodes)
	nodes = slices.Compact(nodes)
	slices.SortStableFunc(nodes, func(a, b model.NodeName) int { return compareBool(h.alive(a), h.alive(b)) })
	return nodes[:min(len(nodes), liveness.MaxMonitored)]
}

// updateAssignment recomputes how this node is involved in a group, after the group was reconciled. It drops a pending
// takeover if the owner has changed, or after incomingTTL.
func (h *connectionHandoff) updateAssignment(g *group) {
	if !h.cfg.Rules {
		return
	}
	c := h.claim(g)
	incoming := &g.connectionHandoff.incoming
	if incoming.from != c.Owner || h.scheduler.elapsedOrSchedule(g, incoming.since, incomingTTL) {
		*incoming = incomingTakeover{}
	}
	next := involvement{takeoverFrom: incoming.from}
	if c.Owner == h.cfg.Self || slices.Contains(c.PreviousOwners[:], h.cfg.Self) {
		next.owner = c.Owner
		next.previousOwners = c.PreviousOwners
	}
	if next == g.connectionHandoff.involvement {
		return
	}
	if next.previousOwners != g.connectionHandoff.involvement.previousOwners {
		h.scheduler.reselectPeers = true
	}
	g.connectionHandoff.involvement = next
	h.stale = true
}

// emit sets Ready.Assignments if they may have changed. It does nothing while the groups are Inactive or only partly
// reconciled. After a restart, for example, incomplete Assignments would remove rules that the previous speaker left in
// the kernel, and that connections still depend on.
func (h *connectionHandoff) emit(ready *Ready) {
	inactive := h.sync.state == joining || h.local.lifecycle == restarting
	if !h.cfg.Rules || inactive || h.scheduler.exhausted() {
		return
	}
	answersChanged := ready.Responder != nil
	if !h.stale && !answersChanged && h.topologyVersion == h.cluster.topologyVersion {
		return
	}
	h.stale = false
	h.version++
	h.topologyVersion = h.cluster.topologyVersion

	a := &Assignments{Version: h.version, Self: h.cfg.Self, Peers: map[model.NodeName]Peer{}}
	a.Interfaces = h.local.indexedInterfaces()
	for _, g := range h.plan.groups {
		if g.connectionHandoff.involvement != (involvement{}) {
			h.addAssignments(a, g)
		}
	}
	ready.Assignments = a
}

// addAssignments adds the VIPs of a group, and the peers that they name.
func (h *connectionHandoff) addAssignments(a *Assignments, g *group) {
	involved := &g.connectionHandoff.involvement
	shared := Assignment{
		Owner:          involved.owner,
		PreviousOwners: involved.previousOwners.List(),
		TakeoverFrom:   involved.takeoverFrom,
	}
	for _, vip := range g.Addresses {
		assignment := shared
		assignment.VIP = vip
		if involved.owner == h.cfg.Self {
			assignment.AnnouncedOn = g.announcedOn(vip)
		}
		a.List = append(a.List, assignment)
	}
	for _, node := range append([]model.NodeName{shared.Owner, shared.TakeoverFrom}, shared.PreviousOwners...) {
		if node != "" && node != h.cfg.Self {
			a.Peers[node] = Peer{SpeakerAddr: h.cluster.SpeakerAddr(node), Interfaces: h.table.Record(node).Interfaces}
		}
	}
}

// announcedOn returns the indexes of the NICs on which this node answers for a VIP, and does not probe it.
func (g *group) announcedOn(vip netip.Addr) (indexes []int) {
	for _, a := range g.answers {
		if a.IP == vip && !isProbed(a) {
			indexes = append(indexes, a.Interface.Index)
		}
	}
	return indexes
}

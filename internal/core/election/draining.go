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

// The election has two tasks in connection handoff (section 6.10): it keeps the previous owners in the claim, and it
// accepts an offer only when this node is ready to forward to the owner. Package ruleset decides who forwards to whom.

// Assignments tells package ruleset which VIPs this node is involved in.
type Assignments struct {
	// Version is to be passed to SetRulesApplied when the kernel has the rules for these assignments.
	Version uint64
	// Self is this node, and Interfaces are its NICs.
	Self       model.NodeName
	Interfaces []Interface
	// List has the VIPs that this node owns, has owned, or is about to accept, in the order of the plan.
	List []Assignment
	// Peers has the other nodes that List names as an owner, as a previous owner or in HandoverFrom.
	Peers map[model.NodeName]Peer
}

// Assignment tells who owns a VIP, and who has owned it.
type Assignment struct {
	VIP netip.Addr
	// Owner and PreviousOwners are those of the claim. They are set only if this node is one of them.
	Owner          model.NodeName
	PreviousOwners []model.NodeName
	// HandoverFrom is the owner whose offer this node is about to accept. It is empty if there is no such offer.
	HandoverFrom model.NodeName
	// AnnouncedOn has the indexes of the NICs on which this node has announced the VIP as its owner.
	AnnouncedOn []int
}

// Peer tells how to reach another node. Callers must not change its Interfaces.
type Peer struct {
	SpeakerAddr netip.Addr
	Interfaces  []replication.Interface
}

// drainer keeps the previous owners of the groups, and tracks which Assignments the kernel has applied.
type drainer struct {
	*view
	replicator *replication.Replicator
	cluster    *cluster
	scheduler  *scheduler
	local      *localNode
	plan       *groupPlan
	ranker     *ranker
	sync       *synchronizer

	// stale means that the involvement of some group has changed since the last Assignments.
	stale bool
	// version is that of the last Assignments, and topology is the cluster.topology that they were made for.
	version  uint64
	topology uint64
	// applied is the version of the Assignments whose rules the kernel has.
	applied uint64
	// waiting are the groups to reconcile at the next SetRulesApplied.
	waiting []*group
}

// groupDraining is the part of a group that concerns connection handoff.
type groupDraining struct {
	involvement involvement
	incoming    incomingHandover
	// waiting means that the group is in drainer.waiting.
	waiting bool
}

// involvement is the part of an Assignment that all VIPs of a group share, in a form that can be compared with ==. It
// is zero if this node is not involved.
type involvement struct {
	owner          model.NodeName
	previousOwners replication.PreviousOwners
	handoverFrom   model.NodeName
}

// incomingHandover is an offer for which this node has asked for draining rules. It is zero if there is none.
type incomingHandover struct {
	from  model.NodeName
	since time.Time
	// version is that of the first Assignments that include the offer.
	version uint64
}

// SetRulesApplied tells that the kernel has the rules for the Assignments of a version, or that it never will.
func (m *Machine) SetRulesApplied(version uint64) { m.draining.setRulesApplied(version) }

func (d *drainer) setRulesApplied(version uint64) {
	d.applied = version
	for _, g := range d.waiting {
		g.draining.waiting = false
		d.scheduler.schedule(g, d.now)
	}
	d.waiting = nil
}

// prepare asks for the rules that forward unknown connections to the owner of an offered group, and reports
// whether this node may accept the offer. Without these rules, it would reset the owner's connections.
func (d *drainer) prepare(g *group, offer replication.Claim) (ready bool) {
	if d.cfg.DrainTimeout == 0 || !offer.Announced {
		return true
	}
	incoming := &g.draining.incoming
	if incoming.from != offer.Owner {
		*incoming = incomingHandover{from: offer.Owner, since: d.now, version: d.version + 1}
		d.stale = true
	}
	if d.applied >= incoming.version || d.scheduler.elapsed(g, incoming.since, rulesTimeout) {
		return true
	}
	if !g.draining.waiting {
		g.draining.waiting = true
		d.waiting = append(d.waiting, g)
	}
	return false
}

// previousOwnersAfterTakeover returns the previous owners for the claim with which this node replaces an old one.
func (d *drainer) previousOwnersAfterTakeover(g *group, old replication.Claim, cause Cause) replication.PreviousOwners {
	if d.cfg.DrainTimeout == 0 || !old.Announced || !g.hasService(old.ServiceID) {
		return replication.PreviousOwners{}
	}
	nodes := old.PreviousOwners.List()
	stillForwards := cause != CauseNodeFailed && cause != CauseInterfaceDown
	if stillForwards && old.Owner != "" {
		nodes = slices.Insert(nodes, 0, old.Owner)
	}
	nodes = slices.DeleteFunc(nodes, func(node model.NodeName) bool { return node == d.cfg.Self })
	return replication.NewPreviousOwners(nodes...)
}

// unexpiredPreviousOwners returns the previous owners in this node's claim that may still serve connections.
func (d *drainer) unexpiredPreviousOwners(g *group, c replication.Claim) replication.PreviousOwners {
	nodes := c.PreviousOwners.List()
	if len(nodes) == 0 {
		return replication.PreviousOwners{}
	}
	ownedSince := g.conflicts.takenAt
	if ownedSince.IsZero() { // an earlier speaker of this node took the group
		ownedSince = d.sync.joinedAt
	}
	if d.scheduler.elapsed(g, ownedSince, d.cfg.DrainTimeout) {
		return replication.PreviousOwners{}
	}
	nodes = slices.DeleteFunc(nodes, func(node model.NodeName) bool {
		if !d.replicator.InCluster(node) {
			return true
		}
		failedAt, failed := d.peers.FailedSince(node, d.cluster.localClientInterfaces(g))
		return failed && d.scheduler.elapsed(g, failedAt, previousOwnerTimeout)
	})
	return replication.NewPreviousOwners(nodes...)
}

// previousOwnersToMonitor returns up to liveness.MaxMonitored previous owners of this node's groups. Those whose
// speaker is down come first: their nodes may have failed.
func (d *drainer) previousOwnersToMonitor() []model.NodeName {
	if d.cfg.DrainTimeout == 0 {
		return nil
	}
	var nodes []model.NodeName
	for _, g := range d.plan.groups {
		if involved := &g.draining.involvement; involved.owner == d.cfg.Self {
			nodes = append(nodes, involved.previousOwners.List()...)
		}
	}
	slices.Sort(nodes)
	nodes = slices.Compact(nodes)
	slices.SortStableFunc(nodes, func(a, b model.NodeName) int { return compareBool(d.alive(a), d.alive(b)) })
	return nodes[:min(len(nodes), liveness.MaxMonitored)]
}

// updateAssignment recomputes how this node is involved in a group, after the group was reconciled.
func (d *drainer) updateAssignment(g *group) {
	if !d.cfg.Rules {
		return
	}
	c := d.claim(g)
	incoming := &g.draining.incoming
	if incoming.from != c.Owner || d.scheduler.elapsed(g, incoming.since, incomingTTL) {
		*incoming = incomingHandover{}
	}
	next := involvement{handoverFrom: incoming.from}
	if c.Owner == d.cfg.Self || slices.Contains(c.PreviousOwners[:], d.cfg.Self) {
		next.owner = c.Owner
		next.previousOwners = c.PreviousOwners
	}
	if next == g.draining.involvement {
		return
	}
	if next.previousOwners != g.draining.involvement.previousOwners {
		d.scheduler.reselectPeers = true
	}
	g.draining.involvement = next
	d.stale = true
}

// emit puts the Assignments into Ready if they may have changed. It emits none while the groups are Inactive
// or only partly reconciled: the rules that the last speaker has left in the kernel are better than incomplete ones.
func (d *drainer) emit(ready *Ready) {
	inactive := d.sync.state == joining || d.local.lifecycle == restarting
	if !d.cfg.Rules || inactive || d.scheduler.exhausted() {
		return
	}
	answersChanged := ready.Responder != nil
	if !d.stale && !answersChanged && d.topology == d.cluster.topology {
		return
	}
	d.stale = false
	d.version++
	d.topology = d.cluster.topology

	a := &Assignments{Version: d.version, Self: d.cfg.Self, Peers: map[model.NodeName]Peer{}}
	a.Interfaces = d.local.indexedInterfaces()
	for _, g := range d.plan.groups {
		if g.draining.involvement != (involvement{}) {
			d.addAssignments(a, g)
		}
	}
	ready.Assignments = a
}

// addAssignments adds the VIPs of a group, and the peers that they name.
func (d *drainer) addAssignments(a *Assignments, g *group) {
	involved := &g.draining.involvement
	shared := Assignment{
		Owner:          involved.owner,
		PreviousOwners: involved.previousOwners.List(),
		HandoverFrom:   involved.handoverFrom,
	}
	for _, vip := range g.Addresses {
		assignment := shared
		assignment.VIP = vip
		if involved.owner == d.cfg.Self {
			assignment.AnnouncedOn = g.announcedOn(vip)
		}
		a.List = append(a.List, assignment)
	}
	for _, node := range append([]model.NodeName{shared.Owner, shared.HandoverFrom}, shared.PreviousOwners...) {
		if node != "" && node != d.cfg.Self {
			a.Peers[node] = Peer{SpeakerAddr: d.cluster.SpeakerAddr(node), Interfaces: d.table.Record(node).Interfaces}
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

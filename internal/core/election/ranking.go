// SPDX-License-Identifier: Apache-2.0

package election

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"math"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// maxBackups is the number of nodes that monitor the owner of a group. If all nodes are candidates, the backups are the
// owner's neighbours in the ring (the nodes in the order of their names' hashes), which monitor it anyway.
const maxBackups = liveness.RingNeighbours

// ranker chooses among the nodes: which can own a group, which are its backups, and which should get it (section 6.3).
type ranker struct {
	*view
	cluster   *cluster
	scheduler *scheduler

	// scopes are shared by the groups that the same nodes can own.
	scopes map[scopeKey]*scope
	// planVersion counts the plans. Each one starts without scopes.
	planVersion uint64
}

// rank describes how well a node suits a group (section 6.3). Ranks are compared field by field, in order. An owner
// offers its group to a higher-ranked node, so to add a reason for a switchover, add a field here.
type rank struct {
	eligible  bool // the node is a candidate with an interface for each VIP, and is not leaving
	requested bool // a user has asked to move the group to the node
	score     int  // the preference of the L2Advertisement; see announce.Candidate.Score
	incumbent bool // another load balancer on the node answers for the group; only the owner knows that
}

// compare is positive if a is the higher rank, and negative if b is.
func (a rank) compare(b rank) int {
	return cmp.Or(
		compareBool(a.eligible, b.eligible),
		compareBool(a.requested, b.requested),
		cmp.Compare(a.score, b.score),
		compareBool(a.incumbent, b.incumbent),
	)
}

// compareBool orders false before true.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// rank returns the rank of a node that is known to be eligible for a group.
func (rk *ranker) rank(g *group, node model.NodeName) rank {
	candidate, _ := g.Candidate(node)
	return rank{
		eligible:  true,
		requested: node == g.Move.To && rk.movePending(g),
		score:     candidate.Score,
		incumbent: rk.isIncumbent(g, node),
	}
}

// movePending reports whether the request to move a group is recent, and has not been carried out yet.
func (rk *ranker) movePending(g *group) bool {
	return g.Move != g.fulfilledMove && rk.now.Sub(g.Move.At).Abs() <= moveRequestTTL
}

// compareNodes returns a negative number if a is a better new owner for a group than b. It prefers, in order, the
// higher rank, a node in the VIPs' subnets, and the node that owns fewer siblings, which are the Service's other IPs of
// the same family (failovers pass nil). The last two are not part of the rank, because they do not justify moving a VIP
// that is in use. Ties are broken by the same hash as in MetalLB, so that a migrated cluster keeps its owners.
func (rk *ranker) compareNodes(g *group, a, b model.NodeName, siblings siblingCounts) int {
	if order := rk.rank(g, b).compare(rk.rank(g, a)); order != 0 {
		return order
	}
	if order := compareBool(rk.cluster.inSubnets(g, b), rk.cluster.inSubnets(g, a)); order != 0 {
		return order
	}
	if order := siblings[a].compare(siblings[b]); order != 0 {
		return order
	}
	rk.scheduler.work += workPerTieBreak
	hashA := tieBreaker(a, g.Key)
	hashB := tieBreaker(b, g.Key)
	return bytes.Compare(hashA[:], hashB[:])
}

// tieBreaker returns sha256(node + "#" + key).
func tieBreaker(node model.NodeName, key netip.Addr) [sha256.Size]byte {
	var buf [128]byte
	input := append(buf[:0], node...)
	input = append(input, '#')
	input = key.AppendTo(input)
	return sha256.Sum256(input)
}

// sortByRank sorts nodes so that the best owner of a group comes first.
func (rk *ranker) sortByRank(g *group, nodes []model.NodeName, siblings siblingCounts) {
	slices.SortFunc(nodes, func(a, b model.NodeName) int { return rk.compareNodes(g, a, b, siblings) })
}

// backups returns up to maxBackups nodes that could take a group from owner. They are chosen by score, then by whether
// they are in the VIPs' subnets, and then by their distance from the owner in the ring. The ring order is the same for
// all groups, so a node has few owners to monitor, however many groups there are
// (docs/development/design.md#probe-the-node-and-not-its-speaker). Use sortByRank to get the order in which they take
// over.
func (rk *ranker) backups(g *group, owner model.NodeName) []model.NodeName {
	backups := make([]model.NodeName, 0, maxBackups)
	for _, r := range g.rings {
		var outsideSubnets []model.NodeName
		for node := range r.Around(owner) {
			if !rk.canOwn(g, node) {
				continue
			}
			if !rk.cluster.inSubnets(g, node) {
				outsideSubnets = append(outsideSubnets, node)
				continue
			}
			backups = append(backups, node)
			if len(backups) == maxBackups {
				return backups
			}
		}
		backups = append(backups, outsideSubnets...)
		if len(backups) >= maxBackups {
			return backups[:maxBackups]
		}
	}
	return backups
}

// fallbackProxy returns the node that answers with the owner's MAC address while the owner's speaker is down, if there
// are no backups, as with externalTrafficPolicy Local and a single Pod. It is the nearest ready speaker in the ring
// that has a working interface on the owner's segment, or empty if there is none.
func (rk *ranker) fallbackProxy(g *group, owner model.NodeName) model.NodeName {
	if g.HasNodeIP {
		return "" // the owner's kernel answers for its own IP
	}
	if eligible, _ := rk.cluster.eligibility(g, owner); !eligible || len(g.Addresses) == 0 {
		return ""
	}
	ownerNIC := rk.cluster.clientInterfaces(g, 0, owner)[0]
	onSegment := func(nic replication.NICRecord) bool { return nic.Up && ownerNIC.SameSegment(&nic) }
	for node := range rk.cluster.speakers.Around(owner) {
		record := rk.table.Record(node)
		ready := record.Stage == replication.StageReady && rk.alive(node)
		if ready && slices.ContainsFunc(record.Interfaces, onSegment) {
			return node
		}
	}
	return ""
}

// canOwn reports whether a node can take a group now (section 6.3): its speaker is alive and ready, it is eligible, and
// its interfaces for the group are up.
func (rk *ranker) canOwn(g *group, node model.NodeName) bool {
	return rk.canOwnAtStage(g, node, replication.StageReady)
}

// canOwnSoon is like canOwn, but also accepts a speaker that is still joining.
func (rk *ranker) canOwnSoon(g *group, node model.NodeName) bool {
	return rk.canOwnAtStage(g, node, replication.StageJoining)
}

func (rk *ranker) canOwnAtStage(g *group, node model.NodeName, minStage replication.Stage) bool {
	rk.scheduler.work += workPerNode
	if rk.table.Record(node).Stage < minStage || !rk.alive(node) {
		return false
	}
	_, interfacesUp := rk.cluster.eligibility(g, node)
	return interfacesUp
}

// backupDuty reports whether this node must monitor the owner of a group, either as a backup or as the fallbackProxy.
// If this node is a backup, it also returns all backups.
func (rk *ranker) backupDuty(g *group, c replication.Claim) (backups []model.NodeName, monitors bool) {
	// The first two checks are shortcuts that avoid the expensive search for the backups.
	if rk.updateScope(g, c) {
		return nil, false
	}
	if !rk.canOwn(g, rk.cfg.Self) && rk.fallbackProxy(g, c.Owner) != rk.cfg.Self {
		return nil, false
	}
	backups = rk.backups(g, c.Owner)
	if len(backups) == 0 {
		return nil, rk.fallbackProxy(g, c.Owner) == rk.cfg.Self
	}
	return backups, slices.Contains(backups, rk.cfg.Self)
}

// switchoverTargets returns the nodes to offer a group to, best first. An owner that can keep the group offers it only
// to the best node. A target must rank strictly higher than the owner, so groups never move just to balance load.
func (rk *ranker) switchoverTargets(g *group, canKeep bool, siblings siblingCounts) []model.NodeName {
	targets := rk.backups(g, rk.cfg.Self)
	for _, node := range []model.NodeName{g.Move.To, g.incumbency.replies.node} {
		if node != rk.cfg.Self && !slices.Contains(targets, node) && rk.canOwn(g, node) {
			targets = append(targets, node)
		}
	}

	own := rk.rankAsOwner(g, canKeep)
	targets = slices.DeleteFunc(targets, func(node model.NodeName) bool { return rk.rank(g, node).compare(own) <= 0 })

	if !canKeep || len(targets) == 0 {
		rk.sortByRank(g, targets, siblings)
		return targets
	}
	best := slices.MinFunc(targets, func(a, b model.NodeName) int { return rk.compareNodes(g, a, b, siblings) })
	if !rk.mayPreempt(g, best) {
		return nil
	}
	return []model.NodeName{best}
}

// rankAsOwner returns this node's rank for a group that it owns. Moving the group would break connections, so an owner
// can rank higher than it would as a target: a move request that names it does not expire, and terminating endpoints do
// not count against it while they accept connections.
func (rk *ranker) rankAsOwner(g *group, canKeep bool) rank {
	own := rk.rank(g, rk.cfg.Self)
	own.eligible = canKeep
	own.requested = g.Move.To == rk.cfg.Self // for as long as the annotation stays
	switch {
	case g.KeepsTerminating: // cleared when they stop accepting connections; see TerminatingEndpoints
		own.score = math.MaxInt
	case own.score < 0: // all endpoints on this node are terminating
		own.score = -1 // below every node with a ready endpoint, and above all others
		own.requested = false
	}
	return own
}

// mayPreempt reports whether an owner that could keep a group may offer it to node now. The target of a move request
// and an incumbent (a node on which another load balancer answers for the VIP) qualify immediately. Any other node's
// speaker must have been alive for preemptDelay.
func (rk *ranker) mayPreempt(g *group, node model.NodeName) bool {
	aliveSince, _ := rk.peers.AliveSince(node)
	r := rk.rank(g, node)
	return r.requested || r.incumbent || rk.scheduler.elapsedOrSchedule(g, aliveSince, preemptDelay)
}

// SPDX-License-Identifier: Apache-2.0

package election

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// maxBackups is the number of nodes that monitor the owner of a group. If all nodes are candidates, the backups are the
// owner's ring neighbours, which monitor it anyway.
const maxBackups = liveness.RingNeighbours

// rank is how well a node suits a group (section 6.3). The first field that differs decides. An owner hands a group
// over to a node with a higher rank, so a new reason for a handover is a new field here.
type rank struct {
	eligible  bool // the node is a candidate with an interface for each VIP, and is not leaving
	requested bool // a user has asked to move the group to the node
	healthy   bool // the node passes its health checks
	score     int  // the preference of the L2Advertisement; see announce.Candidate.Score
	incumbent bool // another load balancer on the node answers for the group; only the owner knows that
}

// compare is positive if a is the higher rank, and negative if b is.
func (a rank) compare(b rank) int {
	return cmp.Or(
		compareBool(a.eligible, b.eligible),
		compareBool(a.requested, b.requested),
		compareBool(a.healthy, b.healthy),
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
func (m *Machine) rank(g *group, node model.NodeName) rank {
	candidate, _ := g.Candidate(node)
	return rank{
		eligible:  true,
		requested: node == g.Move.To && m.movePending(g),
		healthy:   !m.unhealthy(node),
		score:     candidate.Score,
		incumbent: m.isIncumbent(g, node),
	}
}

// movePending reports whether the request to move a group is recent, and has not been carried out yet.
func (m *Machine) movePending(g *group) bool {
	return g.Move != g.fulfilledMove && m.now.Sub(g.Move.At).Abs() <= moveRequestTTL
}

// compareNodes is negative if a comes before b as the owner of a group. The higher rank comes first. Ties are broken in
// the same order as in MetalLB, so that a cluster which migrates keeps its owners.
func (m *Machine) compareNodes(g *group, a, b model.NodeName) int {
	if order := m.rank(g, b).compare(m.rank(g, a)); order != 0 {
		return order
	}
	m.scheduler.work += workPerTieBreak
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
func (m *Machine) sortByRank(g *group, nodes []model.NodeName) {
	slices.SortFunc(nodes, func(a, b model.NodeName) int { return m.compareNodes(g, a, b) })
}

// backups returns the nodes that would get a group from an owner, unsorted: up to maxBackups that can own it, healthy
// ones first, then by score, then by their distance from the owner in the ring. Because the ring is the same for all
// groups, a node has few owners to monitor, however many groups there are.
func (m *Machine) backups(g *group, owner model.NodeName) []model.NodeName {
	healthy := make([]model.NodeName, 0, maxBackups)
	var unhealthy []model.NodeName
	for _, r := range g.rings {
		for node := range r.Around(owner) {
			if !m.canOwn(g, node) {
				continue
			}
			if m.unhealthy(node) {
				unhealthy = append(unhealthy, node)
				continue
			}
			healthy = append(healthy, node)
			if len(healthy) == maxBackups {
				return healthy
			}
		}
	}
	missing := min(len(unhealthy), maxBackups-len(healthy))
	return append(healthy, unhealthy[:missing]...)
}

// fallbackProxy returns the node that proxies for an owner without backups: the nearest ready speaker in the ring that
// has a working interface on the owner's segment. It is empty if there is none.
func (m *Machine) fallbackProxy(g *group, owner model.NodeName) model.NodeName {
	if eligible, _ := m.eligibility(g, owner); !eligible || len(g.Addresses) == 0 {
		return ""
	}
	ownerNIC := m.clientInterfaces(g, 0, owner)[0]
	onSegment := func(nic replication.Interface) bool { return nic.Up && ownerNIC.SameSegment(&nic) }
	for node := range m.cluster.speakers.Around(owner) {
		record := m.table.Record(node)
		ready := record.Stage == replication.StageReady && m.alive(node)
		if ready && slices.ContainsFunc(record.Interfaces, onSegment) {
			return node
		}
	}
	return ""
}

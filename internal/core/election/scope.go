// SPDX-License-Identifier: Apache-2.0

package election

import (
	"math"
	"net/netip"

	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/core/ring"
)

// This file is an optimisation that does not affect any decision. It provides a cheap test that this node cannot be one
// of a group's backups. In a large cluster that is true of nearly all groups, and a sweep (the pass over all groups
// after a node has changed) can skip them. The backups are the maxBackups suitable nodes nearest to the owner in the
// ring, which orders nodes by the hashes of their names.

// maxScopeSearch is the number of ring positions after which the search for the end of a scope gives up. The scope is
// then the whole ring.
const maxScopeSearch = 32

// scope is the arc of the ring that contains all owners that this node may have to back up. On each side of this node,
// it ends at the fourth node that could also be a backup. An owner beyond that point has four closer candidates.
//
//	 owner                       this node                    x: cannot own the group
//	---o---o--[o---o---x---o---o---#---o---o---o---o]--o---
type scope struct {
	// ahead and behind are the lengths of the two parts of the arc, as differences of ring.Position.Hash.
	ahead, behind uint64
	// pass is the scheduler.pass for which they were computed. Liveness and node records do not change within a pass.
	pass uint64
}

// scopeKey is equal for groups that the same nodes can own.
type scopeKey struct {
	rings   *ring.Ring      // identifies the shared slice of rings
	vips    int             // the number of VIPs
	subnets [2]netip.Prefix // the most specific subnet of each VIP
	// only is set, instead of the other fields, for a group that cannot share a scope because those fields do not
	// determine which nodes are eligible.
	only *group
}

// groupScope is what a group caches for ownerOutOfScope.
type groupScope struct {
	// outOfScope means that the owner was out of scope when the group was last reconciled.
	outOfScope bool
	// owner is the position of that owner.
	owner ring.Position
	// shared is the group's scope, or nil. It is valid while cluster.topologyVersion and ranker.planVersion have these
	// values.
	shared          *scope
	topologyVersion uint64
	planVersion     uint64
}

// resetScopes drops all scopes, after a change of the plan.
func (rk *ranker) resetScopes() {
	rk.scopes = map[scopeKey]*scope{}
	rk.planVersion++
}

// updateScope caches the ring position of a group's owner, and reports whether this node can ignore the group. It
// cannot if the group is offered to it, if it has just lost a conflict over the group, or if clients may still have its
// MAC address.
func (rk *ranker) updateScope(g *group, c replication.Claim) (outOfScope bool) {
	if g.scope.owner.Node != c.Owner {
		g.scope.owner = ring.PositionOf(c.Owner)
	}
	involved := c.OfferedTo == rk.cfg.Self || g.conflicts.winner != "" || g.conflicts.macMayBeCached
	g.scope.outOfScope = !involved && rk.ownerOutOfScope(g)
	return g.scope.outOfScope
}

// ownerOutOfScope reports whether the owner cached by updateScope is certain to have maxBackups better backups than
// this node.
func (rk *ranker) ownerOutOfScope(g *group) bool {
	s := rk.scopeOf(g)
	if s == nil {
		return false
	}
	if s.pass != rk.scheduler.pass {
		rk.cluster.updateOnSubnet(g)
		s.ahead = rk.scopeLength(g, +1)
		s.behind = rk.scopeLength(g, -1)
		s.pass = rk.scheduler.pass
	}
	owner := g.scope.owner.Hash
	self := rk.cluster.self.Hash
	return owner-self > s.ahead && self-owner > s.behind
}

// scopeOf returns the scope of a group, or nil if it has so few candidates that every owner is in scope.
func (rk *ranker) scopeOf(g *group) *scope {
	current := g.scope.topologyVersion == rk.cluster.topologyVersion && g.scope.planVersion == rk.planVersion
	if g.scope.shared != nil && current {
		return g.scope.shared
	}
	if len(g.Candidates) <= 2*maxBackups || len(g.rings) == 0 {
		return nil
	}
	key := rk.scopeKeyOf(g)
	if rk.scopes[key] == nil {
		rk.scopes[key] = &scope{}
	}
	g.scope.shared = rk.scopes[key]
	g.scope.topologyVersion = rk.cluster.topologyVersion
	g.scope.planVersion = rk.planVersion
	return g.scope.shared
}

func (rk *ranker) scopeKeyOf(g *group) scopeKey {
	key := scopeKey{rings: &g.rings[0], vips: len(g.Addresses)}
	renumbering := key.vips == 2 && sameInterfaceID(g.Addresses[0], g.Addresses[1]) // see allowedInterfaces
	if g.Covers != nil || key.vips > len(key.subnets) || renumbering {
		return scopeKey{only: g}
	}
	for i, vip := range g.Addresses {
		for subnet := range rk.cluster.subnets.containing(vip) {
			if subnet.Bits() > key.subnets[i].Bits() {
				key.subnets[i] = subnet
			}
		}
	}
	return key
}

// scopeLength returns how far the scope of a group extends in a direction of the ring: +1 or -1.
func (rk *ranker) scopeLength(g *group, direction int) uint64 {
	selfInSubnets := rk.cluster.inSubnets(g, rk.cfg.Self)
	for _, r := range g.rings {
		self, inRing := r.Index(rk.cluster.self)
		if !inRing {
			continue
		}
		found := 0
		for distance := 1; distance < min(len(r), maxScopeSearch); distance++ {
			p := r.At(self + distance*direction)
			// Nodes in the VIPs' subnets are chosen as backups first, regardless of their distance from the owner.
			comesAfterSelf := selfInSubnets && !rk.cluster.inSubnets(g, p.Node)
			if rk.canOwn(g, p.Node) && !comesAfterSelf {
				found++
			}
			if found == maxBackups {
				return (p.Hash - rk.cluster.self.Hash) * uint64(direction) // wraps around as the ring does
			}
		}
	}
	return math.MaxUint64
}

// SPDX-License-Identifier: Apache-2.0

package election

import (
	"math"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/replication"
)

// maxReach is after how many places the search for the end of a reach gives up. Then the reach is the whole ring.
const maxReach = 32

// reach is the stretch of a ring around this node in which it may be the heir of an owner. On each side it ends at the fourth node
// that could be an heir, too: these are nearer to any owner beyond them.
//
//	 owner                       this node                    x: cannot take the group
//	---o---o--[o---o---x---o---o---#---o---o---o---o]--o---
//
// So in a large cluster a node has nothing to do with nearly all groups, whatever happens to their owners and heirs.
type reach struct {
	ahead, behind uint64 // differences of place.at
	pass          uint64 // of Machine.decideAll, in which they were found
}

// kind is the same for groups that the same nodes can take. They share a reach.
type kind struct {
	rings     *ring
	addresses int
	networks  [2]netip.Prefix // the smallest one around each address
	only      *group          // if more than that decides: see linksFor
}

// beyond reports whether the owner of a group is beyond the reach of this node.
func (m *Machine) beyond(g *group) bool {
	if g.reach == nil || g.layout != m.layout {
		if len(g.Candidates) <= 2*maxHeirs || len(g.rings) == 0 {
			return false
		}
		k := m.kindOf(g)
		if m.reaches[k] == nil {
			m.reaches[k] = &reach{}
		}
		g.reach, g.layout = m.reaches[k], m.layout
	}
	if g.reach.pass != m.pass {
		m.locate(g)
		*g.reach = reach{m.farthest(g, 1), m.farthest(g, -1), m.pass}
	}
	return g.owner.at-m.place.at > g.reach.ahead && m.place.at-g.owner.at > g.reach.behind
}

func (m *Machine) kindOf(g *group) kind {
	n := len(g.Addresses)
	if g.Covers != nil || n > 2 || n == 2 && sameSuffix(g.Addresses[0], g.Addresses[1]) {
		return kind{only: g}
	}
	k := kind{rings: &g.rings[0], addresses: n}
	for i, ip := range g.Addresses {
		for bits, prefixes := range m.networks { // in any order
			if p, _ := ip.Prefix(bits); bits > k.networks[i].Bits() && prefixes[p] != nil { // see locate
				k.networks[i] = p
			}
		}
	}
	return k
}

// farthest returns how far the reach goes in a direction, 1 or -1.
func (m *Machine) farthest(g *group, direction int) uint64 {
	for _, r := range g.rings {
		self, here := slices.BinarySearchFunc(r, m.place, place.compare)
		for i, found := 1, 0; here && i < min(len(r), maxReach); i++ {
			p := r[(self+len(r)+i*direction)%len(r)]
			if m.can(g, p.node, replication.StageReady) && !m.table.Record(p.node).Unhealthy {
				found++
			}
			if found == maxHeirs {
				return (p.at - m.place.at) * uint64(direction)
			}
		}
	}
	return math.MaxUint64
}

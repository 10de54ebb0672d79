// SPDX-License-Identifier: Apache-2.0

package election

import (
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/ring"
)

// ringIndex lets groups share their rings. A ring orders the candidates of one score by the hashes of their names, and
// determines an owner's backups.
//
// A ring of 1,000 nodes for each of 10,000 groups would be too expensive. Package announce reuses one Candidates slice
// for many groups, and the address of its first element identifies that slice. Groups with equal but separate slices
// merely get separate rings.
type ringIndex map[*announce.Candidate]*sharedRings

// sharedRings are the rings for one Candidates slice, and the number of groups that have that slice.
type sharedRings struct {
	rings  []ring.Ring
	groups int
}

// add counts a group, and sets its rings if it has none.
func (x ringIndex) add(g *group, c *cluster) {
	if len(g.Candidates) == 0 {
		return
	}
	shared := x[&g.Candidates[0]]
	if shared == nil {
		shared = &sharedRings{rings: g.rings}
		x[&g.Candidates[0]] = shared
	}
	shared.groups++
	if shared.rings == nil {
		shared.rings = c.ringsOf(g.Candidates)
	}
	if g.rings == nil {
		g.rings = shared.rings
	}
}

// remove undoes add. The group keeps its rings.
func (x ringIndex) remove(g *group) {
	if len(g.Candidates) == 0 {
		return
	}
	shared := x[&g.Candidates[0]]
	shared.groups--
	if shared.groups == 0 {
		delete(x, &g.Candidates[0])
	}
}

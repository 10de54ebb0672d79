// SPDX-License-Identifier: Apache-2.0

package election

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/table"
)

// census sums up the groups, so that a step need not visit them all. It decides nothing. Call update after a change
// to what entryOf reads; CheckInvariants finds a call that is missing.
type census struct {
	// withDuty is the number of groups whose State hasDuty.
	withDuty int
	// monitored and proxied count the groups by the owner that this node monitors, or answers for.
	monitored, proxied nodeCounts
	// probed are the groups with a VIP that is being probed.
	probed groupSet
	// disputed are the groups for which another node has answered: a rival or an incumbent.
	disputed groupSet
}

// censusEntry is what one group adds to the census.
type censusEntry struct {
	monitored, proxied        model.NodeName
	hasDuty, probed, disputed bool
}

func entryOf(g *group) censusEntry {
	entry := censusEntry{
		monitored: g.monitor.owner,
		hasDuty:   g.state.hasDuty(),
		probed:    slices.ContainsFunc(g.answers, isProbed),
		disputed:  !g.conflicts.rivalAnsweredAt.IsZero() || g.incumbency.replies.node != "",
	}
	if len(g.answers) > 0 {
		entry.proxied = g.monitor.owner
	}
	return entry
}

// update counts a group as it is now.
func (c *census) update(g *group) { c.replace(g, entryOf(g)) }

// remove stops counting a group.
func (c *census) remove(g *group) { c.replace(g, censusEntry{}) }

func (c *census) replace(g *group, entry censusEntry) {
	old := g.counted
	if entry == old {
		return
	}
	g.counted = entry
	if old.hasDuty {
		c.withDuty--
	}
	if entry.hasDuty {
		c.withDuty++
	}
	c.monitored.move(old.monitored, entry.monitored)
	c.proxied.move(old.proxied, entry.proxied)
	c.probed.set(g, entry.probed)
	c.disputed.set(g, entry.disputed)
}

// nodeCounts has a positive number for some nodes.
type nodeCounts map[model.NodeName]int

// move subtracts 1 for one node, and adds 1 for another. Either name may be empty.
func (n *nodeCounts) move(from, to model.NodeName) {
	if *n == nil {
		*n = nodeCounts{}
	}
	counts := *n
	if to != "" {
		counts[to]++
	}
	if from != "" {
		counts[from]--
	}
	if counts[from] == 0 {
		delete(counts, from)
	}
}

// nodes returns the nodes, sorted.
func (n *nodeCounts) nodes() []model.NodeName { return slices.Sorted(maps.Keys(*n)) }

// groupSet has some groups, sorted by key.
type groupSet struct {
	table.Map[netip.Addr, *group]
}

// set adds or removes a group.
func (s *groupSet) set(g *group, member bool) {
	if member {
		s.Map = s.With(g.Key, g)
	} else {
		s.Map = s.With(g.Key, nil)
	}
}

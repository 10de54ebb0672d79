// SPDX-License-Identifier: Apache-2.0

package election

import (
	"cmp"
	"net/netip"

	"github.com/heraldlb/herald/internal/core/model"
)

// siblingCounts says how many siblings of a group each node owns; see announce.Group.Siblings.
type siblingCounts map[model.NodeName]siblingCount

type siblingCount struct{ samePool, all int }

// compare is negative if the node with a is the better owner. IPs of one pool count most, because clients probably
// choose among them. Those of another pool may be for another network.
func (a siblingCount) compare(b siblingCount) int {
	return cmp.Or(cmp.Compare(a.samePool, b.samePool), cmp.Compare(a.all, b.all))
}

// predictSiblingCounts returns where the siblings of a group are, or are about to be. Siblings usually need an owner at the
// same time, so the outcome is predicted for those with lower keys. All nodes that know the same claims and peers agree
// on the result. It is nil for a group without siblings.
func (e *elector) predictSiblingCounts(g *group) siblingCounts {
	if len(g.Siblings) == 0 {
		return nil
	}
	owners := map[netip.Addr]model.NodeName{}
	var electedBefore []*group
	for _, s := range g.Siblings {
		sibling := e.plan.byVIP[s.IP]
		if sibling == nil || sibling == g {
			continue
		}
		c := e.claim(sibling)
		switch {
		case g.Key.Less(sibling.Key):
			owners[s.IP] = c.Owner
		case c.Owner == "":
			electedBefore = append(electedBefore, sibling)
		default:
			owners[s.IP] = cmp.Or(c.OfferedTo, c.Owner)
		}
	}
	for _, sibling := range electedBefore {
		owner := e.predictOwner(sibling, countSiblings(sibling, owners))
		for _, vip := range sibling.Addresses {
			owners[vip] = owner
		}
	}
	return countSiblings(g, owners)
}

// countSiblings counts the siblings of a group by node, given the owners of VIPs.
func countSiblings(g *group, owners map[netip.Addr]model.NodeName) siblingCounts {
	counts := siblingCounts{}
	for _, s := range g.Siblings {
		count := counts[owners[s.IP]]
		count.all++
		if s.SamePool {
			count.samePool++
		}
		counts[owners[s.IP]] = count
	}
	return counts
}

// predictOwner returns the node that will claim an unowned group first, or the empty name if none can.
func (e *elector) predictOwner(g *group, siblings siblingCounts) (best model.NodeName) {
	e.cluster.updateOnSubnet(g)
	for node := range g.ringNodes {
		if e.ranker.canOwnSoon(g, node) && (best == "" || e.ranker.compareNodes(g, node, best, siblings) < 0) {
			best = node
		}
	}
	return best
}

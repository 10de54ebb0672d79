// SPDX-License-Identifier: Apache-2.0

package election

import (
	"cmp"
	"net/netip"

	"github.com/heraldlb/herald/internal/core/model"
)

// siblingCounts holds the number of a group's siblings that each node owns. Siblings are the other IPs of the same
// family of a Service that has several (announce.Group.Siblings). They should be spread over different nodes.
type siblingCounts map[model.NodeName]siblingCount

type siblingCount struct{ samePool, all int }

// compare returns a negative number if a is the count of the better owner. Siblings from the same pool matter most,
// because the same clients probably use all of them. IPs from another pool may serve a different network.
func (a siblingCount) compare(b siblingCount) int {
	return cmp.Or(cmp.Compare(a.samePool, b.samePool), cmp.Compare(a.all, b.all))
}

// predictSiblingCounts returns how many of a group's siblings each node owns or is about to own, or nil if the group
// has no siblings.
//
// Counting existing claims is not enough. When a Service is created with three IPs, all three are elected at the same
// time, and could end up on one node. So each node simulates the elections in key order: the second IP avoids the
// predicted owner of the first, and the third avoids both. Nodes with the same claims and peers reach the same result.
// Likewise, a pending offer counts for its target only if the sibling comes earlier in that order.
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

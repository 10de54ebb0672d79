// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// The tests in this file are about a Service with several IPs of one family.

// isOfFirstPool divides the VIPs into two pools by their host numbers.
func isOfFirstPool(vip netip.Addr) bool { return vip.As16()[15] < 140 }

// addSiblings gives a Service more VIPs, each with a group of its own, and returns all its VIPs.
func (w *world) addSiblings(vips []netip.Addr, hosts ...uint16) []netip.Addr {
	groups := w.Groups()
	for _, host := range hosts {
		g := w.NewGroup(sim.LAN, host)
		groups = append(groups, g)
		vips = append(vips, g.Key)
	}
	for i := range groups {
		if g := &groups[i]; slices.Contains(vips, g.Key) {
			g.Siblings = nil
			for _, vip := range slices.DeleteFunc(slices.Clone(vips), g.Has) {
				samePool := isOfFirstPool(vip) == isOfFirstPool(g.Key)
				g.Siblings = append(g.Siblings, announce.Sibling{IP: vip, SamePool: samePool})
			}
		}
	}
	w.SetGroups(groups...)
	w.Run(3 * time.Second)
	return vips
}

// wantMostOnOneNode checks that all these VIPs have an owner, and how many of them the busiest node has.
func (w *world) wantMostOnOneNode(vips []netip.Addr, want int) {
	counts := map[model.NodeName]int{}
	most := 0
	for _, vip := range vips {
		owner := w.Owner(vip)
		counts[owner]++
		most = max(most, counts[owner])
	}
	if most != want || counts[""] > 0 {
		w.fail("the VIPs are spread as %v, want at most %d on one node", counts, want)
	}
}

// VIPs that are created together go to different nodes. So does one that is added later, and no other VIP moves.
func TestSiblingsAreSpread(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{4, 12}, func(w *world, _ model.NodeName) nodeList {
		vips := w.addSiblings(nil, 141, 142, 143)
		w.wantMostOnOneNode(vips, 1)
		vips = w.addSiblings(vips, 140)
		w.wantMostOnOneNode(vips, 1)
		return nil
	})
}

// The VIPs of one pool are spread, even if that puts one of them beside a VIP of another pool.
func TestSiblingsOfOnePoolComeFirst(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{3}, func(w *world, _ model.NodeName) nodeList {
		vips := w.addSiblings(nil, 139, 140, 141, 142)
		w.wantMostOnOneNode(vips[1:], 1)
		return nil
	})
}

// VIPs that must leave a node, as in a rolling update with externalTrafficPolicy Local, go to different ones.
func TestSiblingsSwitchOverToDifferentNodes(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{4}, func(w *world, owner model.NodeName) nodeList {
		vips := w.addSiblings(nil, 140, 141, 142)
		for _, vip := range vips {
			w.requestMove(vip, owner)
		}
		w.Run(time.Second)
		w.wantMostOnOneNode(vips, 3)
		for _, vip := range vips {
			w.keepCandidates(vip, w.allExcept(owner)...)
		}
		w.Run(2 * time.Second)
		w.wantMostOnOneNode(vips, 1)
		return anyMoves
	})
}

// With more VIPs than live nodes, each of these gets its share.
func TestSiblingsAvoidDeadNode(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{4}, func(w *world, owner model.NodeName) nodeList {
		w.PowerOff(owner)
		w.Run(10 * time.Second)
		w.wantMostOnOneNode(w.addSiblings(nil, 140, 141, 142, 143, 144, 145), 2)
		return nodeList{owner}
	})
}

// When a dual-stack Service gets a further IP, its VIP group is split, and it is joined again when that IP is removed.
// Clients notice neither.
func TestGroupIsSplitAndJoined(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, _ model.NodeName) nodeList {
		others := w.Groups()
		joined := w.NewGroup(sim.LAN, 140)
		second := w.NewGroup(sim.LAN, 141).Key
		joined.Addresses = []netip.Addr{joined.Key, second}
		joined.Tentative = joined.Addresses
		w.addGroups(joined)
		w.Run(5 * time.Second)
		joined.Owner = w.Owner(second)
		joined.Tentative = nil

		var separate []announce.Group
		for _, vip := range joined.Addresses {
			g := joined
			g.Key = vip
			g.Addresses = []netip.Addr{vip}
			separate = append(separate, g)
		}
		w.SetGroups(slices.Concat(others, separate)...)
		w.wantServedFor(5*time.Second, second)
		w.SetGroups(append(others, joined)...)
		w.wantServedFor(5*time.Second, second)
		w.wantOwner(second, joined.Owner)
		return nil
	})
}

// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// The tests in this file cover VIP placement and switchovers.

// Speakers that start too late for the first election take no VIP from those that were in time.
func TestLateSpeakersGetNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(sim.Config{Nodes: 6}, t.Fatalf)
	for _, node := range w.Nodes() {
		w.Start(node)
		w.Run(4 * time.Second)
	}
	w.Run(time.Minute)
	w.wantConverged()
	w.wantNoMoves()
}

// While speakers keep appearing in a cold start, none takes the VIPs of those that are still to come.
func TestSlowColdStart(t *testing.T) {
	t.Parallel()
	together := newWorld(sim.Config{Nodes: 7}, t.Fatalf)
	together.start()

	w := newWorld(sim.Config{Nodes: 7}, t.Fatalf)
	for _, node := range w.Nodes() {
		w.Start(node)
		w.Run(time.Second)
	}
	w.Run(15 * time.Second)
	for _, g := range w.Groups() {
		w.wantOwner(g.Key, together.Owner(g.Key))
	}
	w.wantNoMoves()
}

// No VIP moves to nodes that join a running cluster.
func TestNewNodeGetsNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(sim.Config{Nodes: 4}, t.Fatalf)
	newNodes := w.allExcept("n1")
	for _, node := range newNodes {
		w.Stop(node, true) // removes its speaker Pod
	}
	w.Start("n1")
	w.Run(5 * time.Second)
	w.Start(newNodes...)
	w.Run(time.Minute)
	w.wantConverged()
	w.wantNoMoves()
}

// A node with a higher score preempts the owner, but not as soon as its speaker has started.
func TestPreemption(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		preferred := w.other(owner)
		w.editGroup(w.vip, func(g *announce.Group) { g.Candidates[slices.Index(w.Nodes(), preferred)].Score = 10 })
		w.wantServedFor(200*ms, w.vip)
		w.wantOwner(w.vip, preferred)

		w.PowerOff(preferred)
		w.Run(time.Second)
		backup := w.Owner(w.vip)
		w.Start(preferred)
		w.Run(1900 * ms) // the node may not reach all Pods yet
		w.wantOwner(w.vip, backup)
		w.Run(time.Second)
		w.wantOwner(w.vip, preferred)
		return anyMoves
	})
}

func TestNodeLeaves(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.Stop(owner, true)
		w.wantServedFor(200*ms, w.vip)
		w.wantMovedFrom(w.vip, owner)
		return anyMoves
	})
}

// A leaving node is the backup of more groups than it can reconcile in one step, and its own group is the last one.
func TestBusyNodeLeaves(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("SKIPPED with -short: the race detector only makes it slow")
	}
	c := sim.New(sim.Config{Nodes: 2, Large: true, ProxyTimeout: election.DefaultProxyTimeout})
	groups := make([]announce.Group, 11_000)
	for i := range groups {
		groups[i] = c.NewGroup(sim.LAN, uint16(256+i))
		groups[i].Owner = "n1"
		groups[i].Tentative = nil
	}
	last := &groups[len(groups)-1]
	last.Owner = "n2"
	c.SetGroups(groups...)
	c.Start(c.Nodes()...)
	c.Run(time.Second)

	before := c.Answering(last.Key)
	c.Stop("n2", true)
	c.Run(200 * ms)
	after := c.Answering(last.Key)
	if !slices.Equal(before, nodeList{"n2"}) || !slices.Equal(after, nodeList{"n1"}) {
		t.Errorf("%v answered before and %v afterwards, want n2 and then n1", before, after)
	}
}

// A node that leaves just after it has finished probing a new VIP performs a switchover for that VIP too.
func TestNodeLeavesJustAfterProbing(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, _ model.NodeName) nodeList {
		g := w.NewGroup(sim.LAN, 140)
		w.SetGroups(g)
		w.wantServedWithin(2*time.Second, g.Key)
		owner := w.Owner(g.Key)
		w.Stop(owner, true)
		w.Run(1500 * ms)
		w.wantMovedFrom(g.Key, owner)
		return nodeList{owner}
	})
}

// The new owner is not a ring neighbour of the previous owner, and fails just after the switchover. The previous owner
// takes the VIP back.
func TestNewOwnerFailsAfterSwitchover(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{9}, func(w *world, owner model.NodeName) nodeList {
		target := w.other(w.neighbourhood(owner)...)
		w.keepCandidates(w.vip, owner, target)
		w.requestMove(w.vip, target)
		w.Run(100 * ms)
		w.wantOwner(w.vip, target)
		w.PowerOff(target)
		w.wantServedWithin(time.Second, w.vip)
		return anyMoves
	})
}

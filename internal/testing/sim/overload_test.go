// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// Three speakers have thousands of VIPs and little CPU, and one of them is out for 10 s. The failover must not make
// them so slow that they cause more failovers.
func TestOverloadEnds(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("SKIPPED with -short: one goroutine runs all nodes, so the race detector only makes it slow")
	}
	for _, tc := range []struct {
		name       string
		set        outage
		millicores float64
		settleTime time.Duration
	}{
		// The election's share of a limit of 50 millicores, while everything else competes with it.
		{name: "stall", set: (*world).PauseSpeaker, millicores: 12, settleTime: 30 * time.Second},
		{name: "cut cable", set: portOutage(sim.LAN, sim.Unplugged), millicores: 12, settleTime: 30 * time.Second},
		{name: "even less CPU", set: portOutage(sim.LAN, sim.Unplugged), millicores: 4, settleTime: 90 * time.Second},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			w := &world{Cluster: newSlowCluster(3, 4000, tc.millicores), fail: t.Fatalf}
			before := w.AllAnswering()
			w.interrupt("n1", tc.set, 10*time.Second)
			w.Run(tc.settleTime)
			w.wantAtRest()
			for vip, owners := range w.AllAnswering() {
				if before[vip][0] != "n1" && owners[0] != before[vip][0] {
					t.Fatalf("%v has left the healthy node %s for %s", vip, before[vip][0], owners[0])
				}
			}
		})
	}
}

// The heartbeats of slow speakers have old echoes, which must not make the larger side of a partition yield. It still
// loses the VIPs whose claims take longer than liveness.PartitionMemory to cross.
func TestSlowLargerSideKeepsMostVIPs(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("SKIPPED with -short: one goroutine runs all nodes, so the race detector only makes it slow")
	}
	const vips = 2000
	c := newSlowCluster(5, vips, 24)
	c.Run(12 * time.Second)
	smallSide := c.Nodes()[:2]
	setPorts(c, smallSide, sim.LAN, sim.Partitioned)
	c.Run(12 * time.Second)
	before := c.AllAnswering()
	setPorts(c, smallSide, sim.LAN, sim.Forwarding)
	c.Run(time.Minute)
	lost := 0
	for vip, owners := range c.AllAnswering() {
		if !slices.Equal(owners, without(before[vip], smallSide...)) {
			lost++
		}
	}
	if lost > vips/3 {
		t.Errorf("%d of %d VIPs have left their owner on the larger side", lost, vips)
	}
}

// A speaker whose steps outlast the dead interval keeps its VIPs, and answers for them without a break.
func TestLongStepsMoveNothing(t *testing.T) {
	t.Parallel()
	runScenario(t, defaults, smallSizes, func(w *world, owner model.NodeName) nodeList {
		w.SetCPU(owner, 0.007) // an idle step takes 7 s
		for end := w.Now() + 30*time.Second; w.Now() < end; {
			w.wantServedFor(time.Second, w.vip)
			if state := w.State(w.other(owner), w.vip); state != election.Backup {
				w.fail("at %v, the backup is %v", w.Now(), state)
			}
		}
		w.SetCPU(owner, 0)
		w.Run(liveness.MaxStepTime)
		return nil
	})
}

// A slow owner needs two steps to act on the claim with which its offer is accepted. Clients that ask meanwhile are all
// served, and none is drawn back to it.
func TestSlowSwitchoverMovesOnce(t *testing.T) {
	t.Parallel()
	runScenario(t, defaults, smallSizes, func(w *world, owner model.NodeName) nodeList {
		target := w.other(owner)
		w.SetCPU(owner, 0.2) // an idle step takes 250 ms
		w.requestMove(w.vip, target)
		w.wantServedFor(3*time.Second, w.vip)
		w.wantOwner(w.vip, target)
		w.SetCPU(owner, 0)
		return nodeList{owner}
	})
}

// A speaker that resumes with long steps does not answer before it has learnt that its VIPs have moved.
func TestSlowSpeakerWaitsForTheTable(t *testing.T) {
	t.Parallel()
	runScenario(t, defaults, smallSizes, func(w *world, owner model.NodeName) nodeList {
		w.PauseSpeaker(owner, true)
		w.interrupt(owner, portOutage(sim.LAN, sim.Unplugged), 10*time.Second) // so that no claim is queued for it
		w.SetCPU(owner, 0.02)                                                  // an idle step takes 2.5 s
		w.PauseSpeaker(owner, false)
		w.Run(20 * time.Second)
		w.SetCPU(owner, 0)
		w.Run(5 * time.Second)
		return nodeList{owner}
	})
}

// Keepalives do not hide a slow owner whose port can only send.
func TestSlowOwnerThatCannotReceive(t *testing.T) {
	t.Parallel()
	runScenario(t, defaults, smallSizes, func(w *world, owner model.NodeName) nodeList {
		w.SetCPU(owner, 0.2) // an idle step takes 250 ms
		w.Run(2 * time.Second)
		w.SetPort(owner, sim.LAN, sim.SendOnly)
		w.wantServedWithin(4500*ms, w.vip)
		w.SetCPU(owner, 0)
		w.Run(time.Second)
		w.SetPort(owner, sim.LAN, sim.Forwarding)
		return nodeList{owner}
	})
}

// After a cut cable, all heartbeats of very slow speakers are stale. Only keepalives can show them each other again.
func TestSlowSpeakersFindEachOtherAgain(t *testing.T) {
	t.Parallel()
	runScenario(t, defaults, smallSizes, func(w *world, owner model.NodeName) nodeList {
		for _, node := range w.Nodes() {
			w.SetCPU(node, 0.04) // an idle step takes over a second
		}
		w.Run(5 * time.Second)
		w.interrupt(owner, portOutage(sim.LAN, sim.Unplugged), 10*time.Second)
		w.Run(time.Minute)
		w.wantAtRest()
		return anyMoves
	})
}

// Keepalives do not hide a speaker whose step never ends.
func TestStuckSpeakerLosesItsVIPs(t *testing.T) {
	t.Parallel()
	runScenario(t, defaults, smallSizes, func(w *world, owner model.NodeName) nodeList {
		w.SetCPU(owner, 0.0001)
		w.Run(liveness.MaxStepTime + election.DefaultProxyTimeout + 5*time.Second)
		w.wantMovedFrom(w.vip, owner)
		w.SetCPU(owner, 0)
		w.Start(owner)
		return nodeList{owner}
	})
}

// newSlowCluster returns converged speakers with default timers, whose CPU is limited from now on.
func newSlowCluster(nodes, vips int, millicores float64) *sim.Cluster {
	c := sim.New(sim.Config{
		Seed:         1,
		Nodes:        nodes,
		Large:        true,
		DeadInterval: liveness.DefaultDeadInterval,
		ProxyTimeout: election.DefaultProxyTimeout,
	})
	groups := make([]announce.Group, vips)
	for i := range groups {
		groups[i] = c.NewGroup(sim.LAN, uint16(256+i))
	}
	c.SetGroups(groups...)
	c.Start(c.Nodes()...)
	c.Run(15 * time.Second)
	for _, node := range c.Nodes() {
		c.SetCPU(node, millicores)
	}
	return c
}

// wantAtRest checks for 10 s that a sample of the VIPs is served, and that every VIP keeps its only owner.
func (w *world) wantAtRest() {
	const sampleEvery = 40
	before := w.AllAnswering()
	for end := w.Now() + 10*time.Second; w.Now() < end; {
		answering := w.AllAnswering()
		for i, g := range w.Groups() {
			if owners := answering[g.Key]; len(owners) != 1 || !slices.Equal(owners, before[g.Key]) {
				w.fail("at %v, %v answer for %v; it was on %v", w.Now(), owners, g.Key, before[g.Key])
			}
			if i%sampleEvery == 0 {
				w.wantServedWithin(0, g.Key)
			}
		}
	}
}

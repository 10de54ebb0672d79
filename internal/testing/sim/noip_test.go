// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// The tests in this file are about a segment on which the nodes have no IP, so that with strictARP or IPv6 only their
// speakers answer probes.

// runWithoutIP runs a scenario in which owner has world.secondVIP, after the kernels have been set to strictARP. The
// speakers were running before that, as they are when a user changes kube-proxy's configuration.
func runWithoutIP(t *testing.T, sizes []int, play scenario) {
	t.Helper()
	runScenario(t, sim.Config{NoIPOnSecond: true}, sizes, func(w *world, _ model.NodeName) nodeList {
		w.StrictARP = true
		w.wantServedFor(3*time.Second, w.secondVIP)
		return play(w, w.Owner(w.secondVIP))
	})
}

// wantNoneIsolated runs the cluster for d, and checks that none of the nodes reports an interface as down.
func (w *world) wantNoneIsolated(d time.Duration, nodes ...model.NodeName) {
	for end := w.Now() + d; w.Now() < end; w.Run(10 * ms) {
		for _, node := range nodes {
			if down := w.Status(node).DownInterfaces; len(down) > 0 {
				w.fail("at %v, %s reports %v as down", w.Now(), node, down)
			}
		}
	}
}

func TestNoIPSegmentLost(t *testing.T) {
	t.Parallel()
	runWithoutIP(t, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.SetPort(owner, sim.Second, sim.Blocked)
		w.wantServedWithin(3*time.Second, w.secondVIP)

		// The node stays isolated when the other speakers fall silent.
		for _, node := range w.allExcept(owner) {
			w.PauseSpeaker(node, true)
			w.Run(300 * ms)
			w.PauseSpeaker(node, false)
			w.Run(time.Second)
		}
		w.Run(2 * time.Second)
		if down := w.Status(owner).DownInterfaces; !slices.Equal(down, []string{"pub0"}) {
			w.fail("%s reports %v as down, want pub0", owner, down)
		}
		w.SetPort(owner, sim.Second, sim.Forwarding)
		return nodeList{owner}
	})
}

// An owner marks an interface as isolated only if probes were answered there before. A new speaker must therefore use
// link probes from the start, because the kernels answer nothing on this segment.
func TestNoIPSegmentLostSoonAfterStart(t *testing.T) {
	t.Parallel()
	runWithoutIP(t, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.Start(owner)
		w.Run(500 * ms)
		w.SetPort(owner, sim.Second, sim.Blocked)
		w.wantServedWithin(3*time.Second, w.secondVIP)
		w.SetPort(owner, sim.Second, sim.Forwarding)
		return nodeList{owner}
	})
}

func TestNoIPNodeFails(t *testing.T) {
	t.Parallel()
	runWithoutIP(t, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.PowerOff(owner)
		w.wantServedWithin(failoverTime, w.secondVIP)
		w.Start(owner)
		return nodeList{owner}
	})
}

// A node that has lost all its links does not take the VIP back when they return.
func TestNoIPNodeCutOff(t *testing.T) {
	t.Parallel()
	runWithoutIP(t, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.SetPort(owner, sim.LAN, sim.Blocked)
		w.SetPort(owner, sim.Second, sim.Blocked)
		w.wantServedWithin(failoverTime, w.secondVIP)
		w.Run(3 * time.Second)
		w.SetPort(owner, sim.Second, sim.Forwarding)
		w.SetPort(owner, sim.LAN, sim.Forwarding)
		return nodeList{owner}
	})
}

func TestNoIPSpeakersRestart(t *testing.T) {
	t.Parallel()
	runWithoutIP(t, usualSizes, func(w *world, _ model.NodeName) nodeList {
		for _, node := range w.Nodes() {
			w.Kill(node)
			w.Run(failoverTime)
			w.wantServedFor(3*time.Second, w.secondVIP)
			w.Start(node)
			w.wantServedFor(3*time.Second, w.secondVIP)
		}
		return nil
	})
}

// All other speakers fall silent, together or shortly after each other. The owner's interface is not isolated by that.
func TestNoIPOtherSpeakersStall(t *testing.T) {
	t.Parallel()
	for _, gap := range []time.Duration{0, 60 * ms, 120 * ms, 180 * ms} {
		t.Run(fmt.Sprint(gap), func(t *testing.T) {
			t.Parallel()
			runWithoutIP(t, []int{2, 3}, func(w *world, owner model.NodeName) nodeList {
				for _, node := range w.allExcept(owner) {
					w.PauseSpeaker(node, true)
					w.wantNoneIsolated(gap, owner)
				}
				w.wantNoneIsolated(3*time.Second, owner)
				for _, node := range w.allExcept(owner) {
					w.PauseSpeaker(node, false)
				}
				w.wantNoneIsolated(3*time.Second, owner)
				return nil
			})
		})
	}
}

// The owner's speaker still answers on the segment of the clients, so the VIP moves late, and without a gap.
func TestNoIPManagementSegmentLost(t *testing.T) {
	t.Parallel()
	runWithoutIP(t, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.SetPort(owner, sim.LAN, sim.Blocked)
		w.wantServedFor(toleratedSilence, w.secondVIP)
		w.wantOwner(w.secondVIP, owner)
		w.wantServedFor(2*time.Second, w.secondVIP)
		w.wantMovedFrom(w.secondVIP, owner)
		w.SetPort(owner, sim.LAN, sim.Forwarding)
		return nodeList{owner}
	})
}

// A speaker that starts after its node has lost the segment cannot tell that from a filter, and reports it.
func TestUnmonitoredInterface(t *testing.T) {
	t.Parallel()
	runWithoutIP(t, []int{3}, func(w *world, owner model.NodeName) nodeList {
		node := w.other(owner)
		wantReported := func(name model.NodeName, want bool) {
			if got := w.Status(name).UnmonitoredInterfaces; slices.Contains(got, "pub0") != want {
				w.fail("at %v, %s reports %v as unmonitored; want pub0: %v", w.Now(), name, got, want)
			}
		}
		w.Kill(node)
		w.SetPort(node, sim.Second, sim.Blocked)
		w.Start(node)
		w.Run(8 * time.Second)
		wantReported(node, true)
		wantReported(owner, false)
		w.SetPort(node, sim.Second, sim.Forwarding)
		w.Run(11 * time.Second)
		wantReported(node, false)
		return nil
	})
}

// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// A new VIP is probed while it waits for the readiness gate. It is announced when the longer of the two has ended.
func TestProbeOverlapsGate(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{700 * ms, 3 * time.Second} {
		cfg := sim.Config{Gated: true, AnnounceDelay: delay}
		runWithSeeds(t, cfg, []int{3}, 2, func(w *world, _ model.NodeName) nodeList {
			g := w.NewGroup(sim.LAN, 140)
			w.addGroups(g)
			w.Run(max(delay, l2.DefaultConfig().Probe) - 50*ms)
			if w.Served(g.Key) {
				w.fail("with a delay of %v, the VIP is served too early", delay)
			}
			w.wantServedWithin(300*ms, g.Key)
			return nil
		})
	}
}

// A failover prefers a backup whose gate is open, but does not wait long for one.
func TestFailoverToGatedBackups(t *testing.T) {
	t.Parallel()
	cfg := sim.Config{Gated: true, AnnounceDelay: time.Minute}
	runWithSeeds(t, cfg, []int{3}, 2, func(w *world, owner model.NodeName) nodeList {
		w.keepCandidates(w.vip, owner)
		w.Run(time.Second)
		w.editGroup(w.vip, func(g *announce.Group) { g.Candidates = w.allCandidates() })
		w.Run(time.Second)
		w.PowerOff(owner)
		w.Run(2 * time.Second)
		if w.Served(w.vip) {
			w.fail("a backup has ignored its gate")
		}
		w.wantServedWithin(failoverTime, w.vip)
		return nodeList{owner}
	})
}

// Even the last backup takes over before one whose gate is closed.
func TestFailoverToOnlyReadyBackup(t *testing.T) {
	t.Parallel()
	cfg := defaults
	cfg.Gated = true
	cfg.AnnounceDelay = time.Minute
	for index := range 4 {
		runWithSeeds(t, cfg, []int{5}, 1, func(w *world, owner model.NodeName) nodeList {
			ready := w.allExcept(owner)[index]
			w.keepCandidates(w.vip, owner, ready)
			w.Run(time.Second)
			w.editGroup(w.vip, func(g *announce.Group) { g.Candidates = w.allCandidates() })
			w.Run(time.Second)
			w.PowerOff(owner)
			w.Run(7 * time.Second)
			w.wantOwner(w.vip, ready)
			return nodeList{owner}
		})
	}
}

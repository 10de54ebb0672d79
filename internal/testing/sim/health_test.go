// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

const (
	// hungFailoverTime is the longest time until a VIP has left a node whose user space hangs.
	hungFailoverTime = 4 * time.Second
	// verificationTime is enough for the checks of user space to pass on all nodes of a world.
	verificationTime = 15 * time.Second
)

// runHealthScenario is runScenario for a cluster in which the user space checks have passed. These scenarios take
// much simulated time, so they run only once in each IP family.
func runHealthScenario(t *testing.T, cfg sim.Config, sizes []int, play scenario) {
	t.Helper()
	runWithSeeds(t, cfg, sizes, 2, func(w *world, owner model.NodeName) nodeList {
		w.Run(verificationTime)
		return play(w, owner)
	})
}

// wantNoVIPsOn checks that the clients send nothing to a node.
func (w *world) wantNoVIPsOn(node model.NodeName) {
	for _, g := range w.Groups() {
		w.wantMovedFrom(g.Key, node)
	}
}

func TestHungNode(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.HangNode(owner, true)
		w.Run(time.Second)
		w.wantServedFor(hungFailoverTime-time.Second, w.vip) // ARP is answered all the time
		w.wantNoVIPsOn(owner)
		if hung := w.Status(w.Owner(w.vip)).Hung; !slices.Equal(hung, nodeList{owner}) {
			w.fail("the new owner reports %v as hung", hung)
		}
		w.HangNode(owner, false)
		return nodeList{owner}
	})
}

// The kernel of a booting node refuses connections, because no daemon is listening yet.
func TestBootingNodeIsNotReportedAsHung(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.Kill(owner)
		w.SetRejecting(owner, true)
		w.Run(hungFailoverTime)
		w.wantNoVIPsOn(owner)
		if hung := w.Status(w.Owner(w.vip)).Hung; len(hung) > 0 {
			w.fail("the new owner reports %v as hung", hung)
		}
		w.SetRejecting(owner, false)
		w.Start(owner)
		return nodeList{owner}
	})
}

func TestShortHang(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		for _, d := range []time.Duration{time.Second, 2 * time.Second, 3 * time.Second} {
			w.HangNode(owner, true)
			w.Run(d)
			w.HangNode(owner, false)
			w.Run(3 * time.Second)
		}
		return nil
	})
}

// Rejected connections look like a node without processes. But its speaker still answers for the VIPs.
func TestRejectingFirewall(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.SetRejecting(owner, true)
		w.wantServedFor(20*time.Second, w.vip)
		w.SetRejecting(owner, false)
		return nil
	})
}

// The proxy goes on answering while it probes the VIP that it takes over.
func TestNoGapAfterProxying(t *testing.T) {
	t.Parallel()
	runScenario(
		t,
		sim.Config{ProxyTimeout: 5 * time.Second},
		usualSizes,
		func(w *world, owner model.NodeName) nodeList {
			w.Kill(owner)
			w.Run(time.Second)
			w.wantServedFor(8*time.Second, w.vip)
			w.wantMovedFrom(w.vip, owner)
			return nodeList{owner}
		},
	)
}

// A user who tolerates slow nodes gets that tolerance for a node that hangs, too.
func TestHangWithLongDeadInterval(t *testing.T) {
	t.Parallel()
	cfg := sim.Config{DeadInterval: 4500 * ms}
	runHealthScenario(t, cfg, []int{3}, func(w *world, owner model.NodeName) nodeList {
		w.HangNode(owner, true)
		w.Run(5500 * ms)
		w.wantOwner(w.vip, owner)
		w.Run(time.Second)
		w.wantMovedFrom(w.vip, owner)
		w.HangNode(owner, false)
		return nodeList{owner}
	})
}

// Without health checks, a node that hangs is a node whose speaker is silent: it loses its VIPs when it would with
// MetalLB, and no sooner.
func TestHealthChecksOff(t *testing.T) {
	t.Parallel()
	hang := func(w *world, owner model.NodeName) {
		w.HangNode(owner, true)
		w.Run(4500 * ms)
		w.wantOwner(w.vip, owner)
		w.Run(time.Second)
		w.wantMovedFrom(w.vip, owner)
		w.HangNode(owner, false)
	}
	t.Run("for the cluster", func(t *testing.T) {
		t.Parallel()
		runHealthScenario(t, sim.Config{NoHealthChecks: true}, []int{3}, func(w *world, owner model.NodeName) nodeList {
			hang(w, owner)
			return nodeList{owner}
		})
	})
	t.Run("for a Service", func(t *testing.T) {
		t.Parallel()
		runHealthScenario(t, sim.Config{}, []int{3}, func(w *world, owner model.NodeName) nodeList {
			w.editGroup(w.vip, func(g *announce.Group) { g.NoHealthChecks = true })
			hang(w, owner)
			return nodeList{owner}
		})
	})
}

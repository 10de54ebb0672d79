// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/bond"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// The tests in this file are about the default dead interval. The other scripted tests use the shortest one.

// defaultFailoverTime is failoverTime with the default dead interval.
const defaultFailoverTime = 2400 * ms

var (
	defaults   = sim.Config{DeadInterval: liveness.DefaultDeadInterval}
	smallSizes = []int{2, 3}
)

// An outage begins on a node if active is true, and ends otherwise.
type outage func(w *world, node model.NodeName, active bool)

// portOutage returns an outage that puts the node's port into a state.
func portOutage(seg sim.Segment, state sim.Port) outage {
	return func(w *world, node model.NodeName, active bool) {
		if active {
			w.SetPort(node, seg, state)
		} else {
			w.SetPort(node, seg, sim.Forwarding)
		}
	}
}

// interrupt causes an outage for the given duration, and waits for the cluster to recover. The wait is not a multiple
// of any timer, so successive outages begin at different points between two heartbeats.
func (w *world) interrupt(node model.NodeName, set outage, duration time.Duration) {
	set(w, node, true)
	w.Run(duration)
	set(w, node, false)
	w.Run(2070 * ms)
}

func TestDefaultToleratesShortOutages(t *testing.T) {
	t.Parallel()
	outages := map[string]outage{
		"pause":        (*world).PauseNode,
		"blocked port": portOutage(sim.LAN, sim.Blocked),
		"no carrier":   portOutage(sim.LAN, sim.Unplugged),
		"backups lose their uplink": func(w *world, owner model.NodeName, active bool) {
			for _, backup := range w.allExcept(owner) {
				portOutage(sim.LAN, sim.Partitioned)(w, backup, active)
			}
		},
	}
	for name, set := range outages {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runScenario(t, defaults, smallSizes, func(w *world, owner model.NodeName) nodeList {
				w.interrupt(owner, set, 300*ms)
				w.interrupt(owner, set, time.Second)
				for range 6 {
					w.interrupt(owner, set, liveness.DefaultDeadInterval-ms)
				}
				return nil
			})
		})
	}
}

func TestDefaultFailoverTime(t *testing.T) {
	t.Parallel()
	for _, noGateway := range []bool{false, true} {
		cfg := defaults
		cfg.NoGateway = noGateway
		runScenario(t, cfg, usualSizes, func(w *world, owner model.NodeName) nodeList {
			w.PowerOff(owner)
			w.wantServedWithin(defaultFailoverTime, w.vip)
			return nodeList{owner}
		})
	}
}

// No heartbeats cross the second network, so a silent port there is noticed only by the next routine probe.
func TestDefaultOnSecondNetwork(t *testing.T) {
	t.Parallel()
	for state, limit := range map[sim.Port]time.Duration{sim.Unplugged: defaultFailoverTime, sim.Blocked: 3400 * ms} {
		runScenario(t, defaults, []int{3, 5}, func(w *world, _ model.NodeName) nodeList {
			owner := w.Owner(w.secondVIP)
			for range 3 {
				w.interrupt(owner, portOutage(sim.Second, state), 1800*ms)
			}
			w.wantNoMoves()
			w.SetPort(owner, sim.Second, state)
			w.wantServedWithin(limit, w.secondVIP)
			return nodeList{owner}
		})
	}
}

// The wait for a bond runs concurrently with the dead interval.
func TestDefaultWithBonds(t *testing.T) {
	t.Parallel()
	for _, b := range []bond.Bond{arpMonitorBond, downDelayBond, lacpBond} {
		runScenario(t, defaults, smallSizes, func(w *world, owner model.NodeName) nodeList {
			w.setBonds(b, w.Nodes()...)
			w.interrupt(owner, portOutage(sim.LAN, sim.Blocked), b.RecoveryTime())
			w.interrupt(w.Owner(w.secondVIP), portOutage(sim.Second, sim.Blocked), b.RecoveryTime())
			w.wantNoMoves()
			w.PowerOff(owner)
			w.wantServedWithin(max(defaultFailoverTime, b.RecoveryTime()+600*ms), w.vip)
			return nodeList{owner}
		})
	}
}

// The wait for a hung node's processes runs concurrently with the dead interval.
func TestDefaultWithHungNode(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, defaults, smallSizes, func(w *world, owner model.NodeName) nodeList {
		w.interrupt(owner, (*world).HangNode, toleratedHang)
		w.wantNoMoves()
		w.HangNode(owner, true)
		w.Run(hungFailoverTime)
		w.wantNoVIPsOn(owner)
		w.HangNode(owner, false)
		return nodeList{owner}
	})
}

// Speakers with different dead intervals must send heartbeats often enough for each other. The test uses a private
// VLAN, where probes go unanswered, so that late heartbeats would move a VIP.
func TestMixedDeadIntervals(t *testing.T) {
	t.Parallel()
	cfg := defaults
	cfg.PrivateVLAN = true
	runScenario(t, cfg, smallSizes, func(w *world, owner model.NodeName) nodeList {
		w.SetDeadInterval(liveness.MinDeadInterval)
		for _, backup := range w.allExcept(owner) {
			w.Start(backup)
			w.Run(5 * time.Second)
		}
		w.wantNoMoves()

		// The owner knows that even a short pause is too long for these backups, and does not take its VIPs back.
		w.interrupt(owner, (*world).PauseNode, time.Second)
		w.wantMovedFrom(w.vip, owner)
		return nodeList{owner}
	})
}

func TestRolloutChangesDeadInterval(t *testing.T) {
	t.Parallel()
	runWithSeeds(t, defaults, usualSizes, 3, func(w *world, _ model.NodeName) nodeList {
		for _, next := range []time.Duration{liveness.MinDeadInterval, liveness.MaxDeadInterval} {
			w.SetDeadInterval(next)
			for _, node := range w.Nodes() {
				w.Stop(node, false)
				w.Run(time.Second)
				w.Start(node)
				w.wantServedFor(1500*ms, w.vip)
			}
		}
		return nil
	})
}

// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// The tests in this file are about nodes that fail, and the backups that take over.

func TestNodeFailsWithoutGateway(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{NoGateway: true}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.PowerOff(owner)
		w.wantServedWithin(failoverTime, w.vip)
		return nodeList{owner}
	})
}

// No node ever answers a probe of another one, so the heartbeats decide.
func TestNodeFailsInPrivateVLAN(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{PrivateVLAN: true}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.Run(20 * time.Second)
		w.wantNoMoves()
		w.PowerOff(owner)
		w.wantServedWithin(failoverTime, w.vip)
		return nodeList{owner}
	})
}

// The network answers the probes for a NIC that has lost its carrier. Only the owner's record shows the fault.
func TestOwnerReportsInterfaceDown(t *testing.T) {
	t.Parallel()
	const seeds = 2 // the third one disables IPv6, so nothing would answer the link probes
	runWithSeeds(t, sim.Config{}, []int{3}, seeds, func(w *world, _ model.NodeName) nodeList {
		owner := w.Owner(w.secondVIP)
		w.SetPort(owner, sim.Second, sim.Impersonated)
		w.Run(time.Second)
		w.wantOwner(w.secondVIP, owner)
		w.wantServedWithin(2*time.Second, w.secondVIP)
		return nodeList{owner}
	})
}

// An outage that is shorter than the dead interval moves nothing.
func TestLongDeadInterval(t *testing.T) {
	t.Parallel()
	cfg := sim.Config{DeadInterval: 3 * time.Second}
	runScenario(t, cfg, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.SetPort(owner, sim.LAN, sim.Unplugged)
		w.Run(cfg.DeadInterval - 10*ms)
		w.SetPort(owner, sim.LAN, sim.Forwarding)
		w.Run(5 * time.Second)
		w.wantNoMoves()
		w.PowerOff(owner)
		w.wantServedWithin(cfg.DeadInterval+400*ms, w.vip)
		return nodeList{owner}
	})
}

// The owner fails together with all nodes but one, which need not be a backup.
func TestRackFails(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{3, 9}, func(w *world, owner model.NodeName) nodeList {
		failed := w.allExcept(w.other(owner))
		powerOff(w.Cluster, failed)
		w.wantServedWithin(rackFailoverTime, w.vip)
		return failed
	})
}

// The owner fails with three of its four backups. The last one does not monitor them all, and waits for its skew time.
func TestLastBackupTakesOver(t *testing.T) {
	t.Parallel()
	for survivor := range 4 {
		runScenario(t, sim.Config{}, []int{9}, func(w *world, owner model.NodeName) nodeList {
			failed := slices.Delete(w.neighbourhood(owner), survivor, survivor+1)
			powerOff(w.Cluster, failed)
			w.wantServedWithin(failoverTime+500*ms, w.vip)
			return failed
		})
	}
}

// A backup that loses all its neighbours simultaneously does not mistake that for a firewall, so it takes over without
// probing the VIP first.
func TestOnlyNodeLeft(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{5}, func(w *world, owner model.NodeName) nodeList {
		failed := w.allExcept(w.other(owner))
		powerOff(w.Cluster, failed)
		w.wantServedWithin(time.Second, w.vip)
		return failed
	})
}

// The last node has no reference host. Only the packets of a client show that its interface works.
func TestOnlyClientIsReachable(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{NoGateway: true}, []int{3}, func(w *world, owner model.NodeName) nodeList {
		failed := nodeList{owner, w.other(owner)}
		powerOff(w.Cluster, failed)
		w.wantServedWithin(4*time.Second, w.vip)
		return failed
	})
}

// A hypervisor pauses the owner. When it resumes, it does not take its VIPs back.
func TestNodePaused(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.PauseNode(owner, true)
		w.wantServedWithin(failoverTime, w.vip)
		w.Run(time.Second)
		w.PauseNode(owner, false)
		return nodeList{owner}
	})
}

// Two VMs on one host are paused, and resume with the same stale table. They must not treat their agreement as proof
// that the table is current.
func TestTwoNodesPaused(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{3}, func(w *world, owner model.NodeName) nodeList {
		second := w.other(owner)
		upToDate := w.other(owner, second)
		w.PauseNode(owner, true)
		w.PauseNode(second, true)
		w.Run(2 * time.Second)
		w.SetFirewalled(upToDate, true) // its messages arrive last
		w.PauseNode(owner, false)
		w.PauseNode(second, false)
		w.wantServedFor(300*ms, w.vip)
		w.SetFirewalled(upToDate, false)
		return nodeList{owner, second}
	})
}

// If all nodes were paused, none can have taken over, and none waits for a newer table.
func TestAllNodesPaused(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, _ model.NodeName) nodeList {
		for _, paused := range []bool{true, false} {
			w.Run(time.Second)
			for _, node := range w.Nodes() {
				w.PauseNode(node, paused)
			}
		}
		w.wantServedWithin(250*ms, w.vip)
		return nil
	})
}

// A speaker reports a peer that is down, but not one that may only be late. An isolated one reports its own interface.
func TestStatus(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{2, 3}, func(w *world, owner model.NodeName) nodeList {
		peer := w.other(owner)
		w.Kill(owner)
		w.Run(2 * time.Second)
		if got := w.Status(peer); len(got.Unreachable)+len(got.ProxyingFor) > 0 {
			w.fail("a speaker that may only be late is reported: %+v", got)
		}

		w.Run(1300 * ms)
		var proxied nodeList
		for _, node := range w.allExcept(owner) {
			proxied = append(proxied, w.Status(node).ProxyingFor...)
		}
		unreachable := w.Status(peer).Unreachable
		if !slices.Equal(unreachable, nodeList{owner}) || !slices.Contains(proxied, owner) {
			w.fail("unreachable: %v; proxied: %v; want %s in both", unreachable, proxied, owner)
		}

		w.Start(owner)
		w.Run(time.Second)
		w.SetPort(owner, sim.LAN, sim.Blocked)
		w.Run(5 * time.Second)
		if got := w.Status(owner); len(got.Unreachable) > 0 || !slices.Equal(got.DownInterfaces, []string{"eth0"}) {
			w.fail("an isolated node reports %+v", got)
		}

		w.SetPort(owner, sim.LAN, sim.Forwarding)
		w.Run(time.Second)
		if got := w.Status(owner).DownInterfaces; got != nil {
			w.fail("%v are still down", got)
		}
		return nodeList{owner}
	})
}

// A node reboots, and is paused while its speaker waits for the table. The Service's status still names it as the
// owner. The pause does not count as waiting, so it learns of the failover before it acts.
func TestPauseWhileJoining(t *testing.T) {
	t.Parallel()
	runScenario(t, defaults, smallSizes, func(w *world, owner model.NodeName) nodeList {
		for _, node := range w.allExcept(owner) {
			w.SetAPIReachable(node, false) // so that the status stays as it is
		}
		w.PowerOff(owner)
		w.Run(3 * time.Second)
		w.DropMessage = func(model.NodeName, model.NodeName, *replication.Message) bool { return true }
		w.Start(owner)
		w.Run(100 * ms) // it has its plan, but no table yet
		w.PauseNode(owner, true)
		w.DropMessage = nil
		w.Run(4 * time.Second)
		log := w.logStates(w.vip)
		w.PauseNode(owner, false)
		w.Run(2 * time.Second)
		log.want(owner, election.Inactive, election.Backup)
		return nodeList{owner}
	})
}

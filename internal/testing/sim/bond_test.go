// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/bond"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

var (
	arpMonitorBond = bond.Bond{Mode: bond.ActiveBackup, Members: 2, ARPInterval: time.Second}
	downDelayBond  = bond.Bond{Mode: bond.ActiveBackup, Members: 2, MIIMon: 100 * ms, DownDelay: 200 * ms}
	lacpBond       = bond.Bond{Mode: bond.LACP, Members: 2, MIIMon: 100 * ms, FastLACP: true}
)

// setBonds gives nodes a bond, and waits until the others know that.
func (w *world) setBonds(b bond.Bond, nodes ...model.NodeName) {
	for _, node := range nodes {
		w.SetBond(node, b)
	}
	w.Run(time.Second)
}

// An active-backup bond loses all packets until it has recovered. That moves no VIP, whether it is the owner's bond or
// a backup's. A node that fails is replaced when its bond would have recovered.
func TestActiveBackupBondRecovers(t *testing.T) {
	t.Parallel()
	for _, b := range []bond.Bond{arpMonitorBond, downDelayBond} {
		for _, cfg := range []sim.Config{{}, {NoGateway: true}} {
			runScenario(t, cfg, usualSizes, func(w *world, owner model.NodeName) nodeList {
				w.setBonds(b, w.Nodes()...)
				for _, node := range []model.NodeName{owner, w.other(owner)} {
					w.SetPort(node, sim.LAN, sim.Blocked)
					w.Run(b.RecoveryTime())
					w.SetPort(node, sim.LAN, sim.Forwarding)
					w.Run(3 * time.Second)
					w.wantNoMoves()
				}
				w.PowerOff(owner)
				w.wantServedWithin(b.RecoveryTime()+failoverTime, w.vip)
				return nodeList{owner}
			})
		}
	}
}

// A silent member of a load-balancing bond cuts its node off from some hosts only. Here these are all other nodes,
// while the gateway answers. Only this node has a bond.
func TestLoadBalancingBondRecovers(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		for _, node := range []model.NodeName{owner, w.other(owner)} {
			w.setBonds(lacpBond, node)
			w.DropPacket = func(from, to model.NodeName) bool { return to != "" && (from == node || to == node) }
			w.Run(lacpBond.RecoveryTime())
			w.DropPacket = nil
			w.Run(3 * time.Second)
			w.wantNoMoves()
			w.setBonds(bond.Bond{}, node)
		}
		return nil
	})
}

// The bond of one node neither delays the failover of a node on a plain NIC, nor takes VIPs from it when it recovers.
func TestPlainNICAmongBonds(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.setBonds(arpMonitorBond, w.allExcept(owner)...)
		w.PowerOff(owner)
		w.wantServedWithin(failoverTime, w.vip)
		w.Run(200 * ms)
		if monitor := w.Owner(w.vip); !slices.Contains(w.Status(monitor).Unreachable, owner) {
			w.fail("%s has taken over, and does not report %s", monitor, owner)
		}
		return nodeList{owner}
	})
	runScenario(t, sim.Config{NoGateway: true}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		bonded := w.other(owner)
		w.setBonds(arpMonitorBond, bonded)
		w.SetPort(bonded, sim.LAN, sim.Blocked)
		w.Run(arpMonitorBond.RecoveryTime())
		w.SetPort(bonded, sim.LAN, sim.Forwarding)
		return nil
	})
}

// The controller marks the Pods of a node not ready when speakers report it.
func TestRecoveringBondIsNotReported(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.setBonds(arpMonitorBond, owner)
		w.SetPort(owner, sim.LAN, sim.Blocked)
		w.Run(arpMonitorBond.RecoveryTime())
		for _, node := range w.Nodes() {
			if got := w.Status(node); slices.Contains(got.Unreachable, owner) || len(got.DownInterfaces) > 0 {
				w.fail("%s reports %+v", node, got)
			}
		}
		w.SetPort(owner, sim.LAN, sim.Forwarding)
		return nil
	})
}

// A bond that has lost all its members has nothing to recover with.
func TestBondWithoutCarrier(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, _ model.NodeName) nodeList {
		w.setBonds(lacpBond, w.Nodes()...)
		owner := w.Owner(w.secondVIP)
		w.SetPort(owner, sim.Second, sim.Unplugged)
		w.wantServedWithin(failoverTime, w.secondVIP)
		return nodeList{owner}
	})
}

// Two nodes have no reference host on the second segment. So the one on a plain NIC cannot tell the recovery of the
// other one's bond from a fault of its own.
func TestBondIsTheOnlyOtherHost(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{2}, func(w *world, _ model.NodeName) nodeList {
		owner := w.Owner(w.secondVIP)
		backup := w.other(owner)
		w.setBonds(arpMonitorBond, backup)
		w.SetPort(backup, sim.Second, sim.Blocked)
		w.wantNoneIsolated(arpMonitorBond.RecoveryTime(), owner)
		w.SetPort(backup, sim.Second, sim.Forwarding)
		return nil
	})
}

// Users who want a VIP to move with a speaker that stops still do not want it to move with a bond that recovers.
func TestBondWithoutProxying(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{ProxyTimeout: ms}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.setBonds(arpMonitorBond, w.Nodes()...)
		w.SetPort(owner, sim.LAN, sim.Blocked)
		w.Run(arpMonitorBond.RecoveryTime())
		w.SetPort(owner, sim.LAN, sim.Forwarding)
		return nil
	})
}

// The owner fails together with all nodes but one, which did not monitor it.
func TestRackWithBondsFails(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{9}, func(w *world, owner model.NodeName) nodeList {
		w.setBonds(lacpBond, w.Nodes()...)
		failed := w.allExcept(w.other(w.neighbourhood(owner)...))
		powerOff(w.Cluster, failed)
		w.wantServedWithin(rackFailoverTime+lacpBond.RecoveryTime(), w.vip)
		return failed
	})
}

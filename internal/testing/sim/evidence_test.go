// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// The tests in this file are about VIP probes that are answered although the owner cannot serve.

func TestHungNodeBehindARPCache(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, defaults, smallSizes, func(w *world, owner model.NodeName) nodeList {
		w.ARPSuppression = true
		w.HangNode(owner, true)
		w.Run(hungFailoverTime)
		w.wantNoVIPsOn(owner)
		w.HangNode(owner, false)
		return nodeList{owner}
	})
}

// The switch answers VIP probes from its ARP cache, but so does the firewalled speaker itself. It remains the only
// owner.
func TestFirewallBehindARPCache(t *testing.T) {
	t.Parallel()
	runHealthScenario(t, defaults, smallSizes, func(w *world, owner model.NodeName) nodeList {
		w.ARPSuppression = true
		w.SetRejecting(owner, true)
		w.wantServedFor(20*time.Second, w.vip)
		w.wantConverged()
		w.SetRejecting(owner, false)
		return nil
	})
}

// The owner still reaches its clients on the second network, but no Pods on other nodes. It lets a backup take over,
// and stops answering although no message can tell it to.
func TestOwnerLosesClusterNetwork(t *testing.T) {
	t.Parallel()
	for _, state := range []sim.Port{sim.Unplugged, sim.Blocked} {
		runScenario(t, defaults, smallSizes, func(w *world, _ model.NodeName) nodeList {
			owner := w.Owner(w.secondVIP)
			w.SetPort(owner, sim.LAN, state)
			w.Run(5500 * ms)
			w.wantMovedFrom(w.secondVIP, owner)
			w.wantConverged()
			w.Run(election.DefaultProxyTimeout + 5*time.Second)
			w.wantConverged()
			w.SetPort(owner, sim.LAN, sim.Forwarding)
			return nodeList{owner}
		})
	}
}

// If all nodes lose the cluster network, no backup is better off than the owner. Its port may be the last to
// recover.
func TestAllNodesLoseClusterNetwork(t *testing.T) {
	t.Parallel()
	runScenario(t, defaults, smallSizes, func(w *world, _ model.NodeName) nodeList {
		w.SetSwitch(sim.LAN, false)
		w.wantServedFor(election.DefaultProxyTimeout+5*time.Second, w.secondVIP)
		owner := w.Owner(w.secondVIP)
		w.SetSwitch(sim.LAN, true)
		w.interrupt(owner, portOutage(sim.LAN, sim.Blocked), 1900*ms)
		return nil
	})
}

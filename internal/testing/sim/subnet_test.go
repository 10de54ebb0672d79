// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// addOffSubnetIP gives nodes a second IP on the LAN, in the subnet of world.offSubnetVIP.
func (w *world) addOffSubnetIP(nodes ...model.NodeName) {
	for _, node := range nodes {
		w.SetSubnets(node, sim.LAN, sim.LAN, sim.OffSubnet)
	}
}

// moveToOtherRack connects the second NICs of nodes to a network with another subnet, and without clients.
func (w *world) moveToOtherRack(nodes ...model.NodeName) {
	for _, node := range nodes {
		w.SetSubnets(node, sim.Second, sim.VLAN(0))
		w.SetPort(node, sim.Second, sim.Partitioned)
	}
}

// wantOwnerAmong checks that the client sends the traffic for a VIP to one of some nodes.
func (w *world) wantOwnerAmong(vip netip.Addr, nodes nodeList) {
	if got := w.Owner(vip); !slices.Contains(nodes, got) {
		w.fail("at %v, %v is on %q, want one of %v", w.Now(), vip, got, nodes)
	}
}

func TestIPInVIPSubnetMovesNothing(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, _ model.NodeName) nodeList {
		node := w.other(w.Owner(w.offSubnetVIP))
		w.addOffSubnetIP(node)
		w.wantServedFor(5*time.Second, w.offSubnetVIP)
		w.SetSubnets(node, sim.LAN, sim.LAN)
		w.wantServedFor(time.Second, w.offSubnetVIP)
		return nil
	})
}

// The only node in the VIP's subnet is preferred, but the others on its segment take over from it, and keep the VIP.
func TestOnlyNodeInVIPSubnetFails(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{3, 12}, func(w *world, _ model.NodeName) nodeList {
		first := w.Owner(w.offSubnetVIP)
		preferred := w.other(first)
		w.addOffSubnetIP(preferred)
		added := w.NewGroup(sim.OffSubnet, 129)
		w.Run(time.Second)
		w.addGroups(added)
		w.Run(4 * time.Second)
		w.wantOwner(added.Key, preferred)

		w.PowerOff(first)
		w.wantServedWithin(failoverTime, w.offSubnetVIP)
		w.wantOwner(w.offSubnetVIP, preferred)
		w.Start(first)
		w.Run(5 * time.Second)

		w.PowerOff(preferred)
		w.wantServedWithin(failoverTime, w.offSubnetVIP)
		w.Run(5 * time.Second)
		w.Moves = nil
		w.Start(preferred)
		return nil
	})
}

// A VIP fails over within its rack. The other rack does not even take it when none of those nodes is left.
func TestVIPStaysInItsRack(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		w := newWorld(sim.Config{Nodes: 12, Seed: seed, IPv6: seed%2 == 1}, t.Fatalf)
		w.start()
		first := w.Owner(w.secondVIP)
		second := w.other(first)
		otherRack := w.allExcept(first, second)
		w.moveToOtherRack(otherRack...)
		w.wantServedFor(5*time.Second, w.secondVIP)
		w.wantNoMoves()

		w.PowerOff(first)
		w.wantServedWithin(2*failoverTime, w.secondVIP)
		w.wantOwner(w.secondVIP, second)

		w.PowerOff(second)
		w.Run(10 * time.Second)
		for _, node := range otherRack {
			if state := w.State(node, w.secondVIP); state != election.Observer && state != election.Backup {
				w.fail("%s in the other rack is %v", node, state)
			}
		}
		w.Start(first, second)
		w.wantServedWithin(5*time.Second, w.secondVIP)
		w.Run(5 * time.Second)
		w.wantConverged()
	}
}

// A node outside the VIP's subnet takes the VIP if it knows of no node inside. When such a node starts, the VIP
// switches over to it.
func TestRackOfVIPStartsLater(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		w := newWorld(sim.Config{Nodes: 5, Seed: seed, IPv6: seed%2 == 1}, t.Fatalf)
		rack := w.Nodes()[:2]
		otherRack := w.allExcept(rack...)
		powerOff(w.Cluster, rack)
		w.moveToOtherRack(otherRack...)
		w.Start(otherRack...)
		w.Run(15 * time.Second)
		if answering := w.Answering(w.secondVIP); len(answering) != 1 {
			t.Fatalf("%v answer before the rack starts, want one node", answering)
		}
		w.Start(rack...)
		w.wantServedWithin(5*time.Second, w.secondVIP)
		w.Run(5 * time.Second)
		w.wantOwnerAmong(w.secondVIP, rack)
		w.wantConverged()
	}
}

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

// The tests in this file are about ports, switches and interfaces that fail.

func TestPortFails(t *testing.T) {
	t.Parallel()
	for name, state := range map[string]sim.Port{"blocked": sim.Blocked, "unplugged": sim.Unplugged} {
		for _, outage := range []time.Duration{500 * ms, 1200 * ms, 20 * time.Second} {
			t.Run(fmt.Sprint(name, " for ", outage), func(t *testing.T) {
				t.Parallel()
				runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
					w.SetPort(owner, sim.LAN, state)
					w.After(outage, func() { w.SetPort(owner, sim.LAN, sim.Forwarding) })
					w.wantServedWithin(failoverTime, w.vip)
					w.Run(outage)
					return nodeList{owner}
				})
			})
		}
	}
}

// After the carrier is back, spanning tree keeps the port from forwarding for a while.
func TestSlowPort(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, owner model.NodeName) nodeList {
		for _, state := range []sim.Port{sim.Unplugged, sim.Blocked, sim.Forwarding} {
			w.SetPort(owner, sim.LAN, state)
			w.Run(3 * time.Second)
		}
		return nodeList{owner}
	})
}

// All nodes are isolated at once, so none takes over.
func TestSwitchStops(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, _ model.NodeName) nodeList {
		for _, outage := range []time.Duration{300 * ms, 1200 * ms, 10 * time.Second} {
			w.SetSwitch(sim.LAN, false)
			w.Run(outage)
			w.SetSwitch(sim.LAN, true)
			w.wantServedWithin(500*ms, w.vip)
			w.Run(2 * time.Second)
		}
		return nil
	})
}

// All interfaces on a segment lose their carriers, and get them back within milliseconds of each other.
func TestSwitchRestarts(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, usualSizes, func(w *world, _ model.NodeName) nodeList {
		for _, seg := range []sim.Segment{sim.LAN, sim.Second} {
			for i, node := range w.Nodes() {
				w.SetPort(node, seg, sim.Unplugged)
				w.After(5*time.Second+time.Duration(i)*15*ms, func() { w.SetPort(node, seg, sim.Forwarding) })
			}
			w.Run(8 * time.Second)
		}
		return nil
	})
}

// The owner and all nodes that monitor it are unplugged from the LAN. The nodes that take over have never probed the
// owner there, and it answers on its second interface.
func TestRackLosesOneSegment(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{9}, func(w *world, owner model.NodeName) nodeList {
		rack := w.neighbourhood(owner)
		setPorts(w.Cluster, rack, sim.LAN, sim.Unplugged)
		w.wantServedWithin(2*time.Second, w.vip)
		w.Run(5 * time.Second)
		setPorts(w.Cluster, rack, sim.LAN, sim.Forwarding)
		return rack
	})
}

// A backup loses the segment of the heartbeats, and keeps that of the clients. The VIP on the latter stays where it is.
// TestOwnerLosesClusterNetwork has the opposite case.
func TestManagementSegmentLost(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{ProxyTimeout: 5 * time.Second}, usualSizes, func(w *world, _ model.NodeName) nodeList {
		backup := w.other(w.Owner(w.secondVIP))
		w.SetPort(backup, sim.LAN, sim.Blocked)
		w.wantServedFor(15*time.Second, w.secondVIP)
		w.SetPort(backup, sim.LAN, sim.Forwarding)
		w.wantServedFor(5*time.Second, w.secondVIP)
		if slices.ContainsFunc(w.Moves, func(m sim.Move) bool { return m.VIP == w.secondVIP }) {
			w.fail("moves: %v; want none of %v", w.Moves, w.secondVIP)
		}
		return anyMoves
	})
}

// An interface that carries no heartbeats fails. Only the VIP on its segment moves.
func TestSecondInterfaceFails(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name  string
		state sim.Port
		limit time.Duration
	}{
		{name: "unplugged", state: sim.Unplugged, limit: failoverTime},
		{name: "blocked", state: sim.Blocked, limit: 3 * time.Second},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			runScenario(t, sim.Config{}, []int{3, 7}, func(w *world, _ model.NodeName) nodeList {
				owner := w.Owner(w.secondVIP)
				w.SetPort(owner, sim.Second, tc.state)
				w.wantServedWithin(tc.limit, w.secondVIP)
				w.Run(3 * time.Second)
				w.SetPort(owner, sim.Second, sim.Forwarding)
				if len(w.Moves) != 1 {
					w.fail("moves: %v; want one", w.Moves)
				}
				return nodeList{owner}
			})
		})
	}
}

// The second segment has no gateway, so only the packets of a client show two nodes which of their ports has failed.
func TestSecondInterfaceOfTwoNodes(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{2}, func(w *world, _ model.NodeName) nodeList {
		owner := w.Owner(w.secondVIP)
		backup := w.other(owner)
		w.SetPort(backup, sim.Second, sim.Blocked)
		w.Run(5 * time.Second)
		w.Kill(owner)
		w.Run(2 * time.Second)
		w.Start(owner)
		w.Run(2 * time.Second)
		w.SetPort(backup, sim.Second, sim.Forwarding)
		w.wantServedFor(5*time.Second, w.secondVIP)
		w.wantNoMoves()

		w.SetPort(owner, sim.Second, sim.Blocked)
		w.wantServedWithin(3*time.Second, w.secondVIP)
		w.SetPort(owner, sim.Second, sim.Forwarding)
		return nodeList{owner}
	})
}

// The owner can send on the second segment, but receives nothing there. Its probes keep arriving at the only other
// node, which must not mistake the owner for a client and use it as a reference host.
func TestOwnerCannotReceiveWithoutGateway(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{2}, func(w *world, _ model.NodeName) nodeList {
		owner := w.Owner(w.secondVIP)
		w.SetPort(owner, sim.Second, sim.SendOnly)
		w.Run(5 * time.Second)
		w.wantMovedFrom(w.secondVIP, owner)
		w.SetPort(owner, sim.Second, sim.Forwarding)
		return nodeList{owner}
	})
}

// A speaker that starts on an isolated node does not displace the owner when its port works again.
func TestStartWhileIsolated(t *testing.T) {
	t.Parallel()
	for _, noGateway := range []bool{false, true} {
		t.Run(fmt.Sprint("no gateway: ", noGateway), func(t *testing.T) {
			t.Parallel()
			runScenario(t, sim.Config{NoGateway: noGateway}, usualSizes, func(w *world, owner model.NodeName) nodeList {
				isolated := w.other(owner)
				w.Start(isolated)
				w.Run(50 * ms) // it has its plan
				w.SetPort(isolated, sim.LAN, sim.Blocked)
				w.Run(10 * time.Second)
				w.SetPort(isolated, sim.LAN, sim.Forwarding)
				w.Run(3 * time.Second)
				w.wantOwner(w.vip, owner)
				return anyMoves
			})
		})
	}
}

// The owner loses the LAN while the third speaker is down, so the backup probes the VIP first. The VIP is in no node's
// subnet, and the owner still answers for it on the second segment, where there are no clients for it.
func TestOwnerAnswersOnOtherSegment(t *testing.T) {
	t.Parallel()
	runScenario(t, sim.Config{}, []int{3}, func(w *world, _ model.NodeName) nodeList {
		owner := w.Owner(w.offSubnetVIP)
		third := w.other(owner)
		w.Kill(third)
		w.Run(time.Second)
		w.SetPort(owner, sim.LAN, sim.Blocked)
		w.wantServedWithin(2*time.Second, w.offSubnetVIP)
		w.SetPort(owner, sim.LAN, sim.Forwarding)
		w.Start(third)
		return anyMoves
	})
}

// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// The tests in this file are about connection handoff: after a move, packets still reach the previous owners.

var withConnectionHandoff = sim.Config{ConnectionHandoffTimeout: 20 * time.Second}

// silentOwnerTime is how long a silent node stays in the handoff chain.
const silentOwnerTime = 5 * time.Second

// moveWithHandoff switches a VIP over to a node, and checks that client packets reach the previous owners throughout.
// When the VIP returns to a previous owner, packets of older connections may loop briefly. They are then dropped and
// retransmitted.
func (w *world) moveWithHandoff(vip netip.Addr, to model.NodeName, previousOwners ...model.NodeName) {
	w.requestMove(vip, to)
	returns := slices.Contains(previousOwners, to)
	var looped time.Duration
	for end := w.Now() + 300*ms; w.Now() < end; w.Run(ms) {
		chain := w.HandoffChain(vip)
		if returns && isLoop(chain) && looped < 100*ms {
			looped += ms
			continue
		}
		if missed := without(slices.Clone(previousOwners), chain...); len(missed) > 0 {
			w.fail("at %v, in the move to %s, packets for %v visit %v, and miss %v", w.Now(), to, vip, chain, missed)
		}
	}
	w.wantOwner(vip, to)
}

// isLoop reports whether a result of Cluster.HandoffChain ends in a loop.
func isLoop(chain nodeList) bool {
	last := len(chain) - 1
	return last > 0 && slices.Contains(chain[:last], chain[last])
}

func (w *world) wantHandoffChain(vip netip.Addr, want ...model.NodeName) {
	if got := w.HandoffChain(vip); !slices.Equal(got, want) {
		w.fail("at %v, packets for %v visit %v, want %v", w.Now(), vip, got, want)
	}
}

// VIPs move back and forth among as many nodes as a claim can name.
func TestConnectionHandoff(t *testing.T) {
	t.Parallel()
	sizes := []int{replication.MaxPreviousOwners + 1, 2}
	runScenario(t, withConnectionHandoff, sizes, func(w *world, _ model.NodeName) nodeList {
		nodes := w.Nodes()
		for _, vip := range []netip.Addr{w.vip, w.secondVIP, w.offSubnetVIP} {
			owners := nodeList{w.Owner(vip)} // the latest first
			for _, i := range []int{0, 1, 0, 2, 3, 1, 2, 0, 3} {
				to := nodes[i%len(nodes)]
				w.moveWithHandoff(vip, to, owners...)
				owners = slices.Insert(without(owners, to), 0, to)
				w.wantHandoffChain(vip, owners...)
			}
		}
		w.Run(withConnectionHandoff.ConnectionHandoffTimeout)
		w.wantHandoffChain(w.vip, w.Owner(w.vip))
		return anyMoves
	})
}

// A VIP returns to a previous owner, and the client misses the announcement. Its packets still reach all nodes that
// have connections.
func TestConnectionHandoffWithStaleClient(t *testing.T) {
	t.Parallel()
	runScenario(t, withConnectionHandoff, []int{3}, func(w *world, a model.NodeName) nodeList {
		b := w.other(a)
		c := w.other(a, b)
		w.moveWithHandoff(w.vip, b, a)
		w.moveWithHandoff(w.vip, c, b, a)
		w.DropPacket = func(from, to model.NodeName) bool { return from == b && to == "" }
		w.requestMove(w.vip, b)
		w.Run(300 * ms)
		w.wantOwner(w.vip, c)
		w.wantHandoffChain(w.vip, b, c, a)
		w.DropPacket = nil
		return anyMoves
	})
}

// The handoff chain survives a restart of each member's speaker, and skips nodes that fail.
func TestConnectionHandoffSurvivesFailures(t *testing.T) {
	t.Parallel()
	runScenario(t, withConnectionHandoff, []int{4}, func(w *world, a model.NodeName) nodeList {
		b := w.other(a)
		c := w.other(a, b)
		d := w.other(a, b, c)
		w.moveWithHandoff(w.vip, b, a)
		w.moveWithHandoff(w.vip, c, b, a)
		for _, node := range (nodeList{a, b, c}) {
			w.Kill(node)
			w.Run(500 * ms)
			w.Start(node)
			for range 100 {
				w.Run(20 * ms)
				w.wantHandoffChain(w.vip, c, b, a)
			}
		}

		w.PowerOff(b)
		w.Run(silentOwnerTime + failoverTime)
		w.wantHandoffChain(w.vip, c, a)

		w.keepCandidates(w.vip, c, d)
		w.Run(100 * ms)
		w.PowerOff(c)
		w.wantServedWithin(failoverTime, w.vip)
		w.Run(silentOwnerTime + 100*ms)
		w.wantHandoffChain(w.vip, d, a)
		return anyMoves
	})
}

// wantForwardingFor checks that whichever node takes a VIP from its owner forwards to it from the first packet on.
func (w *world) wantForwardingFor(d time.Duration, vip netip.Addr, owner model.NodeName) {
	for end := w.Now() + d; w.Now() < end; w.Run(ms) {
		entry := w.Owner(vip)
		if entry != "" && entry != owner && w.NextInHandoffChain(entry, vip) != owner {
			w.fail("at %v, %s receives the packets for %v, and does not forward to %s", w.Now(), entry, vip, owner)
		}
	}
}

// A paused owner loses its VIP, but not its connections. Later pauses move the VIP back to a previous owner.
func TestPausedOwnerKeepsConnections(t *testing.T) {
	t.Parallel()
	runScenario(t, withConnectionHandoff, usualSizes, func(w *world, _ model.NodeName) nodeList {
		for _, pause := range []time.Duration{silentOwnerTime, failoverTime, time.Second} {
			owner := w.Owner(w.vip)
			w.PauseNode(owner, true)
			w.wantForwardingFor(pause, w.vip, owner)
			w.wantMovedFrom(w.vip, owner)
			successor := w.Owner(w.vip)
			w.PauseNode(owner, false)
			w.wantForwardingFor(2*silentOwnerTime, w.vip, owner)
			w.wantOwner(w.vip, successor)
		}
		return anyMoves
	})
}

func TestDeadOwnerLeavesChain(t *testing.T) {
	t.Parallel()
	runScenario(t, withConnectionHandoff, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.PowerOff(owner)
		w.wantForwardingFor(silentOwnerTime, w.vip, owner)
		w.Run(failoverTime)
		if next := w.NextInHandoffChain(w.Owner(w.vip), w.vip); next != "" {
			w.fail("the new owner still forwards to %s", next)
		}
		return nodeList{owner}
	})
}

// Rules that are never applied delay a failover by a second, but do not prevent it.
func TestFailoverWhileRulesHang(t *testing.T) {
	t.Parallel()
	runScenario(t, withConnectionHandoff, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.RulesHang = true
		w.PowerOff(owner)
		w.wantServedWithin(failoverTime+time.Second, w.vip)
		return nodeList{owner}
	})
}

// A node whose nftables rules are never applied still accepts a VIP: that is better than no owner.
func TestRulesHang(t *testing.T) {
	t.Parallel()
	runScenario(t, withConnectionHandoff, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.RulesHang = true
		w.keepCandidates(w.vip, w.other(owner))
		w.Run(2 * time.Second)
		w.wantOwner(w.vip, w.other(owner))
		return nodeList{owner}
	})
}

// A node that leaves the cluster keeps its connections until it is powered off.
func TestLeavingNodeKeepsConnections(t *testing.T) {
	t.Parallel()
	runScenario(t, withConnectionHandoff, usualSizes, func(w *world, owner model.NodeName) nodeList {
		w.Stop(owner, true)
		w.wantServedFor(300*ms, w.vip)
		w.wantHandoffChain(w.vip, w.Owner(w.vip), owner)
		return anyMoves
	})
}

// The owner begins to leave just after nobody has accepted its offer. It offers the group again, and does not release
// it, so its connections are handed off.
func TestNodeLeavesDuringBackoff(t *testing.T) {
	t.Parallel()
	cfg := sim.Config{ConnectionHandoffTimeout: time.Hour}
	runScenario(t, cfg, []int{2, 3}, func(w *world, owner model.NodeName) nodeList {
		w.DropMessage = func(_, _ model.NodeName, msg *replication.Message) bool {
			return slices.ContainsFunc(msg.Claims, func(c replication.Claim) bool { return c.OfferedTo != "" })
		}
		w.requestMove(w.vip, w.other(owner))
		w.Run(1200 * ms)
		w.wantOwner(w.vip, owner)
		w.DropMessage = nil
		w.Stop(owner, true)
		w.wantServedFor(500*ms, w.vip)
		if chain := w.HandoffChain(w.vip); len(chain) != 2 || !slices.Contains(chain, owner) {
			w.fail("packets visit %v, want the new owner and %s", chain, owner)
		}
		return nodeList{owner}
	})
}

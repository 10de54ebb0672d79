// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

const (
	// toleratedHang is the longest time for which the user space of a node may hang without a move.
	toleratedHang = 3 * time.Second
	// reportLifetime is the longest time for which a node may report a fault that has ended.
	reportLifetime = 30 * time.Second
)

// TestLongHistories is TestHistories with partitions, one-way faults and hung nodes, in clusters of up to 30 nodes.
// It also checks that VIPs leave a hung node in time.
func TestLongHistories(t *testing.T) {
	t.Parallel()
	runHistories(t, runLongHistory, max(1, *seedCount/20), budgets{
		needlessMove:     1.0 / 110,
		slowNeedlessMove: 1.0 / 230,
		doubleTakeover:   1.0 / 300,
		longConflict:     1.0 / 170,
		longOutage:       1.0 / 700,
		smallerSideWins:  1.0 / 300,
		largerSideYields: 1.0 / 10_000,
		staleClient:      1.0 / 330,
	})
}

// runLongHistory is the historyFunc of the long histories.
func runLongHistory(seed uint64) *outcome {
	sizes := []int{2, 3, 3, 4, 5, 6, 9}
	if seed%10 == 0 { // one of these takes as long as ten others
		sizes = []int{12, 18, 30}
	}
	h := startHistory(seed, deadIntervalFor(seed), sizes...)
	h.Run(pick(h.rng, 0, verificationTime))
	h.slowDownSpeakers(seed)
	limits := []time.Duration{time.Second, 5 * time.Second, 15 * time.Second, 25 * time.Second}
	for range 1 + h.rng.IntN(3) {
		switch h.rng.IntN(4) {
		case 0:
			h.injectPartition(h.upTo(pick(h.rng, limits...)))
		case 1:
			h.injectFault(shortFaults(), limits...)
		default:
			h.injectFault(longFaults(), limits...)
		}
		h.Run(h.upTo(pick(h.rng, 1500*ms, 10*time.Second)))
	}
	h.settle()
	h.checkIdleClients()
	h.wantReportsToEnd()
	return h.finish(fmt.Sprint("long history ", seed))
}

// longFaults returns the faults that only long histories have, apart from partitions.
func longFaults() []fault {
	return []fault{
		failPort(losesLAN|losesMessages|onlySends, sim.LAN, sim.SendOnly),
		failPort(losesLAN|losesMessages, sim.LAN, sim.ReceiveOnly),
		failPort(losesSecond|onlySends, sim.Second, sim.SendOnly),
		failPort(losesSecond, sim.Second, sim.ReceiveOnly),
		{
			effects:    losesLAN | losesSecond | losesMessages,
			tolerated:  toleratedHang,
			leftWithin: hungFailoverTime,
			set:        (*history).HangNode,
		},
		{effects: losesMessages | firewalled, set: (*history).SetRejecting},
	}
}

// injectPartition cuts a random set of healthy nodes off from the others and the client. It does nothing during another
// partition.
func (h *history) injectPartition(duration time.Duration) {
	ongoing := func(i incident) bool { return i.effects.has(partitioned) && h.faulty[i.node] }
	if slices.ContainsFunc(h.incidents, ongoing) {
		return
	}
	nodes := h.Nodes()
	h.rng.Shuffle(len(nodes), func(a, b int) { nodes[a], nodes[b] = nodes[b], nodes[a] })
	farSide := nodes[:1+h.rng.IntN(len(nodes)-1)]
	farSide = slices.DeleteFunc(farSide, func(node model.NodeName) bool { return h.faulty[node] })
	begin := h.Now()
	h.After(duration, func() { h.wantLargerSideToWin(farSide, begin) }) // before the ports work again
	for _, node := range farSide {
		f := failPort(losesLAN|losesMessages|partitioned, sim.LAN, sim.Partitioned)
		h.begin(f, node, duration)
	}
}

// faultCount returns the number of faults so far. A partition is one fault, but has an incident for each far node.
func (h *history) faultCount() int {
	samePartition := func(a, b incident) bool {
		return a.begin == b.begin && (a.effects & b.effects).has(partitioned)
	}
	faults := slices.DeleteFunc(slices.Clone(h.incidents), func(i incident) bool { return i.effects.has(isNoFault) })
	return len(slices.CompactFunc(faults, samePartition))
}

// undisturbed reports whether the fault that started at begin is the only one since verificationTime before it.
func (h *history) undisturbed(begin time.Duration) bool {
	return !slices.ContainsFunc(h.incidents, func(i incident) bool {
		return i.begin != begin && i.end > begin-verificationTime
	})
}

// endsPartition reports whether a VIP goes to a node that was on the far side of a partition which has just healed.
// Both sides had an owner. If there was no other fault, wantLargerSideToWin checks which of them stays.
func (h *history) endsPartition(move sim.Move) bool {
	return move.VIP != h.secondVIP && slices.ContainsFunc(h.incidents, func(i incident) bool {
		reconnectedAt := h.extendedEnd(i, stopsLAN) // the switch may be down when the partition ends
		justHealed := i.end <= move.At && move.At <= reconnectedAt+settleTime
		toFarSide := i.node == move.To || move.From == move.To // the latter was undone at once
		return i.effects.has(partitioned) && justHealed && toFarSide
	})
}

// wantLargerSideToWin is called as a partition ends. It notes a flaw if a VIP leaves its owner on the larger side.
//
// That is more likely if the speakers have had no time to count the sides. In a long partition, it happens if all
// reference hosts of the owner are on the other side. The owner is then isolated until it has found more distant nodes,
// and a node with a recent outage yields.
func (h *history) wantLargerSideToWin(farSide nodeList, begin time.Duration) {
	larger := h.allExcept(farSide...)
	if len(larger) == len(farSide) {
		return
	}
	if len(larger) < len(farSide) {
		larger = farSide
	}
	kind := largerSideYields
	if h.Now()-begin < h.countingTime() {
		kind = smallerSideWins
	}
	before := h.AllAnswering()
	h.After(settleTime, func() {
		if !h.undisturbed(begin) {
			return
		}
		for _, g := range h.Groups() {
			owners := without(before[g.Key], h.allExcept(larger...)...)
			if len(owners) == 0 || slices.Contains(owners, h.Owner(g.Key)) {
				continue
			}
			h.outcome.noteFlaw(kind, "at %v, %v is on %s, but the larger side had it on %v",
				h.Now(), g.Key, h.Owner(g.Key), owners)
		}
	})
}

// countingTime returns how long speakers need to know the size of their side of a partition. They count it with the
// next heartbeat after the dead interval if all monitor each other, and otherwise need memberlist.
func (h *history) countingTime() time.Duration {
	if len(h.Nodes()) > 1+liveness.RingNeighbours {
		return h.MemberlistDelay()
	}
	return h.timing.FailoverTime(0) + h.timing.HeartbeatInterval() + 75*ms
}

// wantVIPsLeft checks that a faulty node has lost all VIPs that it cannot serve. That is guaranteed only for a single
// fault, on a node that has previously passed its health checks.
func (h *history) wantVIPsLeft(i incident) {
	if i.begin < verificationTime || !h.undisturbed(i.begin) {
		return
	}
	for _, g := range h.Groups() {
		if i.effects.has(h.disabling(g.Key)) {
			h.wantMovedFrom(g.Key, i.node)
		}
	}
}

// checkIdleClients checks that the idle clients have the owner's MAC address. After several faults, they may have
// missed a move, and must have it after the next periodic announcement.
func (h *history) checkIdleClients() {
	for _, g := range h.Groups() {
		previousOwners := without(h.IdleOwners(g.Key), h.Owner(g.Key))
		if len(previousOwners) > 0 && h.faultCount() > 1 {
			h.outcome.noteFlaw(staleClient, "%v on %v", g.Key, previousOwners)
			h.Run(l2.DefaultConfig().Refresh)
			break
		}
	}
	h.wantIdleClientsUpdated()
}

// wantReportsToEnd waits until no node reports a hung peer, which must be soon after the last fault.
func (h *history) wantReportsToEnd() {
	for _, node := range h.Nodes() {
		for status := h.Status(node); ; status = h.Status(node) {
			if len(status.Hung) == 0 {
				break
			}
			if h.Now() > h.lastFaultEnd+reportLifetime {
				h.fail("at %v, %s still reports %v as hung", h.Now(), node, status.Hung)
				return
			}
			h.Run(time.Second)
		}
	}
}

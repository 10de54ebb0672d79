// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

const (
	// toleratedHang is the longest time for which the user space of a node may hang without a move.
	toleratedHang = 3 * time.Second
	// recoveryTime is the longest time after a fault has begun or ended until new clients are served, whatever other
	// faults go on. In a large cluster, memberlist may take longer.
	recoveryTime = 6 * time.Second
	// reportLifetime is the longest time for which a node may report a fault that has ended.
	reportLifetime = 30 * time.Second
)

// TestLongHistories is TestHistories with partitions, one-way faults and hung nodes, in clusters of up to 30 nodes.
// It also checks that VIPs leave a hung node in time, and that the larger side wins a partition.
func TestLongHistories(t *testing.T) {
	t.Parallel()
	count := max(1, *seedCount/10)
	runHistories(t, runLongHistory, count, 5+count/50)
}

// TestLimitedLongHistories runs one history for each of the limitations that are too rare for the usual seeds.
func TestLimitedLongHistories(t *testing.T) {
	t.Parallel()
	for seed, want := range map[uint64]limitation{
		3921:  missedUpdate,
		5788:  hangInOutage,
		9425:  slowOwner,
		10569: blockedPort,
		11196: slowFailover, // of a hung node
		13386: unmonitoredOwner,
		20372: oneWayPort,
		22980: neighboursCutOff,
		31274: "", // the switch is down when a partition ends
		31563: farSideAnswers,
		35195: silentInPartition,
		51663: slowFailover, // of a node that only sends
		56693: lostAnnouncement,
		57006: longSilence,
	} {
		if failure, met := runLongHistory(seed); failure != "" || met != want {
			t.Errorf("seed %d: got %q and the limitation %q, want only %q", seed, failure, met, want)
		}
	}
}

// runLongHistory is the historyFunc of the long histories.
func runLongHistory(seed uint64) (failure string, met limitation) {
	sizes := []int{2, 3, 3, 4, 5, 6, 9}
	if seed%10 == 0 { // one of these takes as long as ten others
		sizes = []int{12, 18, 30}
	}
	h := newHistory(seed, deadIntervalFor(seed), sizes...)
	h.start()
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
		h.runServed(h.Now() + h.upTo(pick(h.rng, 1500*ms, 10*time.Second)))
	}
	h.runServed(h.lastFaultEnd)
	h.settle()
	h.checkIdleClients()
	h.wantReportsToEnd()
	h.checkMoves()
	if *fingerprintFile != "" {
		recordFingerprint(fmt.Sprint("long history ", seed), h.Cluster)
	}
	if h.failure != "" {
		h.failure += fmt.Sprintf("\n%d nodes, lossy: %v, faults: %v", len(h.Nodes()), h.lossy, h.incidents)
	}
	return h.failure, h.met
}

// longFaults returns the faults that only long histories have, apart from partitions.
func longFaults() []fault {
	return []fault{
		failPort(losesLAN|losesMessages|onlySends, sim.LAN, sim.SendOnly),
		failPort(losesLAN|losesMessages|onlyReceives, sim.LAN, sim.ReceiveOnly),
		failPort(losesSecond|onlySends, sim.Second, sim.SendOnly),
		failPort(losesSecond|onlyReceives, sim.Second, sim.ReceiveOnly),
		{
			effects:    losesLAN | losesSecond | losesMessages | stallsSpeaker | hangs,
			tolerated:  toleratedHang,
			leftWithin: hungFailoverTime,
			set:        (*history).HangNode,
		},
		{effects: losesMessages | firewalled | rejectsChecks, set: (*history).SetRejecting},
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
	return len(slices.CompactFunc(slices.Clone(h.incidents), samePartition))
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

// wantLargerSideToWin is called as a partition ends. It checks that the VIPs stay where the larger side has them.
func (h *history) wantLargerSideToWin(farSide nodeList, begin time.Duration) {
	larger := h.allExcept(farSide...)
	if len(larger) == len(farSide) {
		return
	}
	if len(larger) < len(farSide) {
		larger = farSide
	}
	duration := h.Now() - begin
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
			if h.guessesSides(duration) {
				h.met = cmp.Or(h.met, sidesGuessed)
				continue
			}
			h.fail("at %v, %v is on %s, but the larger side had it on %v", h.Now(), g.Key, h.Owner(g.Key), owners)
		}
	})
}

// wantVIPsLeft checks that a faulty node has lost all VIPs that it cannot serve. That is guaranteed only for a single
// fault, on a node that has previously passed its health checks.
func (h *history) wantVIPsLeft(i incident) {
	if i.begin < verificationTime || !h.undisturbed(i.begin) {
		return
	}
	for _, g := range h.Groups() {
		if !i.effects.has(h.disabling(g.Key)) {
			continue
		}
		if !h.slow || h.Owner(g.Key) != i.node {
			h.wantMovedFrom(g.Key, i.node)
			continue
		}
		h.met = cmp.Or(h.met, slowFailover)
		h.After(h.slowStepsTime(), func() {
			if h.Now() < i.end && h.undisturbed(i.begin) {
				h.wantMovedFrom(g.Key, i.node)
			}
		})
	}
}

// runServed runs until a time. Every second, it checks that all VIPs are served, if that can be expected.
func (h *history) runServed(until time.Duration) {
	for h.Now()+2*time.Second < until {
		h.Run(time.Second)
		for _, g := range h.Groups() {
			if h.canServe() {
				h.checkServed(g.Key)
			}
		}
	}
	h.Run(max(0, until-h.Now()))
}

// checkServed checks that a new client can use a VIP, unless a known limitation explains why not.
func (h *history) checkServed(vip netip.Addr) {
	if h.Served(vip) {
		return
	}
	excuse := h.outageLimitation(vip)
	if excuse == "" {
		h.fail("at %v, %v is not served", h.Now(), vip)
	}
	h.met = cmp.Or(h.met, excuse)
}

// canServe reports whether the switch and some node work, and no fault has begun or ended within recoveryTime.
func (h *history) canServe() bool {
	recovery := max(recoveryTime, h.MemberlistDelay()+time.Second)
	// A check takes a few milliseconds, in which nothing may change either.
	changedLately := func(at time.Duration) bool { return at <= h.Now()+10*ms && h.Now()-at < recovery }
	for _, i := range h.incidents {
		switchStopped := i.effects.has(stopsLAN) && h.Now() <= i.end
		if switchStopped || changedLately(i.begin) || changedLately(i.end) {
			return false
		}
	}
	return slices.ContainsFunc(h.Nodes(), func(node model.NodeName) bool { return !h.faulty[node] })
}

// checkIdleClients checks that the idle clients have the owner's MAC address. If a known limitation explains why one
// has not, it must have it after the next periodic announcement.
func (h *history) checkIdleClients() {
	for _, g := range h.Groups() {
		previousOwners := without(h.IdleOwners(g.Key), h.Owner(g.Key))
		failedWithOwner := func(node model.NodeName) bool { return h.failedTogether(node, h.Owner(g.Key), g.Key) }
		switch {
		case slices.ContainsFunc(previousOwners, h.failedDuringPartition):
			h.met = cmp.Or(h.met, missedAnnouncement)
		case slices.ContainsFunc(previousOwners, failedWithOwner):
			h.met = cmp.Or(h.met, lostAnnouncement)
		default:
			continue
		}
		h.Run(l2.DefaultConfig().Refresh)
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

// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

const (
	// toleratedFlap is the longest time for which a port may fail without a move, with the shortest dead interval.
	toleratedFlap = 120 * ms
	// toleratedSilence is the longest time for which a node may be off the LAN and keep the VIPs of other segments.
	toleratedSilence = 4 * time.Second
	// settleTime is how long a fault can still cause moves after it has ended: the responder waits 2 s after a
	// conflict, and then probes the VIP for a second.
	settleTime = 3500 * ms
)

// TestHistories checks the guarantees in short random histories.
func TestHistories(t *testing.T) {
	t.Parallel()
	runHistories(t, runShortHistory, *seedCount, budgets{
		needlessMove:     1.0 / 900,
		slowNeedlessMove: 1.0 / 1000,
		doubleTakeover:   1.0 / 7000,
	})
}

// TestRegressionHistories runs the histories that have found bugs.
func TestRegressionHistories(t *testing.T) {
	t.Parallel()
	fast := func(seed uint64) *outcome { return runHistory(seed, liveness.MinDeadInterval) }
	wantFlawless(t, fast,
		// A node that had been paused kept a newer claim to itself, and then took the VIP from its new owner.
		20096536, 20125929,
		// A node did not know that it had announced the VIP when the previous owner came back.
		50432963,
		// A node took a VIP back after an outage of its port that was too short for it to notice.
		80029518,
		// A new owner yielded to a node that was back, because it had been unavailable itself before it took over.
		81024858,
		// A node believed the stale table of one that had been isolated.
		40169403,
		// A backup took a VIP from a silent owner, and kept it although that was back before the probes had ended.
		// This seed no longer hits that race. TestCrashWithoutEvidence covers the rule.
		910016612,
		// A backup that was cut off from the speakers' network missed evidence that it could not have seen.
		6987, 8088,
	)
	wantFlawless(t, runShortHistory,
		// A slow owner drew clients back after its offer was accepted.
		4119, 6030, 7101930,
	)
}

// history is a world in which random faults happen, often at the same time.
type history struct {
	*world
	rng     *rand.Rand
	timing  liveness.Timing
	outcome outcome

	incidents    []incident
	faulty       map[model.NodeName]bool // the node has a fault, or has just recovered from one
	lastFaultEnd time.Duration
}

func runShortHistory(seed uint64) *outcome { return runHistory(seed, deadIntervalFor(seed)) }

// runHistory runs a short history: up to six nodes, and faults of up to five seconds.
func runHistory(seed uint64, deadInterval time.Duration) *outcome {
	h := startHistory(seed, deadInterval, 2, 3, 3, 3, 4, 6)
	h.slowDownSpeakers(seed)
	for range 1 + h.rng.IntN(3) {
		h.injectFault(shortFaults(), toleratedFlap, time.Second, 5*time.Second)
		h.Run(h.upTo(1500 * ms))
	}
	h.settle()
	h.wantIdleClientsUpdated()
	return h.finish(fmt.Sprint("history ", seed))
}

// deadIntervalFor gives a third of the histories the default dead interval. The others get the shortest one, with
// which more faults lead to a failover.
func deadIntervalFor(seed uint64) time.Duration {
	if seed%3 == 0 {
		return liveness.DefaultDeadInterval
	}
	return liveness.MinDeadInterval
}

// startHistory returns a history in which all VIPs are served. Its number of nodes is one of the sizes.
func startHistory(seed uint64, deadInterval time.Duration, sizes ...int) *history {
	rng := rand.New(rand.NewPCG(seed, 2))
	cfg := sim.Config{
		Seed:  seed,
		Nodes: pick(rng, sizes...),
		IPv6:  pick(rng, true, false),
		Loss:  pick(rng, 0, 0, 0.01),
	}
	cfg.IPv6Disabled = !cfg.IPv6 && seed%2 == 0
	if seed%5 == 0 {
		cfg.ConnectionHandoffTimeout = election.DefaultConnectionHandoffTimeout
	}
	cfg.DeadInterval = deadInterval
	h := &history{rng: rng, timing: liveness.Timing{DeadInterval: deadInterval}, faulty: map[model.NodeName]bool{}}
	h.outcome.conditions = conditions{nodes: cfg.Nodes, deadInterval: deadInterval, lossy: cfg.Loss > 0}
	h.world = newWorld(cfg, h.outcome.fail)
	h.start()
	h.outcome.meters = h.StartMeters()
	return h
}

// slowDownSpeakers limits the CPU of all speakers in every seventh history. An idle step then takes up to a fifth of a
// heartbeat interval, and a busy one several times as long.
func (h *history) slowDownSpeakers(seed uint64) {
	if seed%7 != 3 {
		return
	}
	h.outcome.slow = true
	scale := float64(liveness.MinHeartbeatInterval) / float64(h.timing.HeartbeatInterval())
	for _, node := range h.Nodes() {
		h.SetCPU(node, scale*pick(h.rng, 2.5, 5, 20))
	}
}

// slowStepsTime returns how much later a speaker may act on an input because it is short of CPU. The input waits for the
// end of one step, and takes effect at the end of the next. Each can last for a heartbeat interval.
func (h *history) slowStepsTime() time.Duration {
	if !h.outcome.slow {
		return 0
	}
	return 2 * h.timing.HeartbeatInterval()
}

// settle waits for the end of all faults, and checks that the cluster converges.
func (h *history) settle() {
	h.Run(max(0, h.lastFaultEnd-h.Now()) + settleTime + 2500*ms)
	h.wantConverged()
}

// finish judges a history that has settled. name identifies it among the fingerprints.
func (h *history) finish(name string) *outcome {
	o := &h.outcome
	o.faults = h.faultCount()
	for _, i := range h.incidents {
		o.effects |= i.effects
	}
	for i, move := range h.Moves {
		if !h.isNeedless(move) {
			continue
		}
		o.noteNeedlessMove(move)
		if !o.slow && followsTakeover(move, h.Moves[:i]) {
			o.noteFlaw(doubleTakeover, "%v at %v", move.VIP, move.At)
		}
	}
	o.judge()
	if o.failure != "" {
		o.failure += fmt.Sprintf("\n%+v, faults: %v", o.conditions, h.incidents)
	}
	if *fingerprintFile != "" {
		recordFingerprint(name, h.Cluster)
	}
	return o
}

// isNeedless reports whether a move is neither away from a faulty node, nor the end of a conflict after a partition.
func (h *history) isNeedless(move sim.Move) bool {
	return !h.couldNotCarry(move.From, move) && !h.announcedLate(move) && !h.endsPartition(move)
}

// followsTakeover reports whether a VIP that has only just left one node moves on to a third.
func followsTakeover(move sim.Move, earlierMoves []sim.Move) bool {
	return slices.ContainsFunc(earlierMoves, func(earlier sim.Move) bool {
		return earlier.VIP == move.VIP && earlier.From != move.To && move.At-earlier.At < 200*ms
	})
}

// pick returns one of the choices at random.
func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// upTo returns a random duration that is less than limit.
func (h *history) upTo(limit time.Duration) time.Duration {
	return time.Duration(h.rng.Int64N(int64(limit)))
}

// injectFault starts a random fault on a random node, unless that node already has one. The duration is random, up to a
// randomly chosen limit.
func (h *history) injectFault(faults []fault, limits ...time.Duration) {
	node := pick(h.rng, h.Nodes()...)
	f := pick(h.rng, faults...)
	if !h.faulty[node] {
		h.begin(f, node, h.upTo(pick(h.rng, limits...)))
	}
}

// begin begins a fault on a node, and schedules its end.
func (h *history) begin(f fault, node model.NodeName, duration time.Duration) {
	tolerated := f.tolerated
	if tolerated == toleratedFlap {
		tolerated += h.timing.Grace()
	}
	if h.outcome.lossy {
		tolerated -= h.timing.HeartbeatInterval() // the last heartbeat before the fault may be lost
	}
	if duration < tolerated {
		f.effects &^= losesLAN | losesSecond | losesVIP
	}
	if f.effects.has(portFault) && f.effects.has(losesLAN) && duration >= toleratedSilence {
		f.effects |= losesSecond
	}
	end := h.Now() + duration
	h.incidents = append(h.incidents, incident{effects: f.effects, node: node, begin: h.Now(), end: end})
	h.faulty[node] = true
	h.lastFaultEnd = max(h.lastFaultEnd, end)

	f.set(h, node, true)
	if deadline := f.leftWithin + h.slowStepsTime(); f.leftWithin > 0 && deadline < duration {
		begun := h.incidents[len(h.incidents)-1]
		h.After(deadline, func() { h.wantVIPsLeft(begun) })
	}
	h.After(duration, func() { f.set(h, node, false) })
	h.After(duration+300*ms, func() { h.faulty[node] = false })
}

// effects is a set of things that a fault does to its node.
type effects uint16

const (
	losesLAN      effects = 1 << iota // it cannot carry the VIPs whose clients are on the LAN
	losesSecond                       // it cannot carry the VIPs on the second segment
	losesVIP                          // it cannot carry world.vip
	losesMessages                     // its speaker receives no messages
	stopsLAN                          // the switch forwards nothing, so only the VIPs on the second segment can move
	portFault                         // its port fails
	partitioned                       // it is on the side of a partition that has neither the client nor the gateway
	firewalled                        // a firewall blocks its speaker's port
	onlySends                         // its failed port still sends
	isNoFault                         // nothing happens
)

// has reports whether the two sets have any effect in common.
func (e effects) has(other effects) bool { return e&other != 0 }

// fault is something that can go wrong on a node.
type fault struct {
	effects effects
	// tolerated is the minimum duration at which the fault justifies moving a VIP away from the node.
	tolerated time.Duration
	// leftWithin is the deadline for the node's VIPs to fail over, measured from the start of the fault. 0 means none.
	leftWithin time.Duration
	// set begins the fault if active is true, and ends it otherwise.
	set func(h *history, node model.NodeName, active bool)
}

// incident is a fault that has happened.
type incident struct {
	effects    effects
	node       model.NodeName
	begin, end time.Duration
}

func (i incident) String() string {
	return fmt.Sprintf("%s %010b %.3f-%.3f", i.node, i.effects, i.begin.Seconds(), i.end.Seconds())
}

// shortFaults returns the faults that a short history picks from. A change of their order changes the history of every
// seed, including those of TestRegressionHistories.
func shortFaults() []fault {
	return []fault{
		failPort(losesLAN|losesMessages, sim.LAN, sim.Blocked),
		failPort(losesLAN|losesMessages, sim.LAN, sim.Unplugged),
		failPort(losesSecond, sim.Second, sim.Blocked),
		failPort(losesSecond, sim.Second, sim.Unplugged),
		restartAfter(losesLAN|losesSecond, (*history).PowerOff),
		leaveAndReturn(),
		{effects: losesLAN | losesSecond | losesMessages, tolerated: toleratedFlap, set: (*history).PauseNode},
		{effects: losesVIP, set: (*history).setEndpointsLost},
		restartAfter(0, (*history).Kill),
		restartAfter(0, func(h *history, node model.NodeName) { h.Stop(node, false) }),
		{effects: losesMessages, set: (*history).PauseSpeaker},
		{effects: losesMessages | firewalled, set: (*history).SetFirewalled},
		{effects: isNoFault, set: func(*history, model.NodeName, bool) {}}, // it keeps the positions of the others
		{set: func(h *history, node model.NodeName, active bool) { h.SetAPIReachable(node, !active) }},
		failSwitch(),
	}
}

// leaveAndReturn returns a fault in which a node leaves the cluster, and joins it again.
func leaveAndReturn() fault {
	return restartAfter(losesLAN|losesSecond, func(h *history, node model.NodeName) { h.Stop(node, true) })
}

// failSwitch returns a fault in which the switch of the LAN forwards nothing.
func failSwitch() fault {
	set := func(h *history, _ model.NodeName, active bool) { h.SetSwitch(sim.LAN, !active) }
	return fault{effects: stopsLAN, set: set}
}

// failPort returns a fault that puts a port into a state.
func failPort(e effects, seg sim.Segment, state sim.Port) fault {
	set := func(h *history, node model.NodeName, active bool) {
		if active {
			h.SetPort(node, seg, state)
		} else {
			h.SetPort(node, seg, sim.Forwarding)
		}
	}
	return fault{effects: e | portFault, tolerated: toleratedFlap, set: set}
}

// restartAfter returns a fault that begins with stop, and ends with the start of a new speaker.
func restartAfter(e effects, stop func(*history, model.NodeName)) fault {
	set := func(h *history, node model.NodeName, active bool) {
		if active {
			stop(h, node)
		} else {
			h.Start(node)
		}
	}
	return fault{effects: e | losesMessages, set: set}
}

// setEndpointsLost makes all nodes candidates of world.vip, except for one that has lost its endpoints.
func (h *history) setEndpointsLost(node model.NodeName, lost bool) {
	h.editGroup(h.vip, func(g *announce.Group) {
		g.Candidates = h.allCandidates()
		if lost {
			removeCandidate(g, node)
		}
	})
}

// disabling returns the effects with which a node cannot carry a VIP.
func (h *history) disabling(vip netip.Addr) effects {
	switch vip {
	case h.vip:
		return losesLAN | losesVIP
	case h.secondVIP:
		return losesSecond
	}
	return losesLAN
}

// couldNotCarry reports whether a node was unable to carry a VIP when it moved, or just before.
func (h *history) couldNotCarry(node model.NodeName, move sim.Move) bool {
	return slices.ContainsFunc(h.incidents, func(i incident) bool {
		inTime := i.begin <= move.At && move.At <= h.noticedBy(i)+settleTime
		return i.node == node && i.effects.has(h.disabling(move.VIP)) && inTime
	})
}

// announcedLate reports whether the client sees a justified move only now, because the new owner's port failed before
// it could announce the VIP.
func (h *history) announcedLate(move sim.Move) bool {
	return slices.ContainsFunc(h.incidents, func(i incident) bool {
		lostPort := i.node == move.To && i.effects.has(portFault) && i.effects.has(h.disabling(move.VIP))
		justRecovered := i.end <= move.At && move.At <= i.end+settleTime
		firstMove := !slices.ContainsFunc(h.Moves, func(earlier sim.Move) bool {
			return earlier.VIP == move.VIP && i.begin <= earlier.At && earlier.At < move.At
		})
		return lostPort && justRecovered && firstMove && h.couldNotCarry(move.From, sim.Move{VIP: move.VIP, At: i.begin})
	})
}

// noticedBy returns the latest time at which the client may first see the effects of a fault. That is the end of the
// fault, extended by any overlapping faults that block messages. For example, a client cannot see a failover while the
// switch is down.
func (h *history) noticedBy(fault incident) time.Duration {
	return h.extendedEnd(fault, stopsLAN|losesMessages)
}

// extendedEnd returns the end of a fault, extended by any overlapping faults that have one of these effects.
func (h *history) extendedEnd(fault incident, by effects) time.Duration {
	end := fault.end
	for _, i := range h.incidents { // in the order of their beginnings
		if i.effects.has(by) && i.begin <= end {
			end = max(end, i.end)
		}
	}
	return end
}

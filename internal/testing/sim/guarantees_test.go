// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/testing/sim"
)

// This file has the rules by which every random history is judged. A guarantee holds in each history that meets its
// premise. If a seed breaks one, fix Herald, or change the guarantee for all histories, here and in
// docs/l2.md. Never add a case that fits the seed.

// outcome is what a history has measured, and under which conditions.
type outcome struct {
	conditions
	meters []*sim.Meter
	// failure is the first check that has failed. It is empty if there is none.
	failure string
	// flaws has an example of each flaw that the history has shown.
	flaws map[flaw]string
}

// conditions are the facts about a history that a premise may depend on. An operator can recognize each of them.
type conditions struct {
	nodes, faults int
	// effects are those of all faults together.
	effects      effects
	deadInterval time.Duration
	lossy        bool // the network loses packets
	slow         bool // the speakers are short of CPU
	// stuckProxy means that a node has booted, and its kube-proxy runs without writing rules. Backups cannot tell.
	stuckProxy bool
}

func (c conditions) oneOrdinaryFault() bool {
	return c.faults == 1 && !c.slow && !c.lossy && !c.effects.has(partitioned)
}

// failsOverQuickly reports whether the clients of a VIP are on the LAN, and the only fault is ordinary.
// An owner that still sends heartbeats or answers probes needs longer to fail.
func (c conditions) failsOverQuickly(m *sim.Meter) bool {
	return c.oneOrdinaryFault() && !c.effects.has(onlySends) && !m.OwnerLackedIP && m.Subnet != sim.Second
}

// ownersCanMeet reports whether two nodes that reach the clients of a VIP also reach each other. On the second segment,
// that does not hold for a node that is off the LAN. It yields to a backup, but not if there is another fault.
func (c conditions) ownersCanMeet(m *sim.Meter) bool {
	return !c.effects.has(partitioned|firewalled) && (m.Subnet != sim.Second || c.faults == 1)
}

// sharesSubnet reports whether a VIP is in the subnet of the nodes' IPs, and its owners have had theirs. A node that
// loses its IP while its speaker is down can keep its VIPs for election.Config.ProxyTimeout.
func sharesSubnet(m *sim.Meter) bool { return m.Subnet == sim.LAN && !m.OwnerLackedIP }

// isSmall reports whether every node can monitor all others. In a larger cluster, a failover may need memberlist.
func (c conditions) isSmall() bool { return c.nodes <= 1+liveness.MaxMonitored }

// A guarantee is a bound on what the clients of a VIP see.
type guarantee struct {
	name    string
	premise func(c conditions, m *sim.Meter) bool
	measure func(*sim.Meter) time.Duration
	bound   time.Duration
}

// guarantees returns the guarantees that have a duration. outcome.judge checks the two others.
func guarantees() []guarantee {
	return []guarantee{{
		name:    "recovery after any faults",
		premise: func(conditions, *sim.Meter) bool { return true },
		measure: func(m *sim.Meter) time.Duration { return m.Recovery },
		bound:   3 * time.Second,
	}, {
		name:    "two owners without a partition or a firewall",
		premise: conditions.ownersCanMeet,
		measure: func(m *sim.Meter) time.Duration { return m.TwoOwners.Longest },
		bound:   3 * time.Second,
	}, {
		name:    "failover on the LAN after one ordinary fault",
		premise: conditions.failsOverQuickly,
		measure: func(m *sim.Meter) time.Duration { return m.Unanswered.LongestSinceChange },
		bound:   2500 * ms,
	}, {
		// An owner that returns just before the failover waits for the table, for up to a second.
		name:    "unanswered on the LAN after one ordinary fault",
		premise: conditions.failsOverQuickly,
		measure: func(m *sim.Meter) time.Duration { return m.Unanswered.Longest },
		bound:   3500 * ms,
	}, {
		name:    "unanswered after any one fault",
		premise: func(c conditions, _ *sim.Meter) bool { return c.faults == 1 && c.isSmall() },
		measure: func(m *sim.Meter) time.Duration { return m.Unanswered.Longest },
		bound:   6 * time.Second,
	}, {
		name:    "unanswered in the nodes' subnet after the last change",
		premise: func(c conditions, m *sim.Meter) bool { return sharesSubnet(m) && c.isSmall() },
		measure: func(m *sim.Meter) time.Duration { return m.Unanswered.LongestSinceChange },
		bound:   11 * time.Second,
	}, {
		// memberlist needs up to 8.25 s. The fourth backup then waits for 5.8 s, and probes the VIP for 1 s.
		name:    "unanswered in the subnet of a large cluster after the last change",
		premise: func(c conditions, m *sim.Meter) bool { return sharesSubnet(m) && !c.isSmall() },
		measure: func(m *sim.Meter) time.Duration { return m.Unanswered.LongestSinceChange },
		bound:   16 * time.Second,
	}}
}

// A flaw is something that Herald cannot always avoid. A run of many histories has a budget for each.
type flaw string

const (
	needlessMove     flaw = "a VIP leaves a healthy node"
	slowNeedlessMove flaw = "a VIP leaves a healthy node while the speakers are short of CPU"
	doubleTakeover   flaw = "two backups take a VIP over at once"
	worseThanMetalLB flaw = "clients are worse off than with MetalLB"
	longOutage       flaw = "a VIP is unanswered for more than 6 s after the last change"
	longConflict     flaw = "a VIP has two owners for more than 3 s"
	smallerSideWins  flaw = "the smaller side wins a short partition"
	largerSideYields flaw = "the smaller side wins a long partition"
	staleClient      flaw = "an idle client waits for the periodic announcement"
)

// budgets has the usual share of the histories that show each flaw, rounded up. A flaw that is not listed is rare.
type budgets map[flaw]float64

const (
	// rare is the share of a flaw that has no budget of its own.
	rare = 1.0 / 20_000
	// falseAlarmRate is the probability with which a run exceeds one budget by chance.
	falseAlarmRate = 1.0 / 10_000
)

// allowed returns how many of a number of histories may show a flaw. That count has a Poisson distribution.
func (b budgets) allowed(f flaw, histories uint64) (count int) {
	mean := cmp.Or(b[f], rare) * float64(histories)
	for remaining := 1.0; ; count++ {
		logFactorial, _ := math.Lgamma(float64(count + 1))
		remaining -= math.Exp(float64(count)*math.Log(mean) - mean - logFactorial)
		if remaining < falseAlarmRate {
			return count
		}
	}
}

func TestBudgets(t *testing.T) {
	t.Parallel()
	b := budgets{needlessMove: 1.0 / 1000}
	for histories, want := range map[uint64]int{1: 1, 1000: 6, 10_000: 24, 1_000_000: 1120} {
		if got := b.allowed(needlessMove, histories); got != want {
			t.Errorf("%d of %d histories are allowed, want %d", got, histories, want)
		}
	}
}

// fail records a failed check.
func (o *outcome) fail(format string, args ...any) {
	o.failure = cmp.Or(o.failure, fmt.Sprintf(format, args...))
}

// noteFlaw records a flaw, with a description of it.
func (o *outcome) noteFlaw(f flaw, format string, args ...any) {
	if o.flaws == nil {
		o.flaws = map[flaw]string{}
	}
	o.flaws[f] = cmp.Or(o.flaws[f], fmt.Sprintf(format, args...))
}

// noteNeedlessMove records a move away from a healthy node. Slow speakers cause half of them. Their moves have a budget
// of their own, so that they cannot hide an increase in the others.
func (o *outcome) noteNeedlessMove(move sim.Move) {
	f := needlessMove
	if o.slow {
		f = slowNeedlessMove
	}
	o.noteFlaw(f, "%v from %s to %s at %v", move.VIP, move.From, move.To, move.At)
}

// measured returns the worst value among the VIPs that meet a guarantee's premise, and that VIP. The VIP is invalid
// if there is none.
func (o *outcome) measured(g guarantee) (worst time.Duration, vip netip.Addr) {
	for _, m := range o.meters {
		if g.premise(o.conditions, m) && g.measure(m) >= worst {
			worst = g.measure(m)
			vip = m.VIP
		}
	}
	return worst, vip
}

// judge checks all guarantees at the end of a history, and notes the flaws that the meters show.
func (o *outcome) judge() {
	for _, g := range guarantees() {
		if worst, vip := o.measured(g); worst > g.bound {
			o.fail("%s: %v for %v, want at most %v", g.name, worst, vip, g.bound)
		}
	}
	defaultTimers := o.deadInterval == liveness.DefaultDeadInterval
	if move := o.flaws[needlessMove]; move != "" && o.oneOrdinaryFault() && defaultTimers {
		o.fail("a needless move after one ordinary fault: %s", move)
	}
	if cost := o.flaws[worseThanMetalLB]; cost != "" && o.faults == 1 && !o.stuckProxy {
		o.fail("worse than MetalLB after one fault: %s", cost)
	}
	for _, m := range o.meters {
		if outage := m.Unanswered.LongestSinceChange; outage > 6*time.Second {
			o.noteFlaw(longOutage, "%v for %v", outage, m.VIP)
		}
		if conflict := m.TwoOwners.Longest; conflict > 3*time.Second {
			o.noteFlaw(longConflict, "%v for %v", conflict, m.VIP)
		}
	}
}

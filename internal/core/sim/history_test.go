// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/sim"
)

// listened is how long the members machine may take: a node is suspected after
// 250 to 450 ms and has 75 ms to refute the suspicion; one whose suspicion nobody can share
// waits for 400 ms more. One that was late by itself, as after a pause, may be
// given 600 ms before it is suspected.
const (
	listened = 950 * time.Millisecond
	strained = 150 * time.Millisecond
)

// repaired is how long a lost message may matter: until the next heartbeat, and a
// little more.
const repaired = 150 * time.Millisecond

// watchedByAll is the size up to which each node is watched by all others.
const watchedByAll = 5

// TestHistories goes through what may happen to a cluster, in any order: half of
// the histories without partitions and pauses, half with.
//
//   - Without, two nodes never answer for one address for longer than maxOverlap.
//   - With, each address has one owner a second after all is healed. From then on, maxOverlap applies again.
//   - An address that a node could answer for is answered within the detection
//     bound after the last thing that happened, on each side of a partition.
//   - When nothing happens any more, every address has one owner, and stays.
//
// Most clusters are small, because that is where nodes have nobody to ask;
// one in 250 has up to 30 nodes, and one in 2,500 up to 100.
func TestHistories(t *testing.T) {
	t.Parallel()
	overSeeds(t, *seeds, anything)
}

// found are seeds whose histories fail without one rule of core/ownership. A history changes with the order in which
// random numbers are drawn. After such a change, switch each rule off, and take the seed that TestHistories names.
// Rules that few histories need have written cases in core/ownership, in core/members and in testdata.
var found = []uint64{
	158, // a node that restarts with an earlier time makes its record newer than that of its former life
	210, // a node that the table names counts as alive until its heartbeats arrive
	568, // nodes whose digests differ exchange the entries that differ
}

// TestFound goes through them again.
func TestFound(t *testing.T) {
	t.Parallel()
	for _, seed := range found {
		if h := anything(sim.DefaultConfig(seed)); h.wrong != "" {
			t.Errorf("seed %d: %s", seed, h.wrong)
		}
	}
}

// anything is the history of a seed.
func anything(cfg sim.Config) *history {
	size, addresses, steps := 2+int(cfg.Seed/2%4), 4, 6
	switch {
	case cfg.Seed%2500 == 1250, cfg.Seed%5000 == 2507:
		size, addresses, steps = 100-int(cfg.Seed/2500%4*20), 20, 3
	case cfg.Seed%250 == 125, cfg.Seed%500 == 107:
		size, addresses, steps = 6+int(cfg.Seed/250%25), 10, 4
	}
	if cfg.Seed%3 == 0 {
		cfg.Loss, cfg.Duplicates = 5, 5
		cfg.Delay.Max = 20 * time.Millisecond
	}
	cfg.Refusals = cfg.Seed/20%2 == 0
	if cfg.Seed%4 == 1 {
		cfg.Spread = 2 * time.Second // after the first look for two owners, and over at the last
	}
	// The time to detect; a message that is lost; a plan that is late.
	cfg.Bound = listened + cfg.Patience + repaired + cfg.Lag.Max + 4*cfg.Delay.Max
	h := newHistory(cfg, size, addresses)
	if cfg.Seed%5 == 2 {
		h.drift()
	}
	if cfg.Seed/8%2 == 0 {
		h.ordinary(steps)
	} else {
		h.cfg.Bound += strained
		if size > watchedByAll {
			// A partition can take away a node together with all who watch it. Then
			// those who are left learn of it by gossip (docs/l2.md, Failure detection).
			h.cfg.Bound += cfg.Detect.Max - listened
		}
		h.harsh(steps)
	}
	return h
}

// ordinary lets nodes die, leave and come, plans change and links go down.
func (h *history) ordinary(steps int) {
	for range steps {
		h.happen()
		h.Run(h.span(2 * time.Second))
		h.watch(maxOverlap)
	}
	h.recover()
	h.Run(5 * time.Second)
	h.watch(maxOverlap)
	h.settleDown()
}

// harsh adds partitions, in both directions or one, pauses and clocks that jump.
func (h *history) harsh(steps int) {
	for range steps {
		if h.rng.IntN(3) == 0 {
			h.happen()
		} else {
			h.harm()
		}
		h.Run(h.span(2 * time.Second))
		h.watch(time.Hour)
	}
	h.do("heal", func() { h.Partition() })
	for _, n := range h.nodes {
		if !h.dead[n] {
			h.Thaw(n)
		}
	}
	h.recover()
	h.Run(time.Second)
	h.watch(time.Hour)
	h.singleOf(h.owners) // addresses may be spread just now; the next look limits the overlap
	h.Run(4 * time.Second)
	h.watch(maxOverlap)
	h.settleDown()
}

// watch looks at what was measured since it last did.
func (h *history) watch(overlap time.Duration) {
	r := h.Report()
	if r.Overlap > overlap {
		h.fail("before %v: two answered for one address for %v", h.Elapsed(), r.Overlap)
	}
	if r.Neglect > h.cfg.Bound {
		h.fail("nobody answered for %v for %v, though a node could; allowed are %v", r.Neglected, r.Neglect, h.cfg.Bound)
	}
}

// recover makes an end of all that was done to nodes.
func (h *history) recover() {
	for _, n := range h.nodes {
		if h.dead[n] {
			h.do("start "+string(n), func() { h.Start(n) })
			delete(h.dead, n)
		}
		h.SetInterfaces(n, "eth0")
	}
}

// settleDown asserts what must hold when nothing happens.
func (h *history) settleDown() {
	h.single()
	for _, n := range h.nodes {
		if silent := h.Silent(n); len(silent) > 0 {
			h.fail("with nothing going on %s does not announce %v", n, silent)
		}
	}
	h.Report()
	h.Run(time.Second)
	if r := h.Report(); r.Moves != 0 || r.Overlap != 0 {
		h.fail("with nothing going on %d addresses move, two answer for %v", r.Moves, r.Overlap)
	}
	h.single()
}

// happen does something that belongs to the life of a cluster.
func (h *history) happen() {
	n := h.one()
	if h.dead[n] {
		h.do("start "+string(n), func() { h.Start(n) })
		delete(h.dead, n)
		return
	}
	switch h.rng.IntN(8) {
	case 0:
		h.do("kill "+string(n), func() { h.Kill(n) })
		h.dead[n] = true
	case 1:
		h.do("leave "+string(n), func() { h.Thaw(n); h.Leave(n) })
		h.Run(time.Second)
		h.dead[n] = true
	case 2:
		h.do("no interface on "+string(n), func() { h.SetInterfaces(n) })
	case 3:
		h.do("interface on "+string(n), func() { h.SetInterfaces(n, "eth0") })
	case 4, 5:
		h.replan()
	case 6:
		g := h.Groups()[h.rng.IntN(len(h.Groups()))]
		h.do(fmt.Sprintf("move %v to %s", g.Key, n), func() { h.Move(g.Key, n) })
	case 7:
		ahead := h.span(time.Minute)
		h.do(fmt.Sprintf("clock of %s %v ahead", n, ahead), func() { h.Jump(n, ahead) })
	}
}

// replan gives one group other candidates.
func (h *history) replan() {
	groups := append([]announce.Group(nil), h.Groups()...)
	g := &groups[h.rng.IntN(len(groups))]
	g.Candidates = nil
	what := fmt.Sprintf("candidates of %v:", g.Key)
	for _, n := range h.nodes {
		if h.rng.IntN(3) > 0 {
			score := 10 * h.rng.IntN(2)
			g.Candidates = append(g.Candidates, announce.Candidate{Node: n, Score: score})
			what += fmt.Sprintf(" %s/%d", n, score)
		}
	}
	h.do(what, func() { h.SetGroups(groups) })
}

// harm does what a cluster should not live with, but has to.
func (h *history) harm() {
	n := h.one()
	if h.dead[n] {
		return
	}
	switch h.rng.IntN(6) {
	case 0:
		h.do("freeze "+string(n), func() { h.Freeze(n) })
	case 1:
		h.do("thaw "+string(n), func() { h.Thaw(n) })
	case 2:
		if sets := h.sets(); len(sets) > 0 {
			h.do(fmt.Sprint("split off ", sets), func() { h.Split(sets...) })
		}
	case 3:
		from, to := h.some(), h.some()
		h.do(fmt.Sprintf("block %v to %v", from, to), func() { h.Block(from, to) })
	case 4:
		h.suspend(n)
	case 5:
		h.do("heal", func() { h.Partition() })
	}
}

// some draws nodes: one, or a few, or most.
func (h *history) some() []lb.NodeName {
	n := 1
	if h.rng.IntN(2) == 0 {
		n += h.rng.IntN(len(h.nodes))
	}
	var out []lb.NodeName
	for _, i := range h.rng.Perm(len(h.nodes))[:n] {
		out = append(out, h.nodes[i])
	}
	slices.Sort(out)
	return out
}

// sets divides the nodes into sides: one node and the rest, or any.
func (h *history) sets() [][]lb.NodeName {
	if h.rng.IntN(3) == 0 {
		return [][]lb.NodeName{{h.one()}}
	}
	sides := 2 + h.rng.IntN(min(3, len(h.nodes)-1))
	out := make([][]lb.NodeName, sides)
	for _, n := range h.nodes {
		side := h.rng.IntN(sides)
		out[side] = append(out[side], n)
	}
	return slices.DeleteFunc(out[1:], func(set []lb.NodeName) bool { return len(set) == 0 })
}

// drift makes clocks run fast and slow, by up to a hundredth: more than any that
// is corrected, which is by a two-thousandth.
func (h *history) drift() {
	for _, n := range h.nodes {
		if by := h.rng.Int64N(20_001) - 10_000; h.rng.IntN(2) == 0 {
			h.do(fmt.Sprintf("clock of %s drifts by %d ppm", n, by), func() { h.Drift(n, by) })
		}
	}
}

// suspend stops a virtual machine: its clock has jumped when it goes on. Or its
// clock goes back while the speaker is restarted.
func (h *history) suspend(n lb.NodeName) {
	if h.rng.IntN(2) == 0 {
		h.do("restart "+string(n)+" with another time", func() {
			h.Kill(n)
			h.Jump(n, -h.span(time.Hour))
			h.Start(n)
		})
		return
	}
	h.do("suspend "+string(n), func() { h.Freeze(n) })
	still := h.span(3 * time.Second)
	h.Run(still)
	if h.rng.IntN(2) == 0 {
		still = 0 // the hypervisor makes up for it
	}
	h.do(fmt.Sprintf("resume %s, which knows nothing of %v", n, still), func() {
		h.StandStill(n, still)
		h.Jump(n, h.span(time.Minute))
		h.Thaw(n)
	})
}

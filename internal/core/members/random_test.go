// SPDX-License-Identifier: Apache-2.0

package members_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/lb"
)

var (
	seeds = flag.Uint64("seeds", 60, "how many random histories each test goes through")
	first = flag.Uint64("first-seed", 0, "the first one's seed; 0: another one each time")
)

// history is a world with a log of what was done to it.
type history struct {
	*world
	t    *testing.T
	seed uint64
	done []string
}

// overSeeds runs a test for many seeds, in a world of up to max nodes that know
// each other.
func overSeeds(t *testing.T, most int, test func(h *history)) {
	t.Helper()
	seed := *first
	if seed == 0 {
		seed = rand.Uint64() >> 1
	}
	count := *seeds
	if testing.Short() {
		count = min(count, 3)
	}
	for i := range count {
		h := &history{world: newWorld(seed + i), t: t, seed: seed + i}
		for n := range 2 + h.rng.IntN(most-1) {
			h.start(lb.NodeName(fmt.Sprint("n", n)))
		}
		h.run(2 * time.Second)
		h.events = nil
		test(h)
	}
}

func (h *history) do(what string, args ...any) { h.done = append(h.done, fmt.Sprintf(what, args...)) }

func (h *history) fail(what string, args ...any) {
	h.t.Helper()
	h.t.Fatalf("%s\nhistory: %s\nagain with: go test ./internal/core/members -run '^%s$' -first-seed %d -seeds 1",
		fmt.Sprintf(what, args...), strings.Join(h.done, ", "), h.t.Name(), h.seed)
}

func (h *history) any() lb.NodeName {
	names := h.names()
	return names[h.rng.IntN(len(names))]
}

// TestNoFalseAlarm: lost packets, late timers, and nodes that stand still for a
// moment kill nobody.
//
// That is no certainty: if all that a node says in 325 ms is lost, nobody can tell
// it from a dead one. It happens with two nodes, where nobody else can vouch: one
// loses two heartbeats and two answers to probes (or the questions), and then
// stands still for 100 ms. With 3 % loss that is 0.03² * 0.06², three in a million
// for each time that it stands still at the worst moment; a heartbeat less if its
// timer was late, too. The loss is mostly lower, and one history in eleven has two
// nodes. None of 200,000 histories of two nodes failed, and none of 50,000 others.
func TestNoFalseAlarm(t *testing.T) {
	t.Parallel()
	overSeeds(t, 12, func(h *history) {
		h.loss = h.rng.Float64() * 0.03
		h.delay = h.draw(time.Millisecond, 20*time.Millisecond)
		h.late = h.draw(time.Millisecond, 80*time.Millisecond)
		h.do("loss %.3f delay %v late %v", h.loss, h.delay, h.late)
		for range 20 {
			n := h.any()
			still := h.draw(0, 100*time.Millisecond)
			h.freeze(n)
			h.run(still)
			h.thaw(n)
			h.run(h.draw(0, time.Second))
		}
		for _, e := range h.events {
			h.fail("%s believed that %s is up: %v", e.observer, e.subject, e.up)
		}
	})
}

// TestDeath: whatever ends a node, all others know within half a second, and
// believe of nobody else that it is dead.
func TestDeath(t *testing.T) {
	t.Parallel()
	overSeeds(t, 20, func(h *history) {
		h.loss = h.rng.Float64() * 0.01
		h.late = h.draw(time.Millisecond, 20*time.Millisecond)
		n := h.any()
		switch h.rng.IntN(4) {
		case 0:
			h.do("kill %s", n)
			h.kill(n)
		case 3:
			h.do("power off %s", n)
			h.powerOff(n)
		case 1:
			h.do("freeze %s", n)
			h.freeze(n)
		case 2:
			h.do("cut %s", n)
			h.sever(h.names(), []lb.NodeName{n})
			h.sever([]lb.NodeName{n}, h.names())
		}
		h.run(500 * time.Millisecond)
		knows := map[lb.NodeName]bool{}
		for _, e := range h.events {
			if e.observer != n && (e.subject != n || e.up) {
				h.fail("%s believed that %s is up: %v", e.observer, e.subject, e.up)
			}
			knows[e.observer] = true
		}
		for _, o := range h.names() {
			if o != n && !knows[o] {
				h.fail("%s does not know that %s is dead", o, n)
			}
		}
	})
}

// TestCutOff cuts a node off and lets it in again: the others never believe of
// each other that they are dead, whatever the node believed and said meanwhile.
func TestCutOff(t *testing.T) {
	t.Parallel()
	overSeeds(t, 20, func(h *history) {
		n := h.any()
		for range 3 {
			h.sever(h.names(), []lb.NodeName{n})
			h.sever([]lb.NodeName{n}, h.names())
			h.do("cut %s", n)
			h.run(h.draw(0, 4*time.Second))
			h.do("heal")
			h.heal()
			h.run(h.draw(0, 3*time.Second))
		}
		for _, e := range h.events {
			if e.observer != n && e.subject != n {
				h.fail("%s believed that %s is up: %v", e.observer, e.subject, e.up)
			}
		}
	})
}

// TestHeal does all kinds of harm. Then everything is healed, and a moment later
// all are up in the eyes of all, and stay so.
func TestHeal(t *testing.T) {
	t.Parallel()
	overSeeds(t, 8, func(h *history) {
		h.loss = 0.05
		for range 10 {
			h.harm(h.any(), h.any())
			h.run(h.draw(0, 2*time.Second))
		}
		h.do("heal")
		h.heal()
		for _, n := range h.names() {
			switch o := h.nodes[n]; {
			case !o.running:
				h.start(n)
			case o.frozen:
				h.thaw(n)
			}
		}
		h.run(2500 * time.Millisecond) // gossip takes up to 2 s to let nodes meet that never met
		h.events = nil
		h.run(5 * time.Second)
		for _, e := range h.events {
			h.fail("%v after the end %s still believed that %s is up: %v", h.now.Sub(e.at), e.observer, e.subject, e.up)
		}
		for _, n := range h.names() {
			if got, want := len(h.nodes[n].up), len(h.names())-1; got != want {
				h.fail("%s believes %d of %d nodes to be up: %v", n, got, want, h.nodes[n].up)
			}
		}
	})
}

func (h *history) harm(n, o lb.NodeName) {
	node := h.nodes[n]
	switch kind := h.rng.IntN(7); {
	case !node.running:
		h.do("start %s", n)
		h.start(n)
	case node.frozen:
		h.do("thaw %s", n)
		h.thaw(n)
	case kind <= 1:
		h.do("kill %s", n)
		h.kill(n)
	case kind == 2:
		h.do("leave %s", n)
		h.leave(n)
	case kind == 3:
		h.do("freeze %s", n)
		h.freeze(n)
	case kind == 4:
		h.do("cut %s -> %s", n, o)
		h.sever([]lb.NodeName{n}, []lb.NodeName{o})
	case kind == 5:
		h.do("cut %s -> all", n)
		h.sever([]lb.NodeName{n}, h.names())
	default:
		h.do("mend")
		h.heal()
	}
}

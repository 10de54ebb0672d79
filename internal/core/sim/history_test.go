// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/sim"
)

var (
	seeds = flag.Uint64("seeds", defaultSeeds, "how many histories to run")
	first = flag.Uint64("first-seed", 1, "the seed of the first history; 0: a random one")
)

const (
	// hiccup is the longest time for which a port may fail without a move.
	hiccup = 120 * ms
	// tussle is how long two nodes that claim an address at the same moment need to agree. Its connections have broken already.
	tussle = 200 * ms
	// aftermath is how long after the end of a fault an address may still move because of it: a contested address rests
	// for 2 s, and is probed for 1.2 s.
	aftermath = 3500 * ms
)

// history is a world in which random things happen, often at the same time.
type history struct {
	*world
	rng       *rand.Rand
	busy      map[lb.NodeName]bool // a fault of the node lasts
	restarted map[lb.NodeName]bool
	until     time.Duration // the last fault ends
	excuses   []excuse
	// untold means that a speaker of a healthy node got no messages for a while. An address that had to move may then move again.
	// When the LAN fails, the same holds for the second network.
	untold, lanFailed bool
}

// excuse lets addresses leave a node from some time on. A client may notice that only when the last fault has ended.
type excuse struct {
	node   lb.NodeName
	from   time.Duration
	second bool // the fault is on the second network
}

// A fault begins at a node, and returns how to end it.
type fault struct {
	// harmless faults move no address.
	harmless bool
	begin    func(h *history, n lb.NodeName) (end func())
}

func port(net sim.Network, state sim.Port) fault {
	return fault{false, func(h *history, n lb.NodeName) func() {
		h.lanFailed = h.lanFailed || net == sim.LAN
		h.SetPort(n, net, state)
		return func() { h.SetPort(n, net, sim.Forwarding) }
	}}
}

func restart(harmless bool, stop func(*history, lb.NodeName)) fault {
	return fault{harmless, func(h *history, n lb.NodeName) func() {
		h.untold = h.untold || harmless
		stop(h, n)
		return func() { h.restarted[n] = true; h.Start(n) }
	}}
}

func toggle(harmless bool, set func(h *history, n lb.NodeName, on bool)) fault {
	return fault{harmless, func(h *history, n lb.NodeName) func() {
		set(h, n, true)
		return func() { set(h, n, false) }
	}}
}

func faults() []fault {
	return []fault{
		port(sim.LAN, sim.Blocked), port(sim.LAN, sim.Unplugged), port(sim.Second, sim.Blocked), port(sim.Second, sim.Unplugged),
		restart(false, (*history).PowerOff),
		restart(false, func(h *history, n lb.NodeName) { h.Stop(n, true) }),
		toggle(false, func(h *history, n lb.NodeName, on bool) { h.SetFrozen(n, on, true) }),
		toggle(false, func(h *history, n lb.NodeName, on bool) { // the endpoints of a Service leave the node
			h.change(h.ip, func(g *announce.Group) {
				g.Candidates = slices.DeleteFunc(slices.Clone(h.Group(sim.LAN, 0).Candidates), func(c announce.Candidate) bool { return on && c.Node == n })
			})
		}),
		restart(true, (*history).Kill),
		restart(true, func(h *history, n lb.NodeName) { h.Stop(n, false) }),
		toggle(true, func(h *history, n lb.NodeName, on bool) { h.untold = true; h.SetFrozen(n, on, false) }),
		toggle(true, func(h *history, n lb.NodeName, on bool) { h.untold = true; h.SetClosed(n, on) }),
		toggle(true, (*history).SetSick),
		toggle(true, func(h *history, n lb.NodeName, on bool) { h.SetAPI(n, !on) }),
		toggle(true, func(h *history, _ lb.NodeName, on bool) { h.lanFailed = true; h.SetSwitch(sim.LAN, !on) }),
	}
}

func (h *history) upTo(limit time.Duration) time.Duration {
	return time.Duration(h.rng.Int64N(int64(limit)))
}

// disturb begins a fault at a node that has none.
func (h *history) disturb(loss bool) {
	nodes, all := h.Nodes(), faults()
	n, kind := nodes[h.rng.IntN(len(nodes))], h.rng.IntN(len(all))
	if h.busy[n] {
		return
	}
	lasts := h.upTo([]time.Duration{hiccup, time.Second, 5 * time.Second}[h.rng.IntN(3)])
	if short := kind < 4 && lasts < hiccup && !loss; !all[kind].harmless && !short {
		h.excuses = append(h.excuses, excuse{n, h.Now(), kind == 2 || kind == 3})
	}
	end := all[kind].begin(h, n)
	h.busy[n], h.until = true, max(h.until, h.Now()+lasts)
	h.After(lasts, end)
	h.After(lasts+300*ms, func() { h.busy[n] = false })
}

// wanted reports whether there is a reason for a move.
func (h *history) wanted(m sim.Move, before []sim.Move) bool {
	untold := h.untold || m.Address == h.second && h.lanFailed
	again := func(o sim.Move) bool {
		return o.Address == m.Address && (m.At-o.At <= tussle || untold && m.At <= h.until+aftermath)
	}
	return h.Forgot || m.Early && h.restarted[m.From] ||
		slices.ContainsFunc(before, again) ||
		slices.ContainsFunc(h.excuses, func(e excuse) bool {
			// Two nodes alone on a network cannot know whose port is bad.
			blamed := e.node == m.From || e.second && m.Address == h.second && len(h.Nodes()) == 2
			return blamed && e.from <= m.At && m.At <= h.until+aftermath
		})
}

// play runs the history of a seed, and returns what went wrong.
func play(seed uint64) (wrong string) {
	rng := rand.New(rand.NewPCG(seed, 2))
	cfg := sim.Config{Seed: seed, Nodes: []int{2, 3, 3, 3, 4, 6}[rng.IntN(6)], IPv6: rng.IntN(2) == 0, Loss: []float64{0, 0, 0.01}[rng.IntN(3)]}
	h := &history{rng: rng, busy: map[lb.NodeName]bool{}, restarted: map[lb.NodeName]bool{}}
	h.world = newWorld(cfg, func(format string, args ...any) {
		if wrong == "" {
			wrong = fmt.Sprintf(format, args...)
		}
	})
	h.start()
	for range 1 + rng.IntN(3) {
		h.disturb(cfg.Loss > 0)
		h.Run(h.upTo(1500 * ms))
	}
	h.Run(max(0, h.until-h.Now()) + aftermath + 2500*ms)
	h.atRest()
	for i, m := range h.Moves {
		if !h.wanted(m, h.Moves[:i]) {
			h.fail("%v left the healthy node %s for %s at %v", m.Address, m.From, m.To, m.At)
		}
	}
	return wrong
}

// TestHistories checks in random histories that no address leaves a healthy owner, and that the cluster comes to rest.
func TestHistories(t *testing.T) {
	t.Parallel()
	begin := *first
	if begin == 0 {
		begin = rand.Uint64() >> 1
	}
	var next, failed atomic.Uint64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < *seeds && failed.Load() < 20; i = next.Add(1) - 1 {
				if wrong := play(begin + i); wrong != "" {
					failed.Add(1)
					t.Errorf("%s\nagain with: go test ./internal/core/sim -run TestHistories -story -seeds 1 -first-seed %d", wrong, begin+i)
				}
			}
		})
	}
	workers.Wait()
	t.Logf("%d histories from seed %d", min(next.Load(), *seeds), begin)
}

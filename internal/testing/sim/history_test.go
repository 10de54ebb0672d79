// SPDX-License-Identifier: Apache-2.0

package sim_test

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/sim"
)

var (
	seeds = flag.Uint64("seeds", defaultSeeds, "how many histories to run")
	first = flag.Uint64("first-seed", 1, "the seed of the first history; 0: a random one")
)

const (
	// hiccup is the longest time for which a port may fail without a move.
	hiccup = 120 * ms
	// fresh is how long after a take-over the former owner, if it is back, may not have heard of it.
	fresh = 200 * ms
	// aftermath is how long after the end of a fault an address may still move because of it: a contested address rests
	// for 2 s, and is probed for 1.2 s.
	aftermath = 3500 * ms
)

// history is a world in which random things happen, often at the same time.
type history struct {
	*world
	rng    *rand.Rand
	busy   map[model.NodeName]bool // a fault of the node lasts
	until  time.Duration           // the last fault ends
	events []event
	lossy  bool // the network loses packets, which is a fault, too
}

// event is a fault that has happened.
type event struct {
	effects
	node     model.NodeName
	from, to time.Duration
}

// effects say what a fault does to its node.
type effects uint8

const (
	losesLAN    effects = 1 << iota // it cannot carry the addresses whose clients are on the LAN
	losesSecond                     // nor those of the second network
	losesPods                       // it has no endpoints for world.ip
	muted                           // its speaker gets no messages
	stopsLAN                        // the switch forwards nothing, so only the addresses of the second network can move
	restarts                        // its speaker loses what it knows
	flaps                           // it is the fault of a port, which counts only after a hiccup
)

// A fault begins at a node, and returns how to end it.
type fault struct {
	effects
	begin func(h *history, n model.NodeName) (end func())
}

func port(e effects, net sim.Network, state sim.Port) fault {
	return fault{e | flaps, func(h *history, n model.NodeName) func() {
		h.SetPort(n, net, state)
		return func() { h.SetPort(n, net, sim.Forwarding) }
	}}
}

func restart(e effects, stop func(*history, model.NodeName)) fault {
	return fault{e | muted | restarts, func(h *history, n model.NodeName) func() {
		stop(h, n)
		return func() { h.Start(n) }
	}}
}

func toggle(e effects, set func(h *history, n model.NodeName, on bool)) fault {
	return fault{e, func(h *history, n model.NodeName) func() {
		set(h, n, true)
		return func() { set(h, n, false) }
	}}
}

func faults() []fault {
	return []fault{
		port(losesLAN|muted, sim.LAN, sim.Blocked), port(losesLAN|muted, sim.LAN, sim.Unplugged),
		port(losesSecond, sim.Second, sim.Blocked), port(losesSecond, sim.Second, sim.Unplugged),
		restart(losesLAN|losesSecond, (*history).PowerOff),
		restart(losesLAN|losesSecond, func(h *history, n model.NodeName) { h.Stop(n, true) }),
		toggle(losesLAN|losesSecond|muted, func(h *history, n model.NodeName, on bool) { h.SetPaused(n, on, true) }),
		toggle(losesPods, func(h *history, n model.NodeName, on bool) {
			h.change(h.ip, func(g *announce.Group) {
				g.Candidates = slices.DeleteFunc(slices.Clone(h.Group(sim.LAN, 0).Candidates), func(c announce.Candidate) bool { return on && c.Node == n })
			})
		}),
		restart(0, (*history).Kill),
		restart(0, func(h *history, n model.NodeName) { h.Stop(n, false) }),
		toggle(muted, func(h *history, n model.NodeName, on bool) { h.SetPaused(n, on, false) }),
		toggle(muted, (*history).SetFirewalled),
		toggle(0, (*history).SetUnhealthy),
		toggle(0, func(h *history, n model.NodeName, on bool) { h.SetAPI(n, !on) }),
		toggle(stopsLAN, func(h *history, _ model.NodeName, on bool) { h.SetSwitch(sim.LAN, !on) }),
	}
}

func (h *history) upTo(limit time.Duration) time.Duration {
	return time.Duration(h.rng.Int64N(int64(limit)))
}

// disturb begins a fault at a node that has none.
func (h *history) disturb() {
	nodes, all := h.Nodes(), faults()
	n, f := nodes[h.rng.IntN(len(nodes))], all[h.rng.IntN(len(all))]
	if h.busy[n] {
		return
	}
	lasts := h.upTo([]time.Duration{hiccup, time.Second, 5 * time.Second}[h.rng.IntN(3)])
	if f.effects&flaps != 0 && lasts < hiccup && !h.lossy {
		f.effects &^= losesLAN | losesSecond
	}
	h.events = append(h.events, event{f.effects, n, h.Now(), h.Now() + lasts})
	end := f.begin(h, n)
	h.busy[n], h.until = true, max(h.until, h.Now()+lasts)
	h.After(lasts, end)
	h.After(lasts+300*ms, func() { h.busy[n] = false })
}

// loses returns the effects with which a node cannot carry an address.
func (h *history) loses(ip netip.Addr) effects {
	switch ip {
	case h.ip:
		return losesLAN | losesPods
	case h.second:
		return losesSecond
	}
	return losesLAN
}

// failed reports whether a node could not carry an address before it moved. A client may notice a move only when the last fault has ended.
func (h *history) failed(n model.NodeName, m sim.Move) bool {
	return m.At <= h.until+aftermath &&
		slices.ContainsFunc(h.events, func(e event) bool { return e.node == n && e.effects&h.loses(m.VIP) != 0 && e.from <= m.At })
}

// A limit is a way in which two faults together take an address from a healthy node, because its speakers cannot know better.
type limit string

const (
	forgotten limit = "the last speaker that knew of a move has ended"
	coldStart limit = "a speaker took its start for a cold start"
	noWitness limit = "all other nodes have lost a network without a gateway"
	comeback  limit = "the former owner was back just after a take-over"
	untold    limit = "a speaker could not be told of a move"
	twoPorts  limit = "the port of the owner failed for a moment, just after that of its heir"
)

// excuse returns why an address has left a healthy node, or nothing.
func (h *history) excuse(m sim.Move, before []sim.Move) limit {
	unheard := muted
	if m.VIP == h.second {
		unheard |= stopsLAN
	}
	missed := func(o sim.Move) bool {
		return o.VIP == m.VIP && m.At <= h.until+aftermath && slices.ContainsFunc(h.events, func(e event) bool {
			return e.effects&unheard != 0 && e.effects&h.loses(m.VIP) == 0 && e.from <= m.At && o.At <= e.to+time.Second
		})
	}
	// One of the six questions is lost at the heir, while a witness that is asked a moment later answers. The other five take 100 ms.
	added := func(own event) bool {
		return own.node == m.From && own.effects&flaps != 0 && own.to-own.from >= 100*ms && own.from <= m.At && m.At <= own.to+50*ms &&
			slices.ContainsFunc(h.events, func(e event) bool {
				return e.node == m.To && e.effects&flaps != 0 && (own.from-e.to).Abs() <= 50*ms
			})
	}
	switch {
	case len(h.events) < 2 && !h.lossy:
		return ""
	case m.Forgotten:
		return forgotten
	case m.Provisional && slices.ContainsFunc(h.events, func(e event) bool { return e.node == m.From && e.effects&restarts != 0 }):
		return coldStart
	case m.VIP == h.second && !slices.ContainsFunc(h.Nodes(), func(n model.NodeName) bool { return n != m.From && !h.failed(n, m) }):
		return noWitness
	case slices.ContainsFunc(before, missed):
		return untold
	case slices.ContainsFunc(before, func(o sim.Move) bool {
		return o.VIP == m.VIP && (m.To == o.From || m.To == m.From) && m.At-o.At <= fresh
	}):
		return comeback
	case slices.ContainsFunc(h.events, added):
		return twoPorts
	}
	return ""
}

// play runs the history of a seed. It returns what went wrong, and the first limit that was met.
func play(seed uint64) (wrong string, met limit) {
	rng := rand.New(rand.NewPCG(seed, 2))
	cfg := sim.Config{Seed: seed, Nodes: []int{2, 3, 3, 3, 4, 6}[rng.IntN(6)], IPv6: rng.IntN(2) == 0, Loss: []float64{0, 0, 0.01}[rng.IntN(3)]}
	if seed%5 == 0 {
		cfg.DrainTimeout = election.DefaultDrainTimeout
	}
	h := &history{rng: rng, busy: map[model.NodeName]bool{}, lossy: cfg.Loss > 0}
	h.world = newWorld(cfg, func(format string, args ...any) { wrong = cmp.Or(wrong, fmt.Sprintf(format, args...)) })
	h.start()
	for range 1 + rng.IntN(3) {
		h.disturb()
		h.Run(h.upTo(1500 * ms))
	}
	h.Run(max(0, h.until-h.Now()) + aftermath + 2500*ms)
	if h.Spreading() {
		h.Run(election.DefaultSpreadDelay)
	}
	h.atRest()
	if *fingerprintFile != "" {
		recordFingerprint(fmt.Sprint("history ", seed), h.Cluster)
	}
	for i, m := range h.Moves {
		if h.failed(m.From, m) {
			continue
		}
		excuse := h.excuse(m, h.Moves[:i])
		if met = cmp.Or(met, excuse); excuse == "" {
			h.fail("%v left the healthy node %s for %s at %v", m.VIP, m.From, m.To, m.At)
		}
	}
	return wrong, met
}

// TestFoundHistories runs histories that have found faults.
func TestFoundHistories(t *testing.T) {
	t.Parallel()
	for _, seed := range []uint64{
		20096536, 20125929, // a node that had stood still kept a newer claim to itself, and then took the address from its new owner
		50432963, // a node did not know that it had announced the address when the former owner came back
		60055634, // nor when its kube-proxy hung just then
		80029518, // it took an address back after its port was out, but not for long enough to find that out
		81024858, // a new owner yielded to a node that was back, because it had been away itself before it took over
		40169403, // it believed the old table of a node that had been cut off
	} {
		if wrong, met := play(seed); wrong != "" || met != "" {
			t.Errorf("seed %d: %s%s", seed, wrong, met)
		}
	}
}

// TestHistories checks in random histories that no address leaves a healthy owner, and that the cluster comes to rest. Few
// histories may meet a limit: an excuse must not hide a new fault.
func TestHistories(t *testing.T) {
	t.Parallel()
	begin := *first
	if begin == 0 {
		begin = rand.Uint64() >> 1
	}
	var next, failed atomic.Uint64
	var mu sync.Mutex // guards limits
	limits := map[limit][]uint64{}
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < *seeds && failed.Load() < 20; i = next.Add(1) - 1 {
				if wrong, met := play(begin + i); wrong != "" {
					failed.Add(1)
					t.Errorf("%s\nagain with: go test ./internal/testing/sim -run TestHistories -story -seeds 1 -first-seed %d", wrong, begin+i)
				} else if met != "" {
					mu.Lock()
					limits[met] = append(limits[met], begin+i)
					mu.Unlock()
				}
			}
		})
	}
	workers.Wait()
	t.Logf("%d histories from seed %d", min(next.Load(), *seeds), begin)
	var excused uint64
	for _, met := range slices.Sorted(maps.Keys(limits)) {
		excused += uint64(len(limits[met]))
		t.Logf("in %d of them, such as %d, %s", len(limits[met]), slices.Min(limits[met]), met)
	}
	if most := 5 + *seeds/500; excused > most {
		t.Errorf("%d histories have met a limit, want %d at most", excused, most)
	}
}

// SPDX-License-Identifier: Apache-2.0

package bfd

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// world is a few nodes, each with a session to each other, on lines that delay, lose and reorder packets.
type world struct {
	t     *testing.T
	rng   *rand.Rand
	now   time.Duration
	nodes []*node
	wire  []message // sorted by time

	maxDelay time.Duration
	inOrder  bool // packets do not overtake each other
	arrives  map[direction]time.Duration
	loss     float64
	// maxLost bounds the packets lost in a row in one direction; -1: no bound.
	maxLost int
	cut     map[direction]bool
	lost    map[direction]int
	// halfUpSince[direction] is since when only the first of the two is Up.
	halfUpSince map[direction]time.Duration
	limit       time.Duration // longest time that may last
	received    map[direction]time.Duration
	failures    []string // that were reported, with their time
	ever        map[direction]bool
}

type direction struct{ from, to int }

type message struct {
	at time.Duration
	direction
	packet Packet
}

type node struct {
	index   int
	m       *Machine
	alarm   time.Duration // when Tick is called next
	stopped time.Duration // until when the process does not run
	waiting []message     // in the socket meanwhile
	want    []Settings    // by peer
	down    bool          // the process is not there
	last    map[int]sent  // by peer: for the rules of the wire
}

type sent struct {
	at     time.Duration
	packet Packet
}

func address(i int) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}) }

// never is later than everything that happens.
const never = time.Duration(1<<63 - 1)

func (w *world) clock() time.Time { return time.Unix(1_000_000, 0).Add(w.now) }

func newWorld(t *testing.T, seed uint64, nodes int) *world {
	t.Helper()
	w := &world{
		t: t, rng: rand.New(rand.NewPCG(seed, 5880)), maxLost: -1, cut: map[direction]bool{}, lost: map[direction]int{},
		arrives:     map[direction]time.Duration{},
		halfUpSince: map[direction]time.Duration{}, received: map[direction]time.Duration{}, ever: map[direction]bool{},
	}
	for i := range nodes {
		n := &node{index: i, want: make([]Settings, nodes), last: map[int]sent{}}
		for j := range n.want {
			n.want[j] = w.settings()
		}
		w.nodes = append(w.nodes, n)
		w.start(n)
	}
	return w
}

func (w *world) settings() Settings {
	some := func() time.Duration { return time.Duration(50+50*w.rng.IntN(6)) * time.Millisecond }
	return Settings{
		BFDProfile: model.BFDProfile{
			TransmitInterval: some(),
			ReceiveInterval:  some(),
			DetectMultiplier: uint8(3 + w.rng.IntN(3)),
		},
	}
}

func (w *world) start(n *node) {
	n.m = New(w.rng.Uint64)
	n.down = false
	n.waiting = nil
	clear(n.last)
	w.set(n)
}

func (w *world) set(n *node) {
	var list []Session
	for j, s := range n.want {
		if j != n.index {
			list = append(list, Session{Key{Peer: address(j)}, s})
		}
	}
	n.m.Set(w.clock(), list)
	w.collect(n)
}

func (w *world) chance(p float64) bool { return w.rng.Float64() < p }

// collect puts the packets of a node on the wire.
func (w *world) collect(n *node) {
	b := n.m.Ready()
	for _, o := range b.Send {
		to := int(o.Key.Peer.As4()[3])
		w.checkSent(n, to, o.Packet)
		v := direction{n.index, to}
		mayLose := w.maxLost < 0 || w.lost[v] < w.maxLost
		if w.cut[v] || (w.chance(w.loss) && mayLose) {
			w.lost[v]++
			continue
		}
		w.lost[v] = 0
		msg := message{w.now + time.Duration(w.rng.Int64N(int64(w.maxDelay)+1)), v, o.Packet}
		if w.inOrder {
			msg.at = max(msg.at, w.arrives[v])
			w.arrives[v] = msg.at
		}
		i, _ := slices.BinarySearchFunc(w.wire, msg, func(a, b message) int {
			return cmp.Or(cmp.Compare(a.at, b.at), -1) // behind those of the same time
		})
		w.wire = slices.Insert(w.wire, i, msg)
	}
	for _, e := range b.Events {
		v := direction{n.index, int(e.Key.Peer.As4()[3])}
		if e.Kind == CameUp {
			w.ever[v] = true
		} else {
			w.failures = append(w.failures, fmt.Sprintf("%v: %v to %v: %v", w.now, v.from, v.to, e))
		}
	}
	n.alarm = never
	if next := n.m.Next(); !next.IsZero() {
		n.alarm = w.now + max(0, next.Sub(w.clock()))
	}
	w.checkInvariants()
}

// checkSent checks the rules for transmitted packets.
func (w *world) checkSent(n *node, to int, p Packet) {
	last, again := n.last[to]
	n.last[to] = sent{w.now, p}
	gap := w.now - last.at
	periodicDown := func(p Packet) bool { return p.State == Down && !p.Final }
	downTwice := again && periodicDown(p) && periodicDown(last.packet)
	switch {
	case p.Poll && p.Final:
		w.t.Fatalf("%v: both bits: %+v", w.now, p)
	case p.State != Up && p.DesiredMinTx < 1_000_000:
		w.t.Fatalf("%v: fast while not Up: %+v", w.now, p)
	case downTwice && gap < 750*time.Millisecond:
		w.t.Fatalf("%v: %d says Down twice within %v", w.now, n.index, gap)
	}
}

// run lets time pass, and calls onEvent at random intervals.
func (w *world) run(d, every time.Duration, onEvent func()) {
	end := w.now + d
	event := w.now + every
	for {
		next := min(end, event)
		if len(w.wire) > 0 {
			next = min(next, w.wire[0].at)
		}
		for _, n := range w.nodes {
			next = min(next, w.wakes(n))
		}
		w.now = max(next, w.now)
		if w.now == end {
			return
		}
		if w.now == event {
			onEvent()
			event += time.Duration(w.rng.Int64N(int64(2 * every)))
		}
		for len(w.wire) > 0 && w.wire[0].at <= w.now {
			msg := w.wire[0]
			w.wire = w.wire[1:]
			w.deliver(msg)
		}
		for _, n := range w.nodes {
			if w.wakes(n) <= w.now {
				w.wake(n)
			}
		}
	}
}

func (w *world) wakes(n *node) time.Duration {
	if n.down {
		return never
	}
	if len(n.waiting) > 0 {
		return n.stopped
	}
	return max(n.stopped, n.alarm)
}

// wake does what a driver does: first read what came, then look at the time.
func (w *world) wake(n *node) {
	for _, msg := range n.waiting {
		w.step(n, msg)
	}
	n.waiting = nil
	n.m.Tick(w.clock())
	w.collect(n)
}

func (w *world) deliver(msg message) {
	n := w.nodes[msg.to]
	switch {
	case n.down:
	case n.stopped > w.now:
		if len(n.waiting) < 8 { // then the socket is full
			n.waiting = append(n.waiting, msg)
		}
	default:
		w.step(n, msg)
	}
}

func (w *world) step(n *node, msg message) {
	b := msg.packet.Append(nil)
	p, err := Parse(b)
	if err != nil {
		w.t.Fatalf("%v: %+v: %v", w.now, msg.packet, err)
	}
	w.received[direction{msg.to, msg.from}] = w.now
	n.m.Step(w.clock(), &Arrival{Source: address(msg.from), Destination: address(msg.to), TTL: 255, Packet: p})
	w.collect(n)
}

func (w *world) isUp(v direction) bool {
	n := w.nodes[v.from]
	if n.down {
		return false
	}
	return slices.ContainsFunc(
		n.m.sessions,
		func(s *session) bool { return s.key.Peer == address(v.to) && s.state == Up },
	)
}

func (w *world) eachDirection(do func(v direction)) {
	for i := range w.nodes {
		for j := range w.nodes {
			if i != j {
				do(direction{i, j})
			}
		}
	}
}

// checkInvariants checks what must hold at any time.
func (w *world) checkInvariants() {
	w.eachDirection(func(v direction) {
		n := w.nodes[v.from]
		if n.stopped > w.now {
			delete(w.halfUpSince, v)
			return
		}
		up := w.isUp(v)
		if !up || w.isUp(direction{v.to, v.from}) {
			delete(w.halfUpSince, v)
		} else if since, known := w.halfUpSince[v]; !known {
			w.halfUpSince[v] = w.now
		} else if w.limit > 0 && w.now-since > w.limit {
			w.t.Fatalf("%v: only %d of %v is Up since %v", w.now, v.from, v, since)
		}
		if silence := w.now - max(w.received[v], n.stopped); up && w.limit > 0 && silence > w.limit {
			w.t.Fatalf("%v: %d is Up with %d, which it has received nothing from for %v", w.now, v.from, v.to, silence)
		}
	})
}

func (w *world) allUp(by string) {
	w.t.Helper()
	w.eachDirection(func(v direction) {
		if !w.isUp(v) {
			w.t.Fatalf("%v: %d is not Up with %d %s\n%s", w.now, v.from, v.to, by, strings.Join(w.failures, "\n"))
		}
	})
}

// seeds gives each run of the simulation another world; the number is in the name of a failing test.
func seeds(t *testing.T, n uint64, run func(t *testing.T, seed uint64)) {
	t.Helper()
	if testing.Short() {
		n /= 40
	}
	for seed := range n {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			run(t, seed)
		})
	}
}

// TestSimTolerableLoss checks that no session goes down while fewer consecutive packets are lost than the detect
// multiplier tolerates. It uses two kinds of runs, because BFD cannot tolerate all faults at once: packets have no
// sequence numbers, so a reordered one reverts a change until the next packet, which must not be lost as well.
func TestSimTolerableLoss(t *testing.T) {
	t.Parallel()
	seeds(t, 120, func(t *testing.T, seed uint64) {
		w := newWorld(t, seed, 2+int(seed%2))
		overtaking := seed/2%2 == 1
		w.maxDelay = 20 * time.Millisecond // less than half of the shortest interval
		w.inOrder = !overtaking
		w.loss = 0.3
		w.maxLost = 1 // of 3 and more
		// Each of up to three packets of the handshake may be lost, and then comes a second later.
		w.run(8*time.Second, time.Second, func() {})
		w.allUp("after 8 s")
		w.failures = nil // packets that overtake each other may spoil a handshake
		w.run(2*time.Minute, 300*time.Millisecond, func() {
			n := w.nodes[w.rng.IntN(len(w.nodes))]
			switch {
			case !overtaking && w.chance(0.5):
				j := w.rng.IntN(len(w.nodes))
				multiplier := n.want[j].DetectMultiplier // fewer would count for packets that were lost before
				n.want[j] = w.settings()
				n.want[j].DetectMultiplier = max(multiplier, n.want[j].DetectMultiplier)
				w.set(n)
			default:
				n.stopped = w.now + 20*time.Millisecond
			}
		})
		w.allUp("at the end")
		if len(w.failures) > 0 {
			t.Errorf("flapped %d times, first %v", len(w.failures), w.failures[0])
		}
	})
}

// TestSimArbitraryFaults: with every kind of fault, no side believes for longer than the detection time that it is Up
// when the other is not, and when the faults end, all come up.
func TestSimArbitraryFaults(t *testing.T) {
	t.Parallel()
	// Multipliers are up to 5, of intervals that are 1 s when one side is not Up, and all that again after a stop.
	const detection = 10 * time.Second
	seeds(t, 120, func(t *testing.T, seed uint64) {
		w := newWorld(t, seed, 2+int(seed%3))
		w.maxDelay = time.Duration(1+w.rng.IntN(100)) * time.Millisecond
		w.limit = detection
		for range 3 {
			w.loss = w.rng.Float64() * 0.6
			w.run(time.Minute, 500*time.Millisecond, w.fault)
			w.endFaults()
			// At worst one side has to notice first that the other has gone, and then waits for a slow packet.
			quiet := detection + 2*time.Second
			w.run(quiet, time.Second, func() {})
			w.allUp("after the faults")
			w.failures = nil
			if w.maxDelay < 25*time.Millisecond {
				w.run(20*time.Second, time.Second, func() {})
				if len(w.failures) > 0 {
					t.Fatalf("flapped %d times without faults, first %v", len(w.failures), w.failures[0])
				}
			}
		}
		w.eachDirection(func(v direction) {
			if !w.ever[v] {
				t.Errorf("%v never came up", v)
			}
		})
	})
}

// endFaults repairs all paths, starts all nodes, and makes all sessions active.
func (w *world) endFaults() {
	clear(w.cut)
	w.loss = 0
	for _, n := range w.nodes {
		if n.down {
			w.start(n)
		}
		for j := range n.want {
			n.want[j].AdminDown = false
			n.want[j].Passive = false
		}
		w.set(n)
	}
}

func (w *world) fault() {
	n := w.nodes[w.rng.IntN(len(w.nodes))]
	j := w.rng.IntN(len(w.nodes))
	switch w.rng.IntN(8) {
	case 0:
		w.cut[direction{n.index, j}] = true
	case 1:
		w.cut[direction{n.index, j}] = true
		w.cut[direction{j, n.index}] = true
	case 2:
		clear(w.cut)
	case 3: // without goodbye
		w.start(n)
	case 4:
		n.down = !n.down
		if !n.down {
			w.start(n)
		}
	case 5:
		n.stopped = w.now + time.Duration(w.rng.IntN(3000))*time.Millisecond
	case 6:
		n.want[j] = w.settings()
		n.want[j].AdminDown = w.chance(0.2)
		n.want[j].Passive = w.chance(0.2)
		if !n.down {
			w.set(n)
		}
	case 7:
		w.loss = w.rng.Float64() * 0.6
	}
}

// SPDX-License-Identifier: Apache-2.0

package bfd

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/model"
)

// TestStates covers the state table of RFC 5880, section 6.8.6, for every local and remote state.
func TestStates(t *testing.T) {
	t.Parallel()
	// reach brings side 1 to a state.
	reach := map[State]func(p *pair){
		AdminDown: func(p *pair) { p.change(1, func(s *Settings) { s.AdminDown = true }) },
		Down:      func(*pair) {},
		Init:      func(p *pair) { p.inject(Down, nil) },
		Up:        func(p *pair) { p.inject(Init, nil) },
	}
	for _, tt := range []struct {
		local, remote, want State
		diagnostic          Diagnostic
		event               Kind
	}{
		{AdminDown, AdminDown, AdminDown, AdministrativelyDown, 0},
		{AdminDown, Down, AdminDown, AdministrativelyDown, 0},
		{AdminDown, Init, AdminDown, AdministrativelyDown, 0},
		{AdminDown, Up, AdminDown, AdministrativelyDown, 0},
		{Down, AdminDown, Down, NoDiagnostic, 0},
		{Down, Down, Init, NoDiagnostic, 0},
		{Down, Init, Up, NoDiagnostic, CameUp},
		{Down, Up, Down, NoDiagnostic, 0},
		{Init, AdminDown, Down, NeighborDown, 0},
		{Init, Down, Init, NoDiagnostic, 0},
		{Init, Init, Up, NoDiagnostic, CameUp},
		{Init, Up, Up, NoDiagnostic, CameUp},
		{Up, AdminDown, Down, NeighborDown, Released},
		{Up, Down, Down, NeighborDown, Failed},
		{Up, Init, Up, NoDiagnostic, 0},
		{Up, Up, Up, NoDiagnostic, 0},
	} {
		t.Run(fmt.Sprintf("%v receives %v", tt.local, tt.remote), func(t *testing.T) {
			t.Parallel()
			p := newPair(t, Settings{BFDProfile: model.BFDProfile{Passive: true}}, Settings{})
			p.cut = [2]bool{true, true}
			reach[tt.local](p)
			if s := p.status(1); s.State != tt.local {
				t.Fatalf("is %v before", s.State)
			}
			p.take()
			p.inject(tt.remote, nil)
			b := p.take()
			s := p.status(1)
			if s.State != tt.want || s.Diagnostic != tt.diagnostic || s.Remote != tt.remote {
				t.Errorf("is %v, %v, remote %v; want %v, %v", s.State, s.Diagnostic, s.Remote, tt.want, tt.diagnostic)
			}
			var want []Event
			if tt.event != 0 {
				want = []Event{{Key: p.key[1], Kind: tt.event, Diagnostic: tt.diagnostic}}
			}
			sameAddr := cmp.Comparer(func(a, b netip.Addr) bool { return a == b })
			if diff := cmp.Diff(want, b.Events, sameAddr); diff != "" {
				t.Errorf("events (-want +got):\n%s", diff)
			}
			checkChangeIsSent(t, b.Send, tt.local, tt.want)
		})
	}
}

// checkChangeIsSent checks that a packet is sent immediately if the state has changed, and only then (section 6.8.7).
func checkChangeIsSent(t *testing.T, sent []Outgoing, before, after State) {
	t.Helper()
	if changed := after != before; changed != (len(sent) == 1) {
		t.Errorf("packets: %+v", sent)
	}
	if len(sent) == 1 && sent[0].Packet.State != after {
		t.Errorf("packet: %+v", sent[0].Packet)
	}
}

// TestDiscardedPackets has the checks of section 6.8.6, RFC 5881 and RFC 5883 that need a session.
func TestDiscardedPackets(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name     string
		multihop bool
		change   func(p *pair, in *Arrival)
		unknown  bool   // to nobody
		drop     string // to the session
	}{
		{name: "right", change: func(*pair, *Arrival) {}},
		{name: "without discriminator, Down", change: func(_ *pair, in *Arrival) {
			in.Packet.YourDiscriminator = 0
			in.Packet.State = Down
		}},
		{
			name: "wrong discriminator", unknown: true,
			change: func(_ *pair, in *Arrival) { in.Packet.YourDiscriminator++ },
		},
		{name: "from elsewhere with the right discriminator", unknown: true, change: func(_ *pair, in *Arrival) {
			in.Source = in.Source.Next()
		}},
		{name: "from elsewhere without discriminator", unknown: true, change: func(_ *pair, in *Arrival) {
			in.Source = in.Source.Next().Next()
			in.Packet.YourDiscriminator = 0
			in.Packet.State = Down
		}},
		{name: "TTL of a hop", change: func(_ *pair, in *Arrival) { in.TTL = 254 },
			drop: "packet with TTL 254, expected 255: is the router directly connected?"},
		{name: "on the multihop port", unknown: true, change: func(_ *pair, in *Arrival) { in.Multihop = true }},
		{name: "by another device", unknown: true, change: func(_ *pair, in *Arrival) { in.Device = "vrf-red" }},
		{name: "multihop, one hop", multihop: true, change: func(*pair, *Arrival) {}},
		{name: "multihop, none", multihop: true, change: func(_ *pair, in *Arrival) { in.TTL = 255 }},
		{name: "multihop, two hops", multihop: true, change: func(_ *pair, in *Arrival) { in.TTL = 253 },
			drop: "packet with TTL 253, at least 254 (minimumTtl) is required"},
		{name: "multihop, two hops allowed", multihop: true, change: func(p *pair, in *Arrival) {
			p.change(1, func(s *Settings) { s.MinimumTTL = 253 })
			in.TTL = 253
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			p := newPairOf(t, tt.multihop, Settings{}, Settings{})
			p.up()
			in := p.arrival(0, p.last[0])
			in.Packet.Poll = false
			tt.change(p, &in)
			before := p.status(1)
			p.m[1].Step(p.now, &in)
			s := p.status(1)
			if s.Problem != tt.drop {
				t.Errorf("dropped: %q, want %q", s.Problem, tt.drop)
			}
			if taken := s.Received - before.Received; (taken == 1) == (tt.unknown || tt.drop != "") {
				t.Errorf("%d packets taken", taken)
			}
			good := p.arrival(0, p.last[0])
			p.m[1].Step(p.now, &good)
			if p.status(1).Problem != "" {
				t.Errorf("after a good packet: %q", p.status(1).Problem)
			}
		})
	}
}

func TestPassive(t *testing.T) {
	t.Parallel()
	p := newPair(
		t,
		Settings{BFDProfile: model.BFDProfile{Passive: true}},
		Settings{BFDProfile: model.BFDProfile{Passive: true}},
	)
	p.run(10 * time.Second)
	if n := len(p.log[0]) + len(p.log[1]); n != 0 {
		t.Errorf("two passive systems sent %d packets", n)
	}
	p.change(1, func(s *Settings) { s.Passive = false })
	p.up()
	p.cut[1] = true
	p.run(10 * time.Second)
	before := len(p.log[0])
	p.run(10 * time.Second)
	if after := len(p.log[0]); after != before {
		t.Errorf("a passive system goes on, %d packets, after its peer is gone", after-before)
	}
}

// TestAdminDown: section 6.8.16, and RFC 5882 section 4.2.
func TestAdminDown(t *testing.T) {
	t.Parallel()
	p := newPair(t, fast(), fast())
	p.up()
	p.change(0, func(s *Settings) { s.AdminDown = true })
	for i, want := range []struct {
		state State
		event string
	}{{AdminDown, "BFD session is administratively down on this node"}, {Down, "BFD session is administratively down on the router"}} {
		if s := p.status(i); s.State != want.state {
			t.Errorf("side %d is %v", i, s.State)
		}
		if e := p.events[i]; len(e) != 1 || e[0].Kind != Released || e[0].String() != want.event {
			t.Errorf("events of side %d: %v", i, e)
		}
	}
	p.run(10 * time.Second) // no further event, neither when nothing comes any more
	p.cut = [2]bool{true, true}
	p.run(10 * time.Second)
	if len(p.events[0])+len(p.events[1]) != 2 {
		t.Errorf("events %v, %v", p.events[0], p.events[1])
	}
	p.cut = [2]bool{}
	p.change(0, func(s *Settings) { s.AdminDown = false })
	p.up()
}

// TestRemovedSession: a session that is no longer desired sends AdminDown, and leaves nothing.
func TestRemovedSession(t *testing.T) {
	t.Parallel()
	p := newPair(t, fast(), fast())
	p.up()
	p.m[0].Set(p.now, nil)
	p.flush()
	if e := p.events[1]; len(e) != 1 || e[0].Kind != Released {
		t.Errorf("events of the peer: %v", e)
	}
	if e := p.events[0]; len(e) != 1 || e[0].Kind != Released {
		t.Errorf("events of a session that is gone: %v", e)
	}
	m := p.m[0]
	if n := len(m.sessions); n != 0 || !m.Next().IsZero() {
		t.Errorf("%d sessions are left", n)
	}
	p.run(5 * time.Second)
	if s := p.status(1); s.State != Down {
		t.Errorf("the peer is %v", s.State)
	}
	p.set(0)
	p.up()
}

func TestSetIdempotent(t *testing.T) {
	t.Parallel()
	p := newPair(t, fast(), fast())
	p.up()
	want := p.status(0)
	next := p.m[0].Next()
	p.set(0)
	if b := p.m[0].Ready(); len(b.Send)+len(b.Events) != 0 {
		t.Errorf("%+v", b)
	}
	if diff := cmp.Diff(want, p.status(0), cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); diff != "" {
		t.Errorf("status (-before +after):\n%s", diff)
	}
	if got := p.m[0].Next(); !got.Equal(next) {
		t.Errorf("next is %v, was %v", got, next)
	}
}

// TestMultipleSessionsPerPeer covers sessions with different local addresses, and one with none.
func TestMultipleSessionsPerPeer(t *testing.T) {
	t.Parallel()
	router := netip.MustParseAddr("192.0.2.9")
	addr := func(i byte) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, i}) }
	for _, device := range []string{"", "vrf-red"} {
		m := New(numbers(1))
		var desired []Session
		for _, source := range []netip.Addr{{}, addr(1), addr(2)} {
			desired = append(desired, Session{Key{Peer: router, Source: source, Device: device}, fast()})
		}
		m.Set(time.Unix(1, 0), desired)
		for i, to := range []byte{1, 2, 3, 3} {
			m.Step(time.Unix(1, 0), &Arrival{
				Source: router, Destination: addr(to), Device: device, TTL: 255,
				Packet: Packet{
					State:           Down,
					Multiplier:      3,
					MyDiscriminator: uint32(i + 1),
					DesiredMinTx:    1e6,
					RequiredMinRx:   1e6,
				},
			})
		}
		list := m.State()
		for i, want := range []uint64{2, 1, 1} {
			if list[i].Received != want || list[i].State != Init {
				t.Errorf("%v: %d packets, want %d", list[i].Key, list[i].Received, want)
			}
		}
	}
}

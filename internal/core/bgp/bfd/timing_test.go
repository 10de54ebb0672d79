// SPDX-License-Identifier: Apache-2.0

package bfd

import (
	"fmt"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

const ms = time.Millisecond

func fast() Settings {
	return Settings{
		BFDProfile: model.BFDProfile{TransmitInterval: 50 * ms, ReceiveInterval: 60 * ms, DetectMultiplier: 4},
	}
}

// TestIntervals: what both sides agree on (section 6.8.2 to 6.8.4).
func TestIntervals(t *testing.T) {
	t.Parallel()
	a := Settings{
		BFDProfile: model.BFDProfile{TransmitInterval: 20 * ms, ReceiveInterval: 500 * ms, DetectMultiplier: 3},
	}
	b := Settings{
		BFDProfile: model.BFDProfile{TransmitInterval: 100 * ms, ReceiveInterval: 50 * ms, DetectMultiplier: 5},
	}
	p := newPair(t, a, b)
	p.cut[0] = true
	p.run(time.Millisecond)
	if s := p.status(0); s.TransmitInterval != time.Second || p.last[0].DesiredMinTx != 1_000_000 {
		t.Errorf("before it is up, packets go every %v, %d us are offered; want 1 s",
			s.TransmitInterval, p.last[0].DesiredMinTx)
	}
	p.cut[0] = false
	p.up()
	for i, want := range []struct{ tx, detection time.Duration }{
		{50 * ms, 5 * 500 * ms}, // the peer wants no more than every 50 ms; it sends every 500 ms
		{500 * ms, 3 * 50 * ms},
	} {
		if s := p.status(i); s.TransmitInterval != want.tx || s.DetectionTime != want.detection {
			t.Errorf("side %d: %v, %v; want %+v", i, s.TransmitInterval, s.DetectionTime, want)
		}
	}
}

// TestJitter: section 6.8.7.
func TestJitter(t *testing.T) {
	t.Parallel()
	for multiplier, most := range map[uint8]time.Duration{1: 90 * ms, 2: 100 * ms, 3: 100 * ms} {
		t.Run(fmt.Sprint("multiplier ", multiplier), func(t *testing.T) {
			t.Parallel()
			p := newPair(
				t,
				Settings{
					BFDProfile: model.BFDProfile{
						TransmitInterval: 100 * ms,
						DetectMultiplier: multiplier,
						ReceiveInterval:  10 * ms,
					},
				},
				Settings{BFDProfile: model.BFDProfile{ReceiveInterval: 10 * ms}},
			)
			p.up()
			p.run(200 * time.Second)
			shortest := time.Hour
			longest := time.Duration(0)
			for i := range len(p.log[0]) - 1 {
				gap := p.log[0][i+1].at.Sub(p.log[0][i].at)
				shortest = min(shortest, gap)
				longest = max(longest, gap)
			}
			if shortest < 75*ms || longest > most {
				t.Errorf("gaps are %v to %v, want %v to %v", shortest, longest, 75*ms, most)
			}
			if shortest > 76*ms || longest < most-ms {
				t.Errorf("gaps are only %v to %v, want %v to %v", shortest, longest, 75*ms, most)
			}
		})
	}
}

// TestSlowWhileNotUp: section 6.8.3.
func TestSlowWhileNotUp(t *testing.T) {
	t.Parallel()
	p := newPair(t, fast(), fast())
	p.cut = [2]bool{true, true}
	p.run(60 * time.Second)
	for i := range p.log[0] {
		if p.log[0][i].DesiredMinTx < 1_000_000 || p.log[0][i].YourDiscriminator != 0 {
			t.Fatalf("packet %+v", p.log[0][i])
		}
		if i > 0 && p.log[0][i].at.Sub(p.log[0][i-1].at) < 750*ms {
			t.Fatalf("packets at %v and %v", p.log[0][i-1].at, p.log[0][i].at)
		}
	}
	if n := len(p.log[0]); n < 60 {
		t.Errorf("%d packets in 60 s", n)
	}
}

// TestDetection: section 6.8.4, and section 6.8.1 about what is forgotten.
func TestDetection(t *testing.T) {
	t.Parallel()
	p := newPair(t, fast(), fast())
	p.up()
	received := p.log[0]
	p.run(500 * ms)
	received = append(received, p.log[0]...)
	p.cut[0] = true
	last := received[len(received)-1].at
	p.run(last.Add(239 * ms).Sub(p.now)) // 4 x 60 ms after the last packet, less 1 ms
	if s := p.status(1); s.State != Up {
		t.Fatalf("down too early: %+v", s)
	}
	p.run(2 * ms)
	s := p.status(1)
	if s.State != Down || s.Diagnostic != DetectionExpired {
		t.Errorf("status %+v", s)
	}
	if e := p.events[1]; len(e) != 1 || e[0].Kind != Failed ||
		e[0].String() != "no BFD packets received from the router within the detection time" {
		t.Errorf("events %+v", p.events[1])
	}
	// Side 0 is told immediately, without a discriminator that may be wrong by now.
	if got := p.last[1]; got.State != Down || got.Diagnostic != DetectionExpired || got.YourDiscriminator != 0 {
		t.Errorf("packet %+v", got)
	}
	if s := p.status(0); s.State != Init && s.State != Down {
		t.Errorf("side 0 is %v", s.State)
	}
	if len(p.events[0]) != 1 || p.events[0][0].String() != "router receives no BFD packets from this node" {
		t.Errorf("events of side 0: %v", p.events[0])
	}
	p.cut[0] = false
	p.up()
}

// TestPoll: section 6.5 and 6.8.3. Intervals change without a break.
func TestPoll(t *testing.T) {
	t.Parallel()
	p := newPair(t, fast(), fast())
	p.up()
	p.cut[1] = true // so that no answer comes
	p.change(0, func(s *Settings) {
		s.TransmitInterval = 200 * ms
		s.ReceiveInterval = 20 * ms
	})
	if got := p.last[0]; !got.Poll || got.DesiredMinTx != 200_000 || got.RequiredMinRx != 20_000 {
		t.Fatalf("no immediate Poll: %+v", got)
	}
	if s := p.status(0); s.TransmitInterval != 60*ms || s.DetectionTime != 4*60*ms {
		t.Errorf("the old intervals hold until the answer, not %v, %v", s.TransmitInterval, s.DetectionTime)
	}
	p.run(100 * ms)
	if got := p.last[0]; !got.Poll {
		t.Errorf("the Poll was not repeated: %+v", got)
	}
	// A second change waits for the answer to the first.
	p.change(0, func(s *Settings) { s.TransmitInterval = 150 * ms })
	if got := p.last[0]; got.DesiredMinTx != 200_000 {
		t.Errorf("two Poll Sequences at a time: %+v", got)
	}
	p.cut[1] = false
	p.log = [2][]sentPacket{}
	p.run(300 * ms)
	s := p.status(0)
	stayedUp := s.State == Up && s.Downs == 0
	if s.TransmitInterval != 150*ms || s.DetectionTime != 4*50*ms || !stayedUp {
		t.Errorf("after the answers: %+v", s)
	}
	polls, finals := countPolls(t, p)
	if polls == 0 || polls != finals {
		t.Errorf("%d Polls, %d Finals", polls, finals)
	}
	if got := p.last[0]; got.Poll || got.DesiredMinTx != 150_000 {
		t.Errorf("packet afterwards: %+v", got)
	}
}

// countPolls counts the Poll bits of side 0 and the Final bits of side 1. It fails the test if a packet has both.
func countPolls(t *testing.T, p *pair) (polls, finals int) {
	t.Helper()
	for i := range p.log {
		for _, o := range p.log[i] {
			if o.Poll && o.Final {
				t.Errorf("both bits: %+v", o)
			}
			if o.Poll && i == 0 {
				polls++
			}
			if o.Final && i == 1 {
				finals++
			}
		}
	}
	return polls, finals
}

// TestUnsolicitedFinal checks that a Final without a Poll is ignored.
func TestUnsolicitedFinal(t *testing.T) {
	t.Parallel()
	p := newPair(t, fast(), fast())
	p.up()
	p.cut = [2]bool{true, true}
	before := p.status(1)
	p.inject(Up, func(p *Packet) {
		p.Final = true
		p.DesiredMinTx = 50_000
		p.RequiredMinRx = 60_000
		p.Multiplier = 4
	})
	b := p.take()
	s := p.status(1)
	if len(b.Send)+len(b.Events) != 0 || s.TransmitInterval != before.TransmitInterval || s.State != Up {
		t.Errorf("%+v, %+v", b, s)
	}
}

// TestPollAnswered: the answer goes out immediately, whatever the state, and does not count as one of the regular
// packets.
func TestPollAnswered(t *testing.T) {
	t.Parallel()
	p := newPair(t, Settings{BFDProfile: model.BFDProfile{Passive: true}}, Settings{})
	p.cut = [2]bool{true, true}
	p.take()
	for _, state := range []State{Up, Down, Init, Init} { // Down, Init, Up, Up after each
		next := p.m[1].Next()
		p.inject(state, func(p *Packet) { p.Poll = true })
		b := p.take()
		if len(b.Send) != 1 || !b.Send[0].Packet.Final || b.Send[0].Packet.Poll {
			t.Errorf("answer to %v: %+v", state, b.Send)
		}
		if got := b.Send[0].Packet; got.State != p.status(1).State {
			t.Errorf("answer %+v, is %v", got, p.status(1).State)
		}
		if state == Up && !p.m[1].Next().Equal(next) {
			t.Errorf("the next regular packet moved from %v to %v", next, p.m[1].Next())
		}
	}
}

// TestIntervalAppliesOnUp checks that when a session comes up, the new interval applies from the first packet that
// advertises it.
func TestIntervalAppliesOnUp(t *testing.T) {
	t.Parallel()
	p := newPair(t, Settings{BFDProfile: model.BFDProfile{Passive: true}}, fast())
	p.cut = [2]bool{true, true}
	p.take()
	p.inject(Init, func(p *Packet) {
		p.Poll = true
		p.RequiredMinRx = 10_000
	})
	b := p.take()
	if len(b.Send) != 1 || b.Send[0].Packet.DesiredMinTx != 50_000 {
		t.Fatalf("sent %+v", b.Send)
	}
	if wait := p.m[1].Next().Sub(p.now); wait > 50*ms {
		t.Errorf("the next one follows after %v", wait)
	}
	p.now = p.m[1].Next()
	p.m[1].Tick(p.now)
	if b := p.take(); len(b.Send) != 1 || !b.Send[0].Packet.Poll {
		t.Errorf("no Poll: %+v", b.Send)
	}
}

// TestPeerDisablesPeriodicPackets: section 6.8.7, remote RequiredMinRx 0, and section 6.6, demand mode of the peer.
func TestPeerDisablesPeriodicPackets(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*Packet){
		"RequiredMinRx 0": func(p *Packet) { p.RequiredMinRx = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPair(
				t,
				Settings{BFDProfile: model.BFDProfile{Passive: true}},
				Settings{BFDProfile: model.BFDProfile{TransmitInterval: time.Second}},
			)
			p.cut = [2]bool{true, true}
			p.inject(Init, change)
			p.take()
			for range 20 {
				p.inject(Up, change)
				p.now = p.now.Add(250 * ms)
				p.m[1].Tick(p.now)
			}
			if b := p.take(); len(b.Send) != 0 {
				t.Errorf("%d packets", len(b.Send))
			}
			p.inject(Up, nil)
			p.m[1].Tick(p.now.Add(time.Second))
			if b := p.take(); len(b.Send) != 1 {
				t.Errorf("%d packets after the peer re-enabled them", len(b.Send))
			}
		})
	}
}

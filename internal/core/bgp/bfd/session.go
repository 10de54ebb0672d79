// SPDX-License-Identifier: Apache-2.0

package bfd

import (
	"fmt"
	"net/netip"
	"time"
)

// slowest pace of a session that is not Up: it must not send more often (RFC 5880 section 6.8.3).
const slow = time.Second

// pace is a pair of intervals: bfd.DesiredMinTxInterval and bfd.RequiredMinRxInterval.
type pace struct{ tx, rx time.Duration }

// session holds the variables of RFC 5880 section 6.8.1.
type session struct {
	key  Key
	want Settings

	state             State
	diagnostic        Diagnostic
	local             uint32 // discriminator
	lastDrop          string // what was wrong with the last packet from the peer
	counters          Counters
	advertised, inUse pace
	poll              bool // the peer is asked whether it knows the advertised intervals

	// remote is the last packet of the peer, which came at heardAt. Without a discriminator: none came for the detection time.
	remote          Packet
	heardAt, sentAt time.Time
	source          netip.Addr // where the peer sends to: it knows this node by this address, whatever others come
	jitter          uint64     // thousandths of the interval by which the next packet is early
}

// unheard stands for the packet of a peer that has sent none: it may want packets as often as possible.
func unheard() Packet { return Packet{State: Down, RequiredMinRx: 1} }

// target is the pace to advertise in the present state.
func (s *session) target() pace {
	p := pace{s.want.TransmitInterval, s.want.ReceiveInterval}
	if s.state != Up {
		p.tx = max(p.tx, slow)
	}
	return p
}

// negotiate advertises the wanted pace (section 6.8.3). It reports whether the peer should be told at once.
//
// Only a session that is Up polls. Before that there is no interval that must wait until the peer knows of it.
func (s *session) negotiate() bool {
	t := s.target()
	switch {
	case s.state != Up:
		s.advertised, s.inUse, s.poll = t, t, false
		return false
	case s.poll || s.advertised == t:
		return false // one question at a time
	}
	s.advertised = t
	// Until the peer has answered it may expect our packets as often as before, and send its own as seldom as before.
	s.inUse = pace{tx: min(s.inUse.tx, t.tx), rx: max(s.inUse.rx, t.rx)}
	s.poll = true
	return true
}

// answered handles the Final bit: the peer knows the advertised intervals. It reports whether there is another question.
func (s *session) answered() bool {
	if !s.poll {
		return false
	}
	s.poll, s.inUse = false, s.advertised
	return s.negotiate()
}

// interval is the time between packets before jitter (section 6.8.7); 0: none must be sent.
func (s *session) interval() time.Duration {
	if s.silent() || s.remote.RequiredMinRx == 0 {
		return 0
	}
	return max(s.inUse.tx, duration(s.remote.RequiredMinRx))
}

// silent: a passive system does not speak first.
func (s *session) silent() bool { return s.want.Passive && s.remote.MyDiscriminator == 0 }

// detection is how long the peer may be silent (section 6.8.4); 0: it is.
func (s *session) detection() time.Duration {
	if s.remote.MyDiscriminator == 0 {
		return 0
	}
	return time.Duration(s.remote.Multiplier) * max(s.inUse.rx, duration(s.remote.DesiredMinTx))
}

// sendAt is when the next packet is due; the zero time: never.
func (s *session) sendAt() time.Time {
	if s.interval() == 0 {
		return time.Time{}
	}
	return s.sentAt.Add(s.interval() - s.interval()*time.Duration(s.jitter)/1000)
}

// expiresAt is when the peer has been silent for too long; the zero time: never.
func (s *session) expiresAt() time.Time {
	if s.detection() == 0 {
		return time.Time{}
	}
	return s.heardAt.Add(s.detection())
}

// due reports whether a time has come.
func due(at, now time.Time) bool { return !at.IsZero() && !at.After(now) }

// follow returns the state that a session comes to when its peer says it is in a state (section 6.8.6).
func follow(local, remote State) State {
	next := [...][4]State{
		//         AdminDown, Down, Init, Up
		AdminDown: {AdminDown, AdminDown, AdminDown, AdminDown},
		Down:      {Down, Init, Up, Down},
		Init:      {Down, Init, Up, Up},
		Up:        {Down, Down, Up, Up},
	}
	return next[local][remote]
}

// packet is what to tell the peer.
func (s *session) packet(final bool) Packet {
	// RequiredMinEchoRx stays 0: the node's own forwarding would have to return the peer's echo packets (RFC 5881 section
	// 4), and a firewall or a sysctl in its way would take the session down.
	return Packet{
		State: s.state, Diagnostic: s.diagnostic, Final: final, Poll: s.poll && !final, Multiplier: s.want.DetectMultiplier,
		MyDiscriminator: s.local, YourDiscriminator: s.remote.MyDiscriminator,
		DesiredMinTx: micros(s.advertised.tx), RequiredMinRx: micros(s.advertised.rx),
	}
}

// check says what is wrong with a packet for this session; empty: nothing.
func (s *session) check(in *Arrival) string {
	switch {
	case s.key.Multihop && in.TTL < s.want.MinimumTTL:
		return fmt.Sprintf("packet with TTL %d, at least %d (minimumTtl) is wanted", in.TTL, s.want.MinimumTTL)
	case !s.key.Multihop && in.TTL < 255: // RFC 5881 section 5
		return fmt.Sprintf("packet with TTL %d, a neighbour sends 255: is there a hop in between?", in.TTL)
	}
	return ""
}

func (s *session) status() Status {
	return Status{
		Key: s.key, State: s.state, Diagnostic: s.diagnostic, Remote: s.remote.State,
		TransmitInterval: s.interval(), DetectionTime: s.detection(), Problem: s.lastDrop, Counters: s.counters,
	}
}

// SPDX-License-Identifier: Apache-2.0

package bfd

import (
	"slices"
	"strings"
	"time"

	"github.com/heraldlb/herald/internal/core/pace"
)

// Machine is the state machine of all BFD sessions of a node. It is not safe for concurrent use. The times that it is
// given must never go backwards.
type Machine struct {
	random func() uint64
	now    time.Time // from the last call that had a time

	sessions          []*session // sorted by Key.String
	lastDiscriminator uint32     // the one that was allocated last
	batch             Batch      // see Ready
}

// New returns a Machine without sessions. random is the source of discriminators and jitter, and should differ between
// Machines.
func New(random func() uint64) *Machine {
	return &Machine{random: random, lastDiscriminator: uint32(random())}
}

// Set takes all desired sessions; each key may occur once. New sessions start. Those no longer desired send AdminDown
// and are removed. The others change in place, and negotiate new intervals without going down. Set is idempotent.
func (m *Machine) Set(now time.Time, desired []Session) {
	m.now = now
	for _, s := range m.sessions {
		if !slices.ContainsFunc(desired, func(d Session) bool { return d.Key == s.key }) {
			// AdminDown tells the router that the end of the packets is no failure (section 6.8.16).
			settings := s.settings
			settings.AdminDown = true
			m.configure(s, settings)
		}
	}
	previous := m.sessions
	m.sessions = make([]*session, len(desired))
	for i := range desired {
		s := m.findOrCreate(previous, desired[i].Key)
		if desired[i].Settings != s.settings {
			m.configure(s, desired[i].Settings)
		}
		m.sessions[i] = s
	}
	slices.SortStableFunc(m.sessions, func(a, b *session) int {
		return strings.Compare(a.key.String(), b.key.String())
	})
}

// findOrCreate returns the session with this key among sessions, or else a new one in the state Down.
func (m *Machine) findOrCreate(sessions []*session, key Key) *session {
	if i := slices.IndexFunc(sessions, func(s *session) bool { return s.key == key }); i >= 0 {
		return sessions[i]
	}
	m.lastDiscriminator = max(m.lastDiscriminator+1, 1) // 0 is not a valid discriminator
	return &session{
		key:           key,
		source:        key.Source,
		discriminator: m.lastDiscriminator,
		state:         Down,
		remote:        initialRemote(),
	}
}

// configure applies new settings to a session, and informs the peer at once if they concern it.
func (m *Machine) configure(s *session, settings Settings) {
	s.settings = settings
	disabled := settings.AdminDown && s.state != AdminDown
	switch {
	case disabled:
		m.enter(s, AdminDown, AdministrativelyDown)
	case !settings.AdminDown && s.state == AdminDown:
		m.enter(s, Down, NoDiagnostic)
	}
	pollStarted := s.negotiate()
	if pollStarted || (disabled && !s.awaitsPeer()) {
		m.transmit(s, false)
	}
}

// Step handles a packet that Parse has accepted. A packet that arrives while Tick is overdue counts as in time: a pause
// of this process says nothing about the peer.
func (m *Machine) Step(now time.Time, in *Arrival) {
	m.now = now
	s := m.find(in)
	if s == nil {
		return
	}
	s.dropReason = s.checkTTL(in)
	if s.dropReason != "" {
		return
	}
	s.counters.Received++
	s.source = in.Destination
	m.receive(s, &in.Packet)
}

// find returns the session that a packet belongs to, or nil (section 6.3). The addresses must match even if the
// discriminator does, because an eavesdropper could have copied the discriminator.
func (m *Machine) find(in *Arrival) *session {
	discriminator := in.Packet.YourDiscriminator
	for _, s := range slices.Backward(m.sessions) { // those with a Source first
		if s.key.matches(in) && (discriminator == 0 || discriminator == s.discriminator) {
			return s
		}
	}
	return nil
}

// matches reports whether a packet has the addresses, device and port of the session with this key.
func (k Key) matches(in *Arrival) bool {
	if k.Peer != in.Source || k.Multihop != in.Multihop || k.Device != in.Device {
		return false
	}
	return !k.Source.IsValid() || k.Source.WithZone("") == in.Destination.WithZone("")
}

// receive implements section 6.8.6 from the point where the session is known.
func (m *Machine) receive(s *session, p *Packet) {
	s.remote = *p
	s.receivedAt = m.now
	transmitNow := false
	if p.Final {
		transmitNow = s.finishPoll()
	}
	if next := nextState(s.state, p.State); next != s.state {
		diagnostic := NoDiagnostic
		if next == Down {
			diagnostic = NeighborDown
		}
		m.enter(s, next, diagnostic)
		s.negotiate()
		transmitNow = true
	}
	switch {
	case transmitNow: // the same packet answers a Poll
		m.transmit(s, p.Poll)
	case p.Poll && s.state != AdminDown:
		m.send(s, true)
	}
}

// enter changes the state of a session. It adds an Event if the session enters or leaves Up.
func (m *Machine) enter(s *session, state State, diagnostic Diagnostic) {
	previous := s.state
	s.state = state
	s.diagnostic = diagnostic
	event := Event{Key: s.key, Diagnostic: diagnostic, Remote: s.remote.Diagnostic}
	disabledByPeer := diagnostic == NeighborDown && s.remote.State == AdminDown
	switch {
	case state == Up:
		event.Kind = CameUp
		s.counters.Ups++
	case previous != Up:
		return
	case state == AdminDown || disabledByPeer:
		event.Kind = Released
		s.counters.Downs++
	default:
		event.Kind = Failed
		s.counters.Downs++
	}
	m.batch.Events = append(m.batch.Events, event)
}

// send queues a packet, with the Final bit if final is set. It does not restart the transmit timer.
func (m *Machine) send(s *session, final bool) {
	s.counters.Sent++
	m.batch.Send = append(m.batch.Send, Outgoing{Key: s.key, Packet: s.packet(final), Source: s.source})
}

// transmit is like send, but also restarts the transmit timer. Jitter shortens the interval by up to 25 %, and by at
// least 10 % if the peer must not miss a single packet (section 6.8.7).
func (m *Machine) transmit(s *session, final bool) {
	m.send(s, final)
	const maxJitter = 250 // thousandths
	var minJitter uint64
	if s.settings.DetectMultiplier == 1 {
		minJitter = 100
	}
	s.sentAt = m.now
	s.jitter = minJitter + m.random()%(maxJitter-minJitter+1)
}

// Tick handles the detection and transmit timers that have expired.
func (m *Machine) Tick(now time.Time) {
	m.now = now
	for _, s := range m.sessions {
		if due(s.expiresAt(), now) {
			m.expire(s)
		}
		if due(s.sendAt(), now) {
			m.transmit(s, false)
		}
	}
}

// expire handles a session whose peer has sent nothing for the detection time (section 6.8.4).
func (m *Machine) expire(s *session) {
	previous := s.state
	if previous == Init || previous == Up {
		m.enter(s, Down, DetectionExpired)
	}
	s.remote = initialRemote()
	s.source = s.key.Source
	s.negotiate()
	if previous == Up && !s.awaitsPeer() {
		m.transmit(s, false)
	}
}

// Next returns when Tick is due, or the zero time if no timer is running.
func (m *Machine) Next() time.Time {
	var next time.Time
	for _, s := range m.sessions {
		next = pace.Earlier(next, s.sendAt())
		next = pace.Earlier(next, s.expiresAt())
	}
	if due(next, m.now) {
		return m.now
	}
	return next
}

// Ready returns the packets and events since its last call. The result is valid until the next call of another method.
func (m *Machine) Ready() Batch {
	b := m.batch
	m.batch.Send = m.batch.Send[:0]
	m.batch.Events = m.batch.Events[:0]
	return b
}

// State returns all sessions, sorted by Key.String.
func (m *Machine) State() []Status {
	list := make([]Status, 0, len(m.sessions))
	for _, s := range m.sessions {
		list = append(list, s.status())
	}
	return list
}

// SPDX-License-Identifier: Apache-2.0

package bfd

import (
	"slices"
	"strings"
	"time"
)

// Machine holds the sessions. It is not safe for concurrent use. The times that it is given must not go back.
type Machine struct {
	random func() uint64
	now    time.Time // as given last

	sessions []*session // by key
	last     uint32     // discriminator
	batch    Batch
}

// New returns a machine without sessions. The random numbers decide about discriminators and jitter: two machines should
// not have the same.
func New(random func() uint64) *Machine {
	return &Machine{random: random, last: uint32(random())}
}

// Set takes all wanted sessions. Those that are new begin, those no longer wanted say goodbye and are gone, the others
// change in place: new intervals are agreed on without a break. Each key may occur once. Repeating a Set changes nothing.
func (m *Machine) Set(now time.Time, wanted []Session) {
	m.now = now
	for _, s := range m.sessions {
		if !slices.ContainsFunc(wanted, func(w Session) bool { return w.Key == s.key }) {
			// The router learns that the silence to come means nothing (section 6.8.16).
			want := s.want
			want.AdminDown = true
			m.change(s, want)
		}
	}
	before := m.sessions
	m.sessions = make([]*session, len(wanted))
	for i := range wanted {
		at := slices.IndexFunc(before, func(s *session) bool { return s.key == wanted[i].Key })
		if at >= 0 {
			m.sessions[i] = before[at]
		} else {
			m.last = max(m.last+1, 1)
			m.sessions[i] = &session{key: wanted[i].Key, source: wanted[i].Key.Source, local: m.last, state: Down, remote: unheard()}
		}
		if want := wanted[i].Settings; want != m.sessions[i].want {
			m.change(m.sessions[i], want)
		}
	}
	slices.SortStableFunc(m.sessions, func(a, b *session) int { return strings.Compare(a.key.String(), b.key.String()) })
}

func (m *Machine) change(s *session, want Settings) {
	s.want = want
	held := want.AdminDown && s.state != AdminDown
	switch {
	case held:
		m.enter(s, AdminDown, AdministrativelyDown)
	case !want.AdminDown && s.state == AdminDown:
		m.enter(s, Down, NoDiagnostic)
	}
	if s.negotiate() || held && !s.silent() {
		m.transmit(s, false)
	}
}

// Step takes a packet that Parse has accepted. A packet that comes while Tick is late counts as if it had come in time:
// that nobody listened for a while says nothing about the peer.
func (m *Machine) Step(now time.Time, in *Arrival) {
	m.now = now
	s := m.find(in)
	if s == nil {
		return
	}
	if s.lastDrop = s.check(in); s.lastDrop != "" {
		return
	}
	s.counters.Received++
	s.source = in.Destination
	m.receive(s, &in.Packet)
}

// find returns the session that a packet belongs to, or nil (section 6.3). A discriminator alone is not enough: somebody
// else could have seen it.
func (m *Machine) find(in *Arrival) *session {
	for _, s := range slices.Backward(m.sessions) { // those with a Source first
		if local := in.Packet.YourDiscriminator; s.fits(in) && (local == 0 || local == s.local) {
			return s
		}
	}
	return nil
}

func (s *session) fits(in *Arrival) bool {
	return s.key.Peer == in.Source && s.key.Multihop == in.Multihop && s.key.Device == in.Device &&
		(!s.key.Source.IsValid() || s.key.Source.WithZone("") == in.Destination.WithZone(""))
}

// receive is section 6.8.6 from the point where the session is known.
func (m *Machine) receive(s *session, p *Packet) {
	s.remote, s.heardAt = *p, m.now
	tell := p.Final && s.answered()
	if next := follow(s.state, p.State); next != s.state {
		diagnostic := NoDiagnostic
		if next == Down {
			diagnostic = NeighborDown
		}
		m.enter(s, next, diagnostic)
		s.negotiate()
		tell = true
	}
	switch {
	case tell: // the answer to a question carries the news, too
		m.transmit(s, p.Poll)
	case p.Poll && s.state != AdminDown:
		m.send(s, true)
	}
}

// enter changes the state and says so.
func (m *Machine) enter(s *session, state State, diagnostic Diagnostic) {
	before := s.state
	s.state, s.diagnostic = state, diagnostic
	event := Event{Key: s.key, Diagnostic: diagnostic, Remote: s.remote.Diagnostic}
	switch {
	case state == Up:
		event.Kind = CameUp
		s.counters.Ups++
	case before != Up:
		return
	case state == AdminDown || diagnostic == NeighborDown && s.remote.State == AdminDown:
		event.Kind = Released
		s.counters.Downs++
	default:
		event.Kind = Failed
		s.counters.Downs++
	}
	m.batch.Events = append(m.batch.Events, event)
}

// send sends a packet that does not count as one of the regular ones.
func (m *Machine) send(s *session, final bool) {
	s.counters.Sent++
	m.batch.Send = append(m.batch.Send, Outgoing{s.key, s.packet(final), s.source})
}

// transmit sends a packet in its turn, or one that takes the place of the next in turn. The next one follows up to 25 % sooner
// than the interval says, and at least 10 % sooner if the peer is not to miss a single packet (section 6.8.7).
func (m *Machine) transmit(s *session, final bool) {
	m.send(s, final)
	least, most := uint64(0), uint64(250)
	if s.want.DetectMultiplier == 1 {
		least = 100
	}
	s.sentAt, s.jitter = m.now, least+m.random()%(most-least+1)
}

// Tick does what is due.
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

// expire handles a peer that was silent for the detection time (section 6.8.4).
func (m *Machine) expire(s *session) {
	was := s.state
	if was == Init || was == Up {
		m.enter(s, Down, DetectionExpired)
	}
	s.remote, s.source = unheard(), s.key.Source
	s.negotiate()
	if was == Up && !s.silent() {
		m.transmit(s, false)
	}
}

// Next returns when Tick wants to be called; the zero time: not before something else happens.
func (m *Machine) Next() (next time.Time) {
	for _, s := range m.sessions {
		for _, at := range []time.Time{s.sendAt(), s.expiresAt()} {
			if !at.IsZero() && (next.IsZero() || at.Before(next)) {
				next = at
			}
		}
	}
	if due(next, m.now) {
		return m.now
	}
	return next
}

// Ready returns what is to be done. It is valid until the next call of another method.
func (m *Machine) Ready() Batch {
	b := m.batch
	m.batch.Send, m.batch.Events = m.batch.Send[:0], m.batch.Events[:0]
	return b
}

// State returns all sessions in the order of their keys.
func (m *Machine) State() []Status {
	list := make([]Status, 0, len(m.sessions))
	for _, s := range m.sessions {
		list = append(list, s.status())
	}
	return list
}

// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"slices"
	"time"
)

// otherClaim is the claim of another station on the address of a target. Only one station is remembered at a time: the
// conflict is the same.
//
// Two nodes of the cluster may claim one address for a moment, while it moves between them or after a network partition
// ends. So a claim on an announced address is a conflict only if it is heard again later. The machine asks the other
// station, because that station may have no reason to send anything by itself:
//
//	heard ── ask every Recheck ──> heard again after Confirm: a conflict ── ask every 5 Recheck ──> no answer: forget it
//	                          └──> no answer: forget it
//
// While an address is probed, the claim of a station outside the cluster is a conflict at once. It stays one until a
// later probe gets no answer.
type otherClaim struct {
	mac         MAC // zero: there is no claim
	first, last time.Time
	ask         time.Time // when to ask the other station next, while announcing
	confirmed   bool
	probes      bool // the station only probes, too
}

const (
	// A conflict lasts until somebody repairs it, so it is enough to ask less often.
	confirmedFactor = 5
	// unanswered is how many requests without an answer mean that the other station is gone. One or two may get lost.
	unanswered = 3
)

// interval is the time between two requests to the other station.
func (m *Machine) interval(s *otherClaim) time.Duration {
	if s.confirmed {
		return confirmedFactor * m.cfg.Recheck
	}
	return m.cfg.Recheck
}

// end returns when to forget the claim, unless it is heard again.
func (m *Machine) end(s *otherClaim) time.Time { return s.last.Add(unanswered * m.interval(s)) }

// foreign reports whether a MAC belongs to another station, and whether that station is a node of the cluster.
func (m *Machine) foreign(mac MAC) (foreign, peer bool) {
	if !mac.IsUnicast() || slices.Contains(m.own, mac) {
		return false, false
	}
	return true, slices.Contains(m.peers, mac)
}

// checkClaim handles a packet in which the station with this MAC claims the address of a target.
func (m *Machine) checkClaim(now time.Time, t *target, mac MAC, in *Packet) {
	foreign, peer := m.foreign(mac)
	if t.ProxyFor != (MAC{}) {
		if peer && mac != t.ProxyFor {
			t.stage = relieved
		}
		return
	}
	if !foreign || t.stage != announcing && !peer && t.Probe == ProbeNodes {
		return
	}
	if t.stage != announcing && peer && !in.answers() {
		// Another node takes over this address, and gossip will say so soon. Only an answer to a probe counts: it may come
		// from a kernel that has the address.
		return
	}
	if t.other.probes {
		m.dropClaim(t)
	}
	m.note(now, t, mac, peer)
	switch {
	case t.stage == probing:
		m.backOff(now, t)
	case t.stage == announcing && !peer:
		m.defend(now, t)
	}
}

// otherProbe handles a probe of another station for an address that this node is probing, too. RFC 5227 section 2.1.1 and
// RFC 4862 section 5.4.3 let both stations give up. Here the lower MAC address goes on: so speakers that do not hear each
// other still choose one owner. Any other station gives up when it hears the probes of this node.
func (m *Machine) otherProbe(now time.Time, t *target, mac MAC) {
	if foreign, peer := m.foreign(mac); foreign && t.stage == probing && (peer || t.Probe == ProbeAll) && slices.Compare(mac[:], t.Interface.MAC[:]) < 0 {
		first := t.other.mac == MAC{}
		m.note(now, t, mac, peer)
		t.other.probes = t.other.probes || first
		m.backOff(now, t)
	}
}

// note records a claim.
func (m *Machine) note(now time.Time, t *target, mac MAC, peer bool) {
	s := &t.other
	if s.mac == (MAC{}) {
		*s = otherClaim{mac: mac, first: now, ask: now.Add(m.cfg.Recheck)}
		m.revision++
		if m.cfg.Recheck > 0 {
			m.wakeBy(s.ask)
		}
	}
	if s.mac != mac {
		return
	}
	s.last = now
	if !s.confirmed && (now.Sub(s.first) >= m.cfg.Confirm || t.stage != announcing && !peer) {
		s.confirmed = true
		m.revision++
	}
}

// dropClaim forgets the claim on the address of a target.
func (m *Machine) dropClaim(t *target) {
	if t.other.mac != (MAC{}) {
		t.other = otherClaim{}
		m.revision++
	}
}

// defend announces the address of a target at once, so that clients that believed the other station come back. It does so
// at most once per Config.Defend: two stations that both defend would fill the network otherwise. It does not defend
// against nodes of the cluster, because the address may be moving to them.
func (m *Machine) defend(now time.Time, t *target) {
	if m.cfg.Defend <= 0 || !t.defended.IsZero() && now.Sub(t.defended) < m.cfg.Defend {
		return
	}
	t.defended = now
	t.extra, t.reply = true, false
	t.due = now
	m.wakeBy(t.due)
}

// recheck appends a request if one is due for the claim on the address of a target, or forgets a claim that has ended.
// While the address is probed, requests are sent anyway.
func (m *Machine) recheck(now time.Time, t *target, out []Packet) []Packet {
	s := &t.other
	if s.mac == (MAC{}) || t.stage != announcing || m.cfg.Recheck <= 0 {
		return out
	}
	if !now.Before(m.end(s)) {
		m.dropClaim(t)
		return out
	}
	if !now.Before(s.ask) {
		if s.ask = now.Add(refill); m.affords(repeatShare) {
			s.ask, m.spent = now.Add(m.interval(s)), m.spent+1
			out = append(out, t.question())
		}
	}
	m.wakeBy(s.ask)
	m.wakeBy(m.end(s))
	return out
}

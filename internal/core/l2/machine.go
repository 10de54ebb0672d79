// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"net/netip"
	"slices"
	"time"
)

// Machine holds the decisions. It is not safe for concurrent use.
type Machine struct {
	cfg   Config
	own   []MAC // as given last
	peers []MAC // as given last

	targets map[targetKey]*target
	order   []*target // targets in the order of Wanted
	links   []int     // indices of their links
	turn    int       // index in order at which Tick continues
	pass    uint64    // number of the last Set; targets with an older one are gone

	probesAt time.Time // when the last group of probes begins
	probes   int       // in that group

	spent   float64   // packets that count against Config.Rate
	spentAt time.Time // when spent was that high

	refreshes float64   // the same for refreshes alone: see mayRefresh
	refreshAt time.Time // when they get their next share

	next     time.Time // when something is due, or earlier; zero: never
	revision uint64
}

// stage is the phase of a target. The zero value is the one that answers.
type stage uint8

const (
	announcing stage = iota
	probing          // probes are sent
	taken            // another station has it
	standing         // the node stands in
	relieved         // the node stood in, and has heard of a new owner
)

// target is one address on one link.
type target struct {
	VIP // as given last
	plan
	pass  uint64
	stage stage
	lost  int // how often in a row probing found another station
	other otherClaim
	// defended is when the address was last announced because of a claim.
	defended time.Time

	requests, responses, gratuitous uint64
}

type targetKey struct {
	ip    netip.Addr
	index int
}

// New returns a machine that owns nothing.
func New(cfg Config) *Machine {
	return &Machine{cfg: cfg, targets: map[targetKey]*target{}}
}

// Set takes the whole wanted state. It starts to announce or probe addresses that are new on a link, or whose link has
// another MAC. When it returns, the machine no longer answers for addresses that are not wanted. The caller may change w
// afterwards. Set is idempotent. It reports whether an address came to a link, or went.
func (m *Machine) Set(now time.Time, w Desired) (changed bool) {
	m.own = append(m.own[:0], w.LocalMACs...)
	m.peers = append(m.peers[:0], w.PeerMACs...)
	m.pass++
	m.order, m.links = m.order[:0], m.links[:0]
	for _, want := range w.VIPs {
		if m.cfg.Probe == 0 && want.PreviouslyAnnounced {
			want.Probe = min(want.Probe, ProbeNodes)
		}
		key := targetKey{want.IP, want.Interface.Index}
		t := m.targets[key]
		if t == nil || t.Interface != want.Interface || t.ProxyFor != want.ProxyFor || t.Probe != want.Probe && (t.stage != announcing || t.Probe == NoProbe) {
			changed = true
			t = m.begin(now, want)
			m.targets[key] = t
		} else if t.Generation != want.Generation || t.AnswerOnly && !want.AnswerOnly {
			m.again(now, t)
		}
		t.VIP, t.pass = want, m.pass
		m.order = append(m.order, t)
		if !slices.Contains(m.links, key.index) {
			m.links = append(m.links, key.index)
		}
	}
	for key, t := range m.targets { // in any order
		if t.pass != m.pass {
			changed = true
			delete(m.targets, key)
		}
	}
	return changed
}

// begin starts to announce or probe an address.
func (m *Machine) begin(now time.Time, want VIP) *target {
	t := &target{VIP: want}
	switch {
	case want.ProxyFor != MAC{}:
		t.stage = standing
	case want.Probe != NoProbe && (m.cfg.Probe > 0 || want.PreviouslyAnnounced):
		m.probe(now, t)
	default:
		m.start(now, t)
	}
	return t
}

// again restarts the announcements or the probes of a target. It changes nothing if another station has the address.
func (m *Machine) again(now time.Time, t *target) {
	switch t.stage {
	case announcing:
		m.start(now, t)
	case probing:
		m.probe(now, t)
	case taken, standing, relieved:
	}
}

// State returns the current state.
func (m *Machine) State() State {
	s := State{Addresses: make([]VIPState, 0, len(m.order)), Conflicts: []Conflict{}}
	var a *VIPState
	for _, t := range m.order {
		if t.ProxyFor != (MAC{}) {
			continue
		}
		if a == nil || a.IP != t.IP {
			s.Addresses = append(s.Addresses, VIPState{IP: t.IP})
			a = &s.Addresses[len(s.Addresses)-1]
		}
		if t.stage == announcing {
			a.Interfaces = append(a.Interfaces, t.Interface.Name)
		}
		a.Contested = a.Contested || t.lost > 0
		a.RequestsReceived += t.requests
		a.ResponsesSent += t.responses
		a.GratuitousSent += t.gratuitous
		if t.other.confirmed {
			s.Conflicts = append(s.Conflicts, Conflict{Address: t.IP, Interface: t.Interface.Name, MAC: t.other.mac, LastSeen: t.other.last})
		}
	}
	return s
}

// Revision changes when a claim of another station appears, becomes a conflict, or ends, and when probing ends.
func (m *Machine) Revision() uint64 { return m.revision }

// ShouldSend reports whether a packet of Tick must still be sent: Set may have changed that.
func (m *Machine) ShouldSend(p *Packet) bool {
	t := m.targets[targetKey{p.TargetIP, p.Interface}]
	return t != nil && t.ProxyFor == MAC{} && !(t.AnswerOnly && p.gratuitous())
}

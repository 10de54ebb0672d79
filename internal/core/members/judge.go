// SPDX-License-Identifier: Apache-2.0

package members

import (
	"cmp"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/lb"
)

const (
	// contactEvery is the number of heartbeats between two calls of contactDead.
	contactEvery = 2
	// A node that has been down for slowAfter is contacted only once in rareRounds heartbeats.
	slowAfter  = time.Minute
	rareRounds = 5 * contactEvery
	// aliveRepeats is how many times a node sends Alive to all nodes after it was declared dead. Packets may be
	// lost.
	aliveRepeats = 3
	// answering is for how many intervals a watcher is answered.
	answering = 5
)

// beat sends what is due at every interval.
func (m *Machine) beat() {
	m.beats++
	m.late -= m.late / gapDecay
	m.strain -= m.strain / strainDecay
	for _, p := range m.watched {
		if p.watch.overdue(m.now, &m.cfg) {
			// It answers at once: two lost heartbeats do not make it a suspect.
			m.send(p, Packet{Kind: Ask, Subject: p.name})
		} else {
			m.send(p, Packet{Kind: Heartbeat, Routine: !p.heard.IsZero()})
		}
	}
	m.watchers = slices.DeleteFunc(m.watchers, func(p *peer) bool { return m.now.Sub(p.watches) >= answering*m.cfg.Interval })
	for _, p := range m.watchers {
		if p.watch == nil {
			m.send(p, Packet{Kind: Heartbeat, Routine: !p.heard.IsZero()})
		}
	}
	if m.aliveLeft > 0 {
		m.aliveLeft--
		m.sendAll(Packet{Kind: Alive})
	}
	for _, name := range m.spread {
		if p, known := m.peers[name]; known && !p.up && p.dead > 0 {
			m.sendAll(Packet{Kind: Verdict, Subject: p.name, SubjectIncarnation: p.dead})
		}
	}
	m.spread = nil
	if m.beats%contactEvery == 0 && len(m.peers) >= len(m.ring) { // somebody is not up
		m.contactDead()
	}
}

// contactDead contacts the nodes that are down. Their neighbours in the ring send most of the packets, so
// the cost does not depend on the number of nodes. After slowAfter, a node is contacted less often.
func (m *Machine) contactDead() {
	now := m.beats%rareRounds == 0
	for _, p := range m.sortedPeers() {
		if p.up || !now && m.now.Sub(p.gone) > slowAfter {
			continue
		}
		watchers := m.ring.add(p.name).neighbours(p.name)
		mine := slices.Contains(watchers, m.cfg.Self)
		switch {
		case p.member && p.dead > 0 && (mine || now):
			m.resendVerdict(p, watchers)
		case !p.member && mine:
			m.find(p)
		}
	}
}

// resendVerdict tells a node that it counts as dead here. A living node refutes the verdict. Its watchers
// are asked too, because they may hear the node when this node cannot.
func (m *Machine) resendVerdict(p *peer, watchers []lb.NodeName) {
	m.announce(p)
	for _, name := range watchers {
		if to := m.peers[name]; to != nil {
			m.send(to, Packet{Kind: Ask, Subject: p.name})
		}
	}
}

// find sends something to a node that gossip has lost, so that they and this
// node meet soon after the end of a partition. One meeting leads to all others.
func (m *Machine) find(p *peer) { m.send(p, Packet{Kind: Ask, Subject: p.name}) }

// announce tells a node that it counts as dead.
func (m *Machine) announce(p *peer) {
	p.announced = m.now
	m.send(p, Packet{Kind: Verdict, Subject: p.name, SubjectIncarnation: p.dead})
}

func (m *Machine) sortedPeers() []*peer {
	out := make([]*peer, 0, len(m.peers))
	for _, p := range m.peers {
		out = append(out, p)
	}
	slices.SortFunc(out, func(a, b *peer) int { return cmp.Compare(a.name, b.name) })
	return out
}

// judge looks at a watched node.
func (m *Machine) judge(p *peer) {
	w := p.watch
	if !w.silent(m.now, &m.cfg) {
		w.suspected = time.Time{}
		return
	}
	if w.suspected.IsZero() {
		w.suspected, w.again = w.suspectedSince(m.now, &m.cfg), m.now
	}
	if !m.now.Before(w.again) {
		m.sendSuspect(p)
		w.again = m.now.Add(m.cfg.Repeat)
		if m.now.Sub(w.suspected) > m.cfg.Refute {
			// Another node vouches for the suspect, or no node answers. Ask less often, but ask again before the last
			// Vouch expires.
			w.again = m.now.Add(m.cfg.Interval)
			if ends := w.vouched.Add(w.timeout(&m.cfg) - m.cfg.Refute); ends.Before(w.again) && m.now.Before(ends.Add(m.cfg.Refute)) {
				w.again = latest(ends, m.now.Add(m.cfg.Repeat))
			}
		}
	}
	if m.confirmed(p) {
		m.declareDead(p, p.incarnation)
		m.sendAll(Packet{Kind: Verdict, Subject: p.name, SubjectIncarnation: p.dead})
		m.announce(p)
	}
}

// sendSuspect sends Suspect to the suspected node and to its other watchers.
func (m *Machine) sendSuspect(p *peer) {
	msg := Packet{Kind: Suspect, Subject: p.name, SubjectIncarnation: p.incarnation, Age: m.now.Sub(p.watch.base)}
	m.send(p, msg)
	for _, name := range m.ring.neighbours(p.name) {
		if to := m.peers[name]; to != nil {
			m.send(to, msg)
		}
	}
}

// confirmed reports whether the verdict on a suspect can be passed.
func (m *Machine) confirmed(p *peer) bool {
	w := p.watch
	asked := m.now.Sub(w.suspected)
	if asked < m.cfg.Refute || m.now.Sub(w.vouched) < w.timeout(&m.cfg) {
		return false
	}
	for name := range w.votes { // any one will do
		if w.votedLately(name, m.now, &m.cfg) {
			return true
		}
	}
	return len(m.ring) == 2 || asked >= m.cfg.Refute+m.cfg.Lone
}

// declareDead makes a node dead in one of its incarnations. The first verdict may be lost, so each watcher repeats it once.
func (m *Machine) declareDead(p *peer, incarnation uint64) {
	if p.watch != nil {
		m.spread = append(m.spread, p.name)
	}
	p.dead = max(p.dead, incarnation, 1)
	p.declaredDead = m.now
	m.setDown(p)
}

// revive ends a verdict.
func (m *Machine) revive(p *peer) {
	p.pardoned, p.revived = p.dead, m.now
	p.dead = 0
	if p.member && !p.up {
		m.setUp(p)
	}
}

// Receive takes a packet whose sender is certain. It reports whether the packet
// was of use: one that is old, repeated, or from nobody known, is not.
func (m *Machine) Receive(pk Packet) bool { return m.ReceiveLate(pk, 0) }

// ReceiveLate takes a packet that arrived some time ago.
func (m *Machine) ReceiveLate(pk Packet, age time.Duration) bool {
	at := m.now.Add(-age)
	p, known := m.peers[pk.From]
	if !known || pk.To != m.cfg.Self || pk.From == m.cfg.Self {
		return false
	}
	if pk.Echo > m.cfg.Life {
		m.raiseLife(pk.Echo)
	}
	if pk.Life < p.life {
		// A recording, or its clock was set back before it started. The answer
		// tells it which life it has to outdo.
		m.send(p, Packet{Kind: Heartbeat})
		return false
	}
	if pk.Life > p.life {
		m.meet(p, pk.Life)
	}
	if !p.fresh(pk.Count) {
		return false
	}
	if pk.Watching {
		p.watches = latest(p.watches, at)
		if !slices.Contains(m.watchers, p) {
			m.watchers = append(m.watchers, p)
		}
	}
	if pk.Echo != m.cfg.Life {
		// It does not know this life yet, so this may be a recording. The
		// answer tells it.
		m.send(p, Packet{Kind: Heartbeat})
		return true
	}
	m.hear(p, &pk, at)
	m.handle(p, &pk)
	return true
}

// raiseLife makes this life later than a former one that somebody remembers:
// nothing that this node says would count otherwise.
func (m *Machine) raiseLife(former uint64) {
	m.cfg.Life = former + 1
	m.incarnation = max(m.incarnation, m.cfg.Life)
}

// meet begins a conversation with a new life of a node.
func (m *Machine) meet(p *peer, life uint64) {
	p.conversation = conversation{life: life}
	if p.watch != nil {
		p.watch.base = latest(p.watch.base, m.now)
	}
}

// hear processes the fields that all kinds of packets have.
func (m *Machine) hear(p *peer, pk *Packet, at time.Time) {
	first := p.heard.IsZero()
	p.heard, m.heard, m.listened = latest(p.heard, at), latest(m.heard, at), latest(m.listened, at)
	if !p.member && !p.up && m.now.Sub(p.rejoined) >= m.cfg.Silence {
		p.rejoined = m.now
		m.ready.Rejoin = append(m.ready.Rejoin, p.name)
	}
	p.incarnation = max(p.incarnation, pk.Incarnation)
	if pk.Digest != m.digest && pk.Digest != 0 && p.up && !slices.ContainsFunc(m.ready.Differ, func(t Table) bool { return t.Node == p.name }) {
		m.ready.Differ = append(m.ready.Differ, Table{p.name, pk.Digest, pk.News})
	}
	if pk.Alone && (len(m.ring) > 2 || pk.Unable) {
		return // it is of no use
	}
	p.useful = latest(p.useful, at)
	p.late = pk.Late
	if p.watch != nil {
		p.watch.late = p.late
		p.watch.hear(at)
	}
	if p.dead > 0 && p.incarnation > p.dead {
		m.revive(p)
	} else if p.dead > 0 && p.member && m.now.Sub(p.announced) >= m.cfg.Repeat {
		m.announce(p)
	}
	if first {
		m.send(p, Packet{Kind: Alive}) // this echo proves to the peer that the packet is no recording
		m.sendVerdicts(p)
	}
}

// sendVerdicts tells a node that has just come which others are dead: gossip may take
// seconds.
func (m *Machine) sendVerdicts(to *peer) {
	for _, p := range m.sortedPeers() {
		if p.dead > 0 && p.member && p != to {
			m.send(to, Packet{Kind: Verdict, Subject: p.name, SubjectIncarnation: p.dead})
		}
	}
}

// handle takes what a packet says of a third node, or of this one.
func (m *Machine) handle(from *peer, pk *Packet) {
	if pk.Subject == m.cfg.Self {
		m.refute(from, pk)
		return
	}
	p, known := m.peers[pk.Subject]
	if !known {
		return
	}
	switch pk.Kind {
	case Suspect, Ask:
		if pk.Kind == Suspect && p.watch != nil {
			p.watch.votes[from.name] = m.now
		}
		m.vouch(from, p)
		if p.dead > 0 && !p.up {
			m.send(from, Packet{Kind: Verdict, Subject: p.name, SubjectIncarnation: p.dead})
		}
	case Vouch:
		m.acceptVouch(p, pk.Age)
	case Verdict:
		m.accept(from, p, pk.SubjectIncarnation)
	case Alive:
		m.vouch(p, from)
	case Heartbeat:
	}
}

// refute answers what is said of this node.
func (m *Machine) refute(from *peer, pk *Packet) {
	if pk.Kind == Verdict && pk.SubjectIncarnation >= m.incarnation {
		m.incarnation = pk.SubjectIncarnation + 1
		m.aliveLeft = aliveRepeats - 1
		m.sendAll(Packet{Kind: Alive})
		if from.up {
			return
		}
	}
	m.send(from, Packet{Kind: Alive})
	if pk.Kind == Suspect { // this answer may be lost on the same way as the heartbeats
		for _, p := range m.watched {
			if p != from {
				m.send(p, Packet{Kind: Alive, Subject: from.name})
			}
		}
	}
}

// vouch tells when this node heard another, unless that is long ago.
func (m *Machine) vouch(to, p *peer) {
	age := m.now.Sub(p.useful)
	if !p.up || p.useful.IsZero() || age >= m.cfg.Silence+m.cfg.Patience || p.watch != nil && p.watch.silent(m.now, &m.cfg) {
		return
	}
	m.send(to, Packet{Kind: Vouch, Subject: p.name, SubjectIncarnation: p.incarnation, Age: age})
}

// acceptVouch records that another node has heard p.
func (m *Machine) acceptVouch(p *peer, age time.Duration) {
	if p.watch != nil {
		p.watch.vouched = latest(p.watch.vouched, m.now.Add(-age))
	}
	switch {
	case p.doubted && p.member:
		p.doubted, p.accuser = false, ""
	case p.doubted:
		p.askUntil, p.askAgain = time.Time{}, m.now.Add(2*m.cfg.Silence)
	}
	// A patient watcher may vouch for what it heard before the verdict. That ends no verdict.
	if p.dead > 0 && age < m.cfg.Silence && m.now.Sub(p.declaredDead) >= 2*m.cfg.Silence {
		m.revive(p) // somebody hears it long after the verdict, though this node does not
		if p.watch != nil {
			// This Vouch may be the last one. It keeps the node up for one timeout only.
			p.watch.base, p.watch.vouched = m.now.Add(-age), m.now.Add(-age)
		}
	}
}

// accept processes a verdict, unless this node knows better. A watcher of p relies on its own observation.
// Other nodes ask the watchers or wait for a second verdict, because a single verdict may come from a node
// that was cut off until now.
func (m *Machine) accept(from, p *peer, incarnation uint64) {
	switch {
	case !p.up:
		if p.dead > 0 {
			p.dead = max(p.dead, incarnation)
		}
	case incarnation < p.incarnation, incarnation <= p.pardoned && m.now.Sub(p.revived) < 4*m.cfg.Silence:
		// The verdict is on a former incarnation, or on one that somebody has heard
		// since. Its author hears that from the node itself, which it keeps telling.
	case p.watch != nil && p.watch.silent(m.now, &m.cfg):
		m.declareDead(p, incarnation)
	case !p.useful.IsZero() && m.now.Sub(p.useful) < m.cfg.Silence:
		m.vouch(from, p)
	case p.doubted && p.accuser != "" && p.accuser != from.name:
		m.declareDead(p, incarnation)
	case !p.doubted:
		p.doubted, p.accuser, p.accused = true, from.name, incarnation
		p.askUntil, p.askAgain = m.now.Add(2*m.cfg.Refute), m.now
		m.doubted = append(m.doubted, p)
	}
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

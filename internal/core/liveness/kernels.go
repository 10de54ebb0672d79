// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

const (
	// misses is how many questions a kernel may leave unanswered while witnesses answer.
	misses = 6
	// calls is how many questions all witnesses of a link may leave unanswered. It is less than misses, so a node
	// knows that it is cut off before the others do.
	calls = 4
	// routine is the time between two questions to a kernel on a network that the heartbeats do not take. While the speaker is
	// heard, twice as many questions may be missed, one in each Interval. So the loss of such a network is noticed within 2.2 s.
	routine = time.Second
	// A way that has left so many routine questions unanswered, and never worked, is tried only so often.
	tries  = 10
	rarely = 10 * time.Second
	// lateLimit is how much longer than Config.DeadInterval a speaker counts as Late.
	lateLimit = 2 * time.Second
)

// way is a Way with what became of the questions.
type way struct {
	Path
	mac             l2.MAC    // that has answered
	asked, answered time.Time // last; zero: never
	open            int       // questions since the last answer
	missed          int       // those of them that count
	gone            time.Time // since when missed is too high; zero: it is not
}

func (w *way) verified() bool { return !w.answered.IsZero() }
func (w *way) works() bool    { return w.verified() && w.gone.IsZero() }

// link is a Link with its witnesses.
type link struct {
	Interface
	gateway  Probe     // has a MAC address after it has answered
	stranger Probe     // the last machine that was heard while the link was deaf
	heard    time.Time // when anybody answered
	sought   time.Time // when the gateway was asked, before it had answered
	called   time.Time // when the witnesses were asked
	calls    int       // how often they were asked since anybody answered
	open     bool      // the kernel of a node has answered, so questions between nodes can pass
}

// plausible reports whether a link may work although there is no witness. A gateway that has never answered speaks against it.
func (l *link) plausible() bool { return !l.heard.IsZero() || !l.Gateway.IsValid() }

// SetLinks gives the links of this node.
func (m *Detector) SetLinks(links []Interface) {
	next := make([]*link, len(links))
	for i, l := range links {
		next[i] = &link{}
		if j := slices.IndexFunc(m.links, func(old *link) bool { return old.Name == l.Name }); j >= 0 {
			next[i] = m.links[j]
		}
		if next[i].Interface = l; l.Gateway.IsValid() && l.Gateway != next[i].gateway.Addr {
			next[i].gateway = Probe{Interface: l.Name, Addr: l.Gateway}
		}
		if !l.Up { // a port may forward nothing for a while after the carrier is back
			next[i].calls = calls + 1
			m.forgiveLink(l.Name)
		}
	}
	m.links, m.ready.Changed = next, true
}

func (p *peer) setWays(ways []Path) {
	next := make([]*way, len(ways))
	for i, w := range ways {
		next[i] = &way{Path: w}
		if j := slices.IndexFunc(p.ways, func(old *way) bool { return old.Probe == w.Probe }); j >= 0 {
			if next[i] = p.ways[j]; next[i].Down != w.Down {
				*next[i] = way{mac: next[i].mac, answered: next[i].answered}
			}
			next[i].Path = w
		}
	}
	p.ways = next
}

// Answered tells that a machine has answered a question for an address, whoever has asked.
func (m *Detector) Answered(by Probe) {
	l := m.link(by.Interface)
	if l == nil {
		return
	}
	m.ready.Changed = m.ready.Changed || l.calls > calls
	l.heard, l.calls = m.now, 0
	if by.Addr == l.gateway.Addr {
		l.gateway = by
	}
	for _, p := range m.close {
		for _, w := range p.ways {
			if w.Interface == by.Interface && w.Addr == by.Addr {
				m.ready.Changed = m.ready.Changed || !w.works()
				w.answered, w.mac, l.stranger, l.open = m.now, by.MAC, Probe{}, true
				m.forgive(w)
			}
		}
	}
}

// Overheard tells that a machine has asked for something. If the link is deaf, the machine becomes a witness. Its
// question proves nothing yet: packets may pass in one direction only.
func (m *Detector) Overheard(from Probe) {
	if l := m.link(from.Interface); l != nil && l.calls > calls && !from.Addr.IsUnspecified() {
		l.stranger = from
	}
}

// forgive forgets the questions that a kernel has not answered.
func (m *Detector) forgive(w *way) {
	m.ready.Changed = m.ready.Changed || !w.gone.IsZero()
	w.open, w.missed, w.gone = 0, 0, time.Time{}
}

func (m *Detector) forgiveLink(name string) {
	for _, p := range m.close {
		for _, w := range p.ways {
			if w.Interface == name {
				m.forgive(w)
			}
		}
	}
}

// urgent reports whether there is a reason to doubt a way, besides unanswered questions.
func (m *Detector) urgent(p *peer, w *way) bool { return m.overdue(p) || w.Down }

// pace is the time between two questions, so that the last one is missed when Config.DeadInterval and grace are over.
func (m *Detector) pace() time.Duration { return (m.cfg.DeadInterval + grace - overdue) / (misses + 1) }

// due returns when to ask a kernel next.
func (m *Detector) due(p *peer, w *way) time.Time {
	l, urgent := m.link(w.Interface), m.urgent(p, w)
	switch {
	case l == nil:
		return m.now.Add(routine)
	case !w.gone.IsZero():
		return w.asked.Add(routine)
	case l.calls > calls && (urgent || w.verified()):
		return w.asked.Add(max(m.pace(), HeartbeatInterval))
	case urgent && w.open == 0:
		return w.asked.Add(overdue)
	case urgent:
		return w.asked.Add(m.pace())
	}
	pause := routine
	if w.open > tries && !w.verified() || w.Beats && w.verified() {
		pause = rarely
	} else if w.open > 0 && w.verified() {
		pause = max(m.pace(), HeartbeatInterval)
	}
	next := w.asked.Add(pause)
	if late := p.heard.Add(overdue); late.Before(next) {
		return late
	}
	return next
}

// ask counts the last question to a kernel if it was not answered, and sends the next one. Without a witness, the link is trusted
// only if the node is silent everywhere, or says that its end has no carrier.
func (m *Detector) ask(p *peer, w *way) {
	l, urgent := m.link(w.Interface), m.urgent(p, w)
	if w.open > 0 && w.gone.IsZero() && (urgent || w.verified() && !w.Beats) {
		witnesses := m.witnesses(l, p)
		answers := func(o *way) bool { return o != w && o.verified() && o.open < 2 && m.link(o.Interface) != nil }
		trusted := len(witnesses) == 0 && urgent && (w.Down && !w.Deaf || m.overdue(p) && l.plausible() && !slices.ContainsFunc(p.ways, answers))
		if l.heard.After(w.asked) || trusted {
			w.missed++
		}
		if w.missed >= misses && urgent || w.missed >= 2*misses {
			w.gone, m.ready.Changed = m.now, true
		}
		if len(witnesses) > 0 || !trusted && w.verified() {
			m.call(l, witnesses)
		}
	}
	if l.gateway.MAC == (l2.MAC{}) && m.now.Sub(l.sought) >= rarely {
		l.sought = m.now
		m.question(l.gateway)
	}
	w.asked = m.now
	w.open++
	q := w.Probe
	if q.MAC == (l2.MAC{}) {
		q.MAC = w.mac
	}
	m.question(q)
}

// witnesses lists whom to ask whether a link works, while a node does not answer on it.
func (m *Detector) witnesses(l *link, silent *peer) []Probe {
	var out []Probe
	for _, p := range m.close {
		for _, w := range p.ways {
			if p != silent && w.Interface == l.Name && w.works() && len(out) < calls {
				out = append(out, Probe{w.Interface, w.Addr, w.mac})
			}
		}
	}
	for _, q := range []Probe{l.gateway, l.stranger} {
		if q.MAC != (l2.MAC{}) {
			out = append(out, q)
		}
	}
	return out
}

// call asks the witnesses of a link, unless that was done just now.
func (m *Detector) call(l *link, witnesses []Probe) {
	if m.now.Sub(l.called) < m.pace()/2 {
		return
	}
	l.called = m.now
	if l.calls++; l.calls == calls+1 {
		m.ready.Changed = true
		m.forgiveLink(l.Name)
	}
	m.ready.Ask = append(m.ready.Ask, witnesses...)
	if l.calls == 2 || l.calls%tries == 0 { // the gateway may have another MAC address by now
		m.question(Probe{Interface: l.Name, Addr: l.Gateway})
	}
}

func (m *Detector) question(q Probe) {
	if q.Addr != (netip.Addr{}) {
		m.ready.Ask = append(m.ready.Ask, q)
	}
}

// link returns nil unless the link has a carrier.
func (m *Detector) link(name string) *link {
	if i := slices.IndexFunc(m.links, func(l *link) bool { return l.Name == name && l.Up }); i >= 0 {
		return m.links[i]
	}
	return nil
}

// Deaf reports whether a link has no carrier, or nobody answers on it any more.
func (m *Detector) Deaf(name string) bool {
	l := m.link(name)
	return l == nil || l.calls > calls && slices.ContainsFunc(m.close, func(p *peer) bool {
		return slices.ContainsFunc(p.ways, func(w *way) bool { return w.Interface == name && w.works() })
	})
}

// Proven reports whether anybody has ever answered on a link.
func (m *Detector) Proven(name string) bool {
	l := m.link(name)
	return l != nil && !l.heard.IsZero()
}

// Alone reports whether no other speaker is alive, and no kernel answers.
func (m *Detector) Alone() bool {
	return m.members == 0 && !slices.ContainsFunc(m.close, func(p *peer) bool { return p.alive || slices.ContainsFunc(p.ways, (*way).works) })
}

// Late reports whether the speaker of a node has been silent for a moment only, while its kernel answers.
func (m *Detector) Late(node model.NodeName) bool {
	p := m.peers[node]
	return p != nil && p.absent && m.now.Sub(p.heard) < m.cfg.DeadInterval+lateLimit && slices.ContainsFunc(p.ways, func(w *way) bool { return w.Beats && w.works() })
}

// Shaken reports whether several watched nodes have failed, and memberlist has not noticed that yet. Then others that seem alive may
// have failed, too. Only kernels count: the speakers of a busy cluster are silent all the time.
func (m *Detector) Shaken() bool {
	failed := 0
	for _, p := range m.close {
		silent := func(w *way) bool {
			l := m.link(w.Interface)
			return w.Beats && l != nil && (!w.gone.IsZero() || l.calls > calls)
		}
		if p.member && !p.alive && slices.ContainsFunc(p.ways, silent) {
			failed++
		}
	}
	return failed > 1
}

// Survived reports whether a speaker is alive, and has sent a heartbeat since the watched nodes that are not alive fell silent. That
// counts only for a moment: the node may be the next one to fail.
func (m *Detector) Survived(node model.NodeName) bool {
	p := m.peers[node]
	later := func(o *peer) bool { return o.watched && !o.alive && o.heard.After(p.lived) }
	return p != nil && p.alive && p.member && m.now.Sub(p.lived) < routine && !slices.ContainsFunc(m.close, later)
}

// Isolated reports whether the link that the heartbeats take is deaf.
func (m *Detector) CutOff() bool {
	return slices.ContainsFunc(m.close, func(p *peer) bool {
		return slices.ContainsFunc(p.ways, func(w *way) bool { return w.Beats && m.Deaf(w.Interface) })
	})
}

// Gone returns since when a watched node cannot carry the traffic of some links; the zero time means that it can.
// The best ways that there are decide, and the node must be gone on all of them.
func (m *Detector) Gone(node model.NodeName, links []string) (since time.Time) {
	p, best := m.peers[node], 0
	if p == nil {
		return since
	}
	for _, w := range p.ways {
		switch worth := m.worth(w, slices.Contains(links, w.Interface)); {
		case worth > best:
			best, since = worth, w.gone
		case worth == best && !since.IsZero() && (w.gone.IsZero() || w.gone.After(since)):
			since = w.gone
		}
	}
	return since
}

// worth says how much a way tells about a network: that of the way, or another one. A node may be watched only after
// its failure. The way of its heartbeats counts even then, if other nodes answer there: its speaker could not have worked without it.
func (m *Detector) worth(w *way, there bool) int {
	switch l := m.link(w.Interface); {
	case there && w.verified():
		return 4
	case there && (w.Down || w.Beats && l != nil && l.open):
		return 3
	case w.verified():
		return 2
	case there:
		return 1
	}
	return 0
}

// Kernel returns the MAC address of a watched node on a link, unless the node is gone there.
func (m *Detector) Kernel(node model.NodeName, link string) (mac l2.MAC, ok bool) {
	if p := m.peers[node]; p != nil {
		for _, w := range p.ways {
			if w.Interface == link && w.works() {
				return w.mac, true
			}
		}
	}
	return mac, false
}

// Unheard reports whether this node hears no speaker, although the kernel of a node other than besides answers on one of the links.
// Then other speakers may work there, behind a firewall.
func (m *Detector) Unheard(links []string, besides model.NodeName) bool {
	answers := func(w *way) bool { return w.verified() && w.missed < misses/2 && slices.Contains(links, w.Interface) } // else it is about to be gone
	kernel := false
	for _, p := range m.close {
		if !m.overdue(p) {
			return false
		}
		kernel = kernel || p.name != besides && slices.ContainsFunc(p.ways, answers)
	}
	return kernel
}

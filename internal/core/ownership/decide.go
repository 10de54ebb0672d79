// SPDX-License-Identifier: Apache-2.0

package ownership

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/claims"
	"github.com/heraldlb/herald/internal/core/lb"
)

// Ready returns the work that became due since the last call.
func (m *Machine) Ready() Ready {
	if m.now.IsZero() {
		return Ready{} // without a time nothing can be decided
	}
	m.checkPreference = m.checkPreference || m.allChanged
	for again := true; again; { // what is written for one group may let another one move
		again = false
		for _, g := range m.sorted {
			if m.allChanged || g.changed || !g.due.IsZero() && !m.now.Before(g.due) {
				g.changed = false
				m.decide(g)
				again = again || g.changed
			}
		}
		m.allChanged = false
	}
	if m.leaving && !m.left && len(m.moving) == 0 {
		m.left = true
		m.publish()
	}
	m.ready.Start = m.starts()
	m.messages()
	out := m.ready
	m.ready = Ready{}
	return out
}

// decide brings one group up to date.
func (m *Machine) decide(g *group) {
	g.due = time.Time{}
	c := m.holder(g)
	if m.overdue(g, c.Node) {
		c = claims.Claim{}
	}
	if c.Node != m.cfg.Self || !m.settled {
		m.stopMoving(g)
	}
	if c.Node != "" {
		g.free, g.ranked = time.Time{}, nil
	}
	switch {
	case !m.settled:
		g.free = time.Time{}
		m.answerFor(g, false, false)
	case c.Node == "":
		m.takeOver(g)
	case c.Node == m.cfg.Self:
		m.hold(g, c)
	default:
		m.leaveTo(g, c)
	}
}

// overdue reports whether a node holds a group although it is no candidate, and has
// not handed it over in time: it may have another plan, or be unable to tell.
func (m *Machine) overdue(g *group, name lb.NodeName) bool {
	if _, ok := g.Candidate(name); ok || name == "" || name == m.cfg.Self {
		g.ineligibleSince = time.Time{}
		return false
	}
	if g.ineligibleSince.IsZero() {
		g.ineligibleSince = m.now
	}
	if limit := g.ineligibleSince.Add(handOverLimit + m.cfg.Patience); m.now.Before(limit) {
		g.due = limit
		return false
	}
	if !g.taken.Equal(g.ineligibleSince) && !g.taken.IsZero() && m.now.Sub(g.taken) < retakeInterval {
		return false
	}
	g.taken = g.ineligibleSince
	return true
}

// holder returns the claim that counts for a group: the one on its key. Those on
// other addresses do when groups were joined. The zero Claim means that no node
// holds the group.
func (m *Machine) holder(g *group) claims.Claim {
	if c := m.table.Claim(g.Key); m.holds(g, c.Node) {
		return c
	}
	var best claims.Claim
	for _, ip := range g.Addresses {
		if c := m.table.Claim(ip); claims.Compare(&c, &best) > 0 && m.holds(g, c.Node) {
			best = c
		}
	}
	return best
}

// holds reports whether a node that has a claim on a group can answer for it. It
// need not be a candidate: then it hands the group over itself, when it learns that.
func (m *Machine) holds(g *group, name lb.NodeName) bool {
	switch {
	case name == "" || !m.lives(name):
		return false
	case name == m.cfg.Self:
		return m.eligible(g, name) || m.canGoOn(g)
	}
	r := m.table.Record(name)
	if r.Version == 0 {
		return true // its record is on the way
	}
	if _, ok := g.Candidate(name); ok {
		return len(m.usable(g, name)) > 0
	}
	return r.Ready && len(r.Interfaces) > 0
}

// canGoOn reports whether this node answers for a part of a group, and can do so
// a little longer although it should not own it.
func (m *Machine) canGoOn(g *group) bool {
	for i, ip := range g.Addresses {
		if len(m.addresses[ip].answer.Interfaces) > 0 && len(m.interfacesFor(g, i)) > 0 {
			return true
		}
	}
	return false
}

// answers reports whether this node answers for a part of a group.
func (m *Machine) answers(g *group) bool {
	return slices.ContainsFunc(g.Addresses, func(ip netip.Addr) bool { return len(m.addresses[ip].answer.Interfaces) > 0 })
}

// leaveTo lets another node have a group that it holds. If it offers the group to
// this node, this node starts to answer, and claims the group.
func (m *Machine) leaveTo(g *group, c claims.Claim) {
	g.pinned = false
	if c.Offered == m.cfg.Self && m.eligible(g, m.cfg.Self) {
		m.answerFor(g, true, false)
		m.write(g, m.cfg.Self, "")
		return
	}
	if m.answers(g) {
		m.answerFor(g, false, false)
		m.write(g, c.Node, c.Offered) // the winner announces the addresses again
	}
}

// takeOver lets the first eligible node have a group that no node holds.
func (m *Machine) takeOver(g *group) {
	if g.free.IsZero() {
		g.free = m.now
	}
	turn := int(m.now.Sub(g.free) / m.cfg.ClaimTimeout)
	next := m.elect(g, turn)
	m.answerFor(g, next == m.cfg.Self, false)
	switch {
	case next == m.cfg.Self:
		g.pinned = m.allThere()
		m.write(g, next, "")
	case m.table.Claim(g.Key).Node == m.cfg.Self:
		m.write(g, "", "") // the others must know that this node does not answer
	}
	if next == "" {
		g.free = time.Time{} // turns start only when a node is eligible
	} else {
		g.due = g.free.Add(time.Duration(turn+1) * m.cfg.ClaimTimeout)
	}
}

// answerFor answers for all addresses of a group, or for none.
func (m *Machine) answerFor(g *group, yes, silent bool) {
	for i, ip := range g.Addresses {
		var interfaces []string
		if yes {
			interfaces = m.interfacesFor(g, i)
		}
		m.answer(ip, interfaces, silent)
	}
}

// interfacesFor returns the interfaces on which this node answers for the i-th
// address of a group. A node that is no candidate any more goes on where it did.
func (m *Machine) interfacesFor(g *group, i int) []string {
	if c, ok := g.CandidateFor(i, m.cfg.Self); ok {
		return usableOf(c, &m.self)
	}
	return slices.DeleteFunc(slices.Clone(m.addresses[g.Addresses[i]].answer.Interfaces), func(name string) bool {
		_, up := slices.BinarySearch(m.self.Interfaces, name)
		return !up
	})
}

// answer starts or stops answering for an address; no interfaces means stop.
func (m *Machine) answer(ip netip.Addr, interfaces []string, silent bool) {
	a := m.addresses[ip]
	was := len(a.answer.Interfaces) > 0
	switch {
	case len(interfaces) == 0 && was:
		a.answer = Answer{}
		m.ready.Stop = append(m.ready.Stop, ip)
	case len(interfaces) > 0 && (a.answer.Silent != silent || !slices.Equal(a.answer.Interfaces, interfaces)):
		a.answer = Answer{IP: ip, Interfaces: interfaces, Silent: silent, Probe: !m.table.Claim(ip).Checked}
		m.ready.Start = append(m.ready.Start, a.answer)
	}
}

// starts returns Ready.Start without the entries that were stopped or replaced later. The caller does all
// stops before all starts, so an outdated entry would undo a stop.
func (m *Machine) starts() []Answer {
	if len(m.ready.Start) < 2 && len(m.ready.Stop) == 0 {
		return m.ready.Start
	}
	last := make(map[netip.Addr]int, len(m.ready.Start))
	for i, a := range m.ready.Start {
		last[a.IP] = i
	}
	var out []Answer
	for i, s := range m.ready.Start {
		if a := m.addresses[s.IP]; a != nil && len(a.answer.Interfaces) > 0 && last[s.IP] == i {
			out = append(out, s)
		}
	}
	return out
}

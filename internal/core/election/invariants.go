// SPDX-License-Identifier: Apache-2.0

package election

import (
	"fmt"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
)

// CheckInvariants returns an error if a group breaks an invariant of docs/development/protocol.md, section 6.11. That
// is a bug in this package. The simulation calls it after every Ready.
func (m *Machine) CheckInvariants() error {
	for _, g := range m.plan.groups {
		if broken := m.brokenInvariant(g); broken != "" {
			return fmt.Errorf("node %s, group %v, state %v: it must hold that %s", m.cfg.Self, g.Key, g.state, broken)
		}
	}
	if broken := m.brokenSummary(); broken != "" {
		return fmt.Errorf("node %s: it must hold that %s", m.cfg.Self, broken)
	}
	return nil
}

// brokenSummary compares what is updated one group at a time with a pass over all groups. It returns the first
// difference, or the empty string.
func (m *Machine) brokenSummary() string {
	answered := 0
	for _, g := range m.plan.groups {
		if g.counted != entryOf(g) {
			return "the census has each group as it is"
		}
		if g.gated && m.gate.waiting[g.Key] != g {
			return "the gate knows each group that waits for it"
		}
		for _, ip := range g.Addresses {
			emitted := l2.Listed(m.responder.vips.Get(ip))
			if !slices.Equal(emitted, m.responder.currentAnswers(ip)) {
				return "the responder has the answers of each group"
			}
			answered += min(len(emitted), 1)
		}
	}
	if answered != m.responder.vips.Len() {
		return "the responder has only VIPs of the plan"
	}
	return ""
}

// brokenInvariant returns the first invariant that a group breaks, or the empty string.
func (m *Machine) brokenInvariant(g *group) string {
	switch {
	case !g.answersMatchState():
		return "I1: the answers are those of the state"
	case !g.monitorMatchesState():
		return "I2: exactly the backups monitor the owner"
	case !g.servingMatchesState():
		return "I3: a node remembers the claim under which it answers"
	case m.sync.state == joining && g.state != Inactive:
		return "I4: a speaker without a table takes no part"
	case !m.stateMatchesClaim(g):
		return "I5: the state agrees with the claim in the table"
	case !m.timerMatchesState(g):
		return "I6: a state that waits has a timer"
	}
	return ""
}

// answersMatchState checks the VIPs for which this node answers ARP and NDP. A proxied answer gives out the owner's MAC
// address, a probed one is still being checked for an IP conflict, and AnswerOnly suppresses gratuitous announcements.
func (s *groupState) answersMatchState() bool {
	all := func(holds func(l2.VIP) bool) bool {
		return !slices.ContainsFunc(s.answers, func(a l2.VIP) bool { return !holds(a) })
	}
	announces := func(a l2.VIP) bool { return !isProxied(a) && !a.AnswerOnly }
	switch s.state {
	case Owner:
		return len(s.answers) > 0 && all(announces) && !slices.ContainsFunc(s.answers, isProbed)
	case Probing:
		return all(announces) && slices.ContainsFunc(s.answers, isProbed)
	case Offering:
		return all(func(a l2.VIP) bool { return !isProxied(a) && a.AnswerOnly })
	case Proxying:
		return len(s.answers) > 0 && all(isProxied)
	case Accepting:
		return all(isProxied)
	}
	return len(s.answers) == 0
}

func (s *groupState) monitorMatchesState() bool {
	switch s.state {
	case Backup:
		return s.monitor.owner != ""
	case Proxying, Accepting:
		return s.monitor.owner != "" || len(s.answers) == 0
	}
	return s.monitor == ownerMonitor{}
}

// servingMatchesState checks that the node has saved its own claim (serving) exactly while it answers as the owner.
func (s *groupState) servingMatchesState() bool {
	if s.state == Accepting {
		return true // it may have answered until the offer came
	}
	return s.isServing() == (s.state.owns() && len(s.answers) > 0)
}

// stateMatchesClaim checks a group against its claim, unless the group is about to be reconciled. That includes a group
// that awaitProbeResults has postponed by a nanosecond.
func (m *Machine) stateMatchesClaim(g *group) bool {
	pending := g.timer.armed && !g.timer.due.After(m.now.Add(time.Nanosecond))
	if pending || g.state == Inactive {
		return true
	}
	c := m.claim(g)
	switch g.state {
	case Unowned, Electing:
		return c.Owner == ""
	case Observer:
		return c.Owner != "" && c.Owner != m.cfg.Self
	case Backup, Proxying:
		return c.Owner == g.monitor.owner
	case Accepting:
		return c.Owner != m.cfg.Self && c.OfferedTo == m.cfg.Self
	case Offering:
		return c.Owner == m.cfg.Self && c.OfferedTo != ""
	}
	return c.Owner == m.cfg.Self && c.OfferedTo == ""
}

// timerMatchesState checks that a group cannot stay for ever in a state that should end by itself. A gated group, which
// waits until this node can forward its traffic, needs no timer.
func (m *Machine) timerMatchesState(g *group) bool {
	switch g.state {
	case Electing, Proxying, Accepting, Offering:
		return g.timer.armed || g.gated // the gate wakes it
	}
	return true
}

// SPDX-License-Identifier: Apache-2.0

package ownership

import (
	"time"

	"github.com/heraldlb/herald/internal/core/claims"
	"github.com/heraldlb/herald/internal/core/lb"
)

const (
	// askAgain is how often an owner asks the successor for its claim, which may
	// have been lost.
	askAgain = 15 * time.Millisecond
	// handOverLimit is how long a hand-over may take.
	handOverLimit = 600 * time.Millisecond
	// successorTimeout is how long one successor has to answer, if the owner must
	// stop: then it asks the next one.
	successorTimeout = 100 * time.Millisecond
)

// handOver is a hand-over under way.
type handOver struct {
	to      lb.NodeName // empty: none is under way
	turn    int         // how many successors were asked before this one
	since   time.Time   // the first successor was asked
	offered time.Time   // this one was asked
	asked   time.Time   // it was asked last
}

// hold answers for a group that this node holds, and hands it over if it should.
func (m *Machine) hold(g *group, c claims.Claim) {
	must := !m.eligible(g, m.cfg.Self)
	if must || g.moveTo != "" && g.moveTo != m.cfg.Self {
		if m.offer(g, must) {
			m.answerFor(g, true, true)
			return
		}
		if must {
			m.answerFor(g, false, false)
			m.write(g, "", "")
			return
		}
	}
	m.stopMoving(g)
	if c.Offered != "" || m.differ(g) {
		m.write(g, m.cfg.Self, "")
	}
	m.answerFor(g, true, false)
}

// differ reports whether another claim stands on one of the addresses of a group
// that this node holds: two groups were joined.
func (m *Machine) differ(g *group) bool {
	for _, ip := range g.all() {
		if m.table.Claim(ip).Node != m.cfg.Self {
			return true
		}
	}
	return false
}

// offer offers a group to its successor, and reports whether the hand-over goes
// on. It ends when there is no successor, or none has taken the group in time.
func (m *Machine) offer(g *group, must bool) bool {
	h := &g.handing
	switch {
	case h.to == "":
		*h = handOver{to: m.successor(g, 0), since: m.now, offered: m.now}
	case m.now.Sub(h.since) >= handOverLimit+m.cfg.Patience:
		return false
	case !m.eligible(g, h.to) && !must:
		return false
	case must && (m.now.Sub(h.offered) >= successorTimeout || !m.eligible(g, h.to)):
		h.turn++
		h.to, h.offered = m.successor(g, h.turn), m.now
	}
	if h.to == "" {
		return false
	}
	m.moving[g.Key] = g
	if m.table.Claim(g.Key).Offered != h.to {
		m.write(g, m.cfg.Self, h.to)
	}
	if m.now.Sub(h.asked) >= askAgain {
		h.asked = m.now
		m.asks = append(m.asks, g)
	}
	g.due = h.asked.Add(askAgain)
	return true
}

// successor returns the node to offer a group to. turn is the number of earlier offers.
func (m *Machine) successor(g *group, turn int) lb.NodeName {
	if turn == 0 && g.moveTo != "" && m.eligible(g, g.moveTo) {
		return g.moveTo
	}
	if m.eligible(g, m.cfg.Self) {
		return "" // it need not go
	}
	order := m.order(g)
	if len(order) == 0 {
		return ""
	}
	return order[turn%len(order)]
}

// stopMoving ends a hand-over: the group has another owner, or stays.
func (m *Machine) stopMoving(g *group) {
	if _, is := m.moving[g.Key]; is {
		delete(m.moving, g.Key)
		if m.table.Claim(g.Key).Node == m.cfg.Self { // it failed
			m.postpone(retryMove)
		}
	}
	g.handing, g.moveTo = handOver{}, ""
}

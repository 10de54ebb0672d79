// SPDX-License-Identifier: Apache-2.0

package ownership

import (
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/claims"
	"github.com/heraldlb/herald/internal/core/lb"
)

// An owner moves a group that it could keep for these reasons only, one group at
// a time:
//
//   - request: somebody asked for it (lb.Move);
//   - preference: another node has a higher score. A request comes before a
//     preference, as long as it is written on the Service;
//   - spread: nodes have come, and this one owns more than its share. Only groups
//     move that it has taken while nodes were missing. What it has held for
//     SpreadDelay with all nodes there stays;
//   - balance: the same for all groups, one in each Config.BalanceInterval. If that
//     is set, balance replaces spread.

const (
	// improveInterval is the time between two looks for a group to move.
	improveInterval = 50 * time.Millisecond
	// retryMove is the same after a hand-over that failed.
	retryMove = time.Second
	// preemptDelay is how long improve waits after a node joins. Its speaker is heard at once, but the node may
	// not reach all Pods yet: the kernel repeats ARP requests, and kube-proxy makes rules, once a second.
	preemptDelay = 2 * time.Second
	// moveAge is how old a request may be when a node first sees it. An annotation
	// stays on its Service: what it asked for was done, or could not be.
	moveAge = time.Minute
)

// noteMove takes notice of a request once. Only the owner follows it.
func (m *Machine) noteMove(g *group) {
	if r := g.Move; !r.At.IsZero() && r != g.heard {
		g.heard = r
		if age := m.now.Sub(r.At); age <= moveAge && age >= -moveAge {
			g.moveTo = r.To
		}
	}
}

// improve looks for a group that this node should move to another one.
func (m *Machine) improve() {
	if !m.settled || m.leaving || len(m.moving) > 0 || m.now.Before(m.improveAt) {
		return
	}
	m.postpone(improveInterval)
	g, to := m.preferred()
	if g == nil {
		g, to = m.surplus()
	}
	if g != nil {
		g.moveTo, g.changed = to, true
	}
}

// postpone makes improve wait for at least d.
func (m *Machine) postpone(d time.Duration) {
	if at := m.now.Add(d); at.After(m.improveAt) {
		m.improveAt = at
	}
}

// preferred finds a group that prefers another node. A score below zero says that
// the endpoints of the node come or go just now; nothing moves because of that.
func (m *Machine) preferred() (*group, lb.NodeName) {
	if !m.checkPreference {
		return nil, ""
	}
	for _, g := range m.sorted {
		if m.table.Claim(g.Key).Node != m.cfg.Self || g.Move.To == m.cfg.Self {
			continue
		}
		own, _ := g.Candidate(m.cfg.Self)
		if !slices.ContainsFunc(g.Candidates, func(c announce.Candidate) bool { return c.Score > own.Score }) {
			continue
		}
		best := m.first(g)
		g.ranked = nil
		if c, _ := g.Candidate(best); own.Score >= 0 && c.Score > own.Score && m.table.Record(best).Settled {
			return g, best
		}
	}
	m.checkPreference = false
	return nil, ""
}

// surplus finds a group that this node should give to one that owns fewer.
func (m *Machine) surplus() (*group, lb.NodeName) {
	if m.cfg.BalanceInterval > 0 && !m.now.Before(m.balanceAt) {
		m.balanceAt = m.now.Add(m.cfg.BalanceInterval)
		b := newBalance(m.holdings(true))
		if i, to := b.next(); i >= 0 && b.holdings[i].Owner == m.cfg.Self {
			return m.groups[b.holdings[i].Key], to
		}
	}
	if m.cfg.BalanceInterval > 0 || m.spreadAt.IsZero() || m.now.Before(m.spreadAt) {
		return nil, ""
	}
	if m.spreading {
		b := newBalance(m.holdings(false))
		if b.count[m.cfg.Self] > b.share(m.cfg.Self) {
			if i, to := b.give(m.cfg.Self); i >= 0 {
				return m.groups[b.holdings[i].Key], to
			}
		}
		m.spreading = false
	}
	m.spreadAt = m.now.Add(m.cfg.SpreadDelay)
	if m.allThere() {
		for _, g := range m.sorted {
			g.pinned = m.table.Claim(g.Key).Node == m.cfg.Self
		}
	}
	return nil, ""
}

// allThere reports whether there are other nodes, and all of them live.
func (m *Machine) allThere() bool {
	for _, p := range m.peers {
		if n := m.nodes[p]; n == nil || !n.alive {
			return false
		}
	}
	return m.othersAlive()
}

// Holdings lists the groups that have an owner, by key, as Balance wants them.
func (m *Machine) Holdings() []Holding { return m.holdings(true) }

// holdings lists the groups that have an owner. If all is false, a group may move only if this node owns it
// and it is not pinned.
func (m *Machine) holdings(all bool) []Holding {
	out := make([]Holding, 0, len(m.sorted))
	for _, g := range m.sorted {
		c := m.holder(g)
		if c.Node == "" {
			continue
		}
		h := Holding{Key: g.Key, Owner: c.Node, Fixed: g.Move.To == c.Node || !all && (c.Node != m.cfg.Self || g.pinned)}
		if !h.Fixed {
			h.Candidates = m.best(g)
		} else {
			h.Candidates = []lb.NodeName{c.Node}
		}
		out = append(out, h)
	}
	return out
}

// best lists the eligible nodes with the highest score.
func (m *Machine) best(g *group) []lb.NodeName {
	var out []lb.NodeName
	top := 0
	for _, c := range g.Candidates {
		if !m.eligible(g, c.Node) || len(out) > 0 && c.Score < top {
			continue
		}
		if c.Score > top {
			out = nil
		}
		top = c.Score
		out = append(out, c.Node)
	}
	return out
}

// moved notes that a group has another owner now.
func (m *Machine) moved(before, after claims.Claim) {
	m.checkPreference = true
	if before.Node != after.Node {
		m.balanceAt = m.now.Add(m.cfg.BalanceInterval)
	}
}

// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"time"

	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/members"
	"github.com/heraldlb/herald/internal/core/ownership"
)

// startMembers gives a node a machine that listens for the others.
func (c *Cluster) startMembers(n *node) {
	if !c.cfg.Members {
		return
	}
	life := c.wall(n).UnixNano()
	n.members = members.New(members.Config{Self: n.name, Life: uint64(max(1, life)), Patience: c.cfg.Patience})
	n.beatAt = time.Time{}
	c.listen(n, func(m *members.Machine) { m.Tick(c.monotonic(n)) })
}

// listen gives the machine that listens something, and does what comes of it.
func (c *Cluster) listen(n *node, give func(*members.Machine)) {
	if n.frozen {
		n.inbox = append(n.inbox, func() { c.listen(n, give) })
		return
	}
	m := n.members
	m.Advance(c.monotonic(n))
	give(m)
	r := m.Ready()
	for _, p := range r.Send {
		c.sendPacket(n, p)
	}
	for _, name := range r.Down {
		c.trace("%s hears nothing of %s", n.name, name)
		c.input(n, func(m *ownership.Machine) { m.Down(name) })
	}
	for _, name := range r.Up {
		c.trace("%s hears %s", n.name, name)
		c.input(n, func(m *ownership.Machine) { m.Up(name) })
	}
	for _, t := range r.Differ {
		c.differ(n, t)
	}
	for _, name := range r.Rejoin {
		c.visit(n, c.node(name))
	}
	if n.machine != nil { // it may have ended just now
		c.beatLater(n)
	}
}

// visit exchanges states with a node that was declared dead too soon, or that
// gossip does not know any more: then gossip meets it again.
func (c *Cluster) visit(a, b *node) {
	if !c.streams(a, b) {
		return
	}
	c.exchange(a, b)
	if !a.sees[b] || !b.sees[a] {
		c.at(c.draw(c.cfg.Delay), a, func() {
			if c.streams(a, b) {
				c.meet(a, b)
				c.meet(b, a)
			}
		})
	}
}

// beatLater lets the machine that listens have the time when it wants it.
func (c *Cluster) beatLater(n *node) {
	next := c.when(n, n.members.Next().Sub(c.monotonic(n)))
	if n.beatAt.After(c.now) && !next.Before(n.beatAt) {
		return
	}
	n.beatAt = next
	c.at(next.Sub(c.now), n, func() { c.listen(n, func(m *members.Machine) { m.Tick(c.monotonic(n)) }) })
}

func (c *Cluster) sendPacket(from *node, p members.Packet) {
	to := c.node(p.To)
	if to != nil && c.cfg.Refusals && p.Kind == members.Ask && p.Subject == p.To && from.side == to.side && (to.machine == nil || c.blocked[link{from, to}]) {
		c.at(c.cfg.Delay.Max, from, func() { c.listen(from, func(m *members.Machine) { m.Refused(p.To) }) })
		return
	}
	if to == nil || !c.direct(from, to) || c.cfg.Loss > 0 && c.rng.below(100) < c.cfg.Loss {
		return
	}
	arrive := func() { c.listen(to, func(m *members.Machine) { m.Receive(p) }) }
	c.at(c.draw(c.cfg.Delay), to, arrive)
	if c.cfg.Duplicates > 0 && c.rng.below(100) < c.cfg.Duplicates {
		c.at(c.draw(Span{c.cfg.Delay.Min, 5 * c.cfg.Delay.Max}), to, arrive)
	}
}

// up and down tell a node what gossip has found out.
func (c *Cluster) up(n *node, name lb.NodeName) {
	if n.members != nil {
		c.listen(n, func(m *members.Machine) { m.Join(name) })
		return
	}
	c.input(n, func(m *ownership.Machine) { m.Up(name) })
}

func (c *Cluster) down(n *node, name lb.NodeName, goodbye bool) {
	if n.members != nil {
		c.listen(n, func(m *members.Machine) { m.Leave(name, goodbye) })
		return
	}
	c.input(n, func(m *ownership.Machine) { m.Down(name) })
}

// SPDX-License-Identifier: Apache-2.0

package ownership

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/claims"
	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/members"
)

// maxRepairPause limits the time between two repairs that change nothing. Tables stay different while plans do.
const maxRepairPause = 2 * time.Second

// repair is the last time that this node asked another one for what differs in their tables.
type repair struct {
	own, other uint64 // the digests
	at         time.Time
	pause      time.Duration // until it asks again, if the digests are still the same
}

// Receive takes a message from another speaker.
func (m *Machine) Receive(msg *claims.Message) {
	if msg.Sender == m.cfg.Self || !m.running() {
		return
	}
	for _, r := range msg.Records {
		m.mergeRecord(r)
	}
	for _, c := range msg.Claims {
		if known := m.table.Claim(c.Address); known.Node == m.cfg.Self && claims.Compare(&known, &c) > 0 {
			m.message(msg.Sender).Claims = append(m.message(msg.Sender).Claims, known) // the sender may still answer
		}
		m.merge(c)
	}
	if msg.Sums != nil {
		reply := m.message(msg.Sender)
		reply.Records, reply.Claims = m.table.Difference(msg.Sums)
	}
	if msg.Clock == 0 {
		return
	}
	switch after := m.members.Receive(members.Beat{Node: msg.Sender, Clock: msg.Clock, Echo: msg.Echo, Watching: msg.Watching}); {
	case after.IsZero():
	case msg.Digest == m.table.Digest():
		m.synced(msg.Sender, after)
	default:
		m.repair(msg.Sender, msg.Digest)
	}
}

// repair asks a node for the entries that differ.
func (m *Machine) repair(node lb.NodeName, digest uint64) {
	last, next := m.repairs[node], repair{m.table.Digest(), digest, m.now, members.Interval / 4}
	if last.own == next.own && last.other == next.other {
		if m.now.Sub(last.at) < last.pause {
			return
		}
		next.pause = min(2*last.pause, maxRepairPause)
	}
	sums := m.table.Sums()
	m.repairs[node], m.message(node).Sums = next, &sums
}

func (m *Machine) mergeRecord(r claims.Record) {
	if r.Node == m.cfg.Self {
		if r.Version >= m.self.Version && !r.Equal(&m.self) { // of a former life: the present record must win
			m.self.Version = r.Version + 1
		}
		return
	}
	first := m.table.Record(r.Node).Version == 0
	if m.belongs(r.Node) && m.table.MergeRecord(r) {
		if m.all = true; first {
			m.arrived = m.now
		}
	}
}

func (m *Machine) merge(c claims.Claim) {
	changed, g := m.table.Merge(c), m.addresses[c.Address]
	switch {
	case g == nil: // as long as its node repeats the claim, a new Service must find it void
		m.unused[c.Address] = m.now
	case changed:
		if c.Node == m.cfg.Self {
			g.round++ // another node has answered, too (rule 7)
		}
		if c.Node == g.watched {
			g.waiting = time.Time{} // its speaker is back, although its heartbeats may not count yet
		}
		m.at(g, m.now)
	}
}

// write makes a new claim on all addresses of a group.
func (m *Machine) write(g *group, c claims.Claim, announced func(netip.Addr) bool) {
	c.Epoch = 0
	for _, ip := range g.all() {
		c.Epoch = max(c.Epoch, m.table.Claim(ip).Epoch+1)
	}
	for _, ip := range g.all() {
		c.Address, c.Announced = ip, announced(ip)
		m.tell(c)
	}
}

// tell puts a claim into the table, and tells it to all nodes.
func (m *Machine) tell(c claims.Claim) {
	m.table.Merge(c)
	m.message("").Claims = append(m.message("").Claims, c)
}

// message returns what will be sent to a node, or to all nodes if the name is empty.
func (m *Machine) message(to lb.NodeName) *claims.Message {
	if m.news[to] == nil {
		m.news[to] = &claims.Message{Sender: m.cfg.Self}
	}
	return m.news[to]
}

// send puts the messages into Ready, and then the heartbeats with the digest of the table as it is now.
func (m *Machine) send(beats []members.Beat) {
	if len(m.news) > 0 {
		for _, node := range slices.Sorted(maps.Keys(m.news)) {
			to := []lb.NodeName{node}
			if node == "" {
				to = m.members.Living()
			}
			m.ready.Send = append(m.ready.Send, Envelope{to, *m.news[node]})
		}
		clear(m.news)
	}
	for _, b := range beats {
		msg := claims.Message{Sender: m.cfg.Self, Clock: b.Clock, Echo: b.Echo, Watching: b.Watching, Digest: m.table.Digest()}
		m.ready.Send = append(m.ready.Send, Envelope{[]lb.NodeName{b.Node}, msg})
	}
}

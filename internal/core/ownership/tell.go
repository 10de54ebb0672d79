// SPDX-License-Identifier: Apache-2.0

package ownership

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/claims"
	"github.com/heraldlb/herald/internal/core/lb"
)

// Receive takes a message or a whole table from another node. An error means
// that it could not be read; nothing of it was used.
func (m *Machine) Receive(data []byte) error {
	msg, err := claims.Decode(data)
	if err != nil {
		return err
	}
	if msg.Sender == m.cfg.Self {
		return nil // from a former life, or an echo
	}
	m.node(msg.Sender).dead = false // not any more, though it may not be heard yet
	settled := false                // the sender, when it wrote this; it may have said so since, in a message that was faster
	for _, r := range msg.Records {
		settled = settled || r.Node == msg.Sender && r.Settled
		m.mergeRecord(r)
	}
	var newer []claims.Claim
	for _, c := range msg.Claims {
		known := m.table.Claim(c.Address)
		if (msg.Answer || known.Node == m.cfg.Self) && claims.Compare(&known, &c) > 0 {
			newer = append(newer, known) // the sender waits for it, or may believe that it owns the address
		}
		// The table that settles this node says who answers, also where nothing has changed since. This node may hear
		// the owners only in a moment.
		if m.merge(c) || msg.Whole && !m.settled {
			m.hearOf(c.Node)
		}
	}
	m.send(msg.Sender, claims.Message{Claims: newer})
	if msg.Sums != nil {
		records, differing := m.table.Difference(msg.Sums)
		m.send(msg.Sender, claims.Message{Records: records, Claims: differing})
	}
	if msg.Whole && settled {
		m.informed = true
	}
	m.trySettle()
	return nil
}

// Differ takes the heartbeat of a node that has another table than this one. If its news
// do not explain the difference, this node asks for it.
func (m *Machine) Differ(from lb.NodeName, digest uint64, news []byte) error {
	if len(news) > 0 {
		if err := m.Receive(news); err != nil {
			return err
		}
	}
	if sums := m.table.Sums(); m.table.Digest() != digest {
		m.send(from, claims.Message{Sums: &sums})
	}
	return nil
}

const (
	// newsTime is how long heartbeats carry a change: two or three of them.
	newsTime = 250 * time.Millisecond
	// maxNews is how many changes they carry at most, the newest ones.
	maxNews = 8
)

// change is a claim or a record that has changed.
type change struct {
	address netip.Addr // of a claim; else
	node    lb.NodeName
	at      time.Time
}

func (m *Machine) note(c change) {
	m.recent = slices.DeleteFunc(m.recent, func(o change) bool { return o.address == c.address && o.node == c.node })
	c.at = m.now
	m.recent = append(m.recent[max(0, len(m.recent)+1-maxNews):], c)
}

// News returns the latest changes of the table, for the heartbeats. A node that missed a change gets it
// without asking: links may work in one direction only.
func (m *Machine) News() []byte {
	m.recent = slices.DeleteFunc(m.recent, func(c change) bool { return m.now.Sub(c.at) > newsTime })
	msg := claims.Message{Sender: m.cfg.Self}
	for _, c := range m.recent {
		if c.node == "" {
			msg.Claims = append(msg.Claims, m.table.Claim(c.address))
		} else if r := m.table.Record(c.node); r.Version > 0 { // else it was forgotten
			msg.Records = append(msg.Records, r)
		}
	}
	for _, part := range msg.Split() {
		if news := part.Encode(); len(news) <= claims.PacketSize { // else a record with hundreds of interfaces
			return news
		}
	}
	return nil
}

// Digest stands for the table of this node, for its heartbeats.
func (m *Machine) Digest() uint64 { return m.table.Digest() }

// Able reports whether this node can answer for addresses at all.
func (m *Machine) Able() bool { return m.self.Ready && len(m.self.Interfaces) > 0 }

// Table is everything that this node knows, for one that joins.
func (m *Machine) Table() []byte {
	msg := claims.Message{Sender: m.cfg.Self, Whole: true}
	msg.Records, msg.Claims = m.table.Counted()
	return msg.Encode()
}

// mergeRecord takes a record.
func (m *Machine) mergeRecord(r claims.Record) {
	if r.Node == m.cfg.Self {
		if r.Version >= m.self.Version && !r.Equal(&m.self) { // of a former life: the present record must win
			m.self.Version = r.Version
			m.publish()
		}
		return
	}
	if !m.belongs(r.Node) || !m.table.MergeRecord(r) {
		return
	}
	m.note(change{node: r.Node})
	m.hearOf(r.Node)
	m.allChanged = true
}

// hearOf starts the joinGrace of a node that a message mentions and that is not up yet. A dead node gets no
// grace, because the message may be older than its death.
func (m *Machine) hearOf(name lb.NodeName) {
	if name == "" || name == m.cfg.Self {
		return
	}
	if n := m.node(name); !n.alive && !n.dead {
		n.graceUntil = m.now.Add(joinGrace + m.cfg.Patience)
		m.lastGraceEnd = n.graceUntil
	}
}

// merge takes a claim, and reports whether it changed the table.
func (m *Machine) merge(c claims.Claim) bool {
	before := m.table.Claim(c.Address)
	if !m.table.Merge(c) {
		return false
	}
	m.moved(before, m.table.Claim(c.Address))
	m.note(change{address: c.Address})
	a := m.addresses[c.Address]
	if a == nil {
		m.unused[c.Address] = m.now
		return true
	}
	a.group.changed = true
	if c.Node == m.cfg.Self && c.Epoch > before.Epoch && len(a.answer.Interfaces) > 0 {
		m.ready.Announce = append(m.ready.Announce, c.Address)
	}
	return true
}

// write makes a new claim on all addresses of a group, and tells it to all nodes.
func (m *Machine) write(g *group, node, offered lb.NodeName) {
	epoch := uint64(0)
	for _, ip := range g.all() {
		epoch = max(epoch, m.table.Claim(ip).Epoch)
	}
	for _, ip := range g.all() {
		c := claims.Claim{Address: ip, Epoch: epoch + 1, Node: node, Offered: offered}
		m.moved(m.table.Claim(ip), c)
		m.table.Merge(c)
		m.note(change{address: ip})
		m.news[ip] = true
	}
	g.changed = true
}

// messages tells all nodes what this one has changed, and asks successors for
// their claims.
func (m *Machine) messages() {
	if !m.newSelf && len(m.news)+len(m.asks) == 0 {
		return
	}
	msg := claims.Message{}
	if m.newSelf {
		msg.Records = []claims.Record{m.self}
	}
	for _, ip := range slices.SortedFunc(maps.Keys(m.news), netip.Addr.Compare) {
		msg.Claims = append(msg.Claims, m.table.Claim(ip))
	}
	m.newSelf = false
	clear(m.news)
	m.send("", msg)
	ask := map[lb.NodeName][]claims.Claim{}
	for _, g := range m.asks {
		for _, ip := range g.all() {
			ask[g.handing.to] = append(ask[g.handing.to], m.table.Claim(ip))
		}
	}
	m.asks = nil
	for _, to := range slices.Sorted(maps.Keys(ask)) {
		m.send(to, claims.Message{Answer: true, Claims: ask[to]})
	}
}

func (m *Machine) send(to lb.NodeName, msg claims.Message) {
	if len(msg.Records)+len(msg.Claims) == 0 && msg.Sums == nil {
		return
	}
	msg.Sender = m.cfg.Self
	for _, part := range msg.Split() {
		m.ready.Send = append(m.ready.Send, Message{To: to, Data: part.Encode()})
	}
}

// SPDX-License-Identifier: Apache-2.0

package election

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// maxRepairPause limits the time between two repairs that change nothing. Tables stay different while plans do.
const maxRepairPause = 2 * time.Second

// repair is the last time that this node asked another one for what differs in their tables.
type repair struct {
	own, other uint64 // the digests
	pause      time.Duration
	again      time.Time // when it asks again, if the digests are still the same
}

// Receive takes a message from another speaker.
func (m *Machine) Receive(msg *replication.Message) {
	if msg.Sender == m.cfg.Self || !m.running() {
		return
	}
	if !msg.Empty() && !msg.SyncReply {
		m.outbox.heard = m.now
	}
	for _, r := range msg.Records {
		if r.Node == m.cfg.Self && r.Version < m.table.Record(r.Node).Version { // the sender may be an heir that is about to act on it
			m.tellRecord(msg.Sender, m.table.Record(r.Node))
		}
		m.mergeRecord(r)
	}
	for _, c := range msg.Claims {
		// Correct an old claim of the sender itself, or on an address of this node, because the sender may still answer for it. After
		// standing still, correct all old claims: nobody asks for the table of such a node.
		known := m.table.Claim(c.VIP)
		if (c.Owner == msg.Sender && known.Owner != c.Owner || known.Owner == m.cfg.Self || !m.woke.IsZero()) && replication.Compare(&known, &c) > 0 {
			m.tellTo(msg.Sender, known)
		}
		m.merge(c)
	}
	if msg.Forward {
		m.outbox.passed.Add(msg)
	}
	if msg.Checksums != nil && m.outbox.repeats.Has(m.now) {
		reply := m.message(msg.Sender)
		records, differing := m.table.Difference(msg.Checksums, m.random())
		reply.SyncReply, reply.Records, reply.Claims = true, append(reply.Records, records...), append(reply.Claims, differing...)
	}
	if msg.Clock == 0 {
		return
	}
	switch after := m.members.Receive(liveness.Heartbeat{Node: msg.Sender, Clock: msg.Clock, Echo: msg.Echo, Monitoring: msg.Monitoring}); {
	case after.IsZero():
	case msg.Digest == 0:
		m.stoodStill(msg.Sender, after)
	case msg.Digest == m.table.Digest():
		m.synced(msg.Sender, after)
	default:
		m.repair(msg.Sender, msg.Digest)
	}
	m.rewatch = m.rewatch || m.bystanders[msg.Sender] && m.members.Survived(msg.Sender)
}

// repair asks a node for the entries that differ. In a large cluster it sometimes asks any node instead: from neighbour to
// neighbour, an entry would need minutes to get round.
func (m *Machine) repair(node model.NodeName, digest uint64) {
	last, next := m.repairs[node], repair{own: m.table.Digest(), other: digest, pause: liveness.HeartbeatInterval / 4}
	waits := m.now.Sub(m.outbox.heard) < newsPause && !m.outbox.stale.Holds(m.now, replication.DifferenceLimit)
	if waits || !m.outbox.repeats.Has(m.now) {
		return
	}
	if last.own == next.own && last.other == next.other {
		if m.now.Before(last.again) {
			return
		}
		next.pause = min(2*last.pause, maxRepairPause)
	}
	sums := m.table.Checksums()
	next.again = m.now.Add(next.pause - time.Duration(m.random())%(next.pause/4)) // nodes that began together do not stay in step
	m.repairs[node] = next
	if other := m.ring[m.random()%uint64(len(m.ring))].node; m.lag() > 0 && m.now.UnixMilli()%2 == 0 && other != m.cfg.Self && m.alive(other) {
		node = other
	}
	m.message(node).Checksums = &sums
}

// random returns a number that differs from node to node, and from moment to moment.
func (m *Machine) random() uint64 {
	return (m.cfg.Liveness.Clock + uint64(m.now.UnixNano())) * 0x9e3779b97f4a7c15 >> 32
}

func (m *Machine) mergeRecord(r replication.NodeRecord) {
	if r.Node == m.cfg.Self {
		if r.Version >= m.self.Version && !r.Equal(&m.self) { // of a former life: the present record must win
			m.self.Version = r.Version + 1
		}
		return
	}
	before := m.table.Record(r.Node)
	if !m.belongs(r.Node) || !m.table.MergeRecord(r) {
		m.outbox.stale.Take(m.now, replication.RecordSize)
		return
	}
	m.replaceNetworks(&before, &r)
	if m.all, m.distant = m.all || m.watched[r.Node] != nil, true; before.Version == 0 {
		m.arrived = m.now
	}
}

func (m *Machine) merge(c replication.Claim) {
	changed, g := m.table.Merge(c), m.addresses[c.VIP]
	if !changed {
		m.outbox.stale.Take(m.now, 1)
	}
	switch {
	case g == nil: // as long as its node repeats the claim, a new Service must find it void
		m.unused[c.VIP] = m.now
	case changed:
		if c.Owner == m.cfg.Self {
			g.round++ // another node has answered, too (rule 7)
		}
		if c.Owner == g.watched {
			g.waiting = time.Time{} // its speaker is back, although its heartbeats may not count yet
		}
		m.at(g, m.now)
	}
}

// write makes a new claim on all addresses of a group.
func (m *Machine) write(g *group, c replication.Claim, announced func(netip.Addr) bool) {
	var concerned []model.NodeName
	if former := m.claim(g).Owner; len(m.ring) > 1+maxHeirs {
		m.locate(g)
		concerned = slices.Concat([]model.NodeName{former, c.Owner, c.OfferedTo}, m.heirs(g, former), m.heirs(g, c.Owner))
		concerned = slices.DeleteFunc(concerned, func(n model.NodeName) bool { return n == m.cfg.Self || !m.alive(n) || m.watched[n] != nil })
		slices.Sort(concerned)
	}
	c.Epoch = 0
	for _, ip := range g.all() {
		c.Epoch = max(c.Epoch, m.table.Claim(ip).Epoch+1)
	}
	for _, ip := range g.all() {
		c.VIP, c.Announced = ip, announced(ip)
		m.tell(c)
		for _, node := range slices.Compact(slices.Clone(concerned)) { // they cannot wait for their turn
			m.tellTo(node, c)
		}
	}
}

// tell puts a claim into the table, and tells it to all nodes.
func (m *Machine) tell(c replication.Claim) {
	m.table.Merge(c)
	m.tellTo("", c)
}

func (m *Machine) tellGroup(to model.NodeName, g *group) {
	for _, ip := range g.all() {
		m.tellTo(to, m.table.Claim(ip))
	}
}

func (m *Machine) tellTo(to model.NodeName, c replication.Claim) {
	msg := m.message(to)
	msg.Claims = append(msg.Claims, c)
}

func (m *Machine) tellRecord(to model.NodeName, r replication.NodeRecord) {
	if msg := m.message(to); !slices.ContainsFunc(msg.Records, func(o replication.NodeRecord) bool { return o.Equal(&r) }) {
		msg.Records = append(msg.Records, r)
	}
}

// message returns what will be sent to a node, or to all nodes if the name is empty.
func (m *Machine) message(to model.NodeName) *replication.Message {
	if m.news[to] == nil {
		m.news[to] = &replication.Message{Sender: m.cfg.Self}
	}
	return m.news[to]
}

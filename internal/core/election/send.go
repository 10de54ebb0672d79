// SPDX-License-Identifier: Apache-2.0

package election

import (
	"maps"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/core/replication"
)

const (
	// maxTold is how many nodes get the news of a node from the node itself. In a larger cluster, the ring is divided into so many
	// stretches. The first node of each stretch passes the news on to the rest, together with the news of other senders.
	maxTold = 64
	// maxRound is the longest time for which news may go round. More news are left to repairs.
	maxRound = 15 * time.Second
	// newsPause is how long no news must arrive until a node assumes that none are on their way.
	newsPause = time.Second
)

// outbox bounds what a node sends, in datagrams, whatever goes wrong. Only heartbeats do not count.
type outbox struct {
	// repeats is for messages to single nodes. While it is empty, there are no repairs, and offers are not repeated.
	repeats pace.TokenBucket
	// direct is for the first word of a change, to heirs and to the nodes that get heartbeats. More are left to repairs.
	direct pace.TokenBucket
	// stale counts the entries that arrive, and are known already. Tables also differ because news are on their way. So while news
	// arrive, this node asks for a repair only if it can afford one that brings nothing new.
	stale pace.TokenBucket
	// rounds is for the nodes that get the news in turn. What is new meanwhile waits for the next round.
	rounds      pace.TokenBucket
	round       []replication.Envelope // To are those that do not have it yet
	own, passed replication.Message    // for the next round
	heard       time.Time              // when news arrived last
}

func newOutbox() outbox {
	return outbox{
		repeats: pace.TokenBucket{Rate: 100, Size: 500}, direct: pace.TokenBucket{Rate: 100, Size: 1000},
		stale: pace.TokenBucket{Rate: 500, Size: 2 * replication.DifferenceLimit}, rounds: pace.TokenBucket{Rate: 40, Size: 200},
	}
}

// lag is how long news usually need at most to reach all nodes: the rest of one round, and another one.
func (m *Machine) lag() time.Duration {
	return m.outbox.rounds.Time(2 * min(maxTold, max(0, len(m.ring)-1-announce.ReportedPeers)))
}

// informed returns when this node should have the news that were on their way at some time. Many news take longer.
func (m *Machine) informed(since time.Time) time.Time {
	return since.Add(m.lag() + min(max(0, m.outbox.heard.Sub(since)), 3*m.lag()))
}

// send puts the messages into Ready, and then the heartbeats with the digest of the table as it is now.
func (m *Machine) send(beats []liveness.Heartbeat) {
	m.sendDirect()
	m.sendRound()
	for _, b := range beats {
		msg := replication.Message{Sender: m.cfg.Self, Clock: b.Clock, Echo: b.Echo, Monitoring: b.Monitoring, Digest: m.table.Digest()}
		if !m.woke.IsZero() {
			msg.Digest = 0
		}
		m.ready.Send = append(m.ready.Send, replication.Envelope{[]model.NodeName{b.Node}, msg})
	}
}

// sendDirect sends the messages for single nodes, and gives the news to the nodes that get heartbeats.
func (m *Machine) sendDirect() {
	if len(m.news) == 0 {
		return
	}
	o := &m.outbox
	for _, node := range slices.Sorted(maps.Keys(m.news)) {
		e := replication.Envelope{[]model.NodeName{node}, *m.news[node]}
		if node == "" {
			e.To = m.members.Close()
			o.own.Add(&e.Message)
			o.passed.Add(&e.Message)
		}
		if n := len(e.To) * e.Datagrams(); node != "" && o.repeats.Take(m.now, n) || o.direct.Take(m.now, n) {
			m.ready.Send = append(m.ready.Send, e)
		}
	}
	clear(m.news)
}

// sendRound goes on with the round, or begins the next one.
func (m *Machine) sendRound() {
	o := &m.outbox
	if len(o.round) == 0 && o.rounds.Has(m.now) && !(o.own.Empty() && o.passed.Empty()) {
		o.own.Forward = m.stretch() > 1
		o.round = slices.Concat(m.address(o.own, m.firsts), m.address(o.passed, func() []model.NodeName { return m.listeners(1, m.stretch()-1) }))
		o.own, o.passed = replication.Message{}, replication.Message{}
	}
	for ; len(o.round) > 0; o.round = o.round[1:] {
		e, n := &o.round[0], 0
		for n < len(e.To) && o.rounds.Take(m.now, e.Datagrams()) {
			n++
		}
		if n > 0 {
			m.ready.Send = append(m.ready.Send, replication.Envelope{e.To[:n], e.Message})
		}
		if e.To = e.To[n:]; len(e.To) > 0 {
			return
		}
	}
}

// address returns an envelope with those of the news that are still true, unless it would be empty.
func (m *Machine) address(news replication.Message, receivers func() []model.NodeName) []replication.Envelope {
	news.Sender = m.cfg.Self
	news.Records = slices.DeleteFunc(news.Records, func(r replication.NodeRecord) bool { return r.Version != m.table.Record(r.Node).Version })
	news.Claims = slices.DeleteFunc(news.Claims, func(c replication.Claim) bool { return c != m.table.Claim(c.VIP) })
	e := replication.Envelope{receivers(), news}
	if m.outbox.rounds.Time(len(e.To)*e.Datagrams()) > maxRound {
		e.Claims = nil
	}
	if e.Empty() {
		return nil
	}
	return []replication.Envelope{e}
}

// stretch returns how many nodes a stretch has: see maxTold.
func (m *Machine) stretch() int { return (len(m.ring) + maxTold - 1) / maxTold }

// firsts returns the first listener of each other stretch, the nearest ones first. It leaves out those that have nothing to pass on, and
// have got the news already.
func (m *Machine) firsts() (nodes []model.NodeName) {
	size, told := m.stretch(), m.members.Close()
	for i := 1; i*size < len(m.ring); i++ {
		from := (i + 1) / 2 * size
		if i%2 == 0 {
			from = len(m.ring) - from
		}
		all := m.listeners(from, size)
		if len(all) > 0 && (size > 1 || !slices.Contains(told, all[0])) {
			nodes = append(nodes, all[max(0, slices.IndexFunc(all, m.alive))])
		}
	}
	return nodes
}

// listeners returns those of some nodes in a row whose speakers may be alive. The row begins so many places after this node. At
// a cold start, memberlist may not know them yet.
func (m *Machine) listeners(from, count int) (nodes []model.NodeName) {
	self, _ := slices.BinarySearchFunc(m.ring, m.place, place.compare)
	for i := range count {
		if node := m.ring[(self+from+i)%len(m.ring)].node; node != m.cfg.Self && (m.cold || m.alive(node)) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

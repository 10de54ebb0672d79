// SPDX-License-Identifier: Apache-2.0

package ownership

import (
	"maps"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/claims"
	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/members"
	"github.com/heraldlb/herald/internal/core/pace"
)

// maxRound is the longest time for which news may go round. More news are left to repairs.
const maxRound = 15 * time.Second

// outbox bounds what a node sends, in datagrams, whatever goes wrong. Only heartbeats do not count, and the first word of a
// change to the few nodes that get heartbeats.
type outbox struct {
	// repeats is for messages to single nodes. While it is empty, there are no repairs, and offers are not repeated.
	repeats pace.Bucket
	// rounds is for the other nodes, which get the news in turn. What is new meanwhile waits for the next round.
	rounds pace.Bucket
	round  Envelope // To are those that do not have it yet
	next   claims.Message
	heard  time.Time // when the news of another node changed the table last
}

func newOutbox() outbox {
	return outbox{repeats: pace.Bucket{Rate: 100, Size: 500}, rounds: pace.Bucket{Rate: 300, Size: 150}}
}

// lag is how long news may need to reach all nodes: the rest of one round, and another one.
func (m *Machine) lag() time.Duration {
	return m.outbox.rounds.Time(2 * max(0, len(m.ring)-1-announce.Neighbours))
}

// send puts the messages into Ready, and then the heartbeats with the digest of the table as it is now.
func (m *Machine) send(beats []members.Beat) {
	o := &m.outbox
	if len(m.news) > 0 {
		for _, node := range slices.Sorted(maps.Keys(m.news)) {
			e := Envelope{[]lb.NodeName{node}, *m.news[node]}
			if node == "" {
				e.To, o.next.Records, o.next.Claims = m.members.Close(), append(o.next.Records, e.Records...), append(o.next.Claims, e.Claims...)
			} else {
				o.repeats.Take(m.now, e.Packets())
			}
			m.ready.Send = append(m.ready.Send, e)
		}
		clear(m.news)
	}
	if len(o.round.To) == 0 && len(o.next.Records)+len(o.next.Claims) > 0 {
		o.round, o.next = m.newRound(o.next), claims.Message{}
	}
	n := 0
	for n < len(o.round.To) && o.rounds.Take(m.now, o.round.Packets()) {
		n++
	}
	if n > 0 {
		m.ready.Send, o.round.To = append(m.ready.Send, Envelope{o.round.To[:n], o.round.Message}), o.round.To[n:]
	}
	for _, b := range beats {
		msg := claims.Message{Sender: m.cfg.Self, Clock: b.Clock, Echo: b.Echo, Watching: b.Watching, Digest: m.table.Digest()}
		if !m.woke.IsZero() {
			msg.Digest = 0
		}
		m.ready.Send = append(m.ready.Send, Envelope{[]lb.NodeName{b.Node}, msg})
	}
}

// newRound addresses those of the news that are still true, to the nearest nodes first. At a cold start, memberlist may not know them yet.
func (m *Machine) newRound(news claims.Message) Envelope {
	told := m.members.Close()
	e := Envelope{Message: claims.Message{Sender: m.cfg.Self, Records: news.Records[max(0, len(news.Records)-1):]}}
	e.To = slices.DeleteFunc(m.ring.nearest(m.cfg.Self, len(m.ring)), func(n lb.NodeName) bool { return slices.Contains(told, n) || !m.cold && !m.alive(n) })
	e.Claims = slices.DeleteFunc(news.Claims, func(c claims.Claim) bool { return c != m.table.Claim(c.Address) })
	if m.outbox.rounds.Time(len(e.To)*e.Packets()) > maxRound {
		e.Claims = nil
	}
	if len(e.Records)+len(e.Claims) == 0 {
		return Envelope{}
	}
	return e
}

// SPDX-License-Identifier: Apache-2.0

package replication

import (
	"maps"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/core/ring"
)

const (
	// maxFanout limits the fan-out, which is the rate-limited delivery of an update to all speakers. A ring with more
	// speakers is divided into at most this many arcs, and one speaker in each arc forwards the update to the rest.
	// With 640 speakers, for example, the writer sends to one speaker in each arc of ten, which forwards to the other
	// nine.
	maxFanout = 64
	// smallCluster is the number of other speakers that an update reaches without a noticeable delay.
	smallCluster = 16
)

// outbox holds the outgoing messages (docs/development/protocol.md, section 3.3) and the send budget (section 3.5). The
// budget consists of three token buckets that count datagrams. It limits everything except heartbeats, so that no
// failure can make a speaker flood the network.
type outbox struct {
	// updates are the entries that this speaker has written since the last Flush.
	updates Message
	// unicasts are the messages for single speakers since the last Flush.
	unicasts map[model.NodeName]*Message

	// forRing are this speaker's updates that wait for the next fan-out.
	forRing Message
	// forArc are the updates, of this speaker and of others, that wait to be sent to the rest of its arc.
	forArc Message
	// fanout is the batch of updates that is being sent, with the speakers that do not have it yet.
	fanout []Envelope

	// unicastBudget limits messages to individual speakers. While it is empty, anti-entropy and retransmissions pause.
	unicastBudget pace.TokenBucket
	// urgentBudget limits updates to the heartbeat peers, and is the reserve for unicasts when unicastBudget is empty.
	// Messages that exceed it are dropped, and anti-entropy repairs the loss.
	urgentBudget pace.TokenBucket
	// fanoutBudget paces the fan-out. Messages that exceed it are delayed.
	fanoutBudget pace.TokenBucket
}

func newOutbox() outbox {
	return outbox{
		unicasts:      map[model.NodeName]*Message{},
		unicastBudget: pace.TokenBucket{Rate: 100, Size: 500},
		urgentBudget:  pace.TokenBucket{Rate: 100, Size: 1000},
		fanoutBudget:  pace.TokenBucket{Rate: 40, Size: 200},
	}
}

// messageTo returns the message that the next Flush sends to a speaker, for the caller to add to.
func (r *Replicator) messageTo(node model.NodeName) *Message {
	msg := r.outbox.unicasts[node]
	if msg == nil {
		msg = &Message{Sender: r.cfg.Self}
		r.outbox.unicasts[node] = msg
	}
	return msg
}

// CanRetransmit reports whether there is budget for a message that only repeats what was sent before.
func (r *Replicator) CanRetransmit() bool { return r.outbox.unicastBudget.Has(r.now) }

// ConvergedBy estimates the time by which this speaker will have received the updates that were in flight at
// inFlightAt. In a small cluster, that is inFlightAt itself. In a large one, it is one fanoutDelay later, or up to four
// if updates have kept arriving, which suggests that the senders have a backlog.
func (r *Replicator) ConvergedBy(inFlightAt time.Time) time.Time {
	delay := r.fanoutDelay()
	backlog := max(0, r.antiEntropy.lastUpdate.Sub(inFlightAt))
	return inFlightAt.Add(delay + min(backlog, 3*delay))
}

// fanoutDelay estimates how long an update can take to reach all speakers. It allows for two fan-outs, because the
// update may have to wait for one that has just started.
func (r *Replicator) fanoutDelay() time.Duration {
	others := len(r.speakers) - 1
	paced := min(maxFanout, max(0, others-smallCluster))
	return r.outbox.fanoutBudget.Time(2 * paced)
}

// Flush returns the messages to send now.
func (r *Replicator) Flush() (out []Envelope) {
	out = r.flushUpdates(out)
	out = r.flushUnicasts(out)
	r.startFanout()
	return r.continueFanout(out)
}

// flushUpdates appends the message that takes new updates to the heartbeat peers, and queues them for the fan-out.
func (r *Replicator) flushUpdates(out []Envelope) []Envelope {
	o := &r.outbox
	if o.updates.Empty() {
		return out
	}
	e := Envelope{To: r.peers.HeartbeatPeers(), Message: o.updates}
	e.Sender = r.cfg.Self
	o.forRing.Add(&o.updates)
	o.forArc.Add(&o.updates)
	o.updates = Message{}
	if o.urgentBudget.Take(r.now, len(e.To)*e.Datagrams()) {
		out = append(out, e)
	}
	return out
}

// flushUnicasts appends the messages for single speakers, as far as the budget allows.
func (r *Replicator) flushUnicasts(out []Envelope) []Envelope {
	o := &r.outbox
	if len(o.unicasts) == 0 {
		return out // the usual case, which should not allocate
	}
	for _, node := range slices.Sorted(maps.Keys(o.unicasts)) {
		msg := o.unicasts[node]
		cost := msg.Datagrams()
		if o.unicastBudget.Take(r.now, cost) || o.urgentBudget.Take(r.now, cost) {
			out = append(out, Envelope{To: []model.NodeName{node}, Message: *msg})
		}
	}
	clear(o.unicasts)
	return out
}

// startFanout makes the queued updates the next batch, if the last batch has been sent.
func (r *Replicator) startFanout() {
	o := &r.outbox
	queued := !o.forRing.Empty() || !o.forArc.Empty()
	if !queued || len(o.fanout) > 0 || !o.fanoutBudget.Has(r.now) {
		return
	}
	size := r.arcSize()
	o.forRing.Forward = size > 1
	r.addToFanout(o.forRing, r.arcHeads())
	r.addToFanout(o.forArc, r.receivers(1, size-1))
	o.forRing = Message{}
	o.forArc = Message{}
}

// addToFanout adds a message to the current batch, without the entries that have been superseded while they waited. If
// sending it would take longer than maxFanoutTime, its claims are left to anti-entropy.
func (r *Replicator) addToFanout(msg Message, to []model.NodeName) {
	msg.Sender = r.cfg.Self
	msg.Records = slices.DeleteFunc(msg.Records, func(record NodeRecord) bool {
		return record.Version != r.table.Record(record.Node).Version
	})
	msg.Claims = slices.DeleteFunc(msg.Claims, func(c Claim) bool { return c != r.table.Claim(c.VIP) })
	if r.outbox.fanoutBudget.Time(len(to)*msg.Datagrams()) > maxFanoutTime {
		msg.Claims = nil
	}
	if !msg.Empty() {
		r.outbox.fanout = append(r.outbox.fanout, Envelope{To: to, Message: msg})
	}
}

// continueFanout appends the current batch for as many of its remaining receivers as the budget allows.
func (r *Replicator) continueFanout(out []Envelope) []Envelope {
	o := &r.outbox
	for len(o.fanout) > 0 {
		e := &o.fanout[0]
		paid := 0
		for paid < len(e.To) && o.fanoutBudget.Take(r.now, e.Datagrams()) {
			paid++
		}
		if paid > 0 {
			out = append(out, Envelope{To: e.To[:paid], Message: e.Message})
		}
		e.To = e.To[paid:]
		if len(e.To) > 0 {
			break
		}
		o.fanout = o.fanout[1:]
	}
	return out
}

// arcSize returns the number of speakers in an arc of the ring. It is 1 with up to maxFanout speakers.
func (r *Replicator) arcSize() int { return (len(r.speakers) + maxFanout - 1) / maxFanout }

// arcHeads returns one receiver for each arc except this speaker's own, nearest arc first. It picks the arc's first
// live speaker, or else the first that may be starting. Arcs are counted from this speaker's position. If each arc is a
// single speaker, heartbeat peers are omitted, because flushUpdates has already sent them the updates.
func (r *Replicator) arcHeads() (heads []model.NodeName) {
	size := r.arcSize()
	heartbeatPeers := r.peers.HeartbeatPeers()
	for i := 1; i*size < len(r.speakers); i++ {
		offset := (i + 1) / 2 * size
		if i%2 == 0 { // every other arc lies behind this speaker
			offset = len(r.speakers) - offset
		}
		arc := r.receivers(offset, size)
		if len(arc) == 0 {
			continue
		}
		if size == 1 && slices.Contains(heartbeatPeers, arc[0]) {
			continue
		}
		firstAlive := max(0, slices.IndexFunc(arc, r.peers.Alive))
		heads = append(heads, arc[firstAlive])
	}
	return heads
}

// receivers looks at count consecutive speakers, beginning offset places after this one in the ring, and returns those
// that may be alive.
func (r *Replicator) receivers(offset, count int) (nodes []model.NodeName) {
	self, _ := r.speakers.Index(ring.PositionOf(r.cfg.Self))
	for i := range count {
		node := r.speakers.At(self + offset + i).Node
		if node != r.cfg.Self && r.mayBeAlive(node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// mayBeAlive reports whether a speaker is alive, or may be starting: memberlist takes seconds to find a new one.
func (r *Replicator) mayBeAlive(node model.NodeName) bool {
	record := r.table.Record(node)
	return r.peers.Alive(node) || !record.Known() || record.Stage == StageJoining
}

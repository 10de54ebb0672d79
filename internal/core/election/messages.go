// SPDX-License-Identifier: Apache-2.0

package election

import (
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// Receive handles an authenticated message from another speaker (section 8).
func (m *Machine) Receive(msg *replication.Message) {
	if msg.Sender == m.cfg.Self || !m.running() {
		return
	}
	changes := m.replicator.Receive(msg, m.sync.state == resyncing)
	for _, change := range changes.Records {
		m.onRecordReceived(change)
	}
	for _, c := range changes.Claims {
		m.onClaimReceived(c)
	}
	if isHeartbeat := msg.Clock != 0; isHeartbeat {
		m.onHeartbeat(msg)
	}
}

// ReceivePacket handles an ARP or NDP packet that the responder passes on; see l2.Desired.ProbeInterfaces. p.Claim is
// the IP and MAC address that the sender gives as its own, and is unrelated to replication.Claim.
func (m *Machine) ReceivePacket(p l2.Packet) {
	m.peers.ReceivePacket(p)
	ip, mac := p.Claim()
	if isAnnouncement := ip == p.TargetIP; isAnnouncement || p.IsUnicastReply() {
		m.responder.onPeerAnnouncement(ip, mac)
	}
	if p.IsUnicastReply() {
		m.responder.onVIPReply(ip, mac, m.now)
	}
}

// onRecordReceived is called when the record of another node has changed. That may affect any group, so all are
// reconciled (a sweep): at once if this node monitors the other, and otherwise after the current sweep.
func (m *Machine) onRecordReceived(change replication.RecordChange) {
	m.cluster.onRecordChanged(change)
	m.extension.stale = true
	if !change.Before.Known() {
		m.sync.lastArrival = m.now
	}
	m.scheduler.requestLazySweep()
	if m.peers.Monitors(change.After.Node) {
		m.scheduler.requestSweep()
	}
}

// onClaimReceived is called when a peer's message has changed the claim on a VIP of the plan.
func (m *Machine) onClaimReceived(c replication.Claim) {
	g := m.plan.byVIP[c.VIP]
	g.incumbency.onClaim(m.now, g.state, c)
	m.plan.census.update(g)
	if c.Owner == m.cfg.Self {
		// A peer rewrites this node's claim when it yields. Clients may have cached that peer's MAC address, so
		// announce the VIPs again.
		g.generation++
	}
	m.scheduler.schedule(g, m.now)
}

// onHeartbeat gives a heartbeat to the failure detector, and compares its digest with that of this node's table. The
// digest is a checksum of the replicated claims and node records. It is 0 if the sender is resyncing after a pause. A
// heartbeat that is not fresh may be a replay, so its digest is ignored. A keepalive has none.
func (m *Machine) onHeartbeat(msg *replication.Message) {
	sentAfter, fresh := m.peers.ReceiveHeartbeat(liveness.Heartbeat{
		Node:         msg.Sender,
		Clock:        msg.Clock,
		Echo:         msg.Echo,
		Monitoring:   msg.Monitoring,
		DeadInterval: msg.DeadInterval,
		Keepalive:    msg.Keepalive,
		InSync:       msg.Digest == m.table.Digest(),
		Queued:       msg.Queued,
	})
	switch {
	case !fresh, msg.Keepalive:
	case msg.Digest == 0:
		m.sync.onPeerPaused(msg.Sender, sentAfter)
	case msg.Digest == m.table.Digest():
		m.sync.onMatchingDigest(msg.Sender, sentAfter)
	default:
		m.replicator.RequestSync(msg.Sender, msg.Digest)
	}
	if m.peers.CanRelease(msg.Sender) {
		m.scheduler.reselectPeers = true
	}
}

// emitMessages adds this step's updates and heartbeats to Ready. The updates go first: the digest in a heartbeat
// already reflects them, so the opposite order would trigger needless sync requests.
func (m *Machine) emitMessages(heartbeats []liveness.Heartbeat) {
	m.ready.Send = m.replicator.Flush()
	for _, h := range heartbeats {
		heartbeat := heartbeatEnvelope(m.cfg.Self, h)
		// A resyncing speaker sends no digest. Otherwise two speakers that were paused together would confirm each
		// other's stale tables.
		if m.sync.state == resyncing {
			heartbeat.Routine = false
		} else {
			heartbeat.Digest = m.table.Digest()
		}
		m.ready.Send = append(m.ready.Send, heartbeat)
	}
}

// heartbeatEnvelope returns the message for a heartbeat, without a digest.
func heartbeatEnvelope(sender model.NodeName, h liveness.Heartbeat) replication.Envelope {
	return replication.Envelope{
		To: []model.NodeName{h.Node},
		Message: replication.Message{
			Sender:       sender,
			Clock:        h.Clock,
			Echo:         h.Echo,
			Monitoring:   h.Monitoring,
			Keepalive:    h.Keepalive,
			DeadInterval: h.DeadInterval,
			Routine:      h.Routine,
		},
	}
}

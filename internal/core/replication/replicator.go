// SPDX-License-Identifier: Apache-2.0

package replication

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ring"
)

// Peers tells a Replicator which other speakers can receive its messages.
type Peers interface {
	// Alive reports whether the speaker of a node is running and reachable.
	Alive(node model.NodeName) bool
	// HeartbeatPeers lists the live speakers that exchange heartbeats with this one, sorted.
	HeartbeatPeers() []model.NodeName
}

// Config configures a Replicator. All fields are required.
type Config struct {
	// Self is the name of this node.
	Self model.NodeName
	// Seed is a random number. It keeps speakers that start together from sending their sync requests in step.
	Seed uint64
}

// Replicator keeps this speaker's Table in sync with those of the other speakers. Call Tick, then any other methods,
// then Flush. It is not safe for concurrent use.
type Replicator struct {
	cfg   Config
	table *Table
	peers Peers
	now   time.Time

	nodes    []model.NodeName // all nodes of the cluster, sorted; records of other nodes are refused
	speakers ring.Ring        // the nodes that should run a speaker, including this one

	// own is the record that this node last published. If a peer still holds a higher version from before this speaker
	// restarted, receiveOwnRecord raises own.Version above it, which makes the next Publish supersede that record.
	own NodeRecord
	// untracked maps each VIP that is not in the plan to the start of its claimRetention: when it left the plan, or
	// when a peer last sent a claim on it.
	untracked map[netip.Addr]time.Time

	outbox      outbox
	antiEntropy antiEntropy
}

// NewReplicator returns a Replicator for a table. From then on, others may read the table, but must not change it.
func NewReplicator(cfg Config, table *Table, peers Peers) *Replicator {
	return &Replicator{
		cfg:         cfg,
		table:       table,
		peers:       peers,
		own:         NodeRecord{Node: cfg.Self},
		untracked:   map[netip.Addr]time.Time{},
		outbox:      newOutbox(),
		antiEntropy: newAntiEntropy(),
	}
}

// Tick sets the current time.
func (r *Replicator) Tick(now time.Time) { r.now = now }

// SetCluster sets all nodes of the cluster, sorted, and the ring of those that should run a speaker. It removes the
// records of other nodes from the table, and returns them.
func (r *Replicator) SetCluster(nodes []model.NodeName, speakers ring.Ring) (removed []NodeRecord) {
	r.nodes = nodes
	r.speakers = speakers
	for _, record := range r.table.Records() {
		if !r.InCluster(record.Node) {
			r.table.ForgetRecord(record.Node)
			delete(r.antiEntropy.requests, record.Node)
			removed = append(removed, record)
		}
	}
	return removed
}

// InCluster reports whether a node is this one, or among those of the last SetCluster.
func (r *Replicator) InCluster(node model.NodeName) bool {
	_, found := slices.BinarySearch(r.nodes, node)
	return found || node == r.cfg.Self
}

// Track notes that a VIP is in the plan, which this speaker derives from its view of the Services: anti-entropy covers
// its claim from now on.
func (r *Replicator) Track(vip netip.Addr) {
	r.table.Track(vip)
	delete(r.untracked, vip)
}

// Untrack notes that a VIP has left the plan. Expire removes its claim after claimRetention.
func (r *Replicator) Untrack(vip netip.Addr) {
	r.table.Untrack(vip)
	r.untracked[vip] = r.now
}

// Expire removes the claims on VIPs that have been out of the plan for claimRetention. Call it periodically.
func (r *Replicator) Expire() {
	maps.DeleteFunc(r.untracked, func(vip netip.Addr, since time.Time) bool {
		expired := r.now.Sub(since) >= claimRetention
		if expired {
			r.table.Forget(vip)
		}
		return expired
	})
}

// Write stores a claim, and sends it to all speakers. The caller chooses the epoch.
func (r *Replicator) Write(c Claim) {
	r.table.Merge(c)
	r.outbox.updates.Claims = append(r.outbox.updates.Claims, c)
}

// RecordChange is a record before and after a change. Before has version 0 if the node was unknown.
type RecordChange struct {
	Before, After NodeRecord
}

// Publish stores the record of this node and sends it to all speakers, unless the table has it already. It sets the
// record's node and version, and copies its interfaces.
func (r *Replicator) Publish(record NodeRecord) (change RecordChange, changed bool) {
	stored := r.table.Record(r.cfg.Self)
	record.Node = r.cfg.Self
	record.Version = r.own.Version
	if record.Equal(&stored) {
		return RecordChange{}, false
	}
	// The wall clock makes the version higher than those of this node's earlier speakers. If the clock is wrong, a peer
	// sends the old record back, and receiveOwnRecord raises the version.
	wallClock := uint64(max(0, r.now.UnixMilli()))
	record.Version = max(record.Version+1, wallClock)
	record.Interfaces = slices.Clone(record.Interfaces)
	r.own = record
	r.table.MergeRecord(record)
	r.outbox.updates.Records = []NodeRecord{record}
	return RecordChange{Before: stored, After: record}, true
}

// SendClaim sends a claim to one speaker, ahead of the fan-out.
func (r *Replicator) SendClaim(to model.NodeName, c Claim) {
	msg := r.messageTo(to)
	msg.Claims = append(msg.Claims, c)
}

// SendRecord sends a record to one speaker. A speaker that gets a stale copy of its own record replies with the current
// one.
func (r *Replicator) SendRecord(to model.NodeName, record NodeRecord) {
	msg := r.messageTo(to)
	queued := slices.ContainsFunc(msg.Records, func(other NodeRecord) bool { return other.Equal(&record) })
	if !queued {
		msg.Records = append(msg.Records, record)
	}
}

// Changes are the entries that a message has changed in the table.
type Changes struct {
	// Records are records of other nodes.
	Records []RecordChange
	// Claims are claims on tracked VIPs.
	Claims []Claim
}

// Receive merges the entries of a message from another speaker, and answers a sync request. The heartbeat in a message
// is left to the caller.
//
// resyncing means that this speaker is recovering from a pause of its process. Its heartbeats then carry no digest, so
// peers cannot detect that it has newer entries. To compensate, it replies to every superseded claim with the winning
// one.
func (r *Replicator) Receive(msg *Message, resyncing bool) (changes Changes) {
	if !msg.Empty() && !msg.SyncReply {
		r.antiEntropy.lastUpdate = r.now
	}
	for _, record := range msg.Records {
		if record.Node == r.cfg.Self {
			r.receiveOwnRecord(msg.Sender, record)
		} else if change, changed := r.mergeRecord(record); changed {
			changes.Records = append(changes.Records, change)
		}
	}
	for _, c := range msg.Claims {
		r.correctSupersededClaim(msg.Sender, c, resyncing)
		if r.mergeClaim(c) {
			changes.Claims = append(changes.Claims, c)
		}
	}
	if msg.Forward {
		r.outbox.forArc.Add(msg)
	}
	if msg.Checksums != nil {
		r.answerSyncRequest(msg.Sender, msg.Checksums)
	}
	return changes
}

// receiveOwnRecord handles a copy of this node's record that a peer has sent.
func (r *Replicator) receiveOwnRecord(sender model.NodeName, record NodeRecord) {
	current := r.table.Record(r.cfg.Self)
	if record.Version < current.Version {
		// The sender may be a backup that is about to fail over because of the stale copy.
		r.SendRecord(sender, current)
	}
	fromEarlierRun := record.Version >= r.own.Version && !record.Equal(&r.own)
	if fromEarlierRun {
		r.own.Version = record.Version + 1 // makes the next Publish win over it
	}
}

// mergeRecord merges the record of another node.
func (r *Replicator) mergeRecord(record NodeRecord) (change RecordChange, changed bool) {
	before := r.table.Record(record.Node)
	if !r.InCluster(record.Node) || !r.table.MergeRecord(record) {
		r.antiEntropy.duplicates.Take(r.now, RecordSize)
		return RecordChange{}, false
	}
	return RecordChange{Before: before, After: record}, true
}

// mergeClaim merges a claim, and reports whether that has changed the claim on a tracked VIP.
func (r *Replicator) mergeClaim(c Claim) bool {
	changed := r.table.Merge(c)
	if !changed {
		r.antiEntropy.duplicates.Take(r.now, 1)
	}
	if !r.table.Tracks(c.VIP) {
		// Keep the claim for as long as peers send it. Its owner may have missed the deletion of the Service and still
		// be answering. If the IP is then reused, the new owner must know the old claim in order to supersede it.
		r.untracked[c.VIP] = r.now
		return false
	}
	return changed
}

// correctSupersededClaim replies to a superseded claim with the winning one, where waiting for anti-entropy could leave
// a VIP with two owners.
func (r *Replicator) correctSupersededClaim(sender model.NodeName, received Claim, resyncing bool) {
	stored := r.table.Claim(received.VIP)
	senderLostVIP := received.Owner == sender && stored.Owner != sender
	urgent := senderLostVIP || stored.Owner == r.cfg.Self || resyncing
	if urgent && Compare(&stored, &received) > 0 {
		r.SendClaim(sender, stored)
	}
}

// SPDX-License-Identifier: Apache-2.0

package replication

import (
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// Message is what one speaker sends to another (docs/development/protocol.md, section 8). It can be a heartbeat, an
// update, a sync request, a sync reply, or several of these at once.
type Message struct {
	Sender model.NodeName

	// Clock, Echo, Monitoring, Keepalive and DeadInterval are those of liveness.Heartbeat. Clock is 0 unless the
	// message is a heartbeat.
	Clock, Echo  uint64
	Monitoring   bool
	Keepalive    bool
	DeadInterval time.Duration
	// Digest is the Table.Digest of the sender of a heartbeat. It is 0 if the sender's process was paused, so that its
	// table may be stale.
	Digest uint64
	// Routine means that the message is a heartbeat that may wait for the receiver's next step. Queued is how long it
	// has waited; the receiver's driver sets that.
	Routine bool
	Queued  time.Duration

	// Records and Claims are entries of the sender's table. A record describes a node, and a claim names the owner of a
	// VIP.
	Records []NodeRecord
	Claims  []Claim
	// SyncReply means that the entries answer a sync request. Otherwise they are updates.
	SyncReply bool
	// Forward asks the receiver to pass the entries on to the other speakers of its arc of the ring (section 3.3).
	Forward bool

	// Checksums, if not nil, makes the message a sync request. The receiver replies with the entries of the buckets for
	// which its own checksums differ.
	Checksums *Checksums
}

// Envelope is a message and its receivers.
type Envelope struct {
	To []model.NodeName
	Message
}

const (
	// RecordSize is the encoded size of a typical NodeRecord, as a multiple of the size of a claim.
	RecordSize = 3
	// claimsPerDatagram is the number of claims that fit into a datagram if node names have a usual length.
	claimsPerDatagram = 32
)

// Add appends the entries of another message.
func (msg *Message) Add(other *Message) {
	msg.Records = append(msg.Records, other.Records...)
	msg.Claims = append(msg.Claims, other.Claims...)
}

// Empty reports whether a message has no entries.
func (msg *Message) Empty() bool { return len(msg.Records)+len(msg.Claims) == 0 }

// Datagrams estimates the number of datagrams that the message takes. The send budget counts in this unit.
func (msg *Message) Datagrams() int {
	return 1 + (len(msg.Claims)+RecordSize*len(msg.Records))/claimsPerDatagram
}

// SPDX-License-Identifier: Apache-2.0

package replication

import "github.com/heraldlb/herald/internal/core/model"

// Message is what speakers send each other: a heartbeat, entries of their tables, or Sums to ask for entries.
type Message struct {
	Sender model.NodeName
	// Clock, Echo and Watching are those of liveness.Heartbeat. Clock is 0 unless the message is a heartbeat.
	Clock, Echo uint64
	Monitoring  bool
	// Digest is that of the sender's table, in a heartbeat. It is 0 if the sender has stood still, and its table may be old.
	Digest  uint64
	Records []NodeRecord
	Claims  []Claim
	// SyncReply means that the entries are no news, but answer Sums.
	SyncReply bool
	// Forward asks the receiver to pass the entries on to the nodes after it.
	Forward bool
	// Checksums are those of the sender's table: it wants the entries that differ. Nil: it wants none.
	Checksums *Checksums
}

// With usual names, a record is as long as RecordSize claims, and claimsPerPacket claims fit into a datagram.
const (
	RecordSize      = 3
	claimsPerPacket = 32
)

// Add adds the entries of another message.
func (msg *Message) Add(other *Message) {
	msg.Records, msg.Claims = append(msg.Records, other.Records...), append(msg.Claims, other.Claims...)
}

// Empty reports whether a message has no entries.
func (msg *Message) Empty() bool { return len(msg.Records)+len(msg.Claims) == 0 }

// Datagrams estimates how many datagrams Encode writes.
func (msg *Message) Datagrams() int {
	return 1 + (len(msg.Claims)+RecordSize*len(msg.Records))/claimsPerPacket
}

// Envelope is a message and its receivers.
type Envelope struct {
	To []model.NodeName
	Message
}

// flags packs the booleans of a claim, for its checksum and for the order of claims.
func (c *Claim) flags() (bits byte) {
	for i, set := range []bool{c.Provisional, c.Announced, c.NoCandidates} {
		if set {
			bits |= 1 << i
		}
	}
	return bits
}

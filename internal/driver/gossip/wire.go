// SPDX-License-Identifier: Apache-2.0

package gossip

import "github.com/heraldlb/herald/internal/core/model"

// This file is the schema of all messages. docs/development/protocol.md, section 8.4, has the rules for extending it.
// In short: add keys and message types, and never change or reuse one.

// The message types. A receiver ignores those that it does not know. Types 2, 4 and 5 are retired.
const (
	typeReplication = 1
	typeHello       = 3
)

// wireEnvelope is the outermost item of every message.
type wireEnvelope[Body any] struct {
	_    struct{} `cbor:",toarray"`
	Type uint64
	Body Body
}

// wireMessage is a replication.Message: a heartbeat, entries of the table that the speakers replicate, or checksums
// that request the entries that differ. The decoder uses it with wireRecord and wireClaim. The encoder uses it with
// entries that are encoded already, because it needs their sizes to fill datagrams.
type wireMessage[Record, Claim any] struct {
	Routine    bool           `cbor:"0,keyasint,omitempty"` // not urgent; must come first for routineFilter
	Sender     model.NodeName `cbor:"1,keyasint"`
	Clock      uint64         `cbor:"2,keyasint,omitempty"`
	Echo       uint64         `cbor:"3,keyasint,omitempty"`
	Monitoring bool           `cbor:"4,keyasint,omitempty"`
	Digest     uint64         `cbor:"5,keyasint,omitempty"`
	SyncReply  bool           `cbor:"6,keyasint,omitempty"`
	Forward    bool           `cbor:"7,keyasint,omitempty"`
	Records    []Record       `cbor:"8,keyasint,omitempty"`
	Claims     []Claim        `cbor:"9,keyasint,omitempty"`
	Checksums  []uint64       `cbor:"10,keyasint,omitempty"`
	// DeadInterval is in milliseconds.
	DeadInterval uint16 `cbor:"11,keyasint,omitempty"`
	Keepalive    bool   `cbor:"12,keyasint,omitempty"`
}

// wireClaim is a replication.Claim, which names the owner of a VIP. Key 7 is retired.
type wireClaim struct {
	VIP   []byte `cbor:"1,keyasint"`
	Epoch uint64 `cbor:"2,keyasint"`
	// Owner is nil if it is the sender of the message, as in most claims. It points to "" if there is no owner.
	Owner          *model.NodeName  `cbor:"3,keyasint,omitzero"`
	OfferedTo      model.NodeName   `cbor:"4,keyasint,omitempty"`
	ServiceID      uint64           `cbor:"5,keyasint,omitempty"`
	Announced      bool             `cbor:"6,keyasint,omitempty"`
	NoCandidates   bool             `cbor:"8,keyasint,omitempty"`
	PartitionSize  uint64           `cbor:"9,keyasint,omitempty"`
	PreviousOwners []model.NodeName `cbor:"10,keyasint,omitempty"`
}

// wireRecord is a replication.NodeRecord, which a speaker publishes about its node. Keys 4 and 6 to 11 are retired.
type wireRecord struct {
	Node       model.NodeName  `cbor:"1,keyasint"`
	Version    uint64          `cbor:"2,keyasint"`
	Stage      uint8           `cbor:"3,keyasint,omitempty"`
	Interfaces []wireInterface `cbor:"5,keyasint,omitempty"`
	Extension  []byte          `cbor:"12,keyasint,omitempty"`
}

// wireInterface is a replication.NICRecord.
type wireInterface struct {
	Name     string `cbor:"1,keyasint,omitempty"`
	MAC      []byte `cbor:"2,keyasint"`
	Up       bool   `cbor:"3,keyasint,omitempty"`
	Isolated bool   `cbor:"4,keyasint,omitempty"`
	// Addrs each have an IP, followed by one byte with the length of its prefix.
	Addrs [][]byte `cbor:"5,keyasint,omitempty"`
	// RecoveryTime is in milliseconds.
	RecoveryTime uint16   `cbor:"6,keyasint,omitempty"`
	MemberMACs   [][]byte `cbor:"7,keyasint,omitempty"`
}

// wirePage is a connreset.Page: the connections to the control-plane VIP whose client port modulo Count is Index.
type wirePage struct {
	Index       uint16           `cbor:"1,keyasint,omitempty"`
	Count       uint16           `cbor:"2,keyasint,omitempty"`
	Connections []wireConnection `cbor:"3,keyasint,omitempty"`
}

// wireConnection is a model.Connection. Each end is an IP, followed by the port in network byte order. It is an
// array and not a map, so that a full page of IPv6 connections fits into a hello.
type wireConnection struct {
	_              struct{} `cbor:",toarray"`
	Client, Server []byte
}

// wireHello is a controlplane.Hello, in which a node for the control-plane VIP reports its state. Best and Worst are
// the extremes of its API server's recent health. Echo returns the recipient's last Clock, to prevent replays.
type wireHello struct {
	Name          string   `cbor:"1,keyasint,omitempty"`
	Addr          []byte   `cbor:"2,keyasint"`
	VIPs          [][]byte `cbor:"3,keyasint,omitempty"`
	Clock         int64    `cbor:"4,keyasint,omitempty"`
	Echo          int64    `cbor:"5,keyasint,omitempty"`
	Best          uint8    `cbor:"6,keyasint,omitempty"`
	Worst         uint8    `cbor:"7,keyasint,omitempty"`
	Serving       bool     `cbor:"8,keyasint,omitempty"`
	PreviousOwner bool     `cbor:"9,keyasint,omitempty"`
	Ineligible    bool     `cbor:"10,keyasint,omitempty"`
	Routed        bool     `cbor:"11,keyasint,omitempty"`
	Interface     string   `cbor:"12,keyasint,omitempty"`
	Problem       string   `cbor:"13,keyasint,omitempty"`
	Page          wirePage `cbor:"14,keyasint,omitempty"`
	NoLocalRoutes bool     `cbor:"15,keyasint,omitempty"`
}

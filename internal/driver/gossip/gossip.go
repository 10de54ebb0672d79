// SPDX-License-Identifier: Apache-2.0

// Package gossip connects this speaker with the others. memberlist tells which of them are alive, and authenticated
// UDP datagrams carry their messages.
//
//	SetPeers ----------------------> memberlist ---- Node, Alive ----------------> Events
//	Send --------------------------> datagrams ----- Message --------------------> Events
//	                               \---- routine heartbeats ---------> RoutineHeartbeats
//
// Both use one port, so that a firewall needs one rule. The hellos for the control-plane VIP may be broadcast, so they
// have a port of their own (HelloSocket).
//
// Callers see only typed messages. This package alone knows their encoding, CBOR, which docs/development/protocol.md
// describes in section 8.
package gossip

import (
	"log/slog"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

// DefaultPort is the port of MetalLB's speakers, kept so that firewalls need no change.
const DefaultPort = 7946

// Config configures a Driver. All fields but DeadInterval are required.
type Config struct {
	// NodeName is this member's name.
	NodeName model.NodeName
	// Bind is where to listen, with UDP and TCP. Port 0 is any free port.
	Bind netip.AddrPort
	// Secret encrypts the packets of memberlist, and authenticates the datagrams.
	Secret []byte
	// DeadInterval is how long a speaker may miss heartbeats before it counts as dead. Memberlist keeps an unresponsive
	// member for at least this long.
	DeadInterval time.Duration
	Logger       *slog.Logger
}

// Event is a message from another speaker, or a change of membership. Exactly one of Message and Node is set.
// The consumer may keep all of it.
type Event struct {
	// Message is a heartbeat, or replicates the table of node records and VIP owners.
	Message *replication.Message
	// Node is the node whose speaker has joined (Alive), or has left or failed.
	Node  model.NodeName
	Alive bool
}

// SPDX-License-Identifier: Apache-2.0

// Package gossip connects this speaker with the others. It finds them, says which of them live, and carries their messages.
//
//	memberlist --Join, Leave--> core/members --Up, Down, Differ--> Events --> speaker
//	heartbeats <--------------> (who is alive)                       ^
//	memberlist <--------------- Send, Sync                           |
//	memberlist --------------------------------------Message---------+
//
// All of it uses one port, so that a firewall needs one rule. The package does not know what the messages say:
// core/ownership writes and reads them.
package gossip

import (
	"log/slog"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/lb"
)

// DefaultPort is the port of MetalLB's speakers, kept so that firewalls need
// no change.
const DefaultPort = 7946

// Config is what a Driver is made with.
type Config struct {
	// NodeName is this member's name. Required.
	NodeName lb.NodeName
	// BindAddr to listen on and to tell others. Required.
	BindAddr netip.Addr
	// BindPort, UDP and TCP. 0: any free port (tests).
	BindPort uint16
	// Secret encrypts the messages and seals the heartbeats. Required.
	Secret []byte
	// Table returns what this node knows. It is exchanged for that of another
	// node when two nodes join, and by Sync. Required.
	Table func() []byte
	// Patience is how much longer than usual a silent member counts as alive (members.Config.Patience).
	Patience time.Duration
	// Logger is required.
	Logger *slog.Logger
}

// Kind tells the events apart.
type Kind uint8

// The kinds of events.
const (
	// Up: Node is alive, at Addr.
	Up Kind = iota + 1
	// Down: Node is dead, or has said goodbye (Left).
	Down
	// Differ: Node has another table than this node, with this Digest. Data is what has
	// changed in it just now.
	Differ
	// Message: Data is a message from another speaker, or the table of one.
	Message
)

// Event is something that happened to other speakers. Data is the consumer's to keep.
type Event struct {
	Kind   Kind
	Node   lb.NodeName
	Addr   netip.AddrPort
	Left   bool
	Digest uint64
	Data   []byte
}

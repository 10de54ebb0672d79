// SPDX-License-Identifier: Apache-2.0

// Package gossip connects this speaker with the others. memberlist says which of them live, and sealed datagrams carry
// their messages.
//
//	SetPeers ---> memberlist ---- Node, Alive ----> Events
//	Send -------> datagrams ----- Data -----------> Events
//
// Both use one port, so that a firewall needs one rule. The package does not know what the messages say.
package gossip

import (
	"log/slog"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// DefaultPort is the port of MetalLB's speakers, kept so that firewalls need no change.
const DefaultPort = 7946

// Config is what a Driver is made with. All fields but Patience are required.
type Config struct {
	// NodeName is this member's name.
	NodeName model.NodeName
	// Bind is where to listen, with UDP and TCP. Port 0 is any free port.
	Bind netip.AddrPort
	// Secret encrypts the messages of memberlist, and seals the datagrams.
	Secret []byte
	// GracePeriod is how much longer than usual a silent member counts as alive.
	GracePeriod time.Duration
	Logger      *slog.Logger
}

// Event is a message from another speaker, or says that the speaker of a node has come or gone.
type Event struct {
	// Data is the message; the consumer may keep it. It is nil if the event is about Node.
	Data  []byte
	Node  model.NodeName
	Alive bool
}

// SPDX-License-Identifier: Apache-2.0

// Package bfd notices within a fraction of a second that a router, or the way to it, is gone (RFC 5880, asynchronous
// mode; RFC 5881 for neighbours, RFC 5883 for routers further away).
//
//	Set(wanted sessions) ─┐
//	Step(time, packet)   ─┼─> Machine ─> Take: packets to send, events      one session per router:
//	Tick(time)           ─┘      └─────> Next: when Tick wants to be called    rules of RFC 5880 section 6.8
//
// Both sides send packets at a pace that they agree on. Each packet says in which state its sender is and whom it
// hears, so both know when packets flow in both directions: then the session is Up. When nothing has come for the
// detection time (the peer's multiplier times the agreed interval), it is Down, and whoever relies on it hears of that.
//
// The machine reads no clock and owns no socket. It has sessions only with routers that were Set: a packet from anybody
// else costs a look into a map and changes nothing.
package bfd

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// Key identifies a session by its two ends. It is comparable.
type Key struct {
	// Peer is the router. It has a zone if it is link-local.
	Peer netip.Addr
	// Source is the local address; invalid: the kernel's choice.
	Source netip.Addr
	// Device is the VRF device or interface that packets must use; empty: any. For a link-local peer it is the zone.
	Device string
	// Multihop: the router is not a neighbour (RFC 5883).
	Multihop bool
}

// String names the session for logs. The source is last: of two sessions with a router, the one without it comes first in
// the order of these names.
func (k Key) String() string {
	s := k.Peer.String()
	if k.Device != "" {
		s += " on " + k.Device
	}
	if k.Source.IsValid() {
		s += " from " + k.Source.String()
	}
	return s
}

// Settings of a session. All of them can change while it is up. Echo packets (RFC 5880 section 6.4) are not supported: the
// peer is asked not to send any.
type Settings struct {
	model.BFDProfile
	// AdminDown holds the session down, and lets the peer know that nothing is wrong.
	AdminDown bool
}

// Session is a wanted session.
type Session struct {
	Key Key
	Settings
}

// Kind is what an event says.
type Kind uint8

// Kinds of events.
const (
	// CameUp: packets flow in both directions.
	CameUp Kind = iota + 1
	// Failed: what relies on the way to this peer should stop doing so at once.
	Failed
	// Released: the session is down because somebody, the peer or we, was told to hold it down. Nothing is wrong with the
	// way: what relies on it should go on (RFC 5882 section 4.2).
	Released
)

// Event is a change of a session that matters to others.
type Event struct {
	Key  Key
	Kind Kind
	// Diagnostic is why we are down, Remote what the peer said last.
	Diagnostic, Remote Diagnostic
}

// String says it in words.
func (e Event) String() string {
	switch e.Kind {
	case CameUp:
		return "BFD session is up"
	case Released:
		if e.Diagnostic == AdministrativelyDown {
			return "BFD session is held down by this node"
		}
		return "BFD session is held down by the router"
	}
	switch {
	case e.Diagnostic == DetectionExpired:
		return "no BFD packet came from the router for the detection time"
	case e.Remote == DetectionExpired:
		return "router hears no BFD packets of this node"
	}
	return fmt.Sprintf("router says that its BFD session is down (diagnostic %d)", e.Remote)
}

// Outgoing is a packet to send.
type Outgoing struct {
	Key    Key
	Packet Packet
	// Source is the local address; invalid: the kernel's choice.
	Source netip.Addr
}

// Batch is what is to be done. First send, then tell.
type Batch struct {
	Send   []Outgoing
	Events []Event
}

// Arrival is a received packet and how it came.
type Arrival struct {
	// Source has the zone of the interface that the packet came in by if it is link-local.
	Source, Destination netip.Addr
	// Device is that of the socket; empty for one that listens everywhere.
	Device   string
	Multihop bool
	TTL      uint8
	Packet   Packet
}

// Counters of a session since it was wanted first.
type Counters struct {
	Received, Sent uint64
	Ups, Downs     uint64
}

// Status is the present state of a session.
type Status struct {
	Key        Key
	State      State
	Diagnostic Diagnostic // why it was last down
	Remote     State      // what the peer said last
	// TransmitInterval is the present one, before jitter.
	TransmitInterval time.Duration
	// DetectionTime is how long the peer may be silent; 0: it was never heard.
	DetectionTime time.Duration
	// Problem says in words what was wrong with the last packet from the peer, or why the driver cannot send or
	// receive any now; empty: nothing.
	Problem string
	Counters
}

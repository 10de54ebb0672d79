// SPDX-License-Identifier: Apache-2.0

// Package bfd implements Bidirectional Forwarding Detection, which notices within a fraction of a second that a router,
// or the path to it, has failed (RFC 5880, asynchronous mode; RFC 5881, single hop; RFC 5883, multihop).
//
//	Set(desired sessions) ─┐
//	Step(time, packet)    ─┼─> Machine ─> Ready: packets to send, events      one session per router:
//	Tick(time)            ─┘      └─────> Next: when Tick is due              rules of RFC 5880 section 6.8
//
// Both sides send control packets at negotiated intervals. Each packet has its sender's state and the discriminator
// that it has received, so both know when packets flow in both directions: then the session is Up. When nothing has
// arrived for the detection time (the peer's multiplier times the negotiated interval), it is Down, and an Event
// reports that.
//
// The state machine reads no clock and owns no socket. It has sessions only with the routers that were Set, and drops
// packets from anybody else.
//
// Section numbers in this package refer to RFC 5880, unless they name another RFC.
package bfd

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// Key identifies a session by its two ends. It is comparable.
type Key struct {
	// Peer is the address of the router. It has a zone if it is link-local.
	Peer netip.Addr
	// Source is the local address. If it is invalid, the kernel chooses.
	Source netip.Addr
	// Device is the VRF device or interface that packets must use, or empty for any. For a link-local peer it is the
	// zone.
	Device string
	// Multihop selects RFC 5883 instead of RFC 5881.
	Multihop bool
}

// String names the session for logs. The source comes last, so of two sessions with one router, the one without a
// source sorts first.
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

// Settings are the parameters of a session. All of them can change while it is up. The echo function (section 6.4) is
// not supported: the peer is asked not to send echo packets.
type Settings struct {
	model.BFDProfile
	// AdminDown holds the session in the state AdminDown, which tells the peer that the path has not failed.
	AdminDown bool
}

// Session is a desired session.
type Session struct {
	Key Key
	Settings
}

// Kind is the type of an Event.
type Kind uint8

// The kinds of events.
const (
	// CameUp means that packets flow in both directions.
	CameUp Kind = iota + 1
	// Failed means that the path to the peer has failed. Clients of the session should stop using it at once.
	Failed
	// Released means that either side has taken the session down administratively. The path has not failed, so clients
	// of the session should continue (RFC 5882 section 4.2).
	Released
)

// Event reports that a session has entered or left the state Up.
type Event struct {
	Key  Key
	Kind Kind
	// Diagnostic is the local reason for the change, and Remote the diagnostic in the peer's last packet.
	Diagnostic, Remote Diagnostic
}

// String describes the event for users.
func (e Event) String() string {
	switch e.Kind {
	case CameUp:
		return "BFD session is up"
	case Released:
		if e.Diagnostic == AdministrativelyDown {
			return "BFD session is administratively down on this node"
		}
		return "BFD session is administratively down on the router"
	}
	switch {
	case e.Diagnostic == DetectionExpired:
		return "no BFD packets received from the router within the detection time"
	case e.Remote == DetectionExpired:
		return "router receives no BFD packets from this node"
	}
	return fmt.Sprintf("router reports that its BFD session is down (diagnostic %d)", e.Remote)
}

// Outgoing is a packet to send for the session with this Key.
type Outgoing struct {
	Key    Key
	Packet Packet
	// Source is the local address. If it is invalid, the kernel chooses.
	Source netip.Addr
}

// Batch is the output of a Machine. Send the packets first, then report the events.
type Batch struct {
	Send   []Outgoing
	Events []Event
}

// Arrival is a received packet with what the socket knows about it.
type Arrival struct {
	// Source and Destination are from the IP header. A link-local Source has the receiving interface as its zone.
	Source, Destination netip.Addr
	// Device is the device that the socket is bound to, or empty.
	Device string
	// Multihop means that the packet arrived at the port of RFC 5883.
	Multihop bool
	TTL      uint8
	Packet   Packet
}

// Counters count the packets and state changes of a session since it was created.
type Counters struct {
	Received, Sent uint64
	Ups, Downs     uint64
}

// Status is the observed state of a session.
type Status struct {
	Key        Key
	State      State
	Diagnostic Diagnostic // the reason for the last change of State
	Remote     State      // the state in the peer's last packet
	// TransmitInterval is the negotiated interval, before jitter.
	TransmitInterval time.Duration
	// DetectionTime is how long the peer may send nothing. It is 0 while no packets are received from the peer.
	DetectionTime time.Duration
	// Problem tells users why the last packet from the peer was dropped, or why the driver cannot send or receive. It
	// is empty if nothing is wrong.
	Problem string
	Counters
}

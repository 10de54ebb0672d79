// SPDX-License-Identifier: Apache-2.0

// Package bgp decides what a node advertises to its routers.
//
//	announcements --Planner-> Desired: one Session per router, each with its Routes
//	                            |
//	                            v
//	Message in, time --> Machine (one connection) --> messages out, or the end of the connection and its reason
//
// Before the Planner, Resolver fills in the parts of BGPPeers that depend on the node.
//
// Machine is the state machine of RFC 4271, section 8, reduced to what a speaker needs that only advertises: the driver
// has made the TCP connection already, and routes from the peer are ignored. Whenever the desired routes differ from
// those that the peer has, the difference is sent.
//
// Conflicts keeps Herald away from the sessions of other programs on the node.
//
// Messages are encoded and decoded in driver/bgp.
package bgp

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/table"
)

// Desired is the whole desired BGP state of a node.
type Desired struct {
	Sessions []Session // sorted by Peer
	// Services are the Services that the node has announcements for.
	Services Services
}

// Services is a table of ServicePeers.
type Services = table.Map[model.ServiceKey, *ServicePeers]

// ServicePeers says which routers get routes for a Service.
type ServicePeers struct {
	Service model.ServiceKey
	// Addresses are the Service's IPs that have a route on some session, sorted.
	Addresses []netip.Addr
	// Uncarried are the Service's IPs that have no route, for example because no session carries their family, sorted.
	Uncarried []netip.Addr
	// Peers are the names of the sessions with these routes, sorted. There may be none.
	Peers []string
}

// Session is a desired session with a router, with everything filled in that depends on the node. It is
// comparable.
type Session struct {
	// Peer is the name of the BGPPeer object. For a default gateway, it is PEER/GATEWAY; see SessionName.
	Peer string
	// Key holds the settings that cannot change while the session is up.
	Key Key
	// Timers can change without a reset, unless that changes the negotiated hold time. A new Restart applies to the
	// next connection.
	Timers Timers
	// BFD is the BFD profile, or nil if the session does not use BFD.
	BFD *model.BFDProfile
	// MultiHop means that an eBGP router may be several hops away.
	MultiHop bool
	// Problem, if not empty, says why the node must not connect (a missing Secret, for example).
	Problem string
	// Notice, if not empty, is a warning that does not prevent the connection (a missing BFDProfile, for example).
	Notice string
	// NextHop4 and NextHop6 are addresses from the Node object. Each is the fallback next hop if the session's
	// interface has no address of that family. Either may be invalid.
	NextHop4, NextHop6 netip.Addr
	// Routes are the routes to advertise.
	Routes Routes
	// Outdated is Inputs.Outdated.
	Outdated bool
}

// Key holds the settings of a session whose change needs a new connection. It is comparable.
type Key struct {
	Endpoint
	// LocalAS is the AS number that the peer sees.
	LocalAS uint32
	// PeerAS is the AS number that the peer must have. If it is 0, Dynamic applies.
	PeerAS uint32
	// Dynamic is "internal" (the peer must have LocalAS) or "external" (it must not).
	Dynamic string
	// RouterID is the BGP Identifier of this node.
	RouterID netip.Addr
	// V4 and V6 select the families of routes to advertise.
	V4, V6 bool
	// GracefulRestart asks the router to keep the routes while the speaker restarts (RFC 4724).
	GracefulRestart bool
}

// ResetNotification returns the NOTIFICATION that ends a connection when its Key changes to next. There is none if the
// change only turns graceful restart off, so the router keeps the routes until the new connection replaces them.
func (k *Key) ResetNotification(next Key) *Notification {
	turnsOffRestart := k.GracefulRestart && !next.GracefulRestart
	next.GracefulRestart = k.GracefulRestart
	if turnsOffRestart && next == *k {
		return nil
	}
	return Reconfigured()
}

// Endpoint says how to make the TCP connection to a router. It is comparable.
type Endpoint struct {
	// Address is that of the router, with a zone if it is link-local. It is invalid for an unnumbered session.
	Address netip.Addr
	// Interface is where the router of an unnumbered session is discovered.
	Interface string
	Port      uint16
	// Source is the local address. If it is invalid, the kernel chooses.
	Source netip.Addr
	// Device is the VRF device to bind to, or empty.
	Device string
	// Password is the key for TCP-MD5 (RFC 2385), or empty.
	Password Password
}

// Name identifies the router by address and port, or by the interface if it is unnumbered. It is the "peer" label of
// the metrics, so an IPv6 address has no brackets, as with MetalLB.
func (e Endpoint) Name() string {
	if !e.Address.IsValid() {
		return e.Interface
	}
	return fmt.Sprintf("%s:%d", e.Address, e.Port)
}

// Password is a string that is redacted when it is formatted or marshalled.
type Password string

const hidden = "(not shown)"

// String implements fmt.Stringer.
func (p Password) String() string {
	if p == "" {
		return ""
	}
	return hidden
}

// GoString implements fmt.GoStringer.
func (p Password) GoString() string { return p.String() }

// MarshalText implements encoding.TextMarshaler, for JSON.
func (p Password) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// Timers are the timers of a session (RFC 4271, section 10).
type Timers struct {
	Hold      time.Duration // the hold time to propose; 0 disables the hold timer
	Keepalive time.Duration // the keepalive interval; a third of the negotiated hold time if that is less, or if 0
	// PreferredHold, if not 0, is a shorter hold time that is proposed instead of Hold until the router rejects it. Its
	// purpose is to let the router notice a dead node. The node still waits for Hold before it gives up on a silent
	// router, because a router whose BGP daemon is slow keeps forwarding. See also Machine.AckTimeout.
	PreferredHold time.Duration
	// Connect is the time between two attempts to connect to an unreachable router, and the longest wait after any
	// other failure. If it is 0, Backoff chooses.
	Connect time.Duration
	// Restart is how long the router should keep the routes after it has lost the session (RFC 4724, section 3). It
	// is 0 without Key.GracefulRestart.
	Restart time.Duration
}

// DefaultRestart is Timers.Restart if the BGPPeer sets enableGracefulRestart, but not gracefulRestartTime. Most routers
// have the same default.
const DefaultRestart = 2 * time.Minute

// Routes is a table of routes by their prefixes. IPv4 comes first.
type Routes = table.Map[netip.Prefix, *Route]

// Route is a prefix with its path attributes.
type Route struct {
	Prefix netip.Prefix
	Attributes
}

// Attributes are the path attributes of a route (RFC 4271, section 5). The lists are sorted and must not be modified.
type Attributes struct {
	LocalPref   uint32                 // sent to iBGP peers only
	Prepend     uint8                  // extra copies of the local AS in the AS path, for eBGP peers
	MED         uint32                 // not sent if 0
	Communities []uint32               // RFC 1997
	Large       []model.LargeCommunity // RFC 8092
	Bandwidth   float32                // in bytes per second, for the link bandwidth community; not sent if 0
}

// Equal reports whether all attributes are equal.
func (a Attributes) Equal(b Attributes) bool { return a.compare(b) == 0 }

func (a Attributes) compare(b Attributes) int {
	return cmp.Or(
		cmp.Compare(a.LocalPref, b.LocalPref),
		cmp.Compare(a.Prepend, b.Prepend),
		cmp.Compare(a.MED, b.MED),
		slices.Compare(a.Communities, b.Communities),
		slices.CompareFunc(a.Large, b.Large, model.LargeCommunity.Compare),
		cmp.Compare(a.Bandwidth, b.Bandwidth),
	)
}

// TransAS is AS_TRANS of RFC 6793. It stands for AS numbers that do not fit into two bytes.
const TransAS = 23456

// State is a state of RFC 4271, section 8.2.2.
type State string

// The states of a session. Connect lasts for the first connection attempt, and Active from a failure until the next
// connection. Idle means that the node does not try to connect.
const (
	Idle        State = "Idle"
	Connect     State = "Connect"
	Active      State = "Active"
	OpenSent    State = "OpenSent"
	OpenConfirm State = "OpenConfirm"
	Established State = "Established"
)

// SessionState is the observed state of a session.
type SessionState struct {
	// Peer is Session.Peer.
	Peer  string
	State State
	// Since is when the session last became Idle or Established, or began to connect.
	Since time.Time
	// Address is the configured or discovered address of the router, with its zone.
	Address netip.Addr
	VRF     string
	// Router is Endpoint.Name.
	Router string
	// LastError tells users why the session was last closed or cannot be opened. It is empty if it has never failed.
	LastError string
	// Conflict means that the node does not connect, because the session with the router is already taken (see
	// Conflicts).
	Conflict bool
	// Notice is a warning about an established session, or empty.
	Notice string
	// Unsent reports for each model.Family whether the established session is configured for it, but cannot send it.
	Unsent [2]bool
	// Prefixes is the number of prefixes that are advertised to the router.
	Prefixes int
	// HoldTime is the negotiated hold time, or 0 if the hold timer is disabled. It is valid only in Established.
	HoldTime time.Duration
	// RejectedHoldTime is Machine.RejectedHoldTime. It is valid only in Established.
	RejectedHoldTime time.Duration
	// RestartTime is Machine.RestartTime.
	RestartTime time.Duration
	// Closed is the number of connections that have ended before Established, since the session was last up.
	Closed int
	// Sent and Received count the messages of all connections of the session.
	Sent, Received MessageCounts
}

// DropsRoutes reports whether the router has a session, and will drop its routes as soon as the connection closes. That
// is the case unless both sides support graceful restart.
func (s *SessionState) DropsRoutes() bool { return s.State == Established && s.RestartTime == 0 }

// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// DefaultHoldDown is the default of Conflicts.HoldDown. It exceeds two timers that are 120 seconds by default: the
// restart time of graceful restart, and the time between two connection attempts of BIRD, FRR and GoBGP.
const DefaultHoldDown = 3 * time.Minute

// WellKnownPort is the TCP port of BGP.
const WellKnownPort = 179

// The lengths of the shortest OPEN and of a KEEPALIVE (RFC 4271, sections 4.2 and 4.4).
const (
	minOpenLength   = 29
	keepaliveLength = 19
)

// Adjacency identifies a session from the router's point of view. A router accepts only one session per Adjacency.
type Adjacency struct {
	// Local is the node's IP, without a zone.
	Local netip.Addr `json:"local"`
	// Router is the router's IP, without a zone, and the port at which it listens.
	Router netip.AddrPort `json:"router"`
	// Scope disambiguates the IPs. It is the interface for link-local IPs, and the VRF otherwise. It is empty for the
	// default VRF.
	Scope string `json:"scope,omitempty"`
}

// Socket is a TCP socket of any process on the node. Its IPs have no zone, and are not IPv4-mapped.
type Socket struct {
	Local, Remote netip.AddrPort
	// Scope is as in Adjacency.
	Scope string
	// Connected means that the remote end has acknowledged something, so the TCP handshake was completed.
	Connected bool
	// Sent is the number of bytes sent, without retransmissions.
	Sent uint64
	// Received is the number of bytes received.
	Received uint64
	// Privileged means that the socket belongs to root, or to the user of a daemon that listens on WellKnownPort.
	Privileged bool
	// Herald means that a speaker or `speaker vip` has opened the socket, perhaps in an earlier process.
	Herald bool
}

// UsedBy reports whether a socket carries, or has tried to open, the Adjacency's session. Either side may have
// initiated the connection.
//
// A socket only counts if it is connected and has sent enough bytes for an OPEN. This excludes connections that a local
// BGP daemon rejects because the router is not one of its neighbors. It does not prove that the program speaks BGP: an
// HTTP request from curl is long enough too.
func (a Adjacency) UsedBy(s Socket) bool {
	if !a.hasIPsOf(s) || !s.Connected || s.Sent < minOpenLength {
		return false
	}
	if s.Remote.Port() == a.Router.Port() {
		return true
	}
	if a.Local == a.Router.Addr() {
		return false // the router runs on the node, so this may be its own end of a session
	}
	return s.Local.Port() == WellKnownPort || s.Local.Port() == a.Router.Port()
}

// heldByDaemon reports whether a privileged program has the session with an open socket. A router sends an OPEN and a
// KEEPALIVE, and leaves the connection open, only if it has received a valid OPEN (RFC 4271, section 8.2.2).
func (a Adjacency) heldByDaemon(s Socket) bool {
	accepted := s.Received >= minOpenLength+keepaliveLength
	return a.usedByOther(s) && s.Privileged && accepted
}

func (a Adjacency) usedByOther(s Socket) bool { return a.UsedBy(s) && !s.Herald }

// dialedByOther reports whether another program has dialed the router with a socket, which may still be connecting.
func (a Adjacency) dialedByOther(s Socket) bool {
	return a.hasIPsOf(s) && s.Remote.Port() == a.Router.Port() && !s.Herald
}

func (a Adjacency) hasIPsOf(s Socket) bool {
	return s.Local.Addr() == a.Local && s.Remote.Addr() == a.Router.Addr() && s.Scope == a.Scope
}

// Conflict says why a session must not connect to its router.
type Conflict struct {
	// Outcome is InUse if Herald may connect as soon as the other session closes, or HeldDown if it must also wait for
	// Conflicts.HoldDown.
	Outcome Outcome
	// Text explains the conflict to users, and how to resolve it.
	Text string
}

// Error implements error.
func (c *Conflict) Error() string { return c.Text }

// Conflicts decides which sessions Herald leaves to other programs on the node, such as the CNI
// (docs/development/design.md#bgp-sessions-of-other-programs). Even a connection attempt can do harm: with graceful
// restart, a router interprets a second connection as a restart of its neighbor, and drops the first session and its
// routes (RFC 4724, section 4.2).
//
// The check only applies before Herald dials. Herald never gives up an established session.
type Conflicts struct {
	// HoldDown is how long a session is left to another program after Check last saw it connected or connecting. That
	// program may be restarting, or waiting to connect again. Only a privileged program whose session the router has
	// accepted makes Check start a hold-down; a connection attempt merely extends one.
	//
	// 0 means that Herald is replacing the other program: it connects as soon as the session is free.
	HoldDown time.Duration

	lastUsed map[Adjacency]time.Time // when another program last had a connection, or tried to get one
}

// Hold starts the hold-down of an Adjacency, or starts it again.
func (c *Conflicts) Hold(a Adjacency, now time.Time) {
	if c.lastUsed == nil {
		c.lastUsed = map[Adjacency]time.Time{}
	}
	c.lastUsed[a] = now
}

// extend starts a hold-down again if it is running. So it can outlast an outage of the router, during which the
// other program's SYNs go unanswered.
func (c *Conflicts) extend(a Adjacency, now time.Time) {
	c.expire(now)
	if _, held := c.lastUsed[a]; held {
		c.Hold(a, now)
	}
}

// Held returns the Adjacencies whose hold-down is running, sorted.
func (c *Conflicts) Held(now time.Time) []Adjacency {
	c.expire(now)
	return slices.SortedFunc(maps.Keys(c.lastUsed), func(a, b Adjacency) int {
		return cmp.Or(a.Router.Compare(b.Router), a.Local.Compare(b.Local), cmp.Compare(a.Scope, b.Scope))
	})
}

func (c *Conflicts) expire(now time.Time) {
	maps.DeleteFunc(c.lastUsed, func(_ Adjacency, last time.Time) bool { return now.Sub(last) >= c.HoldDown })
}

// Check returns why Herald must not connect now, or nil. open are the node's established and connecting sockets.
func (c *Conflicts) Check(a Adjacency, open []Socket, now time.Time) *Conflict {
	if slices.ContainsFunc(open, a.dialedByOther) {
		c.extend(a, now)
	}
	if slices.ContainsFunc(open, a.heldByDaemon) {
		c.Hold(a, now)
	}
	c.expire(now)
	_, held := c.lastUsed[a]
	switch {
	case held:
		return c.heldDown(a)
	case slices.ContainsFunc(open, a.usedByOther):
		return inUse(a, "another program on this node")
	case slices.ContainsFunc(open, a.UsedBy):
		return inUse(a, "another BGPPeer or another Herald process")
	}
	return nil
}

func (c *Conflicts) heldDown(a Adjacency) *Conflict {
	text := fmt.Sprintf("another program on this node, such as the CNI, peers with %s from %s, "+
		"and a router accepts only one session per IP. Herald waits until that session has been gone for %s. "+
		"If Herald replaces that program, set speaker.bgpConflictHoldDown=0s. "+
		"Otherwise, set a different sourceAddress, peer with another router, "+
		"or let the CNI advertise the IPs (docs/bgp.md)",
		a.Router.Addr(), a.Local, c.HoldDown)
	return &Conflict{Outcome: HeldDown, Text: text}
}

func inUse(a Adjacency, holder string) *Conflict {
	text := fmt.Sprintf("%s holds the session with %s from %s. Waiting for that session to close",
		holder, a.Router.Addr(), a.Local)
	return &Conflict{Outcome: InUse, Text: text}
}

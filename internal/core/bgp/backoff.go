// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"cmp"
	"time"
)

// DefaultConnect is the longest time between two connection attempts, unless the BGPPeer sets connectTime. It is short
// enough for a session to be reported as established within 30 seconds of its router being fixed.
const DefaultConnect = 20 * time.Second

// Timers of a Backoff.
const (
	// RetryInterval is the wait after the first failure, which doubles with each additional one. It stays constant
	// while a session is InUse or is discovering its router, so the session starts within a second when it can.
	RetryInterval = 500 * time.Millisecond
	// reconnectInterval is the default time between two attempts to reach a router that was up before. So the session
	// is back within a second after the router is.
	reconnectInterval = 850 * time.Millisecond
	// startupInterval is the default limit of the wait during the first DefaultReadyTimeout of a session that has never
	// been up. A rollout may be waiting for that session.
	startupInterval = 4 * time.Second
	// inUseAttempts limits the frequent checks of a session that is InUse to an hour. Each costs CPU time, and the
	// other session may stay forever.
	inUseAttempts = int(time.Hour / RetryInterval)
	// heldDownInterval is the time between two checks of a session that is HeldDown.
	heldDownInterval = 10 * time.Second
	// dialTimeout limits an attempt, unless attempts follow each other at reconnectInterval.
	dialTimeout = 5 * time.Second
	// BFDPause is how long a session with BFD stays closed after any connection from the node has ended. If FRR accepts
	// the node from a listen range, it removes the old neighbor's BFD session a moment after that neighbor. A new
	// neighbor that has registered in the meantime is left without BFD.
	BFDPause = 500 * time.Millisecond
	// MinWait is the shortest time between two connections. A router may still be cleaning up after the last one:
	// FRR 8.4 can then stall the new connection, and refuse all others meanwhile.
	MinWait = 50 * time.Millisecond
	// StableAfter dampens flapping. A session must stay up this long to reset the backoff, and an error is shown this
	// long before another one replaces it.
	StableAfter = 10 * time.Second
)

// Outcome is how a connection attempt ended.
type Outcome uint8

// The outcomes of a connection attempt.
const (
	// Unreachable means that there was no TCP connection.
	Unreachable Outcome = iota
	// Refused means that there was a TCP connection, but the session was not established.
	Refused
	// HoldRejected means that the router rejected Timers.PreferredHold. The next attempt proposes Timers.Hold, so there
	// is no reason to wait.
	HoldRejected
	// Lost means that the session was established, and has ended.
	Lost
	// InUse means that no attempt was made, because the node already has a session with the router. Herald connects as
	// soon as that session closes, for example when the load balancer that it replaces exits.
	InUse
	// HeldDown means that there was no attempt, because another BGP daemon on the node has the session, or had it
	// recently and may be restarting (see Conflicts).
	HeldDown
)

// Backoff computes the delays between the connection attempts of a session. The zero value is ready to use: the first
// attempt is due immediately.
type Backoff struct {
	// Connect is the BGPPeer's connectTime, or 0 if it sets none.
	Connect time.Duration

	wasUp    bool // the session has been established before
	failures int  // the exponent of the backoff
	inUse    int  // attempts with the outcome InUse since the session was last up
	// backedOff is the total of all attempts and waits that have made the backoff grow.
	backedOff time.Duration
}

// Attempt returns the timeout for the next attempt to connect.
func (b *Backoff) Attempt() time.Duration {
	if b.wasUp && b.Connect == 0 {
		return reconnectInterval
	}
	return dialTimeout
}

// Wait records the outcome of an attempt, and returns how long to wait before the next one. took is how long the
// attempt took or, for Lost, how long the session was up. random is a number from 0 to 1, for jitter.
//
// If the router accepts the connection and then refuses the session, each wait is longer than the last: trying more
// often would not help.
func (b *Backoff) Wait(o Outcome, took time.Duration, random float64) time.Duration {
	switch {
	case o == Lost:
		b.wasUp = true
		b.inUse = 0
		if took >= StableAfter {
			b.failures = 0
			return MinWait
		}
	case o == HoldRejected:
		b.failures = 0
		return MinWait
	case o == Unreachable && b.Connect > 0:
		return max(jitter(b.Connect, random)-took, MinWait)
	case o == Unreachable && b.wasUp:
		return max(reconnectInterval-took, MinWait)
	case o == InUse && b.inUse < inUseAttempts:
		b.inUse++
		b.failures = 0
		return RetryInterval
	case o == HeldDown:
		b.failures = 0
		return min(heldDownInterval, cmp.Or(b.Connect, DefaultConnect))
	}
	wait := jitter(min(RetryInterval<<min(b.failures, 20), b.maxWait()), random)
	b.failures++
	b.backedOff += took + wait
	return wait
}

// maxWait returns the limit of the exponential backoff.
func (b *Backoff) maxWait() time.Duration {
	switch {
	case b.Connect > 0:
		return b.Connect
	case !b.wasUp && b.backedOff < DefaultReadyTimeout:
		return startupInterval
	}
	return DefaultConnect
}

// jitter shortens a wait by up to a quarter (RFC 4271, section 10).
func jitter(wait time.Duration, random float64) time.Duration {
	return time.Duration(float64(wait) * (1 - random/4))
}

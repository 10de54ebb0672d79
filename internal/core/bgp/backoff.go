// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"cmp"
	"time"
)

// Times of a Backoff.
const (
	// The wait after a failure grows from backoffFirst to DefaultConnect.
	backoffFirst   = 500 * time.Millisecond
	DefaultConnect = 30 * time.Second
	// reconnectEvery is the time between two attempts to reach a router that was
	// up before. So the session is back within a second after the router is.
	reconnectEvery = 850 * time.Millisecond
	// takenEvery is the time between two attempts while another program has the
	// session. So the session is here within a second after that program ends.
	takenEvery = 500 * time.Millisecond
	// takenLimit is how often that is tried: for an hour. If the other program stays, as
	// Calico does, routers need not refuse a connection twice a second for ever.
	takenLimit = int(time.Hour / takenEvery)
	// firstLimit is the longest time for an attempt to reach a router for the
	// first time.
	firstLimit = 5 * time.Second
	// minWait is the shortest wait after any failure.
	minWait = 50 * time.Millisecond
	// stable is how long a session must have been up to count as a success.
	stable = 10 * time.Second
)

// Outcome is how an attempt to hold a session ended.
type Outcome uint8

// The outcomes.
const (
	// Unreachable: there was no connection.
	Unreachable Outcome = iota
	// Refused: there was a connection, but no session.
	Refused
	// Lost: there was a session.
	Lost
	// InUse: like Refused, but another program on this node has a session with the
	// router, such as the load balancer that Herald replaces. A router accepts one
	// session for each address.
	InUse
)

// Backoff says when to try again. The zero value is ready to use: the first
// attempt is due at once.
type Backoff struct {
	// Limit is the longest wait; 0: DefaultConnect.
	Limit time.Duration

	wasUp    bool
	failures int
	taken    int // attempts since the last session
}

// Attempt returns how long the next attempt to connect may take.
func (b *Backoff) Attempt() time.Duration {
	if b.wasUp {
		return reconnectEvery
	}
	return firstLimit
}

// Wait returns how long to wait after an attempt with this outcome. took is how
// long the attempt took, or how long the session was up. random is a number from 0
// to 1.
//
// If the router accepts the connection and then refuses the session, each wait is
// longer than the last: to ask more often would not help.
func (b *Backoff) Wait(o Outcome, took time.Duration, random float64) time.Duration {
	if o == Lost {
		b.taken = 0
	}
	switch {
	case o == Lost && took >= stable:
		b.wasUp, b.failures = true, 0
		return minWait
	case o == Lost:
		b.wasUp = true
	case o == Unreachable && b.wasUp:
		return max(reconnectEvery-took, minWait)
	case o == InUse && b.taken < takenLimit:
		b.taken, b.failures = b.taken+1, 0
		return takenEvery
	}
	wait := min(backoffFirst<<min(b.failures, 20), cmp.Or(b.Limit, DefaultConnect))
	b.failures++
	// Up to a quarter less, as in RFC 4271, section 10.
	return time.Duration(float64(wait) * (1 - random/4))
}

// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import "time"

// The timing of memberlist's own detection of failures. core/members finds dead
// nodes much sooner; this is the way that needs no watcher, for when most of a
// cluster dies at once, and to tidy up. So it may be slow, and should be right:
// with 100 ms probes it lost living members on busy machines, and each of them
// costs an exchange of states. Measured with 5 nodes, until the last survivor
// knows: 2.0 to 3.2 s.
const (
	// A failed probe costs a whole interval before suspicion starts.
	probeInterval = 500 * time.Millisecond
	probeTimeout  = 250 * time.Millisecond
	// A suspect has suspicionMult * log10(nodes) intervals to refute that, at least
	// suspicionMult; up to suspicionMaxMult times that if nobody else suspects.
	suspicionMult    = 3
	suspicionMaxMult = 2
	// A node that finds itself slow probes more slowly, at most by this factor:
	// memberlist's 8 would put detection off to many seconds.
	awarenessMax = 4
)

// The spreading of who comes and goes, and messages.
const (
	gossipInterval = 100 * time.Millisecond
	// packetLimit is what fits into one of memberlist's packets of 1,400 bytes
	// with its overhead. Longer messages go by TCP.
	packetLimit = 1250
)

// The exchange of tables.
const (
	// pushPullInterval bounds how long members can differ about who is one.
	// memberlist stretches it in groups of more than 32.
	pushPullInterval = 5 * time.Second
	streamTimeout    = 2 * time.Second
	// reclaimTime is how long a dead member's name is kept from a new address:
	// not at all, since a restarted speaker must be let in.
	reclaimTime = time.Millisecond

	// joinTick is the time until a wanted peer that is no member is tried again.
	joinTick     = 250 * time.Millisecond
	joinParallel = 8
	leaveTimeout = 500 * time.Millisecond
)

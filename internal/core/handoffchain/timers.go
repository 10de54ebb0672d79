// SPDX-License-Identifier: Apache-2.0

package handoffchain

import "time"

// Timers for joining and leaving a handoff chain: the nodes that pass a VIP's packet along until it reaches the one
// that tracks its connection.
const (
	// JoinDelay is how long a node waits between publishing its membership and advertising a VIP, so that the other
	// nodes add it to the chain before it accepts its first connection.
	JoinDelay = 250 * time.Millisecond
	// MinStay is how long a node stays a member after it has withdrawn a VIP, even without connections. Routers that
	// are slow to converge still send it new ones.
	MinStay = 10 * time.Second
	// SettleTime is how long the last node of a handoff chain waits after a membership change before it sends packets
	// back to the node at which they entered. Sending a packet back usually resets its connection, so until then the
	// node drops it and the client retransmits. For example, the packet may have skipped a member that has just joined.
	// The wait is long enough for gossip to spread the change, and for a short outage of a node.
	SettleTime = 5 * time.Second
	// startSettleTime is how long a new speaker waits to learn the memberships of the others before it sends any packet
	// back, for example when all speakers restart at once.
	startSettleTime = 30 * time.Second
)

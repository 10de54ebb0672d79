// SPDX-License-Identifier: Apache-2.0

package handoffchain

import "time"

// Timers for joining and leaving a chain.
const (
	// JoinDelay is how long a node waits between publishing its membership and advertising a VIP, so that the other
	// nodes add it to the chain before it accepts its first connection.
	JoinDelay = 250 * time.Millisecond
	// MinStay is how long a node stays a member after it has withdrawn a VIP, even without connections. Routers that
	// are slow to converge still send it new ones.
	MinStay = 10 * time.Second
	// SettleTime is how long a chain remains unsettled after a change; see Chain.Settled.
	SettleTime = 5 * time.Second
	// startSettleTime is the longest that a new speaker waits to learn the memberships of all others. Its chains are
	// unsettled while it waits.
	startSettleTime = 30 * time.Second
)

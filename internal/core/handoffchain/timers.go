// SPDX-License-Identifier: Apache-2.0

package handoffchain

import "time"

// The timers of the chains. docs/development/protocol.md, section 7, has all timers of the protocol in one table.
const (
	// JoinDelay is how long after it has published its membership a node may announce a VIP. The others should know of
	// it before it has connections.
	JoinDelay = 250 * time.Millisecond
	// MinStay is how long a node stays a member after it has withdrawn a VIP, even without connections. Routers that
	// are slow to converge still send it new ones.
	MinStay = 10 * time.Second
	// SettleTime is how long after a change of a chain its last node returns no packet.
	SettleTime = 5 * time.Second
	// startSettleTime is how long after its own start a speaker waits for the others, before it returns any packet.
	startSettleTime = 30 * time.Second
)

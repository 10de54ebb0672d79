// SPDX-License-Identifier: Apache-2.0

package health

import "time"

// The timers of the health checks. docs/protocol.md, section 7, has all timers of the protocol in one table.
const (
	// ProbeTimeout is how long a prober waits for the SYN-ACK. Only kernels take part, so a busy node is no slower.
	ProbeTimeout = 500 * time.Millisecond
	// roundInterval is the time between two rounds of a comparison.
	roundInterval = 100 * time.Millisecond
	// quietTime is how long silence must last to mean something: twice the initial retransmission timeout of TCP (RFC
	// 6298 section 2.1). It applies to retransmissions, to payload and to the results of probes.
	quietTime = 2 * time.Second
	// forgetTime is how long a retransmitted SYN counts, and the pause between two comparisons for one VIP.
	forgetTime = 10 * time.Second
	// probationTime is how long a VIP must work after a move, until a new failure may move it again.
	probationTime = 30 * time.Second
)

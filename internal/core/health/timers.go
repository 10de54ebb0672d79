// SPDX-License-Identifier: Apache-2.0

package health

import "time"

// The timers of a Monitor, which sees only the SYNs for VIPs, and infers from a retransmission that a client got no
// answer.
const (
	// minRetransmitGap is the shortest time between a SYN and its retransmission. TCP waits a second (RFC 6298 section
	// 2.1). A copy that arrives sooner is a duplicate, or comes from Windows, which retries a refused connection.
	minRetransmitGap = 750 * time.Millisecond
	// answerTime is how long after its SYN an attempt counts as answered, unless the SYN was retransmitted.
	answerTime = 2 * time.Second
	// forgetTime is how long an unanswered attempt is remembered after its last SYN, so that it counts only once. Linux
	// waits up to 32 seconds between retransmissions.
	forgetTime = 35 * time.Second
	// minWindow is the shortest time over which the answered and unanswered attempts to a port are compared.
	minWindow = 3 * time.Second
	// maxWindow is when a window with too few attempts is discarded.
	maxWindow = 30 * time.Second
	// holdTime is how long a port stays reported after a window in which most attempts were unanswered.
	holdTime = 30 * time.Second
	// reportInterval is the time between two changes of the report, after a burst of reportBurst.
	reportInterval = 10 * time.Second
	// sweepInterval is how often the other timers are checked.
	sweepInterval = 250 * time.Millisecond
)

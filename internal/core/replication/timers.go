// SPDX-License-Identifier: Apache-2.0

package replication

import "time"

// The timers of replication.
const (
	// minSyncBackoff and maxSyncBackoff bound the time between two sync requests to a peer while neither table changes.
	// Tables stay different for as long as the two speakers' plans (the VIPs that they know from Kubernetes) do, so the
	// requests must become rare.
	minSyncBackoff = 25 * time.Millisecond
	maxSyncBackoff = 2 * time.Second
	// updateQuietTime is how long after the last received update a speaker assumes that no more are in flight.
	updateQuietTime = time.Second
	// maxFanoutTime is the longest that sending one batch of claims to the cluster may take. A larger batch would delay
	// later updates, and is left to anti-entropy.
	maxFanoutTime = 15 * time.Second
	// claimRetention is how long a claim is kept on a VIP that is not in the plan. Other speakers may learn of a
	// Service earlier than this one, and a Service that is created again should find its owner.
	claimRetention = time.Minute
)

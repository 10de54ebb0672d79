// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"math/rand/v2"
	"time"
)

// Timeouts and retry intervals for requests to the API server.
const (
	// requestTimeout is the longest that a healthy API server is expected to take to respond or to deliver an event.
	requestTimeout = 10 * time.Second

	// Retries back off exponentially up to retryMax, so a status is correct within 30 seconds after a fault is fixed.
	// They begin at retrySoon if the next watch event is likely to resolve the failure, and otherwise at retryFirst.
	retrySoon  = 20 * time.Millisecond
	retryFirst = time.Second
	retryMax   = 20 * time.Second

	// pollInterval replaces that backoff while a CRD is missing or the API server is unreachable. Such attempts cost
	// the API server next to nothing.
	pollInterval = 2 * time.Second

	// resyncPeriod is the longest interval between full plans, and between reconciles when there are no events.
	resyncPeriod = 10 * time.Minute
)

// nextResync returns a time up to resyncPeriod from now. The jitter spreads replicas and nodes out.
func nextResync() time.Time { return time.Now().Add(resyncPeriod - rand.N(resyncPeriod/10)) }

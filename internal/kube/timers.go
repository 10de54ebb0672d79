// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"math/rand/v2"
	"time"
)

// Timeouts and retry intervals for requests to the API server.
const (
	// RequestTimeout is the longest that a healthy API server is expected to take to respond or to deliver an event.
	RequestTimeout = 10 * time.Second

	// Retries back off exponentially up to RetryMax, so a status is correct within 30 seconds after a fault is fixed.
	// They begin at RetrySoon if the next watch event is likely to resolve the failure, and otherwise at RetryFirst.
	RetrySoon  = 20 * time.Millisecond
	RetryFirst = time.Second
	RetryMax   = 20 * time.Second

	// PollInterval replaces that backoff while a CRD is missing or the API server is unreachable. Such attempts cost
	// the API server next to nothing.
	PollInterval = 2 * time.Second

	// ResyncPeriod is the longest interval between full plans, and between reconciles when there are no events.
	ResyncPeriod = 10 * time.Minute
)

// nextResync returns a time up to ResyncPeriod from now. The jitter spreads replicas and nodes out.
func nextResync() time.Time { return time.Now().Add(ResyncPeriod - rand.N(ResyncPeriod/10)) }

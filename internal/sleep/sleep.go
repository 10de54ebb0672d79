// SPDX-License-Identifier: Apache-2.0

// Package sleep is time.Sleep for code that must stop when its context ends.
package sleep

import (
	"context"
	"time"
)

// For waits for d and returns true. It returns false as soon as ctx ends.
func For(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// UntilTick is For until the next multiple of period on the wall clock. Loops that poll in this way wake the process
// together, and a wakeup costs more than most polls.
func UntilTick(ctx context.Context, period time.Duration) bool {
	now := time.Now()
	return For(ctx, now.Truncate(period).Add(period).Sub(now))
}

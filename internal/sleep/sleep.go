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

// SPDX-License-Identifier: Apache-2.0

// Package wait provides context-aware sleeping and polling.
package wait

import (
	"context"
	"fmt"
	"time"
)

// Sleep returns after d, or with an error as soon as ctx is done.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// Until polls try until it succeeds. If ctx is done first, it returns the last error from try, wrapped.
func Until(ctx context.Context, pause time.Duration, try func() error) error {
	for {
		err := try()
		if err == nil {
			return nil
		}
		if Sleep(ctx, pause) != nil {
			return fmt.Errorf("%w: %w", err, context.Cause(ctx))
		}
	}
}

// Within is like Until, with a timeout that also applies to the context passed to try.
func Within(ctx context.Context, limit, pause time.Duration, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("gave up after %v", limit))
	defer cancel()
	return Until(ctx, pause, func() error { return try(ctx) })
}

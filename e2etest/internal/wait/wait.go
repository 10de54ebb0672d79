// SPDX-License-Identifier: Apache-2.0

// Package wait waits for a time to pass, or for something to become true.
package wait

import (
	"context"
	"fmt"
	"time"
)

// Sleep returns after d, or with an error as soon as ctx ends.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// Until calls try, with a pause between the calls, until it succeeds. When ctx ends, the error holds that of the last
// call.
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

// Within is Until with a time limit. The context of try ends at that limit.
func Within(ctx context.Context, limit, pause time.Duration, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("gave up after %v", limit))
	defer cancel()
	return Until(ctx, pause, func() error { return try(ctx) })
}

// SPDX-License-Identifier: Apache-2.0

package sleep_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heraldlb/herald/internal/sleep"
)

func TestFor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		start := time.Now()
		if ok := sleep.For(ctx, 2*time.Second); !ok || time.Since(start) != 2*time.Second {
			t.Errorf("got %t after %v, want true after 2s", ok, time.Since(start))
		}
		if ok := sleep.For(ctx, 2*time.Second); ok || time.Since(start) != 3*time.Second {
			t.Errorf("got %t after %v, want false when the context ends after 3s", ok, time.Since(start))
		}
	})
}

func TestUntilTick(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		midnight := time.Now()
		sleep.For(t.Context(), 1300*time.Millisecond)
		for _, want := range []time.Duration{2 * time.Second, 4 * time.Second} {
			if ok := sleep.UntilTick(t.Context(), 2*time.Second); !ok || time.Since(midnight) != want {
				t.Errorf("got %t at %v, want true at %v", ok, time.Since(midnight), want)
			}
		}
	})
}

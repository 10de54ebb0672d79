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

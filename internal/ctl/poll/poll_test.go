// SPDX-License-Identifier: Apache-2.0

package poll

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// A crash-looping Pod alternates between ready and not ready, which is not progress.
func TestOnlyProgressExtendsTheTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		err := Until(t.Context(), 3*time.Minute, func() (string, error) {
			return fmt.Sprint(int(time.Since(start).Minutes()) % 10), nil
		})
		if elapsed := time.Since(start); !errors.Is(err, ErrTimeout) || elapsed.Round(time.Minute) != 12*time.Minute {
			t.Errorf("got %v after %s", err, elapsed)
		}
	})
}

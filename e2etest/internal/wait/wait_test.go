// SPDX-License-Identifier: Apache-2.0

package wait

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestWithin(t *testing.T) {
	t.Parallel()
	for needed, want := range map[int]string{1: "<nil>", 3: "<nil>", 4: "try 3: gave up after 2.5s"} {
		synctest.Test(t, func(t *testing.T) {
			tries := 0
			err := Within(t.Context(), 2500*time.Millisecond, time.Second, func(context.Context) error {
				tries++
				if tries < needed {
					return fmt.Errorf("try %d", tries)
				}
				return nil
			})
			if got := fmt.Sprint(err); got != want {
				t.Errorf("%d tries are needed: got %q, want %q", needed, got, want)
			}
		})
	}
}

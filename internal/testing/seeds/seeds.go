// SPDX-License-Identifier: Apache-2.0

// Package seeds provides the seeds of randomized tests. They are the same in every run, unless the SEED environment
// variable sets another first seed. The weekly workflow uses it to try new ones.
package seeds

import (
	"iter"
	"os"
	"strconv"
	"testing"
)

// First returns the first seed. If the test fails, it logs how to repeat the run.
func First(tb testing.TB) uint64 {
	tb.Helper()
	text := os.Getenv("SEED")
	if text == "" {
		return 0
	}
	first, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		tb.Fatalf("SEED: %v", err)
	}
	tb.Cleanup(func() {
		if tb.Failed() {
			tb.Logf("repeat with SEED=%d", first)
		}
	})
	return first
}

// Range returns n consecutive seeds, beginning with First.
func Range(tb testing.TB, n int) iter.Seq[uint64] {
	tb.Helper()
	first := First(tb)
	return func(yield func(uint64) bool) {
		for i := range uint64(n) {
			if !yield(first + i) {
				return
			}
		}
	}
}

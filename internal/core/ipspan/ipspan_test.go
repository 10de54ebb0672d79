// SPDX-License-Identifier: Apache-2.0

package ipspan_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/heraldlb/herald/internal/core/ipspan"
)

func TestCoverOverRandomHistories(t *testing.T) {
	t.Parallel()
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 0))
		cover := ipspan.Cover{Limit: 1 + rng.IntN(6)}
		var tails []uint32
		for range 300 {
			if len(tails) == 0 || rng.IntN(2) == 0 {
				tail := rng.Uint32N(50) + rng.Uint32N(2)*(math.MaxUint32-49)
				tails = append(tails, tail)
				cover.Add(tail)
			} else {
				i := rng.IntN(len(tails))
				cover.Remove(tails[i])
				tails = slices.Delete(tails, i, i+1)
			}
			if spans := cover.Spans(); len(spans) > cover.Limit || !coversJust(spans, tails) {
				t.Fatalf("seed %d: %v with a limit of %d for %v", seed, spans, cover.Limit, tails)
			}
		}
	}
}

// coversJust reports whether each tail is in one span, and each span has a tail.
func coversJust(spans []ipspan.Span, tails []uint32) bool {
	for _, s := range spans {
		within := func(tail uint32) bool { return s.Low <= tail && tail <= s.High }
		rest := slices.DeleteFunc(slices.Clone(tails), within)
		if len(rest) == len(tails) {
			return false
		}
		tails = rest
	}
	return len(tails) == 0
}

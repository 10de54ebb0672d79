// SPDX-License-Identifier: Apache-2.0

//go:build linux

package probe

import (
	"slices"
	"time"
)

// Gap is the interval between two consecutive responses.
type Gap struct{ From, To time.Time }

// Duration returns how long the gap lasted.
func (g Gap) Duration() time.Duration { return g.To.Sub(g.From) }

// LongestGap returns the longest time between two successive answers, which it sorts.
func LongestGap(answers []time.Time) Gap {
	slices.SortFunc(answers, time.Time.Compare)
	var longest Gap
	for i := 1; i < len(answers); i++ {
		if g := (Gap{From: answers[i-1], To: answers[i]}); g.Duration() > longest.Duration() {
			longest = g
		}
	}
	return longest
}

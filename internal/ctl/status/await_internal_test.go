// SPDX-License-Identifier: Apache-2.0

package status

import (
	"testing"
	"time"
)

func TestServiceMustFailForAWhile(t *testing.T) {
	t.Parallel()
	const timeline, want = "##.##.###", "--------F" // one poll per second: failing (#) or not
	var seen firstSeen
	for second, state := range timeline {
		var findings []Finding
		if state == '#' {
			findings = []Finding{{About: "Service shop/web", Kind: kindService}}
		}
		counts := len(seen.lasting(findings, time.Unix(int64(second), 0))) > 0
		if counts != (want[second] == 'F') {
			t.Errorf("second %d: counts is %t", second, counts)
		}
	}
}

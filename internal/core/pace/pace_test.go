// SPDX-License-Identifier: Apache-2.0

package pace_test

import (
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/pace"
)

func TestEarlier(t *testing.T) {
	t.Parallel()
	none := time.Time{}
	first := time.Unix(1, 0)
	second := time.Unix(2, 0)
	for _, c := range [][3]time.Time{
		{none, none, none}, {none, first, first}, {first, none, first}, {first, second, first}, {second, first, first},
	} {
		if got := pace.Earlier(c[0], c[1]); got != c[2] {
			t.Errorf("of %v and %v: got %v", c[0], c[1], got)
		}
	}
}

func TestBucket(t *testing.T) {
	t.Parallel()
	b := pace.TokenBucket{Rate: 10, Size: 5}
	start := time.Unix(1, 0)
	for _, step := range []struct {
		at         time.Duration
		each, want int
	}{
		{0, 1, 5}, {300 * time.Millisecond, 1, 3}, {time.Hour, 1, 5},
		{2 * time.Hour, 25, 1}, {2*time.Hour + 2*time.Second, 1, 0}, {2*time.Hour + 2100*time.Millisecond, 1, 1},
	} {
		got := 0
		for b.Take(start.Add(step.at), step.each) {
			got++
		}
		if got != step.want {
			t.Errorf("at %v, %d tokens were taken %d times, want %d", step.at, step.each, got, step.want)
		}
	}
}

func TestBucketHolds(t *testing.T) {
	t.Parallel()
	b := pace.TokenBucket{Rate: 10, Size: 5}
	now := time.Unix(1, 0)
	b.Take(now, 2)
	if !b.Holds(now, 3) || b.Holds(now, 4) || !b.Holds(now.Add(100*time.Millisecond), 4) {
		t.Error("want three tokens now, and four a moment later")
	}
}

func TestAgenda(t *testing.T) {
	t.Parallel()
	var a pace.TimerHeap[string]
	for i, item := range []string{"c", "a", "d", "b", "e"} {
		a.Add([]time.Duration{2, 1, 2, 1, 2}[i], item)
	}
	got := ""
	for _, item, ok := a.Peek(); ok; _, item, ok = a.Peek() {
		got += item
		a.Pop()
	}
	if got != "abcde" {
		t.Errorf("order %q", got)
	}
}

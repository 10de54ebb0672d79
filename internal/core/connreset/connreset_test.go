// SPDX-License-Identifier: Apache-2.0

package connreset_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/connreset"
)

type port uint16

func (p port) Key() uint16 { return uint16(p) }

// TestPages: one round of pages makes the list of the receiver right, whatever it had.
func TestPages(t *testing.T) {
	t.Parallel()
	heard := map[port]bool{}
	for round, n := range []port{100, 7, 1000, 0} {
		var all []port
		for i := range n {
			all = append(all, port(round)*10+2*i)
		}
		for _, p := range connreset.Pages(all, 10, 20) {
			p.Update(heard)
		}
		if got := slices.Sorted(maps.Keys(heard)); !slices.Equal(got, all) {
			t.Errorf("of %d items: got %v", n, got)
		}
	}
}

// TestNoneIsLeftOut: ports are random, so some pages get more than their share.
func TestNoneIsLeftOut(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for n := 0; n <= 4096; n += 1 + n/50 {
		all, listed := make([]port, n), 0
		for i := range all {
			all[i] = port(2 * random.IntN(1<<15))
		}
		for _, p := range connreset.Pages(all, 14, 26) {
			listed += len(p.Items)
		}
		if listed != n {
			t.Errorf("of %d items, the pages have %d", n, listed)
		}
	}
}

func TestPageHasALimit(t *testing.T) {
	t.Parallel()
	for _, p := range connreset.Pages(make([]port, 100), 10, 20) {
		if len(p.Items) > 20 {
			t.Errorf("page %d has %d items", p.Number, len(p.Items))
		}
	}
}

func TestAlarm(t *testing.T) {
	t.Parallel()
	began := time.Unix(1, 0)
	alarm := connreset.NewAlarm(began)
	var got []int64
	for d := time.Duration(0); d < time.Minute; d += 50 * time.Millisecond {
		rings, last := alarm.Rings(began.Add(d))
		if rings {
			got = append(got, d.Milliseconds())
		}
		if last {
			got = append(got, -1)
		}
	}
	if want := []int64{100, 700, 1900, 4300, 9100, 18700, -1}; !slices.Equal(got, want) {
		t.Errorf("rings after %v ms, want %v", got, want)
	}
}

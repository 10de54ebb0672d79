// SPDX-License-Identifier: Apache-2.0

package ring_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ring"
)

// Speakers of different versions must agree on the ring. The value is from: printf 'node1#' | sha256sum.
func TestPositionOf(t *testing.T) {
	t.Parallel()
	const want uint64 = 0x1a7d805d35ae8dff
	if got := ring.PositionOf("node1").Hash; got != want {
		t.Errorf("got %#x, want %#x", got, want)
	}
}

func TestAround(t *testing.T) {
	t.Parallel()
	all := ring.New("a", "b", "c", "d", "e")
	first := all[0].Node
	want := []model.NodeName{all[1].Node, all[4].Node, all[2].Node, all[3].Node}
	for name, r := range map[string]ring.Ring{"a node of the ring": all, "another node": all[1:]} {
		if diff := cmp.Diff(want, slices.Collect(r.Around(first))); diff != "" {
			t.Errorf("around %s (-want +got):\n%s", name, diff)
		}
	}
	if diff := cmp.Diff(want[:2], all.Nearest(first, 2)); diff != "" {
		t.Errorf("the nearest two (-want +got):\n%s", diff)
	}
}

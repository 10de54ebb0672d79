// SPDX-License-Identifier: Apache-2.0

package sorted_test

import (
	"slices"
	"testing"

	"github.com/heraldlb/herald/internal/core/sorted"
)

func TestSet(t *testing.T) {
	t.Parallel()
	items := []int{3, 1, 3, 2}
	if got, want := sorted.Set(items), []int{1, 2, 3}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if !slices.Equal(items, []int{3, 1, 3, 2}) {
		t.Errorf("the argument was changed to %v", items)
	}
	if got := sorted.Set[int](nil); got != nil {
		t.Errorf("got %#v for nil, want nil", got)
	}
}

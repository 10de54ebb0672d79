// SPDX-License-Identifier: Apache-2.0

package prose_test

import (
	"testing"

	"github.com/heraldlb/herald/internal/core/prose"
)

func TestLists(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ got, want string }{
		{prose.List([]int{}, 2), ""},
		{prose.List([]int{1, 2}, 2), "1, 2"},
		{prose.List([]int{1, 2, 3}, 2), "1, 2 and 1 more"},
		{prose.Join([]string{"a", "b"}, "; ", 2), "a; b"},
		{prose.Join([]string{"a", "b"}, "; ", 5), "a; b; and 3 more"},
		{prose.Join([]string{"a", "b"}, " ", 5), "a b and 3 more"},
	} {
		if tt.got != tt.want {
			t.Errorf("got %q, want %q", tt.got, tt.want)
		}
	}
}

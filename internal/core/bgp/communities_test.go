// SPDX-License-Identifier: Apache-2.0

package bgp_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// A route with too many communities loses the highest ones, but none of the well-known ones.
func TestCommunityLimit(t *testing.T) {
	t.Parallel()
	const blackhole, noExport, noAdvertise = 65535<<16 | 666, 65535<<16 | 65281, 65535<<16 | 65282
	sequence := func(first uint32, n int) (out []uint32) {
		for i := range uint32(n) {
			out = append(out, first+i)
		}
		return out
	}
	wellKnown := []uint32{bgp.GracefulShutdown, blackhole, noExport, noAdvertise}
	tests := []struct {
		name        string
		given, want []uint32
	}{
		{"at the limit", sequence(1, 246), sequence(1, 246)},
		{"over the limit", sequence(1, 300), sequence(1, 246)},
		{"over the limit, in AS 65535", sequence(65535<<16|1, 300), sequence(65535<<16|1, 246)},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := cluster()
			s.BGPAdvertisements = append(s.BGPAdvertisements, advertisement("second"))
			s.BGPAdvertisements[0].Communities = tt.given
			s.BGPAdvertisements[1].Communities = wellKnown
			want := slices.Sorted(slices.Values(slices.Concat(tt.want, wellKnown)))
			if diff := cmp.Diff(want, plan(&s).Sessions[0].Routes.Get(pfx("198.51.100.1/32")).Communities); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

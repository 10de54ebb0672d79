// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/heraldlb/herald/internal/core/announce"
)

func TestEngineInputEqualsFullComputation(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 1))
	ip := func(host int) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, byte(host)}) }
	var units announce.Units
	var in engineInput
	for step := range 2000 {
		// A VIP moves between the groups 1 and 3, in either order of their keys.
		members := map[int][]netip.Addr{}
		for _, host := range []int{1, 2, 3} {
			key := rng.IntN(2)*2 + 1
			if rng.IntN(3) > 0 {
				members[key] = append(members[key], ip(host))
			}
		}
		for _, key := range []int{1, 3} {
			var group *announce.Group
			if len(members[key]) > 0 {
				group = &announce.Group{Key: ip(key), Addresses: members[key]}
			}
			units.Groups = units.Groups.With(ip(key), group)
		}
		units.VIPs = units.VIPs.With(ip(rng.IntN(4)), []*announce.VIP{nil, {}, {Local: true}}[rng.IntN(3)])
		if rng.IntN(3) == 0 {
			continue // the reader skips this version
		}
		in.update(&units, true)
		var full engineInput
		full.update(&units, true)
		wrong := slices.Concat(in.l2VIPs.Differing(full.l2VIPs), in.localVIPs.Differing(full.localVIPs))
		if len(wrong) > 0 {
			t.Fatalf("step %d: %v differ", step, wrong)
		}
	}
}

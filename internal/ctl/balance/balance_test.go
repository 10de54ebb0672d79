// SPDX-License-Identifier: Apache-2.0

package balance_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/balance"
)

// TestBalance checks the moves of random holdings one by one.
func TestBalance(t *testing.T) {
	t.Parallel()
	for seed := range uint64(500) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var holdings []balance.Assignment
		for i := range rng.IntN(30) {
			h := balance.Assignment{Key: netip.AddrFrom4([4]byte{192, 0, 2, byte(i)})}
			for n := range 5 {
				if name := model.NodeName(fmt.Sprint("n", n)); rng.IntN(4) > 0 {
					h.Candidates = append(h.Candidates, name)
				}
			}
			if len(h.Candidates) > 0 {
				h.Owner = h.Candidates[rng.IntN(1+rng.IntN(len(h.Candidates)))]
			}
			holdings = append(holdings, h)
		}
		moves := balance.Plan(holdings)
		shuffled := slices.Clone(holdings)
		rng.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
		if diff := cmp.Diff(moves, balance.Plan(shuffled), cmpopts.EquateComparable(netip.Addr{})); diff != "" {
			t.Fatalf("seed %d: the moves depend on the order (-want +got):\n%s", seed, diff)
		}
		count := map[model.NodeName]int{}
		for _, h := range holdings {
			count[h.Owner]++
		}
		for _, m := range moves {
			i := slices.IndexFunc(holdings, func(h balance.Assignment) bool { return h.Key == m.Key })
			h := &holdings[i]
			if h.Owner != m.From || !slices.Contains(h.Candidates, m.To) || count[m.From]-count[m.To] < 2 {
				t.Fatalf("seed %d: %+v of %+v, with %v", seed, m, h, count)
			}
			count[m.From]--
			count[m.To]++
			h.Owner = m.To
		}
		for _, h := range holdings {
			for _, c := range h.Candidates {
				if h.Owner != "" && count[h.Owner]-count[c] > 1 {
					t.Errorf("seed %d: %v could go from %s to %s: %v", seed, h.Key, h.Owner, c, count)
				}
			}
		}
		if again := balance.Plan(holdings); len(again) != 0 {
			t.Errorf("seed %d: there is more to do afterwards: %v", seed, again)
		}
	}
}

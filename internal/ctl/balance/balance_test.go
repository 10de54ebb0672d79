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

// TestBalance checks the plans for random assignments, move by move.
func TestBalance(t *testing.T) {
	t.Parallel()
	for seed := range uint64(500) {
		rng := rand.New(rand.NewPCG(seed, 1))
		assignments := randomAssignments(rng)
		moves := balance.Plan(assignments)
		shuffled := slices.Clone(assignments)
		rng.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
		if diff := cmp.Diff(moves, balance.Plan(shuffled), cmpopts.EquateComparable(netip.Addr{})); diff != "" {
			t.Fatalf("seed %d: the moves depend on the order (-want +got):\n%s", seed, diff)
		}
		load := applyMoves(t, seed, assignments, moves)
		for _, a := range assignments {
			for _, c := range a.Candidates {
				if a.Owner != "" && load[a.Owner]-load[c] > 1 {
					t.Errorf("seed %d: %v could go from %s to %s: %v", seed, a.Key, a.Owner, c, load)
				}
			}
		}
		if again := balance.Plan(assignments); len(again) != 0 {
			t.Errorf("seed %d: there is more to do afterwards: %v", seed, again)
		}
	}
}

// randomAssignments returns up to 29 groups on 5 nodes. The first nodes own more than the last.
func randomAssignments(rng *rand.Rand) []balance.Assignment {
	var out []balance.Assignment
	for i := range rng.IntN(30) {
		a := balance.Assignment{Key: netip.AddrFrom4([4]byte{192, 0, 2, byte(i)})}
		for n := range 5 {
			if rng.IntN(4) > 0 {
				a.Candidates = append(a.Candidates, model.NodeName(fmt.Sprint("n", n)))
			}
		}
		if len(a.Candidates) > 0 {
			a.Owner = a.Candidates[rng.IntN(1+rng.IntN(len(a.Candidates)))]
		}
		out = append(out, a)
	}
	return out
}

// applyMoves checks that each move is possible and improves the balance, and applies it to the assignments. It returns
// how many groups each node owns afterwards.
func applyMoves(
	t *testing.T, seed uint64, assignments []balance.Assignment, moves []balance.Move,
) map[model.NodeName]int {
	t.Helper()
	load := map[model.NodeName]int{}
	for _, a := range assignments {
		load[a.Owner]++
	}
	for _, m := range moves {
		a := &assignments[slices.IndexFunc(assignments, func(a balance.Assignment) bool { return a.Key == m.Key })]
		if a.Owner != m.From || !slices.Contains(a.Candidates, m.To) || load[m.From]-load[m.To] < 2 {
			t.Fatalf("seed %d: %+v of %+v, with %v", seed, m, a, load)
		}
		load[m.From]--
		load[m.To]++
		a.Owner = m.To
	}
	return load
}

// Siblings are spread even if that leaves the load uneven, and then they stay.
func TestSiblingsAreSpread(t *testing.T) {
	t.Parallel()
	nodes := []model.NodeName{"a", "b", "c"}
	var keys []netip.Addr
	for i := range byte(7) {
		keys = append(keys, netip.AddrFrom4([4]byte{192, 0, 2, i}))
	}
	var assignments []balance.Assignment
	for i, key := range keys[:3] {
		siblings := []netip.Addr{keys[(i+1)%3], keys[(i+2)%3]}
		assignments = append(assignments, balance.Assignment{Key: key, Owner: "a", Candidates: nodes, Siblings: siblings})
	}
	for _, pinned := range keys[3:] {
		assignments = append(assignments, balance.Assignment{Key: pinned, Owner: "b"})
	}
	want := []balance.Move{{Key: keys[0], From: "a", To: "c"}, {Key: keys[1], From: "a", To: "b"}}
	if got := balance.Plan(assignments); !slices.Equal(got, want) {
		t.Errorf("moves %v, want %v", got, want)
	}
}

// afterPowerCut returns groups that all nodes could own, but that are on the first three.
func afterPowerCut(groups, nodes int) []balance.Assignment {
	var candidates []model.NodeName
	for n := range nodes {
		candidates = append(candidates, model.NodeName(fmt.Sprint("n", n)))
	}
	var out []balance.Assignment
	for i := range groups {
		key := netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})
		out = append(out, balance.Assignment{Key: key, Owner: candidates[i%3], Candidates: candidates})
	}
	return out
}

// Each move breaks connections, so the three owners keep their share, and no group moves twice.
func TestFewestMovesInLargeCluster(t *testing.T) {
	t.Parallel()
	if got, want := len(balance.Plan(afterPowerCut(10_000, 1000))), 10_000-3*10; got != want {
		t.Errorf("%d moves, want %d", got, want)
	}
}

func BenchmarkPlan(b *testing.B) {
	assignments := afterPowerCut(10_000, 1000)
	for b.Loop() {
		balance.Plan(assignments)
	}
}

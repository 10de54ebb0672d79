// SPDX-License-Identifier: Apache-2.0

package table_test

import (
	"cmp"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/heraldlb/herald/internal/core/table"
	"github.com/heraldlb/herald/internal/testing/seeds"
)

type key int

func (k key) Compare(other key) int { return cmp.Compare(k, other) }

const keys = 40

// version is a Map, and a built-in map with the entries that it should have.
type version struct {
	table.Map[key, int]
	want map[key]int
}

// next changes a few random entries, in one of the ways that the package offers.
func (v version) next(rng *rand.Rand) version {
	changed := map[key]int{}
	for range 1 + rng.IntN(4) {
		changed[key(rng.IntN(keys))] = rng.IntN(3)
	}
	want := maps.Clone(v.want)
	maps.Copy(want, changed)
	maps.DeleteFunc(want, func(_ key, value int) bool { return value == 0 })
	switch rng.IntN(5) {
	case 0:
		return version{table.Of(want), want}
	case 1:
		return version{v.Like(table.Of(want), func(a, b int) bool { return a == b }), want}
	}
	return version{v.WithAll(changed), want}
}

func (v version) check(t *testing.T) {
	t.Helper()
	sorted := slices.Sorted(maps.Keys(v.want))
	if got := slices.Collect(v.Keys()); !slices.Equal(got, sorted) || v.Len() != len(sorted) {
		t.Fatalf("keys %v and length %d, want %v", got, v.Len(), sorted)
	}
	if got := maps.Collect(v.All()); !maps.Equal(got, v.want) {
		t.Fatalf("entries %v, want %v", got, v.want)
	}
	for k := range key(keys) {
		if got := v.Get(k); got != v.want[k] {
			t.Fatalf("Get(%d) = %d in %v", k, got, v.want)
		}
	}
}

func (v version) checkSince(t *testing.T, old version) {
	t.Helper()
	var want []table.Change[key, int]
	for k := range key(keys) {
		if old.want[k] != v.want[k] {
			want = append(want, table.Change[key, int]{Key: k, Before: old.want[k], After: v.want[k]})
		}
	}
	if got := slices.Collect(v.Since(old.Map)); !slices.Equal(got, want) {
		t.Fatalf("changes %v, want %v", got, want)
	}
	for range v.Since(old.Map) {
		break // the runtime panics if the iterator goes on
	}
}

// TestEqualsBuiltInMap compares each version of random histories with a map, also after later versions were made.
func TestEqualsBuiltInMap(t *testing.T) {
	t.Parallel()
	for seed := range seeds.Range(t, 100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		history := []version{{want: map[key]int{}}}
		for range 60 {
			current := history[len(history)-1].next(rng)
			earlier := history[rng.IntN(len(history))]
			current.check(t)
			earlier.check(t)
			current.checkSince(t, earlier)
			earlier.checkSince(t, current)
			history = append(history, current)
		}
	}
}

func TestUnchangedMapIsTheSame(t *testing.T) {
	t.Parallel()
	m := table.Of(map[key]*int{1: new(10), 2: new(20)})
	copied := table.Of(map[key]*int{1: new(10), 2: new(20)})
	if m.With(1, m.Get(1)) != m || m.With(3, nil) != m {
		t.Error("With has made a new version")
	}
	if m.Like(copied, func(a, b *int) bool { return *a == *b }) != m {
		t.Error("Like has made a new version")
	}
}

func TestDiffering(t *testing.T) {
	t.Parallel()
	m := table.Of(map[key]*int{1: new(10), 2: new(20), 3: new(30)})
	if got := m.Differing(m.With(1, new(10))); got != nil {
		t.Errorf("a copy differs at %v", got)
	}
	other := table.Of(map[key]*int{1: new(10), 2: new(21), 4: new(40)})
	if got, want := m.Differing(other), []key{2, 3, 4}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// countedKey counts its comparisons.
type countedKey struct {
	n           int
	comparisons *int
}

func (k countedKey) Compare(other countedKey) int {
	*k.comparisons++
	return cmp.Compare(k.n, other.n)
}

func TestChangeCostsLogarithmicTime(t *testing.T) {
	t.Parallel()
	const size, changes = 20_000, 100
	comparisons := 0
	var m table.Map[countedKey, bool]
	for n := range size { // in order, which is the worst case for a plain search tree
		m = m.With(countedKey{2 * n, &comparisons}, true)
	}
	comparisons = 0
	for n := range changes {
		added := m.With(countedKey{2*n*size/changes + 1, &comparisons}, true)
		if got := slices.Collect(added.Since(m)); len(got) != 1 {
			t.Fatalf("%d changes, want 1", len(got))
		}
	}
	if mean := comparisons / changes; mean > 100 {
		t.Errorf("a change and its difference take %d comparisons", mean)
	}
}

func TestJSON(t *testing.T) {
	t.Parallel()
	got, err := json.Marshal([]table.Map[key, string]{{}, table.Of(map[key]string{2: "b", 1: "a"})})
	if want := `[[],["a","b"]]`; err != nil || string(got) != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}

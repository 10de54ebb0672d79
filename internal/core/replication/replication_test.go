// SPDX-License-Identifier: Apache-2.0

package replication_test

import (
	"math/rand/v2"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

func addr(s string) netip.Addr { return netip.MustParseAddr(s) }

var equal = cmp.Options{cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{}), cmpopts.EquateEmpty()}

// randomClaims returns claims that often collide on both VIP and epoch.
func randomClaims(rng *rand.Rand, n int) []replication.Claim {
	out := make([]replication.Claim, n)
	names := []model.NodeName{"", "n1", "n2", "n3"}
	for i := range out {
		out[i] = replication.Claim{
			VIP: netip.AddrFrom4([4]byte{192, 0, 2, byte(rng.IntN(5))}), Epoch: 1 + rng.Uint64N(4),
			Owner: names[rng.IntN(4)], OfferedTo: names[rng.IntN(4)],
			Announced: rng.IntN(4) == 0, NoCandidates: rng.IntN(4) == 0,
			PartitionSize: rng.Uint64N(2), ServiceID: rng.Uint64N(2),
			PreviousOwners: replication.NewPreviousOwners(names[rng.IntN(2)]),
		}
	}
	return out
}

func tableOf(all []replication.Claim) *replication.Table {
	t := replication.NewTable()
	for _, c := range all {
		t.Track(c.VIP)
		t.Merge(c)
	}
	return t
}

// TestMerge checks that merging is commutative and idempotent, and that tables are equal exactly if their digests are.
func TestMerge(t *testing.T) {
	t.Parallel()
	rounds := uint64(2000)
	if testing.Short() {
		rounds = 100
	}
	for seed := range rounds {
		rng := rand.New(rand.NewPCG(seed, 1))
		all := randomClaims(rng, 1+rng.IntN(12))
		a := tableOf(all)
		mixed := append(append([]replication.Claim{}, all...), all[:rng.IntN(len(all))]...)
		rng.Shuffle(len(mixed), func(i, j int) { mixed[i], mixed[j] = mixed[j], mixed[i] })
		b := tableOf(mixed)
		if diff := cmp.Diff(a.Claims(), b.Claims(), equal); diff != "" {
			t.Fatalf("seed %d: in another order (-want +got):\n%s", seed, diff)
		}
		if a.Digest() != b.Digest() {
			t.Fatalf("seed %d: the same tables have two digests", seed)
		}
		other := tableOf(randomClaims(rng, len(all)))
		if same := cmp.Equal(a.Claims(), other.Claims(), equal); same != (a.Digest() == other.Digest()) {
			t.Fatalf("seed %d: tables are the same: %v; digests are not", seed, same)
		}
		for _, c := range all {
			if b.Merge(c) {
				t.Fatalf("seed %d: %+v changes the table that has it", seed, c)
			}
		}
	}
}

// TestDifference checks that two tables exchange the entries that they lack, and nothing once they are equal.
func TestDifference(t *testing.T) {
	t.Parallel()
	rounds := uint64(500)
	if testing.Short() {
		rounds = 25
	}
	for seed := range rounds {
		rng := rand.New(rand.NewPCG(seed, 2))
		a := tableOf(randomClaims(rng, 12))
		b := tableOf(randomClaims(rng, 12))
		a.MergeRecord(replication.NodeRecord{Node: "n1", Version: 1 + rng.Uint64N(3)})
		for _, ip := range a.Claims() { // as the plan has them
			b.Track(ip.VIP)
		}
		for _, ip := range b.Claims() {
			a.Track(ip.VIP)
		}
		pull := func(to, from *replication.Table) int {
			sums := to.Checksums()
			records, differing := from.Difference(&sums, 0)
			for _, r := range records {
				to.MergeRecord(r)
			}
			for _, c := range differing {
				to.Merge(c)
			}
			return len(records) + len(differing)
		}
		pull(a, b)
		pull(b, a)
		pull(a, b)
		if a.Digest() != b.Digest() {
			t.Fatalf("seed %d: they differ still:\n%s", seed, cmp.Diff(a.Claims(), b.Claims(), equal))
		}
		if n := pull(a, b); n != 0 {
			t.Fatalf("seed %d: the same tables exchange %d entries", seed, n)
		}
	}
}

// TestDifferenceOfLargeTables: large tables need several exchanges, and each makes progress.
func TestDifferenceOfLargeTables(t *testing.T) {
	t.Parallel()
	a := replication.NewTable()
	b := replication.NewTable()
	for i := range 10_000 {
		c := replication.Claim{VIP: netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), Epoch: 1, Owner: "n1"}
		a.Track(c.VIP)
		b.Track(c.VIP)
		a.Merge(c)
	}
	for exchange := 1; a.Digest() != b.Digest(); exchange++ {
		sums := b.Checksums()
		_, differing := a.Difference(&sums, 7)
		if len(differing) > 2500 || exchange > 6 {
			t.Fatalf("exchange %d has %d claims", exchange, len(differing))
		}
		for _, c := range differing {
			b.Merge(c)
		}
	}
}

// A claim on a VIP that is not in the plan must not affect the digest, because other speakers may not have it.
func TestDigestCoversOnlyTrackedClaims(t *testing.T) {
	t.Parallel()
	a := replication.NewTable()
	b := replication.NewTable()
	c := replication.Claim{VIP: addr("192.0.2.1"), Epoch: 1, Owner: "n1"}
	a.Merge(c)
	if a.Digest() != b.Digest() {
		t.Error("a claim on an address that is in no plan makes a difference")
	}
	a.Track(c.VIP)
	if a.Digest() == b.Digest() {
		t.Error("a claim that counts makes no difference")
	}
	a.Forget(c.VIP)
	if a.Digest() != b.Digest() || a.Claim(c.VIP).Epoch != 0 {
		t.Error("the claim is not forgotten")
	}
}

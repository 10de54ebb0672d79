// SPDX-License-Identifier: Apache-2.0

package claims_test

import (
	"math/rand/v2"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/heraldlb/herald/internal/core/claims"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/lb"
)

func addr(s string) netip.Addr { return netip.MustParseAddr(s) }

var equal = cmp.Options{cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{}), cmpopts.EquateEmpty()}

// randomClaims makes claims that often are on the same address, with the same epoch.
func randomClaims(rng *rand.Rand, n int) []claims.Claim {
	out := make([]claims.Claim, n)
	names := []lb.NodeName{"", "n1", "n2", "n3"}
	for i := range out {
		out[i] = claims.Claim{
			Address: netip.AddrFrom4([4]byte{192, 0, 2, byte(rng.IntN(5))}), Epoch: 1 + rng.Uint64N(4),
			Node: names[rng.IntN(4)], Offered: names[rng.IntN(4)], Announced: rng.IntN(4) == 0, Early: rng.IntN(4) == 0, Side: rng.Uint64N(2), Service: rng.Uint64N(2),
			Former: string(names[rng.IntN(2)]),
		}
	}
	return out
}

func tableOf(all []claims.Claim) *claims.Table {
	t := claims.New()
	for _, c := range all {
		t.CountClaim(c.Address, true)
		t.Merge(c)
	}
	return t
}

// TestMerge: the same claims give the same table in any order, and as often as one
// likes; and tables are the same when their digests are.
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
		mixed := append(append([]claims.Claim{}, all...), all[:rng.IntN(len(all))]...)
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

// TestDifference: each of two nodes gets what it lacks, and nothing else once they
// are the same.
func TestDifference(t *testing.T) {
	t.Parallel()
	rounds := uint64(500)
	if testing.Short() {
		rounds = 25
	}
	for seed := range rounds {
		rng := rand.New(rand.NewPCG(seed, 2))
		a, b := tableOf(randomClaims(rng, 12)), tableOf(randomClaims(rng, 12))
		a.MergeRecord(claims.Record{Node: "n1", Version: 1 + rng.Uint64N(3)})
		for _, ip := range a.Claims() { // as the plan has them
			b.CountClaim(ip.Address, true)
		}
		for _, ip := range b.Claims() {
			a.CountClaim(ip.Address, true)
		}
		pull := func(to, from *claims.Table) int {
			sums := to.Sums()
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

// TestDifferenceOfMany: large tables need several exchanges, and each makes progress.
func TestDifferenceOfMany(t *testing.T) {
	t.Parallel()
	a, b := claims.New(), claims.New()
	for i := range 10_000 {
		c := claims.Claim{Address: netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), Epoch: 1, Node: "n1"}
		a.CountClaim(c.Address, true)
		b.CountClaim(c.Address, true)
		a.Merge(c)
	}
	for exchange := 1; a.Digest() != b.Digest(); exchange++ {
		sums := b.Sums()
		_, differing := a.Difference(&sums, 7)
		if len(differing) > 2500 || exchange > 6 {
			t.Fatalf("exchange %d has %d claims", exchange, len(differing))
		}
		for _, c := range differing {
			b.Merge(c)
		}
	}
}

// TestCounts: an entry that not all nodes have yet, or any more, makes no difference.
func TestCounts(t *testing.T) {
	t.Parallel()
	a, b := claims.New(), claims.New()
	c := claims.Claim{Address: addr("192.0.2.1"), Epoch: 1, Node: "n1"}
	a.Merge(c)
	if a.Digest() != b.Digest() {
		t.Error("a claim on an address that is in no plan makes a difference")
	}
	a.CountClaim(c.Address, true)
	if a.Digest() == b.Digest() {
		t.Error("a claim that counts makes no difference")
	}
	a.Forget(c.Address)
	if a.Digest() != b.Digest() || a.Claim(c.Address).Epoch != 0 {
		t.Error("the claim is not forgotten")
	}
}

func sample() claims.Message {
	sums := claims.Sums{1, 2, 1 << 63}
	links := []claims.Link{
		{Name: "eth0", MAC: l2.MAC{2, 0, 0, 0, 0, 1}, Up: true, Addrs: []netip.Prefix{netip.MustParsePrefix("192.0.2.11/24"), netip.MustParsePrefix("fe80::1/64")}},
		{Name: "eth1"},
	}
	return claims.Message{
		Sender: "n1", Clock: 1 << 61, Echo: 7, Watching: true, Digest: 1 << 63, Repair: true, Pass: true, Sums: &sums,
		Records: []claims.Record{{Node: "n1", Version: 1 << 40, Stage: claims.Settled, Sick: true, Links: links}, {Node: "n2", Version: 1}},
		Claims: []claims.Claim{
			{Address: addr("192.0.2.1"), Epoch: 1, Node: "n1", Announced: true, Service: 1 << 63, Former: "n2,n3"},
			{Address: addr("2001:db8::1"), Epoch: 300, Node: "n3", Offered: "n2", Early: true, Idle: true, Side: 3},
			{Address: addr("192.0.2.3"), Epoch: 2},
		},
	}
}

func TestWire(t *testing.T) {
	t.Parallel()
	want := sample()
	got, err := claims.Decode(want.Encode()[0])
	if diff := cmp.Diff(want, got, equal); diff != "" {
		t.Errorf("error %v (-want +got):\n%s", err, diff)
	}
}

func TestWireRefuses(t *testing.T) {
	t.Parallel()
	with := func(edit func(*claims.Message)) []byte {
		msg := sample()
		edit(&msg)
		return msg.Encode()[0]
	}
	good := with(func(*claims.Message) {})
	for name, data := range map[string][]byte{
		"nothing":          nil,
		"another version":  append([]byte{99}, good[1:]...),
		"cut":              good[:len(good)-1],
		"no sender":        with(func(m *claims.Message) { m.Sender = "" }),
		"no epoch":         with(func(m *claims.Message) { m.Claims[0].Epoch = 0 }),
		"the last epoch":   with(func(m *claims.Message) { m.Claims[0].Epoch = 1<<64 - 1 }),
		"no address":       with(func(m *claims.Message) { m.Claims[0].Address = netip.Addr{} }),
		"no version":       with(func(m *claims.Message) { m.Records[0].Version = 0 }),
		"too many links":   with(func(m *claims.Message) { m.Records[0].Links = make([]claims.Link, claims.MaxLinks+1) }),
		"an unknown entry": append(with(func(m *claims.Message) { m.Sums = nil }), 9),
	} {
		if msg, err := claims.Decode(data); err == nil {
			t.Errorf("%s: got %+v, want an error", name, msg)
		}
	}
}

func TestEncodeSplits(t *testing.T) {
	t.Parallel()
	want := claims.Message{Sender: "n1", Claims: randomClaims(rand.New(rand.NewPCG(1, 1)), 1000)}
	var got []claims.Claim
	for _, datagram := range want.Encode() {
		msg, err := claims.Decode(datagram)
		if err != nil || len(datagram) > claims.PacketSize {
			t.Fatalf("a datagram of %d bytes: %v", len(datagram), err)
		}
		got = append(got, msg.Claims...)
	}
	if diff := cmp.Diff(want.Claims, got, equal); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func FuzzDecode(f *testing.F) {
	msg := sample()
	f.Add(msg.Encode()[0])
	f.Fuzz(func(t *testing.T, data []byte) {
		want, err := claims.Decode(data)
		if again := want.Encode(); err == nil && len(again) == 1 {
			got, err := claims.Decode(again[0])
			if diff := cmp.Diff(want, got, equal); diff != "" {
				t.Errorf("round trip: error %v (-want +got):\n%s", err, diff)
			}
		}
	})
}

// SPDX-License-Identifier: Apache-2.0

package claims_test

import (
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/heraldlb/herald/internal/core/claims"
	"github.com/heraldlb/herald/internal/core/lb"
)

func addr(s string) netip.Addr { return netip.MustParseAddr(s) }

var equal = cmp.Options{cmpopts.EquateComparable(netip.Addr{}), cmpopts.EquateEmpty()}

// randomClaims makes claims that often are on the same address, with the same epoch.
func randomClaims(rng *rand.Rand, n int) []claims.Claim {
	out := make([]claims.Claim, n)
	names := []lb.NodeName{"", "n1", "n2", "n3"}
	for i := range out {
		out[i] = claims.Claim{
			Address: netip.AddrFrom4([4]byte{192, 0, 2, byte(rng.IntN(5))}), Epoch: 1 + rng.Uint64N(4),
			Node: names[rng.IntN(4)], Offered: names[rng.IntN(4)], Checked: rng.IntN(4) == 0,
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
			records, differing := from.Difference(&sums)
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
		_, differing := a.Difference(&sums)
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
	return claims.Message{
		Sender: "n1", Whole: true, Answer: true, Sums: &sums,
		Records: []claims.Record{
			{Node: "n1", Version: 1 << 40, Ready: true, Settled: true, Interfaces: []string{"eth0", "eth1"}, Hardware: []claims.MAC{{2, 0, 0, 0, 0, 1}}},
			{Node: "n2", Version: 1},
		},
		Claims: []claims.Claim{
			{Address: addr("192.0.2.1"), Epoch: 1, Node: "n1", Checked: true},
			{Address: addr("2001:db8::1"), Epoch: 300, Node: "n3", Offered: "n2"},
			{Address: addr("192.0.2.3"), Epoch: 2},
		},
	}
}

func TestWire(t *testing.T) {
	t.Parallel()
	want := sample()
	data := want.Encode()
	got, err := claims.Decode(data)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got, equal); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	for i := range data { // each part of it is refused
		if _, err := claims.Decode(data[:i]); err == nil {
			t.Errorf("the first %d of %d bytes are a message", i, len(data))
		}
	}
	data[0] = 1
	if _, err := claims.Decode(data); err == nil || !strings.Contains(err.Error(), "version 1") {
		t.Errorf("of another version: error %v", err)
	}
}

func TestWireRefuses(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(*claims.Message){
		"epoch 0":        func(m *claims.Message) { m.Claims[0].Epoch = 0 },
		"a huge epoch":   func(m *claims.Message) { m.Claims[0].Epoch = 1 << 63 },
		"a mapped IPv4":  func(m *claims.Message) { m.Claims[0].Address = addr("::ffff:192.0.2.1") },
		"no address":     func(m *claims.Message) { m.Claims[0].Address = netip.Addr{} },
		"no sender":      func(m *claims.Message) { m.Sender = "" },
		"a long name":    func(m *claims.Message) { m.Records[0].Node = lb.NodeName(strings.Repeat("n", 300)) },
		"a nameless one": func(m *claims.Message) { m.Records[0].Node = "" },
		"no version":     func(m *claims.Message) { m.Records[0].Version = 0 },
	} {
		m := sample()
		spoil(&m)
		if _, err := claims.Decode(m.Encode()); err == nil {
			t.Errorf("%s is read", name)
		}
	}
}

func FuzzDecode(f *testing.F) {
	m := sample()
	f.Add(m.Encode())
	f.Add([]byte{2, 0, 1, 'n', 0, 0, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f})
	f.Fuzz(func(t *testing.T, data []byte) {
		msg, err := claims.Decode(data)
		if err != nil {
			return
		}
		again, err := claims.Decode(msg.Encode())
		if err != nil {
			t.Fatalf("%+v cannot be read again: %v", msg, err)
		}
		if diff := cmp.Diff(msg, again, equal); diff != "" {
			t.Errorf("read again (-want +got):\n%s", diff)
		}
	})
}

// TestSplit: all parts of a long message fit into packets, and nothing is lost.
func TestSplit(t *testing.T) {
	t.Parallel()
	long := claims.Message{Sender: lb.NodeName(strings.Repeat("s", 253)), Sums: &claims.Sums{}}
	for i := range 400 {
		name := lb.NodeName(strings.Repeat("n", 1+i%253))
		ip := addr("2001:db8::").As16()
		ip[14], ip[15] = byte(i>>8), byte(i)
		long.Claims = append(long.Claims, claims.Claim{Address: netip.AddrFrom16(ip), Epoch: 1 << 61, Node: name, Offered: "x" + name[1:]})
		if i%10 == 0 {
			long.Records = append(long.Records, claims.Record{Node: name, Version: 1 << 62, Interfaces: []string{"enp175s0f0np0"}, Hardware: make([]claims.MAC, 16)})
		}
	}
	got := claims.Message{Sender: long.Sender}
	parts := long.Split()
	for i := range parts {
		if n := len(parts[i].Encode()); n > claims.PacketSize {
			t.Errorf("part %d of %d takes %d bytes", i, len(parts), n)
		}
		got.Records, got.Claims = append(got.Records, parts[i].Records...), append(got.Claims, parts[i].Claims...)
		if parts[i].Sums != nil {
			got.Sums = parts[i].Sums
		}
	}
	if diff := cmp.Diff(long, got, equal); diff != "" {
		t.Errorf("together (-want +got):\n%s", diff)
	}
	if empty := (&claims.Message{Sender: "n1"}).Split(); len(empty) != 0 {
		t.Errorf("nothing to say makes %d messages", len(empty))
	}
}

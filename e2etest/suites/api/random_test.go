// SPDX-License-Identifier: Apache-2.0

package api

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"testing"
)

// randomSeed returns the seed of the randomized tests. It is fixed, unless the SEED environment variable sets another.
func randomSeed(t *testing.T) uint64 {
	t.Helper()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("SEED"), "0"), 10, 64)
	if err != nil {
		t.Fatalf("SEED: %v", err)
	}
	return seed
}

// random compares the CEL overlap rule with a reference implementation on random pools, half of which overlap.
func (s suite) random(t *testing.T) {
	seed := randomSeed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	for i := range 150 {
		wantOverlap := i%2 == 0
		addresses := randomPool(r, wantOverlap)
		err := dryRunCreate(
			t,
			s.client,
			fmt.Sprintf(
				"{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: random}, spec: "+
					"{addresses: [\"%s\"]}}",
				strings.Join(addresses, `", "`),
			),
		)
		gotOverlap := err != nil && strings.Contains(err.Error(), "overlaps with")
		if gotOverlap != wantOverlap || (err != nil && !gotOverlap) {
			t.Errorf("SEED=%d: %q: overlap is %t, but the API server returned %v", seed, addresses, wantOverlap, err)
		}
	}
}

// randomPool returns random ranges, with or without an overlap.
func randomPool(r *rand.Rand, overlaps bool) []string {
	for {
		addresses := make([]string, 1+r.IntN(6))
		for i := range addresses {
			addresses[i] = randomRange(r)
		}
		if overlap(addresses) == overlaps {
			return addresses
		}
	}
}

// randomRange returns a prefix or range of either family, in a random notation.
func randomRange(r *rand.Rand) string {
	bases := []string{
		"10.0.255.0",
		"203.0.113.0",
		"2001:db8::",
		"::",
		"fe80:0:0:1::",
		"ffff:ffff:ffff:ffff:ffff:ffff:ffff:0",
		"1:2:3:4:5:6:7:8",
		"64:ff9b::",
	}
	base := netip.MustParseAddr(bases[r.IntN(len(bases))])
	at := func() netip.Addr {
		b := base.AsSlice()
		b[len(b)-1] = byte(r.IntN(256))
		if len(b) == 16 {
			b[7+r.IntN(2)] = byte(r.IntN(256)) // either side of the 64-bit boundary, where the rule splits an IP
		}
		a, _ := netip.AddrFromSlice(b)
		return a
	}
	text := func(a netip.Addr) string {
		if r.IntN(4) == 0 {
			return strings.ToUpper(a.StringExpanded())
		}
		return a.String()
	}
	if r.IntN(2) == 0 {
		a := at()
		bits := a.BitLen() - r.IntN(9)
		if a.Is6() && r.IntN(4) == 0 {
			bits = 56 + r.IntN(17)
		}
		return fmt.Sprintf("%s/%d", text(a), bits)
	}
	a := at()
	b := at()
	if b.Less(a) {
		a, b = b, a
	}
	return text(a) + []string{"-", " - "}[r.IntN(2)] + text(b)
}

// overlap compares all pairs.
func overlap(addresses []string) bool {
	type bounds struct{ first, last netip.Addr }
	var all []bounds
	for _, a := range addresses {
		if from, to, isRange := strings.Cut(a, "-"); isRange {
			all = append(all,
				bounds{netip.MustParseAddr(strings.TrimSpace(from)), netip.MustParseAddr(strings.TrimSpace(to))})
			continue
		}
		p := netip.MustParsePrefix(a).Masked()
		last := p.Addr().AsSlice()
		for bit := p.Bits(); bit < len(last)*8; bit++ {
			last[bit/8] |= 1 << (7 - bit%8)
		}
		to, _ := netip.AddrFromSlice(last)
		all = append(all, bounds{p.Addr(), to})
	}
	for i, x := range all {
		for _, y := range all[:i] {
			if x.first.BitLen() == y.first.BitLen() &&
				bytes.Compare(
					x.first.AsSlice(),
					y.last.AsSlice(),
				) <= 0 && bytes.Compare(y.first.AsSlice(), x.last.AsSlice()) <= 0 {
				return true
			}
		}
	}
	return false
}

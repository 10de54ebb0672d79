// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"math"
	"math/big"
	"net/netip"

	"github.com/heraldlb/herald/internal/core/model"
)

// space is the addresses of one pool in one family. A cursor finds the
// lowest free address: during one plan, addresses are taken but never given
// back once the first one has been chosen, so the cursor only moves up, and
// passes each address in use once.
type space struct {
	ranges    []model.Range // sorted, disjoint
	skipBuggy bool          // leave out addresses that end in .0 or .255
	total     int64         // saturating
	used      int64         // addresses of this space that somebody has
	held      int64         // others that a reservation holds
	occupied  string        // says whose the first range is that is left out as occupied

	fresh cursor // to addresses that nobody comes back for
	spare cursor // to those that are remembered for Services that are gone, too
}

type cursor struct {
	at   int        // the range that next lies in
	next netip.Addr // the lowest address that may be free; zero: From of the range
}

// full reports whether no address is free for anybody.
func (s *space) full() bool { return s.used+s.held >= s.total }

// lowest returns the lowest address for which taken is false.
func (s *space) lowest(c *cursor, taken func(netip.Addr) bool) (netip.Addr, bool) {
	if s.full() {
		return netip.Addr{}, false
	}
	for ; c.at < len(s.ranges); c.at, c.next = c.at+1, (netip.Addr{}) {
		r := s.ranges[c.at]
		if !c.next.IsValid() {
			c.next = r.From
		}
		for ; c.next.IsValid() && c.next.Compare(r.To) <= 0; c.next = c.next.Next() {
			if !(s.skipBuggy && buggy(c.next)) && !taken(c.next) {
				return c.next, true
			}
		}
	}
	return netip.Addr{}, false
}

// buggy reports whether some old equipment mistakes a for the address of a
// network or a broadcast address, as if every network were a /24.
func buggy(a netip.Addr) bool {
	if !a.Is4() {
		return false
	}
	last := a.As4()[3]
	return last == 0 || last == 255
}

// size counts the addresses of r, without buggy ones if skipBuggy.
func size(r model.Range, skipBuggy bool) int64 {
	from, to := new(big.Int).SetBytes(r.From.AsSlice()), new(big.Int).SetBytes(r.To.AsSlice())
	n := new(big.Int).Sub(to.Add(to, big.NewInt(1)), from)
	switch {
	case !n.IsInt64():
		return math.MaxInt64
	case skipBuggy && r.From.Is4():
		return n.Int64() - buggyBelow(to.Int64()) + buggyBelow(from.Int64())
	}
	return n.Int64()
}

// buggyBelow counts the buggy IPv4 addresses lower than n.
func buggyBelow(n int64) int64 { return (n+255)/256 + n/256 }

func saturatingAdd(a, b int64) int64 {
	if a > math.MaxInt64-b {
		return math.MaxInt64
	}
	return a + b
}

// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"math"
	"math/big"
	"net/netip"

	"github.com/heraldlb/herald/internal/core/model"
)

// space is the address space of one pool in one family.
//
// Cursors find the lowest free IP. IPs are never released once they are in the ledger, so a cursor only moves forward
// and skips each used IP at most once per plan.
type space struct {
	ranges    []model.Range // sorted and disjoint
	skipBuggy bool          // skip IPs that end in .0 or .255
	total     int64         // number of IPs, plus DHCP leases still to be had; saturates at math.MaxInt64
	used      int64         // number of those that Services use
	reserved  int64         // number of unused IPs that are reserved
	// firstOccupied is a clause for messages that names the first IP that is left out of ranges because something else,
	// such as a node, uses it.
	firstOccupied string

	unlisted  cursor // like unclaimed, but also skips IPs that Services list in spec.externalIPs
	unclaimed cursor // skips IPs that a Service or a reservation has, or that a Service may come back for

	// claimed are the IPs that a Service may come back for. ledger.longestFree sorts them when it first needs one, and
	// drops those that are taken.
	claimed       []netip.Addr
	claimedSorted bool
}

// cursor is a position in a space. No IP below it is free.
type cursor struct {
	index int        // of the range that contains next
	next  netip.Addr // the lowest IP that may be free; the zero Addr means the start of the range
}

// full reports whether every IP is used or reserved.
func (s *space) full() bool { return s.used+s.reserved >= s.total }

// lowest advances c to the lowest IP that is not omitted and for which taken is false, and returns that IP.
func (s *space) lowest(c *cursor, o *omitted, taken func(netip.Addr) bool) (netip.Addr, bool) {
	if s.full() {
		return netip.Addr{}, false
	}
	for c.index < len(s.ranges) {
		r := s.ranges[c.index]
		if !c.next.IsValid() {
			c.next = r.From
		}
		for c.next = o.skip(c.next); c.next.IsValid() && c.next.Compare(r.To) <= 0; c.next = o.skip(c.next.Next()) {
			skipped := s.skipBuggy && buggy(c.next)
			if !skipped && !taken(c.next) {
				return c.next, true
			}
		}
		*c = cursor{index: c.index + 1}
	}
	return netip.Addr{}, false
}

// buggy reports whether ip ends in .0 or .255. Some old equipment mistakes such an IP
// for a network or broadcast address, as if every subnet were a /24.
func buggy(ip netip.Addr) bool {
	if !ip.Is4() {
		return false
	}
	last := ip.As4()[3]
	return last == 0 || last == 255
}

// size counts the IPs in r, without the buggy ones if skipBuggy is set. It saturates at math.MaxInt64.
func size(r model.Range, skipBuggy bool) int64 {
	from := new(big.Int).SetBytes(r.From.AsSlice())
	end := new(big.Int).SetBytes(r.To.AsSlice())
	end.Add(end, big.NewInt(1))
	n := new(big.Int).Sub(end, from)
	switch {
	case !n.IsInt64():
		return math.MaxInt64
	case skipBuggy && r.From.Is4():
		return n.Int64() - buggyBelow(end.Int64()) + buggyBelow(from.Int64())
	}
	return n.Int64()
}

// buggyBelow counts the buggy IPv4 addresses whose numeric value is less than n.
func buggyBelow(n int64) int64 { return (n+255)/256 + n/256 }

// saturatingAdd adds two numbers that are not negative. The result is at most math.MaxInt64.
func saturatingAdd(a, b int64) int64 {
	if a > math.MaxInt64-b {
		return math.MaxInt64
	}
	return a + b
}

// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// A Service has a claim on the IPs that it has given up (former.go), or had before a restore (restore.go). Other
// Services get a claimed IP only if the pool has nothing else, and then the one that has been free for longest: its
// Service is the least likely to come back, and its clients are the most likely to have given up.

// claim notes that a Service may come back for ip, which has been free since the given time. Of several claims on one
// IP, the latest counts.
func (l *ledger) claim(ip netip.Addr, since time.Time) {
	if !l.pools.allocatable(ip) {
		return
	}
	earlier, known := l.claimedSince[ip]
	if !known {
		s := &l.pools.poolOf(ip).space[model.FamilyOf(ip)]
		s.claimed = append(s.claimed, ip)
	}
	if !known || since.After(earlier) {
		l.claimedSince[ip] = since
	}
}

// claimed reports whether ip is taken, or a Service may come back for it.
func (l *ledger) claimed(ip netip.Addr) bool {
	_, claimed := l.claimedSince[ip]
	return claimed || l.taken(ip)
}

// lowestUnclaimed returns the lowest unclaimed IP, preferring one that no Service lists in spec.externalIPs.
//
// A listed IP is still handed out before a claimed one. Otherwise a tenant could list all free IPs of a pool, and force
// Herald to give away the IPs that it remembers for other tenants' deleted Services.
func (l *ledger) lowestUnclaimed(s *space) (netip.Addr, bool) {
	listedOrClaimed := func(ip netip.Addr) bool { return l.listed[ip] || l.claimed(ip) }
	if ip, ok := s.lowest(&s.unlisted, &l.omitted, listedOrClaimed); ok {
		return ip, true
	}
	return s.lowest(&s.unclaimed, &l.omitted, l.claimed)
}

// longestFree returns the claimed IP that has been free for longest, or the zero Addr if none is free. All claims must
// have been noted before the first call.
func (l *ledger) longestFree(s *space) netip.Addr {
	if s.full() {
		return netip.Addr{}
	}
	if !s.claimedSorted {
		l.claimOmitted()
		slices.SortFunc(s.claimed, func(a, b netip.Addr) int {
			return cmp.Or(l.claimedSince[a].Compare(l.claimedSince[b]), a.Compare(b))
		})
		s.claimedSorted = true
	}
	for len(s.claimed) > 0 {
		if ip := s.claimed[0]; !l.taken(ip) {
			return ip
		}
		s.claimed = s.claimed[1:]
	}
	return netip.Addr{}
}

// claimOmitted notes the claims of the memos that the snapshot omits. Their order matters only in a pool that has no
// unclaimed IP, so most plans can do without them.
func (l *ledger) claimOmitted() {
	for memo := range l.omitted.memos.Values() {
		for _, ip := range memo.Addresses {
			l.claim(ip, memo.Freed)
		}
	}
	l.omitted.memos = model.Memos{}
}

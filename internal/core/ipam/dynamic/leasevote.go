// SPDX-License-Identifier: Apache-2.0

package dynamic

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// leaseVote combines the nodes' reports about one lease. Each node reports only what the DHCP server told it. An
// attacker with a speaker's ServiceAccount token can forge that node's report, so two nodes must agree on every change.
// See docs/development/design.md#dhcp-leases-and-ipv6-prefixes.
type leaseVote struct {
	now time.Time
	// ballots has one element for each node that can request the lease, even if it has not reported on it.
	ballots []leaseReport
	// toGrant is the number of ballots needed to grant or extend the lease, or to end it once it has expired. It is 2,
	// or 1 if no second node can request the lease.
	toGrant int
	// toRevoke is the number of ballots needed to change the lease's IP or to shorten it. It is 2 unless the whole
	// cluster has only one speaker. Otherwise, once all nodes had left the lease's subnet, a forged report could claim
	// to be in that subnet and decide alone.
	toRevoke int
}

// newLeaseVote returns the vote on a lease. reports has one element for each speaker.
func newLeaseVote(reports []leaseReport, now time.Time) *leaseVote {
	ballots := filter(reports, func(r leaseReport) bool { return r.mayVote })
	return &leaseVote{now: now, ballots: ballots, toGrant: quorum(len(ballots)), toRevoke: quorum(len(reports))}
}

// quorum returns how many nodes must agree, out of the given number: two, unless there is only one.
func quorum(nodes int) int { return min(2, max(1, nodes)) }

// votesFor returns the ballots that report ip, sorted by expiry with the earliest first.
func (v *leaseVote) votesFor(ip netip.Addr) []leaseReport {
	votes := filter(v.ballots, func(b leaseReport) bool { return ip.IsValid() && b.Address == ip })
	slices.SortStableFunc(votes, func(a, b leaseReport) int { return a.Until.Compare(b.Until) })
	return votes
}

// winner returns the IP with the most votes, if they form a quorum. Otherwise, or if it only ties with current, winner
// returns current, which is the zero Addr for a new lease.
func (v *leaseVote) winner(current netip.Addr) netip.Addr {
	needed := v.toGrant
	if current.IsValid() {
		needed = v.toRevoke
	}
	best := current
	for _, b := range v.ballots {
		if votes := len(v.votesFor(b.Address)); votes >= needed && votes > len(v.votesFor(best)) {
			best = b.Address
		}
	}
	return best
}

// apply returns the lease with the IP, the times and the server on which the nodes agree.
func (v *leaseVote) apply(lease model.Lease) model.Lease {
	if winner := v.winner(lease.Address); winner != lease.Address {
		lease = model.Lease{Service: lease.Service, MAC: lease.MAC, Problem: lease.Problem, Address: winner}
	}
	votes := v.votesFor(lease.Address)
	if until := v.until(votes, lease.Until); !until.Equal(lease.Until) {
		lease.Since = v.since(votes)
		lease.Until = until
	}
	for _, vote := range votes {
		sameServer := filter(votes, func(b leaseReport) bool { return b.Server == vote.Server })
		if len(sameServer) >= v.toGrant {
			lease.Server = vote.Server
		}
	}
	return lease
}

// until returns the expiry on which a quorum agrees. listed is the expiry in the pool's status, and votes is a result
// of votesFor.
//
// The lease is shortened if toRevoke nodes report an earlier expiry, as when the server has reduced the lease time.
// However, it always lasts as long as toGrant nodes report. With votes for 10:00, 11:00 and 23:00, the result is 11:00,
// so neither outlier decides alone.
func (v *leaseVote) until(votes []leaseReport, listed time.Time) time.Time {
	until := listed
	if len(votes) >= v.toRevoke && votes[v.toRevoke-1].Until.Before(until) {
		until = votes[v.toRevoke-1].Until
	}
	if i := len(votes) - v.toGrant; i >= 0 && votes[i].Until.After(until) {
		until = votes[i].Until
	}
	return until
}

// since returns the most recent renewal time among the votes, capped at the current time.
func (v *leaseVote) since(votes []leaseReport) time.Time {
	last := slices.MaxFunc(votes, func(a, b leaseReport) int { return a.Since.Compare(b.Since) })
	if last.Since.After(v.now) {
		return v.now.Truncate(time.Second) // the Kubernetes API stores whole seconds
	}
	return last.Since
}

// ended reports whether a lease has expired, and enough nodes report a failure or another IP in its place.
//
// The expiry alone is not enough: the nodes may have renewed the lease while the API server was down, or
// one of two speakers may be down. Meanwhile only the nodes that have renewed the lease announce its IP.
func (v *leaseVote) ended(lease model.Lease) bool {
	denials := filter(v.ballots, func(b leaseReport) bool {
		return b.Address != lease.Address && (b.Address.IsValid() || b.Problem != "")
	})
	return !lease.Valid(v.now) && (len(v.ballots) == 0 || len(denials) >= v.toGrant)
}

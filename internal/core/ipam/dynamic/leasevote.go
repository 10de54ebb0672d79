// SPDX-License-Identifier: Apache-2.0

package dynamic

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// leaseVote is a vote of the nodes on one lease. Each node reports only what the DHCP server has told it.
// A stolen token can forge the report of one node, so each change of the lease needs two.
type leaseVote struct {
	now time.Time
	// ballots has one element for each node that can request the lease, also if the node reports nothing about it.
	ballots []leaseReport
	// toGrant is how many ballots grant or extend the lease, or end it after its expiry. It is 1 only if no
	// second node can request the lease.
	toGrant int
	// toRevoke is how many ballots change the IP of a lease, or shorten it. It is 1 only in a cluster with
	// one speaker: a token can claim to be in a subnet that all nodes have left.
	toRevoke int
}

// newLeaseVote returns the vote on a lease. reports has one element for each speaker.
func newLeaseVote(reports []leaseReport, now time.Time) *leaseVote {
	ballots := filter(reports, func(r leaseReport) bool { return r.mayVote })
	return &leaseVote{now: now, ballots: ballots, toGrant: quorum(len(ballots)), toRevoke: quorum(len(reports))}
}

// quorum returns how many of that many nodes must agree: two, unless there is only one.
func quorum(nodes int) int { return min(2, max(1, nodes)) }

// votesFor returns the ballots that have an IP, the one that expires first at the front.
func (v *leaseVote) votesFor(ip netip.Addr) []leaseReport {
	votes := filter(v.ballots, func(b leaseReport) bool { return ip.IsValid() && b.Address == ip })
	slices.SortStableFunc(votes, func(a, b leaseReport) int { return a.Until.Compare(b.Until) })
	return votes
}

// winner returns the IP with the most votes, if it has enough. In a tie the current IP stays, which may be zero.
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

// until returns the end of a lease that is listed until the given time. The lease ends earlier if enough votes do,
// because the server has shortened it or a clock was ahead. But it lasts as long as enough votes do.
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

// since returns the time of the last renewal among the votes, but no time in the future.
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

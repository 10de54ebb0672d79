// SPDX-License-Identifier: Apache-2.0

package dynamic

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// Problems of a lease that no speaker reports by itself.
const (
	problemOverdue = "no speaker has got an answer in time: see that the DHCP server and a speaker " +
		"run in its subnet, and that the clocks of the nodes are right"
	problemDisagree = "the nodes get different addresses: if they are in several subnets, set spec.dhcp.subnet"
)

// leaseVote is a vote of the nodes on one lease. Each node reports only what the DHCP server has told it.
// A stolen token can forge the report of one node, so a change of the lease needs two.
type leaseVote struct {
	now time.Time
	// ballots are the reports on the lease, sorted by node.
	ballots []ballot
	// voters is the number of nodes that can request the lease.
	voters int
	// toGrant is the number of nodes that must agree to grant or extend the lease. It is 1 only if no
	// second node can reach the server.
	toGrant int
	// toRevoke is the number of nodes that must agree to change the IP of the lease, or to shorten it.
	// It is 1 only in a cluster with one speaker.
	toRevoke int
}

// ballot is what one node reports about a lease. Its Address is zero unless that is valid and usable.
type ballot struct {
	model.Lease
	dead    bool // see NodeReport.Dead
	expired bool // the node reports a lease that has ended
}

// newLeaseVote collects the reports on a lease of the pool.
func newLeaseVote(
	s *model.Snapshot, p *model.Pool, lease *model.Lease, reports []NodeReport, now time.Time,
) *leaseVote {
	v := &leaseVote{now: now, toRevoke: quorum(len(reports))}
	for _, r := range reports {
		if r.Awaited || r.canRequest(p.DHCP, lease.Address) {
			v.voters++
		}
		reported, ok := find(r.Leases[p.Name], func(l model.Lease) bool { return l.MAC == lease.MAC })
		if !ok {
			continue
		}
		b := ballot{Lease: reported, dead: r.Dead}
		if !reported.Valid(now) {
			b.Address = netip.Addr{}
			b.expired = reported.Address.IsValid()
		} else if why := RefusalReason(s, p, lease, reported.Address); why != "" {
			b.Address = netip.Addr{}
			b.Problem = fmt.Sprintf("a speaker reports %s, but %s", reported.Address, why)
		}
		v.ballots = append(v.ballots, b)
	}
	v.toGrant = quorum(v.voters)
	return v
}

// quorum returns how many of that many voters must agree: two, unless there is only one.
func quorum(voters int) int { return min(2, max(1, voters)) }

// votesFor returns the ballots that have an IP, the one that expires last first.
func (v *leaseVote) votesFor(ip netip.Addr) []ballot {
	votes := filter(v.ballots, func(b ballot) bool { return ip.IsValid() && b.Address == ip })
	slices.SortStableFunc(votes, func(a, b ballot) int { return b.Until.Compare(a.Until) })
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

// apply returns the lease with the IP and the times on which the nodes agree.
func (v *leaseVote) apply(lease model.Lease) model.Lease {
	winner := v.winner(lease.Address)
	votes := v.votesFor(winner)
	toExtend := v.toExtend(lease)
	var accepted ballot
	switch {
	case winner != lease.Address:
		accepted = votes[quorum(len(votes))-1]
	case len(votes) >= toExtend && votes[toExtend-1].Until.After(lease.Until):
		accepted = votes[toExtend-1]
	case len(votes) >= v.toRevoke && votes[0].Until.Before(lease.Until):
		accepted = votes[0] // the server has shortened the lease, or a clock was ahead
	default:
		return lease
	}
	lease.Address = accepted.Address
	lease.Server = accepted.Server
	lease.Since = accepted.Since
	lease.Until = accepted.Until
	return lease
}

// toExtend returns how many nodes must agree to extend a lease. One is enough for an overdue lease, unless
// two report that they get no renewal. Otherwise a Service would lose its IP while one of two speakers is down.
func (v *leaseVote) toExtend(lease model.Lease) int {
	failures := filter(v.ballots, func(b ballot) bool { return b.Problem != "" })
	if !v.now.Before(rebindingTime(lease)) && len(failures) < 2 {
		return 1
	}
	return v.toGrant
}

// ended reports whether a lease has expired, and no node can have renewed it.
//
// After an outage of the API server, the reports are outdated for a moment. So an expired lease stays until a node
// reports a failure or another IP. Meanwhile only the nodes that have renewed it announce its IP.
func (v *leaseVote) ended(lease model.Lease) bool {
	denies := func(b ballot) bool { return b.Problem != "" || (b.Address.IsValid() && b.Address != lease.Address) }
	return !lease.Valid(v.now) && (v.voters == 0 || slices.ContainsFunc(v.ballots, denies))
}

// live returns the ballots of the nodes that are not dead. Those of dead nodes are never corrected.
func (v *leaseVote) live() []ballot {
	return without(v.ballots, func(b ballot) bool { return b.dead })
}

// unconfirmed returns an IP that a node reports in place of the accepted one, or the zero Addr.
func (v *leaseVote) unconfirmed(accepted netip.Addr) netip.Addr {
	other, _ := find(v.live(), func(b ballot) bool { return b.Address.IsValid() && b.Address != accepted })
	return other.Address
}

// problem says why a lease is not granted or not renewed, or returns "". lease is the result of the vote.
func (v *leaseVote) problem(lease model.Lease) string {
	live := v.live()
	problem := ""
	if len(live) == 0 {
		problem = lease.Problem // new clients have not asked yet
	}
	renews := func(b ballot) bool { return b.Address.IsValid() && b.Address == lease.Address && b.Problem == "" }
	if !slices.ContainsFunc(live, renews) {
		problem = cmp.Or(problem, failure(live, lease))
	}
	if !lease.Since.IsZero() && !v.now.Before(rebindingTime(lease)) {
		return cmp.Or(problem, problemOverdue)
	}
	return problem
}

// failure says why none of the ballots has the IP of the lease. It returns "" if they show no failure.
func failure(ballots []ballot, lease model.Lease) string {
	if failed, ok := find(ballots, func(b ballot) bool { return b.Problem != "" }); ok {
		return failed.Problem
	}
	thirdIP := func(b ballot) bool { return b.Address.IsValid() && b.Address != lease.Unconfirmed }
	switch {
	case slices.ContainsFunc(ballots, func(b ballot) bool { return b.expired }):
		return problemOverdue // a slow clock makes a new lease look expired
	case slices.ContainsFunc(ballots, thirdIP):
		return problemDisagree
	}
	return ""
}

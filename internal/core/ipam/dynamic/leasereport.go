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

// These problems are diagnosed by the controller, which compares the reports of all speakers.
const (
	problemOverdue = "no speaker received a reply in time: check that the DHCP server and a speaker are running in " +
		"its subnet, and that the node clocks are synchronized"
	problemOneRenewal = "only one node reports a renewal: check that a second speaker is running in its subnet"
	problemDisagree   = "the nodes get different addresses: if they are in several subnets, set spec.dhcp.subnet"
)

// leaseReport is what one node reports about a lease.
type leaseReport struct {
	// Lease is the zero value if the node does not report the lease. Its Address is cleared if the reported lease has
	// expired, or the pool cannot accept the IP.
	model.Lease
	mayVote bool // the node can request the lease, or has no report because its speaker may be restarting
	dead    bool // see NodeReport.Dead
	expired bool // the node reports a lease that has ended
}

// leaseReports returns what each of the nodes reports about a lease of the pool. A lease is identified by MAC, the
// synthetic address by which the DHCP server knows its Service.
func leaseReports(
	s *model.Snapshot, p *model.Pool, lease *model.Lease, nodes []NodeReport, now time.Time,
) []leaseReport {
	var reports []leaseReport
	for _, node := range nodes {
		reported, _ := find(node.Leases[p.Name], func(l model.Lease) bool { return l.MAC == lease.MAC })
		r := leaseReport{
			Lease:   reported,
			mayVote: node.Awaited || node.canRequest(p.DHCP, lease.Address),
			dead:    node.Dead,
		}
		if !reported.Valid(now) {
			r.Address = netip.Addr{}
			r.expired = reported.Address.IsValid()
		} else if why := RefusalReason(s, p, lease, reported.Address); why != "" {
			r.Address = netip.Addr{}
			r.Problem = fmt.Sprintf("a speaker reports %s, but %s", reported.Address, why)
		}
		reports = append(reports, r)
	}
	return reports
}

// liveReports returns the reports that mention the lease. It skips dead nodes, whose reports are no longer updated.
func liveReports(reports []leaseReport) []leaseReport {
	return without(reports, func(r leaseReport) bool { return r.dead || r.MAC == "" })
}

// unconfirmedIP returns an IP that a node reports in place of the accepted one, or the zero Addr.
func unconfirmedIP(live []leaseReport, accepted netip.Addr) netip.Addr {
	other, _ := find(live, func(r leaseReport) bool { return r.Address.IsValid() && r.Address != accepted })
	return other.Address
}

// leaseProblem explains why a lease is not granted or not renewed, or returns "". lease is what a quorum of the nodes
// agrees on (two, if there are that many; see leaseVote). Its renewal is overdue from rebindingTime, DHCP's T2.
func leaseProblem(live []leaseReport, lease model.Lease, now time.Time) string {
	problem := ""
	if len(live) == 0 {
		problem = lease.Problem // keep the last problem until a live speaker reports on the lease
	}
	holders := filter(live, func(r leaseReport) bool {
		return r.Address.IsValid() && r.Address == lease.Address && r.Problem == ""
	})
	if len(holders) == 0 {
		problem = cmp.Or(problem, failure(live, lease))
	}
	switch {
	case lease.Since.IsZero() || now.Before(rebindingTime(lease)):
		return problem
	case slices.ContainsFunc(holders, func(r leaseReport) bool { return now.Before(rebindingTime(r.Lease)) }):
		return problemOneRenewal
	}
	return cmp.Or(problem, problemOverdue)
}

// failure explains why no node reports a working lease for lease.Address. It returns "" if the reports show no cause.
func failure(reports []leaseReport, lease model.Lease) string {
	if failed, ok := find(reports, func(r leaseReport) bool { return r.Problem != "" }); ok {
		return failed.Problem
	}
	// No report has lease.Address at this point, so an IP other than lease.Unconfirmed means that the nodes disagree.
	thirdIP := func(r leaseReport) bool { return r.Address.IsValid() && r.Address != lease.Unconfirmed }
	switch {
	case slices.ContainsFunc(reports, func(r leaseReport) bool { return r.expired }):
		return problemOverdue // even a new lease looks expired if the speaker's clock is far behind
	case slices.ContainsFunc(reports, thirdIP):
		return problemDisagree
	}
	return ""
}

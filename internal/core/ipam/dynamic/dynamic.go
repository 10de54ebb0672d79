// SPDX-License-Identifier: Apache-2.0

// Package dynamic plans the pools whose IPs come from the network: from an IPv6 prefix that
// can change, or from a DHCP server.
//
//	speakers --NodeReport--> Next --> status of the pool --> Snapshot --> Plan --> ipam.Plan
//
// Only the controller writes the status of a pool, and all components take the pool's ranges
// from that status. So a failover never waits for a router or a DHCP server. The controller
// accepts a prefix or a lease only if several nodes report it, because a stolen token can forge one report.
//
// Plan wraps ipam.Plan. Before the call, it moves IPs into the current prefix and assigns
// granted leases. After the call, it adds what only matters for these pools to the decisions.
package dynamic

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
)

// Result is the plan for pools of all kinds.
type Result struct {
	ipam.Result
	// Waiting maps the name of a DHCP pool to the Services that need a new lease from it, oldest first.
	Waiting map[string][]model.ServiceKey
}

// InUse reports whether any pool follows an IPv6 prefix or uses DHCP.
func InUse(s *model.Snapshot) bool {
	return slices.ContainsFunc(s.Pools, func(p model.Pool) bool { return p.Prefix != nil || p.DHCP != nil })
}

// Plan is ipam.Plan for pools of all kinds. It does not modify s.
func Plan(s model.Snapshot) Result {
	if !InUse(&s) {
		return Result{Result: ipam.Plan(s)}
	}
	prepared := s
	prepared.Pools = slices.Clone(s.Pools)
	prepared.Services = slices.Clone(s.Services)
	prepared.Reservations = slices.Clone(s.Reservations)
	prefixes := renumbering{pools: s.Pools}
	prefixes.apply(&prepared)
	prepareLeases(&prepared)

	r := Result{Result: ipam.Plan(prepared), Waiting: map[string][]model.ServiceKey{}}
	for i := range s.Services {
		svc := &s.Services[i]
		d := r.DecisionOf(svc.Key)
		if lease := d.PendingLease; lease != nil && lease.Holder == svc.Key {
			r.Waiting[lease.Pool] = append(r.Waiting[lease.Pool], svc.Key)
		}
		explainLease(&prepared, d)
		prefixes.keepOldIPs(d, svc)
		restateChanges(d, svc, prefixes)
	}
	return r
}

// restateChanges recomputes d.Added and d.Cleared against the Service's actual status. ipam.Plan saw the prepared
// snapshot, in which renumbered IPs and newly granted leases already appear as assigned, so it did not report them as
// changes.
func restateChanges(d *ipam.Decision, svc *model.Service, prefixes renumbering) {
	assigned := func(ip netip.Addr) bool { return slices.Contains(svc.Assigned, ip) }
	d.Added = without(d.Addresses, assigned)
	planned := d.Cleared
	d.Cleared = nil
	for _, ip := range svc.Assigned {
		if slices.Contains(d.Addresses, ip) {
			continue
		}
		cleared := ipam.Cleared{Why: "its prefix is no longer in use"}
		renumbered := prefixes.current(ip, svc)
		if c, ok := find(planned, func(c ipam.Cleared) bool { return c.Address == renumbered }); ok {
			cleared = c
		}
		cleared.Address = ip
		d.Cleared = append(d.Cleared, cleared)
	}
}

// NodeReport is what the speaker of one node reports about its subnets and leases.
type NodeReport struct {
	Node model.NodeName
	// Dead means that other speakers cannot reach this one. A single compromised speaker can make that claim, so Dead
	// must not affect who may vote.
	Dead bool
	// Awaited means that the node has no report, but its speaker may just be restarting. See MissingReports.
	Awaited bool
	// Subnets are those of the node's interfaces.
	Subnets []netip.Prefix
	// Preferred are the IPv6 prefixes in Subnets that routers advertise as preferred.
	Preferred []netip.Prefix
	// Leases are those that the speaker has requested, by pool name.
	Leases map[string][]model.Lease
}

// Next returns the pools of s with their desired prefixes and leases, which belong in their status.
// r is the Plan of s, and reports are sorted by node.
//
// again is when the result changes without new input, or the zero time if it never does.
func Next(s *model.Snapshot, r *Result, reports []NodeReport, now time.Time) (pools []model.Pool, again time.Time) {
	pools = slices.Clone(s.Pools)
	for i := range pools {
		p := &pools[i]
		if p.Prefix != nil {
			p.Prefix = nextPrefix(*p.Prefix, reports, now)
			again = pace.Earlier(again, p.Prefix.OldUntil)
		}
		if p.DHCP != nil {
			var deadline time.Time
			p.DHCP, deadline = nextLeases(s, p, r, reports, now)
			again = pace.Earlier(again, deadline)
		}
	}
	return pools, again
}

// find returns the first element of list that matches, or the zero value and false.
func find[T any](list []T, matches func(T) bool) (T, bool) {
	if i := slices.IndexFunc(list, matches); i >= 0 {
		return list[i], true
	}
	var zero T
	return zero, false
}

// without returns a copy of list without the elements that match.
func without[T any](list []T, matches func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), matches)
}

// filter returns a copy of list with only the elements that match.
func filter[T any](list []T, matches func(T) bool) []T {
	return without(list, func(element T) bool { return !matches(element) })
}

// SPDX-License-Identifier: Apache-2.0

// Package dynamic lets the network decide the addresses of a pool: by an IPv6 prefix that changes, or by DHCP.
//
//	speakers --Witness--> Next --> status of the pool --> Snapshot --> Plan --> ipam.Plan
//
// Only the controller writes the status of a pool, and all programs go by that status. So a fail-over waits for no router.
// ipam.Plan sees plain pools: Plan rewrites the snapshot before it, and the decisions after it.
package dynamic

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
)

// Result is the plan for all pools.
type Result struct {
	ipam.Result
	// Waiting are the Services that need a new lease, for each pool.
	Waiting map[string][]model.ServiceKey
}

// InUse reports whether the network decides the addresses of any pool.
func InUse(s *model.Snapshot) bool {
	return slices.ContainsFunc(s.Pools, func(p model.Pool) bool { return p.Prefix != nil || p.DHCP != nil })
}

// Plan is ipam.Plan for pools of all kinds. It does not change s.
func Plan(s model.Snapshot) Result {
	if !InUse(&s) {
		return Result{Result: ipam.Plan(s)}
	}
	plain := s
	plain.Pools, plain.Services, plain.Reservations = slices.Clone(s.Pools), slices.Clone(s.Services), slices.Clone(s.Reservations)
	prefixes := renumber(&plain, s.Pools)
	leases := lend(&plain)
	r := Result{ipam.Plan(plain), map[string][]model.ServiceKey{}}
	for i := range s.Services { // the oldest first: it gets the lease of Services that share one
		svc := &s.Services[i]
		at, _ := slices.BinarySearchFunc(r.Services, svc.Key, func(d ipam.Decision, k model.ServiceKey) int { return d.Key.Compare(k) })
		d := &r.Services[at]
		leases.settle(&r, d, svc)
		prefixes.keepOld(d, svc)
		restate(d, svc.Assigned, func(a netip.Addr) netip.Addr { return prefixes.current(a, svc) })
	}
	return r
}

// restate says what a decision adds to the addresses that the Service really has, and what it takes from them.
func restate(d *ipam.Decision, has []netip.Addr, planned func(netip.Addr) netip.Addr) {
	d.Added = slices.DeleteFunc(slices.Clone(d.Addresses), func(a netip.Addr) bool { return slices.Contains(has, a) })
	reasons := d.Cleared
	d.Cleared = nil
	for _, a := range has {
		if slices.Contains(d.Addresses, a) {
			continue
		}
		why := "its prefix is no longer in use"
		if i := slices.IndexFunc(reasons, func(c ipam.Cleared) bool { return c.Address == planned(a) }); i >= 0 {
			why = reasons[i].Why
		}
		d.Cleared = append(d.Cleared, ipam.Cleared{Address: a, Why: why})
	}
}

// NodeReport is what the speaker of one node says of the network.
type NodeReport struct {
	Node model.NodeName
	// Dead means that other speakers do not hear it. Only the choice of a DHCP client may depend on that: one speaker can say it.
	Dead bool
	// Subnets are those of its interfaces. Preferred are the IPv6 prefixes among them that routers stand by.
	Subnets, Preferred []netip.Prefix
	// Leases are those that it has asked for, for each pool.
	Leases map[string][]model.Lease
}

// Next returns the pools with the prefixes and leases that they have from now on, and when that changes by itself; zero: never.
// The witnesses are sorted by node.
func Next(s *model.Snapshot, r *Result, witnesses []NodeReport, now time.Time) (pools []model.Pool, again time.Time) {
	pools = slices.Clone(s.Pools)
	for i := range pools {
		p := &pools[i]
		if p.Prefix != nil {
			p.Prefix = nextPrefix(*p.Prefix, witnesses, now)
			again = pace.Earlier(again, p.Prefix.OldUntil)
		}
		if p.DHCP != nil {
			var until time.Time
			p.DHCP, until = nextLeases(s, p, r, witnesses, now)
			again = pace.Earlier(again, until)
			for _, l := range p.DHCP.Leases {
				again = pace.Earlier(again, l.Until)
			}
		}
	}
	return pools, again
}

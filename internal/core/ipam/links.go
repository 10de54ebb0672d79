// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// The planner must see a settled Service if it may need to know more than that its IPs are taken. These are the links
// that open it:
//
//	from               to the Services                                        because of
//	an open Service    with an IP that it has, requests or may come back for  conflicts and sharing
//	                   with its sharing key                                   sharing
//	                   of its namespace, if that has any quota                the IPs that count against it
//	a reservation      with an IP that it holds or lists                      its status, and conflicts
//	                   with an IP that is remembered for its namespace        the IPs that it may take
//	                   of its namespace                                       the same, and quotas
//
// A Service that is opened in this way opens others in turn. All users of an IP are therefore either open or settled.

// openLinked opens the Services that are linked to an open one or to a reservation, or that have a promised IP.
func (a *Allocator) openLinked(reserving map[string]bool, promised []model.Remembered) {
	for _, p := range promised {
		a.reopen(a.settled.using(p.Addresses))
	}
	for name := range reserving { // in any order
		a.reopen(a.settled.inNamespace(name))
	}
	a.reopen(a.settled.using(a.reservableIPs(reserving)))

	for queue := slices.Collect(maps.Values(a.open)); len(queue) > 0; queue = queue[1:] { // in any order
		svc := queue[0]
		queue = append(queue, a.reopen(a.settled.using(a.linkedIPs(svc)))...)
		queue = append(queue, a.reopen(a.settled.sharing(svc.SharingKey))...)
		if name := svc.Key.Namespace; len(a.settled.byNamespace[name]) > 0 && a.hasQuota(name) {
			queue = append(queue, a.reopen(a.settled.inNamespace(name))...)
		}
	}
}

// reservingNamespaces returns the namespaces that have reservations.
func reservingNamespaces(reservations []model.Reservation) map[string]bool {
	names := map[string]bool{}
	for i := range reservations {
		names[reservations[i].Key.Namespace] = true
	}
	return names
}

// linkedIPs returns the IPs that a Service has, requests or may come back for.
func (a *Allocator) linkedIPs(svc *model.Service) []netip.Addr {
	ips := slices.Concat(svc.Assigned, svc.Request.Addresses, svc.Request.ExternalIPs, svc.RestoredIPs)
	if memo := a.memos.all.Get(svc.Key); memo != nil {
		ips = append(ips, memo.Addresses...)
	}
	return ips
}

// reservableIPs returns the IPs that reservations hold or list, and those that are remembered for their namespaces.
func (a *Allocator) reservableIPs(reserving map[string]bool) (ips []netip.Addr) {
	if len(reserving) == 0 {
		return nil
	}
	for i := range a.config.Reservations {
		r := &a.config.Reservations[i]
		ips = append(ips, r.Addresses...)
		for _, held := range r.Held {
			ips = append(ips, held.Address)
		}
	}
	for memo := range a.memos.all.Values() {
		if reserving[memo.Key.Namespace] {
			ips = append(ips, memo.Addresses...)
		}
	}
	return ips
}

// hasQuota reports whether a pool or a ResourceQuota limits the IPs of a namespace.
func (a *Allocator) hasQuota(name string) bool {
	ns, known := a.namespaces[name]
	limits := func(p *pool) bool {
		return len(p.Quotas) > 0 &&
			(!known || p.Limit(ns, model.IPv4) != model.NoLimit || p.Limit(ns, model.IPv6) != model.NoLimit)
	}
	return ns.LoadBalancers != nil || slices.ContainsFunc(a.settled.pools.all, limits)
}

// linkedMemos returns the memos of which the planner needs to know more than that their IPs are claimed, in any order.
// Those are the memos of the open Services. With reservations, it is all of them: a namespace cannot reserve the former
// IP of another one.
func (a *Allocator) linkedMemos() (linked []*model.Remembered) {
	if len(a.config.Reservations) > 0 {
		return slices.Collect(a.memos.all.Values())
	}
	for key := range a.open {
		if memo := a.memos.all.Get(key); memo != nil {
			linked = append(linked, memo)
		}
	}
	return linked
}

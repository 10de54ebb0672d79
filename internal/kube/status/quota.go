// SPDX-License-Identifier: Apache-2.0

package status

import (
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// awaitsQuota is the message for an IP that is withheld because of quotas.blocks.
const awaitsQuota = "waiting for the namespace to release IPs that still count against its quota"

// quotas enforces pool quotas while a plan is being written. An IP counts until it has actually been removed from the
// status of its Service or IPReservation.
//
// The planner assumes that all its writes succeed. With a quota of 1, it may release the IP of reservation a and give a
// different IP to Service b. A tenant who reverts the edit of a at the right moment makes the first write fail, and
// would end up with both IPs. So b has to wait until the release is visible.
type quotas struct {
	pools      []*model.Pool // those that have quotas
	namespaces map[string]model.Namespace
	// planned are the IPs that count against each quota once the plan is written.
	planned map[quotaID]sets.Set[netip.Addr]
	// leaving are the IPs that the plan releases, but that still count against each quota. Each maps to the object that
	// has it, or to nil if several do.
	leaving map[quotaID]map[netip.Addr]snapshot.Object
}

// quotaID identifies the quota of one namespace in one pool and family.
type quotaID struct {
	namespace string
	pool      *model.Pool
	family    model.Family
}

func newQuotas(o snapshot.Objects, plan ipam.Result, changes []change, opt ControllerOptions) *quotas {
	q := &quotas{
		namespaces: map[string]model.Namespace{},
		planned:    map[quotaID]sets.Set[netip.Addr]{},
		leaving:    map[quotaID]map[netip.Addr]snapshot.Object{},
	}
	for i := range opt.Pools {
		if len(opt.Pools[i].Quotas) > 0 {
			q.pools = append(q.pools, &opt.Pools[i])
		}
	}
	if len(q.pools) == 0 {
		return q
	}
	for _, ns := range o.Namespaces {
		q.namespaces[ns.Name] = model.Namespace{Name: ns.Name, Labels: ns.Labels}
	}
	for i := range plan.Services {
		q.addPlanned(plan.Services[i].Key.Namespace, plan.Services[i].Addresses...)
	}
	for _, h := range plan.Reservations {
		for _, held := range h.Addresses {
			q.addPlanned(h.Key.Namespace, held.Address)
		}
	}
	q.addCurrent(changes, o.Reservations)
	return q
}

// find returns the quota that an IP of a namespace counts against, if its pool has quotas.
func (q *quotas) find(namespace string, ip netip.Addr) (quotaID, bool) {
	for _, pool := range q.pools {
		if pool.Contains(ip) {
			return quotaID{namespace: namespace, pool: pool, family: model.FamilyOf(ip)}, true
		}
	}
	return quotaID{}, false
}

func (q *quotas) addPlanned(namespace string, ips ...netip.Addr) {
	for _, ip := range ips {
		id, ok := q.find(namespace, ip)
		if !ok {
			continue
		}
		if q.planned[id] == nil {
			q.planned[id] = sets.New[netip.Addr]()
		}
		q.planned[id].Insert(ip)
	}
}

// addCurrent records the IPs that Services and IPReservations have, or may still get from a write in flight.
func (q *quotas) addCurrent(changes []change, reservations []*v1alpha1.IPReservation) {
	for _, c := range changes {
		q.addLeaving(c.svc, snapshot.Assigned(c.svc))
		for _, f := range c.inFlight {
			q.addLeaving(c.svc, f.Addresses)
		}
	}
	for _, r := range reservations {
		if r.DeletionTimestamp == nil {
			q.addLeaving(r, reservedIPs(r))
		}
	}
}

// addLeaving records those IPs of an object that the plan does not give to its namespace.
func (q *quotas) addLeaving(obj snapshot.Object, ips []netip.Addr) {
	for _, ip := range ips {
		id, ok := q.find(obj.GetNamespace(), ip)
		if !ok || q.planned[id].Has(ip) {
			continue
		}
		if q.leaving[id] == nil {
			q.leaving[id] = map[netip.Addr]snapshot.Object{}
		}
		if other, seen := q.leaving[id][ip]; seen && other != obj {
			q.leaving[id][ip] = nil
		} else {
			q.leaving[id][ip] = obj
		}
	}
}

// blocks reports whether an object must wait for a new IP, because the quota has room for it only after other objects
// have been written. The IPs that the object itself gives up do not count, because one write replaces them.
func (q *quotas) blocks(obj snapshot.Object, ip netip.Addr) bool {
	id, ok := q.find(obj.GetNamespace(), ip)
	if !ok {
		return false
	}
	limit := id.pool.Limit(q.namespaces[id.namespace], id.family)
	if limit == model.NoLimit {
		return false
	}
	used := int64(len(q.planned[id]))
	for _, holder := range q.leaving[id] { // in any order
		if holder == obj {
			continue
		}
		used++
		if used > limit {
			return true
		}
	}
	return false
}

// limitHolding returns the desired status of an IPReservation without the new IPs that it must wait for.
func (q *quotas) limitHolding(obj *v1alpha1.IPReservation, h *ipam.Holding) *ipam.Holding {
	current := sets.New(reservedIPs(obj)...)
	limited := *h
	limited.Addresses = slices.DeleteFunc(slices.Clone(h.Addresses), func(held ipam.Held) bool {
		return !current.Has(held.Address) && q.blocks(obj, held.Address)
	})
	if len(limited.Addresses) < len(h.Addresses) {
		limited.Reason = reason.New(reason.ReservationQuota, awaitsQuota)
	}
	return &limited
}

// reservedIPs returns the IPs in the status of an IPReservation.
func reservedIPs(r *v1alpha1.IPReservation) (ips []netip.Addr) {
	for _, a := range r.Status.Addresses {
		if ip, err := netip.ParseAddr(a.Address); err == nil {
			ips = append(ips, ip)
		}
	}
	return ips
}

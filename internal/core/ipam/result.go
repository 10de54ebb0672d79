// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// result turns the planner's final state into a Result.
func (p *planner) result() Result {
	// The order matters: usage reads counters that both reservationStatuses and decisions update.
	reservations := p.reservationStatuses()
	decisions := p.decisions()
	return Result{Services: decisions, Pools: p.usage(), Reservations: reservations}
}

func (p *planner) decisions() []Decision {
	for _, shared := range p.ledger.shared { // a reason must not depend on the order of allocation
		slices.SortFunc(shared.slots, compareSlots)
	}
	out := make([]Decision, 0, len(p.services))
	for rest := p.services; len(rest) > 0; {
		subs := firstService(rest)
		rest = rest[len(subs):]
		countUser(subs)
		if subs[0].isSubrequest {
			out = append(out, p.mergedDecision(subs))
		} else {
			out = append(out, p.decision(&subs[0]))
		}
	}
	slices.SortFunc(out, func(a, b Decision) int { return a.Key.Compare(b.Key) })
	return out
}

// firstService returns the leading elements of services that belong to one Service: either the Service itself or, if it
// was split to request several IPs, all its subrequests (see subrequests.go).
func firstService(services []service) []service {
	n := 1
	for n < len(services) && services[n].original == services[0].original {
		n++
	}
	return services[:n]
}

// countUser increments the Service count of each pool from which a Service has an IP. subs is a result of firstService.
func countUser(subs []service) {
	counted := make([]*pool, 0, 2)
	for i := range subs {
		for _, a := range subs[i].has {
			if a.ip.IsValid() && a.pool != nil && !slices.Contains(counted, a.pool) {
				a.pool.services++
				counted = append(counted, a.pool)
			}
		}
	}
}

// decision returns the desired allocation of a Service or subrequest. An untouched Service keeps its IPs as they are,
// because another load balancer manages them or there are no pools.
func (p *planner) decision(svc *service) Decision {
	d := Decision{
		Key:        svc.spec.Key,
		Cleared:    svc.cleared,
		Deprecated: svc.spec.Request.Deprecated,
		Reason:     p.reason(svc),
	}
	if svc.untouched {
		d.Addresses = slices.Clone(svc.spec.Assigned)
		d.ExternalIPs = svc.externalAmong(d.Addresses)
		d.SharingProperties = svc.spec.SharingProperties
		if !svc.spec.Contested { // speakers would announce the other controller's IPs as those of the pools
			d.Pools = slices.Clone(svc.spec.AssignedPools)
		}
		return d
	}
	d.addIPs(svc)
	if lease := svc.has[model.IPv4].lease; lease != nil {
		d.waitFor(lease, svc)
	}
	if len(d.Addresses) > 0 {
		d.ExternalIPs = svc.externalAmong(d.Addresses)
		d.SharingProperties = svc.sharing
	}
	return d
}

// externalAmong returns the IPs that belong in Decision.ExternalIPs.
//
// Suppose a user changes spec.externalIPs from A to B, and the request for B is refused. The Service keeps A, which
// stays marked as external so that B can replace it later. If the user just removes A from the field, it becomes an
// ordinary LoadBalancer IP.
func (svc *service) externalAmong(ips []netip.Addr) (external []netip.Addr) {
	awaitsReplacement := len(svc.requestedExternal) > 0 || svc.untouched
	for _, ip := range ips {
		if slices.Contains(svc.requestedExternal, ip) || (awaitsReplacement && svc.spec.RecordOf(ip).External) {
			external = append(external, ip)
		}
	}
	return external
}

// addIPs lists the IPs of svc and their pools.
func (d *Decision) addIPs(svc *service) {
	for _, f := range svc.families {
		a := &svc.has[f]
		if !a.ip.IsValid() {
			continue
		}
		d.Addresses = append(d.Addresses, a.ip)
		switch {
		case a.added && slices.Contains(svc.spec.Assigned, a.ip):
			// The Service lost this IP in keepAll and got it back in choose, so nothing has changed.
			d.Cleared = slices.DeleteFunc(d.Cleared, func(c Cleared) bool { return c.Address == a.ip })
		case a.added:
			d.Added = append(d.Added, a.ip)
		}
		d.Pools = appendMissing(d.Pools, a.pool.Name)
	}
}

// waitFor records that svc is waiting for a DHCP lease. With RequireDualStack, a newly chosen IPv6 address is withheld
// until the lease is granted, so that the Service gets both IPs together.
func (d *Decision) waitFor(lease *newLease, svc *service) {
	name := lease.pool.Name
	d.PendingLease = &PendingLease{Pool: name, Holder: lease.slot.oldest.spec.Key}
	d.Reason = reason.New(reason.LeasePending, "pool %q is requesting a DHCP lease", name)
	d.Pools = slices.DeleteFunc(d.Pools, func(pool string) bool { return pool == name })
	withheld := svc.spec.FamilyPolicy == model.RequireDualStack && len(d.Added) > 0
	if withheld || len(d.Addresses) == 0 {
		d.Addresses = nil
		d.Added = nil
		d.Pools = nil
	}
}

func (p *planner) usage() []Usage {
	out := make([]Usage, 0, len(p.pools.all))
	for _, pl := range p.pools.all {
		out = append(out, Usage{
			Name:     pl.Name,
			Services: pl.services,
			IPv4:     pl.count(model.IPv4),
			IPv6:     pl.count(model.IPv6),
			Occupied: pl.occupied,
		})
	}
	return out
}

// count returns the pool's current usage in one family.
func (p *pool) count(f model.Family) Count {
	s := &p.space[f]
	c := Count{Total: s.total, Assigned: p.assigned[f]}
	if !p.frozen() {
		c.Reserved = s.reserved
		c.Available = s.total - s.used - s.reserved
	}
	return c
}

// DecisionOf returns the decision for a Service of the planned snapshot.
func (r *Result) DecisionOf(key model.ServiceKey) *Decision {
	byKey := func(d Decision, key model.ServiceKey) int { return d.Key.Compare(key) }
	i, _ := slices.BinarySearchFunc(r.Services, key, byKey)
	return &r.Services[i]
}

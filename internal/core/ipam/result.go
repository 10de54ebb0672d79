// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// result turns the planner's final state into a Result.
func (p *planner) result() Result {
	// The order matters: holdings tops up the reservations, and decisions counts each pool's Services.
	holdings := p.holdings()
	decisions := p.decisions()
	return Result{Services: decisions, Pools: p.usage(), Reservations: holdings}
}

func (p *planner) decisions() []Decision {
	for _, shared := range p.ledger.shared { // a reason must not depend on the order of allocation
		slices.SortFunc(shared.slots, compareSlots)
	}
	out := make([]Decision, 0, len(p.services))
	for i := range p.services {
		out = append(out, p.decision(&p.services[i]))
	}
	slices.SortFunc(out, func(a, b Decision) int { return a.Key.Compare(b.Key) })
	return out
}

func (p *planner) decision(svc *service) Decision {
	d := Decision{
		Key:        svc.spec.Key,
		Cleared:    svc.cleared,
		Deprecated: svc.spec.Request.Deprecated,
		Reason:     p.reason(svc),
	}
	if svc.untouched {
		d.Addresses = slices.Clone(svc.spec.Assigned)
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
		d.SharingProperties = svc.sharing
	}
	return d
}

// addIPs lists the IPs of svc and their pools, and counts svc as a user of these pools.
func (d *Decision) addIPs(svc *service) {
	poolUnknown := false
	for _, f := range svc.families {
		a := &svc.has[f]
		if !a.ip.IsValid() {
			continue
		}
		d.Addresses = append(d.Addresses, a.ip)
		switch {
		case a.added && slices.Contains(svc.spec.Assigned, a.ip):
			// It lost the IP to a Service that then released it.
			d.Cleared = slices.DeleteFunc(d.Cleared, func(c Cleared) bool { return c.Address == a.ip })
		case a.added:
			d.Added = append(d.Added, a.ip)
		}
		switch {
		case a.pool == nil:
			poolUnknown = true
		case !slices.Contains(d.Pools, a.pool.Name):
			a.pool.services++
			d.Pools = append(d.Pools, a.pool.Name)
		}
	}
	if poolUnknown {
		// Whatever the annotation says, it is better than a guess.
		d.Pools = slices.Clone(svc.spec.AssignedPools)
	}
}

// waitFor records that svc waits for a lease. With RequireDualStack, a new IPv6 address waits with it.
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
	if !p.Frozen {
		c.Reserved = s.reserved
		c.Available = s.total - s.used - s.reserved
	}
	return c
}

// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// A backup tool restores Services without their status, and may create Services, pools and IPReservations in any order.
// The annotations of a restored Service still list its former IPs and their pools. The Service waits for those pools
// instead of taking an IP from one that happened to be restored earlier, and then chooses before new Services do.
// See docs/development/design.md#report-instead-of-renumbering.

// awaitedRestore explains which pool a restored Service waits for. It returns the zero Reason if there is none.
func (x *poolIndex) awaitedRestore(svc *service) reason.Reason {
	outsidePools := func(ip netip.Addr) bool {
		f := model.FamilyOf(ip)
		return slices.Contains(svc.families, f) && !svc.requestsIP(f) && x.poolOf(ip) == nil
	}
	i := slices.IndexFunc(svc.spec.RestoredIPs, outsidePools)
	if i < 0 || svc.request.pool != nil {
		return reason.Reason{}
	}
	for _, name := range svc.spec.AssignedPools {
		if p := x.byName[name]; p.frozen() || p.empty() {
			return becausef(reason.PoolNotRestored,
				"the Service had %s before it was restored, and is waiting for pool %q, which is missing, "+
					"invalid or empty; to get another IP, remove the heraldlb.io/assigned-at annotation",
				svc.spec.RestoredIPs[i], name)
		}
	}
	return reason.Reason{}
}

// rememberRestored claims the former IPs of restored Services. These IPs come from an annotation that tenants can
// forge. So unlike the IPs of deleted Services, they can still be reserved explicitly by other namespaces, and the
// claim dates from the creation of the Service, which the API server records.
func (p *planner) rememberRestored() {
	for i := range p.services {
		spec := p.services[i].spec
		for _, ip := range spec.RestoredIPs {
			p.ledger.claim(ip, spec.Created)
		}
	}
}

// restoreAll allocates IPs to the restored Services that can get a former IP. A Service that requests a new IP waits
// for its usual turn, or it could take the former IP of another one.
func (p *planner) restoreAll() {
	for i := range p.services {
		svc := &p.services[i]
		restorable := func(f model.Family) bool { return !svc.has[f].valid() && p.findRestored(svc, f).valid() }
		if slices.ContainsFunc(svc.families, restorable) && !slices.ContainsFunc(svc.missing(), svc.requestsNewIP) {
			p.choose(svc)
		}
	}
}

// requestsNewIP reports whether svc requests an IP of the family that is not one of its former IPs.
func (svc *service) requestsNewIP(f model.Family) bool {
	return svc.requestsIP(f) && !slices.Contains(svc.spec.RestoredIPs, svc.request.ips[f])
}

// findRestored finds an IP that svc had before it was restored. As for a requested IP, the pool need not have
// autoAssign: the IPReservation through which svc got the IP may be restored later.
func (p *planner) findRestored(svc *service, f model.Family) allocation {
	for _, ip := range svc.spec.RestoredIPs {
		from := p.pools.poolOf(ip)
		if model.FamilyOf(ip) != f || from == nil || from.excludes(ip) || p.ledger.reservedForOthers(ip, svc) {
			continue
		}
		requestsOtherPool := svc.request.pool != nil && svc.request.pool != from
		if !requestsOtherPool && from.eligible(svc) && p.available(svc, resource{ip: ip}) {
			return newAllocation(ip, from)
		}
	}
	return allocation{}
}

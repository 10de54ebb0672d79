// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// finder is one strategy for finding an IP. It returns its best candidate for svc in the given family, or the zero
// allocation if it has none. A finder does not record anything in the ledger; planner.give does.
type finder func(p *planner, svc *service, f model.Family) allocation

// finders returns the strategies to try for svc, in order of preference. If svc requests a specific IP in one of the
// families, that IP is the only option. Otherwise its IP from before a restore from backup comes first. A keepOnly
// request needs no new IP, and gets no other.
func (svc *service) finders(families ...model.Family) []finder {
	if slices.ContainsFunc(families, svc.requestsIP) {
		return []finder{(*planner).findRequested}
	}
	if svc.keepOnly {
		return []finder{(*planner).findRestored}
	}
	return []finder{
		(*planner).findRestored, (*planner).findReserved, (*planner).findPrevious,
		(*planner).findShared, (*planner).findFree,
	}
}

// choose is the second pass for one Service: it allocates the IPs that svc lacks. The first pass has decided which IPs
// it keeps.
//
// With RequireDualStack, a Service without any IP gets both or none. One that has an IP keeps it
// while it waits for the other.
func (p *planner) choose(svc *service) {
	if !svc.needsIP() {
		return
	}
	missing := svc.missing()
	first, second := p.findBest(svc, missing)
	switch {
	case second.valid():
		p.give(svc, first)
		p.give(svc, second)
	case !first.valid():
	case len(missing) == 1 || !svc.bothOrNothing():
		p.give(svc, first)
	}
}

// findBest returns the best allocation for each missing family. If only one family has any, second is zero.
func (p *planner) findBest(svc *service, missing []model.Family) (first, second allocation) {
	for _, find := range svc.finders(missing...) {
		for _, f := range missing {
			found := find(p, svc, f)
			if !found.valid() {
				continue
			}
			if len(missing) == 1 {
				return found, allocation{}
			}
			return found, p.findPartner(svc, found)
		}
	}
	return allocation{}, allocation{}
}

// give assigns a to svc and records it in the ledger.
func (p *planner) give(svc *service, a allocation) {
	svc.has[a.family()] = a
	if svc.isSubrequest {
		svc.served[a.family()] = true
	}
	p.ledger.take(svc, a.resource, a.pool)
}

// findPartner finds the second allocation of a dual-stack Service, given the first one, a. It sets a on svc
// temporarily, so that findFree can prefer the same pool.
func (p *planner) findPartner(svc *service, a allocation) allocation {
	f := a.family()
	svc.has[f] = a
	defer func() { svc.has[f] = allocation{} }()
	other := otherFamily(f)
	for _, find := range svc.finders(other) {
		if partner := find(p, svc, other); partner.valid() {
			return partner
		}
	}
	return allocation{}
}

// findRequested finds the specific IP that svc requests.
func (p *planner) findRequested(svc *service, f model.Family) allocation {
	ip := svc.request.ips[f]
	if !ip.IsValid() || p.ledger.reservedForOthers(ip, svc) || !p.available(svc, resource{ip: ip}) {
		return allocation{}
	}
	return newAllocation(ip, p.pools.poolOf(ip))
}

// findReserved finds the best IP that a reservation holds for svc, according to reservedRank. The lowest IP breaks
// ties.
func (p *planner) findReserved(svc *service, f model.Family) allocation {
	var best allocation
	var bestRank reservedRank
	for _, r := range slices.Concat(svc.namedBy, svc.ns.selecting) {
		if !r.admits(svc) {
			continue
		}
		for _, reserved := range r.ips {
			if model.FamilyOf(reserved.ip) != f || !p.canGetReserved(svc, reserved) {
				continue
			}
			rank := p.rankReserved(svc, reserved)
			better := rank < bestRank || (rank == bestRank && reserved.ip.Less(best.ip))
			if better || !best.valid() {
				best = newAllocation(reserved.ip, reserved.pool)
				bestRank = rank
			}
		}
	}
	return best
}

// canGetReserved reports whether svc can get an IP of a reservation that admits it.
func (p *planner) canGetReserved(svc *service, reserved *reservedIP) bool {
	if reserved.pool == nil || reserved.pool.excludes(reserved.ip) || !reserved.pool.eligible(svc) {
		return false
	}
	requestsOtherPool := svc.request.pool != nil && svc.request.pool != reserved.pool
	return !requestsOtherPool && p.available(svc, resource{ip: reserved.ip})
}

// reservedRank orders the reserved IPs that a Service could get. Lower is better.
type reservedRank int

const (
	lastUsedBySelf  reservedRank = iota // according to the reservation's status
	previousIP                          // see former.go
	shareable                           // Services with the same sharing key have it
	neverUsed                           // no Service of the reservation has had it
	lastUsedByOther                     // that Service may come back for it
)

func (p *planner) rankReserved(svc *service, reserved *reservedIP) reservedRank {
	switch {
	case slices.Contains(reserved.lastUsers, svc.spec.Key.Name):
		return lastUsedBySelf
	case p.isFormerIP(svc, reserved.ip):
		return previousIP
	case p.ledger.slots[reserved.ip] != nil:
		return shareable
	case len(reserved.lastUsers) == 0:
		return neverUsed
	}
	return lastUsedByOther
}

// findPrevious finds an IP that svc has given up.
func (p *planner) findPrevious(svc *service, f model.Family) allocation {
	for _, ip := range p.former[svc.spec.Key].ips {
		if model.FamilyOf(ip) != f || p.ledger.reserved[ip] != nil {
			continue
		}
		if from := p.pools.poolOf(ip); svc.mayUse(from) && p.available(svc, resource{ip: ip}) {
			return newAllocation(ip, from)
		}
	}
	return allocation{}
}

// findShared finds an IP or pending lease of other Services with the same sharing key.
func (p *planner) findShared(svc *service, f model.Family) allocation {
	for _, s := range p.ledger.shareable(svc, f) {
		if p.mayJoin(svc, s) {
			return allocation{resource: s.resource, pool: s.pool, added: true}
		}
	}
	return allocation{}
}

// mayJoin reports whether svc may be placed on a shared slot (an IP or pending DHCP lease, with its users) without
// having requested its IP.
//
// Being compatible with the current users is not enough. They may have kept an IP that has since been reserved, or that
// the pool now excludes, and such an IP must not attract more Services.
func (p *planner) mayJoin(svc *service, s *slot) bool {
	if !p.available(svc, s.resource) || !svc.mayUse(s.pool) {
		return false
	}
	return s.lease != nil || (p.ledger.reserved[s.ip] == nil && !s.pool.excludes(s.ip))
}

// findFree finds the lowest free IP, or a new lease, in the most preferred pool. For a dual-stack
// Service it prefers the pool of its other IP, or else a pool that has room in both families.
func (p *planner) findFree(svc *service, f model.Family) allocation {
	var first allocation
	other := &svc.has[otherFamily(f)]
	for _, pl := range p.pools.preferred {
		if !svc.mayUse(pl) {
			continue
		}
		free := p.ledger.nextFree(svc, pl, f)
		if !free.valid() {
			continue
		}
		found := allocation{resource: free, pool: pl, added: true}
		if len(svc.families) == 1 || other.pool == pl {
			return found
		}
		if !other.valid() && p.ledger.nextFree(svc, pl, otherFamily(f)).valid() {
			return found
		}
		if !first.valid() {
			first = found
		}
	}
	return first
}

// nextFree returns the resource that the pool would allocate to svc next, or the zero resource if there is none. It
// prefers a new DHCP lease, then the lowest unclaimed IP, and as a last resort the claimed IP that has been free for
// longest. It never returns a reserved IP.
func (l *ledger) nextFree(svc *service, p *pool, f model.Family) resource {
	if p.quotaExhausted(svc.ns, f) {
		return resource{}
	}
	if lease := p.freeLease(f); lease != nil {
		return resource{lease: lease}
	}
	s := &p.space[f]
	if ip, ok := l.lowestUnclaimed(s); ok {
		return resource{ip: ip}
	}
	return resource{ip: l.longestFree(s)}
}

// available reports whether svc can get r now: r is free or can be shared with svc, and the
// quotas allow it. The caller checks that the pool is eligible.
func (p *planner) available(svc *service, r resource) bool {
	from := p.pools.poolOf(r.ip)
	if r.lease != nil {
		from = r.lease.pool
	}
	if s := p.ledger.slotOf(r); s != nil && s.conflict(svc, joining).exists() {
		return false
	}
	return from.quotaAllows(svc.ns, r) && svc.resourceQuotaAllows(r)
}

// candidates returns the pools that svc may get an IP from, the preferred one first.
func (p *planner) candidates(svc *service) []*pool {
	var out []*pool
	for _, pl := range p.pools.preferred {
		if svc.mayUse(pl) {
			out = append(out, pl)
		}
	}
	return out
}

// mayUse reports whether the pool is a candidate for svc: the one that it requests, or else any eligible pool with
// autoAssign. A frozen pool, such as an invalid one, allocates nothing new.
func (svc *service) mayUse(p *pool) bool {
	if svc.request.pool != nil {
		return svc.request.pool == p
	}
	return p.AutoAssign && !p.frozen() && p.eligible(svc)
}

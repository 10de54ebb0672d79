// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// reservedIP is an IP that a reservation holds for its Services.
type reservedIP struct {
	by        *reservation
	ip        netip.Addr
	pool      *pool    // nil if no valid pool contains the IP
	lastUsers []string // names of the reservation's Services that use the IP, or were the last to
}

// reservation is an IPReservation from the snapshot, together with the IPs that it holds so far. A reservation either
// lists specific IPs, or asks for a number of IPs from a pool.
type reservation struct {
	*model.Reservation
	ns      *namespace
	pool    *pool  // spec.pool; nil if that is unset or does not exist
	desired [2]int // number of IPs to reserve from pool, indexed by family
	ips     []*reservedIP
	count   [2]int // number of ips, indexed by family
	// overLimit means that older reservations have used up the namespace's limit, so this one gets no new IPs. Each
	// reservation may have to be matched against every Service in the namespace, so without the limit a tenant could
	// make planning take quadratic time.
	overLimit bool
}

// admits reports whether svc may use the reservation's IPs.
func (r *reservation) admits(svc *service) bool {
	return r.Key.Namespace == svc.spec.Key.Namespace && r.Admits(svc.spec.Key.Name, svc.spec.Labels)
}

// planReservations gives the reservations their IPs. It runs before any Service gets a new IP, and has two steps.
// First, every reservation keeps the IPs recorded in its status (keepRecordedIPs). Then each one, oldest first, gets
// the IPs that it still lacks (fill). Editing an older reservation therefore cannot take an IP away from a newer one.
func (p *planner) planReservations(specs []model.Reservation) {
	for i := range specs {
		spec := &specs[i]
		p.reservations = append(p.reservations, &reservation{
			Reservation: spec,
			ns:          p.namespaceOf(spec.Key.Namespace),
			pool:        p.pools.byName[spec.Pool],
			desired:     [2]int{model.IPv4: spec.IPv4, model.IPv6: spec.IPv6},
		})
	}
	slices.SortStableFunc(p.reservations, func(a, b *reservation) int {
		return cmp.Or(a.Created.Compare(b.Created), a.Key.Compare(b.Key))
	})
	for _, r := range p.reservations {
		r.overLimit = r.ns.reservations >= r.ns.reservationLimit()
		p.keepRecordedIPs(r)
		if !r.overLimit || len(r.ips) > 0 {
			r.ns.register(r)
		}
	}
	for _, r := range p.reservations {
		p.fill(r)
	}
}

// keepRecordedIPs lets r keep the IPs in its status that the configuration still allows.
func (p *planner) keepRecordedIPs(r *reservation) {
	recorded := slices.Clone(r.Held)
	slices.SortStableFunc(recorded, func(a, b model.HeldAddress) int {
		return cmp.Compare(p.idleness(r, a), p.idleness(r, b))
	})
	for _, reserved := range recorded {
		if p.ledger.reserved[reserved.Address] == nil && p.mayKeepRecordedIP(r, reserved.Address) {
			p.addReservedIP(r, reserved.Address, reserved.Last...)
		}
	}
}

// register counts r against the namespace's limit and indexes it for findReserved. A reservation that only lists
// Services by name is attached to those Services, so that others need not examine it.
func (ns *namespace) register(r *reservation) {
	ns.reservations++
	if len(r.Services) == 0 || len(r.ServiceSelectors) > 0 {
		ns.selecting = append(ns.selecting, r)
		return
	}
	if ns.byName == nil {
		ns.byName = make(map[string][]*service, len(ns.services))
		for _, svc := range ns.services {
			ns.byName[svc.spec.Key.Name] = append(ns.byName[svc.spec.Key.Name], svc)
		}
	}
	for _, name := range r.Services {
		for _, svc := range ns.byName[name] {
			svc.namedBy = append(svc.namedBy, r)
		}
	}
}

// idleness ranks a reserved IP: 0 if one of the reservation's Services uses it, 1 if one used it in the past, and 2
// otherwise. When a reservation shrinks, say from three IPs to two, it releases the idlest IP.
func (p *planner) idleness(r *reservation, reserved model.HeldAddress) int {
	switch {
	case slices.ContainsFunc(p.ledger.users(reserved.Address), r.admits):
		return 0
	case len(reserved.Last) > 0:
		return 1
	}
	return 2
}

// mayKeepRecordedIP reports whether r may keep an IP that is recorded in its status. An invalid spec, or a missing or
// frozen pool, does not release the IP, because another namespace could take it before the mistake is fixed.
func (p *planner) mayKeepRecordedIP(r *reservation, ip netip.Addr) bool {
	from := p.pools.poolOf(ip)
	f := model.FamilyOf(ip)
	inOtherNamespace := func(user *service) bool { return user.ns != r.ns }
	switch {
	case !ip.IsValid() || r.ns.reservationLimit() == 0:
		return false
	case slices.ContainsFunc(p.ledger.users(ip), inOtherNamespace):
		return false
	case r.Invalid != "":
		return true
	case len(r.Addresses) > 0:
		return slices.Contains(r.Addresses, ip) && (from == nil || r.mayUse(from, ip))
	case r.count[f] >= r.desired[f]:
		return false
	}
	return r.pool.frozen() || (from == r.pool && r.mayUse(from, ip))
}

// mayUse reports whether the pool offers ip to the reservation's namespace. A namespace that is not in the cache yet is
// assumed to be admitted, because its labels are unknown.
func (r *reservation) mayUse(from *pool, ip netip.Addr) bool {
	return from.reservable(ip) && (from.admitsNamespace(r.ns) || !r.ns.known)
}

// addReservedIP adds ip to r and updates the ledger, the counters and the quota. It performs no checks.
func (p *planner) addReservedIP(r *reservation, ip netip.Addr, lastUsers ...string) {
	f := model.FamilyOf(ip)
	reserved := &reservedIP{by: r, ip: ip, pool: p.pools.poolOf(ip), lastUsers: lastUsers}
	r.ips = append(r.ips, reserved)
	r.count[f]++
	r.ns.reserved[f]++
	p.ledger.reserved[ip] = reserved
	if reserved.pool != nil && !reserved.pool.excludes(ip) && p.ledger.slots[ip] == nil {
		reserved.pool.space[f].reserved++
	}
	reserved.pool.chargeQuota(r.ns, resource{ip: ip})
}

// fill reserves the IPs that r still lacks. A reservation for a number of IPs takes those that its Services use, then
// those that they used before, and finally free ones.
//
// fill runs before Services get new IPs (choose), and again afterwards to pick up those IPs.
func (p *planner) fill(r *reservation) {
	if r.Invalid != "" || r.overLimit {
		return
	}
	for _, ip := range r.Addresses {
		p.tryReserve(r, ip)
	}
	needsMore := r.needsMore(model.IPv4) || r.needsMore(model.IPv6)
	if !needsMore || r.pool.frozen() || !r.pool.admitsNamespace(r.ns) {
		return
	}
	p.fillFromServices(r)
	p.fillFromFormerUsers(r)
	p.fillFromFreeIPs(r)
}

// fillFromServices fills r with IPs that its Services currently use, or are about to get back after a restore.
func (p *planner) fillFromServices(r *reservation) {
	for _, svc := range r.ns.services {
		ip4 := svc.has[model.IPv4].ip
		ip6 := svc.has[model.IPv6].ip
		if (ip4.IsValid() || ip6.IsValid()) && r.admits(svc) {
			p.fillWith(r, ip4)
			p.fillWith(r, ip6)
		}
		for _, ip := range svc.spec.RestoredIPs {
			if p.isFormerIP(svc, ip) && p.ledger.slots[ip] == nil && r.admits(svc) {
				p.fillWith(r, ip, svc.spec.Key.Name)
			}
		}
	}
}

// fillFromFormerUsers fills r with unused IPs that its Services have given up. Their labels are not remembered, so
// they are matched as if they had none.
func (p *planner) fillFromFormerUsers(r *reservation) {
	for _, former := range r.ns.remembered {
		for _, ip := range former.Addresses {
			if r.Admits(former.Key.Name, nil) && p.ledger.slots[ip] == nil {
				p.fillWith(r, ip, former.Key.Name)
			}
		}
	}
}

// fillFromFreeIPs fills r with the lowest free IPs of its pool, except those that a Service may come back for.
func (p *planner) fillFromFreeIPs(r *reservation) {
	for f := range r.pool.space {
		s := &r.pool.space[f]
		for {
			ip, ok := p.ledger.lowestUnclaimed(s)
			if !ok || !p.fillWith(r, ip) {
				break
			}
		}
	}
}

// needsMore reports whether the reservation lacks an IP of its pool, and its namespace may reserve one.
func (r *reservation) needsMore(f model.Family) bool {
	return r.count[f] < r.desired[f] && !r.ns.atReservationLimit(f)
}

// fillWith offers one candidate to a reservation for a number of IPs, and reports whether it was reserved. The
// candidate is skipped if r has enough IPs of that family, or if it lies outside the reservation's pool.
func (p *planner) fillWith(r *reservation, ip netip.Addr, lastUsers ...string) bool {
	return r.needsMore(model.FamilyOf(ip)) && p.pools.poolOf(ip) == r.pool && p.tryReserve(r, ip, lastUsers...)
}

// tryReserve reserves ip if the reservation may have it, and reports whether it did.
func (p *planner) tryReserve(r *reservation, ip netip.Addr, lastUsers ...string) bool {
	if p.ledger.reserved[ip] != nil || p.whyNotReservable(r, ip).Code != "" {
		return false
	}
	p.addReservedIP(r, ip, lastUsers...)
	return true
}

// whyNotReservable explains why r cannot reserve ip. It returns the zero Reason if r can reserve it or already has.
func (p *planner) whyNotReservable(r *reservation, ip netip.Addr) reason.Reason {
	notReserved := func(code reason.Code, why string) reason.Reason {
		return becausef(code, "%s is not reserved: %s", ip, why)
	}
	f := model.FamilyOf(ip)
	from := p.pools.poolOf(ip)
	held := p.ledger.reserved[ip]
	user := p.userInOtherNamespace(r.ns, ip)
	switch {
	case from == nil && p.pools.frozenPoolOf(ip) != nil:
		frozen := p.pools.frozenPoolOf(ip)
		return becausef(reason.AddressOutsidePool, "%s is in pool %q, which %s", ip, frozen.Name, frozen.whyFrozen())
	case from == nil:
		return becausef(reason.AddressOutsidePool, "%s is not in any pool", ip)
	case held != nil && held.by == r:
		return reason.Reason{}
	case !from.reservable(ip):
		return because(reason.AddressOutsidePool, from.whyExcluded(ip))
	case !r.mayUse(from, ip):
		return notReserved(reason.AddressOutsidePool, from.whyNotAdmitted(r.ns))
	case user != "":
		return notReserved(reason.UsedByOther, fmt.Sprintf("Service %s uses it, or did until recently", user))
	case !from.quotaAllows(r.ns, resource{ip: ip}):
		return notReserved(reason.ReservationQuota, from.whyOverQuota(r.ns, f))
	case r.ns.atReservationLimit(f):
		return notReserved(reason.ReservationQuota, r.ns.describeReservationLimit())
	case held != nil:
		return becausef(reason.ReservedByOther, "%s is reserved by %s", ip, held.by.Key)
	}
	return reason.Reason{}
}

// userInOtherNamespace returns the name of a Service outside ns that uses ip or recently did, or "" if there is none.
// Such an IP cannot be reserved, or a tenant could capture another tenant's IP when its Service is recreated.
func (p *planner) userInOtherNamespace(ns *namespace, ip netip.Addr) string {
	var names []string
	for _, user := range p.ledger.users(ip) {
		if user.ns != ns {
			names = append(names, user.spec.Key.String())
		}
	}
	for _, key := range p.ledger.formerUsers[ip] {
		if key.Namespace != ns.Name {
			names = append(names, key.String())
		}
	}
	if len(names) == 0 {
		return ""
	}
	return slices.Min(names)
}

// defaultReservationLimit applies unless a ResourceQuota limits the namespace's LoadBalancer Services.
const defaultReservationLimit = 16

// reservationLimit returns how many IPs of each family the namespace may reserve: as many as it may
// have load balancers. It also limits the number of reservations, because each needs at least one IP.
func (ns *namespace) reservationLimit() int64 {
	if ns.LoadBalancers != nil {
		return *ns.LoadBalancers
	}
	return defaultReservationLimit
}

// atReservationLimit reports whether the namespace may reserve no more IPs of the family.
func (ns *namespace) atReservationLimit(f model.Family) bool {
	return ns.reserved[f] >= ns.reservationLimit()
}

// describeReservationLimit says how many IPs the namespace may reserve, and where that limit comes from.
func (ns *namespace) describeReservationLimit() string {
	origin := "the default; services.loadbalancers in a ResourceQuota changes it"
	if ns.LoadBalancers != nil {
		origin = "services.loadbalancers in its ResourceQuota"
	}
	return fmt.Sprintf("namespace %s has a limit of %d for reserved addresses of each family (%s)",
		ns.Name, ns.reservationLimit(), origin)
}

// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// reservationStatuses tops up the reservations and returns their desired status. It runs after choose has allocated new
// IPs to Services, so that reservations can pick those up.
func (p *planner) reservationStatuses() []Holding {
	for _, r := range p.reservations {
		p.fill(r)
	}
	var out []Holding
	for _, r := range p.reservations {
		out = append(out, p.reservationStatus(r))
	}
	slices.SortFunc(out, func(a, b Holding) int { return a.Key.Compare(b.Key) })
	return out
}

// reservationStatus returns the desired status of one reservation. Its reason has the code of the first
// problem, and the messages of all.
func (p *planner) reservationStatus(r *reservation) Holding {
	out := Holding{Key: r.Key, Desired: cmp.Or(len(r.Addresses), r.IPv4+r.IPv6)}
	slices.SortFunc(r.ips, func(a, b *reservedIP) int { return a.ip.Compare(b.ip) })
	problems := p.whyIncomplete(r, out.Desired)
	complete := len(problems) == 0
	out.Addresses = slices.Grow(out.Addresses, len(r.ips))
	for _, reserved := range r.ips {
		held := p.reservedIPStatus(reserved)
		if complete && held.State == Waiting {
			problems = append(problems,
				becausef(reason.ReservationPending, "%s is still used by Service %s", reserved.ip, held.UsedBy[0]))
		}
		out.Addresses = append(out.Addresses, held)
	}
	if r.InvalidNames != "" {
		problems = append(problems, because(reason.InvalidName, r.InvalidNames))
	}
	code := reason.ObjectValid
	if len(problems) > 0 {
		code = problems[0].Code
	}
	text := fmt.Sprintf("reserved %d of %d requested IPs", len(r.ips), out.Desired)
	for _, problem := range problems {
		text += "; " + problem.Text
	}
	out.Reason = because(code, text)
	return out
}

// whyIncomplete explains why the reservation holds fewer IPs than desired. It returns nil if nothing is wrong.
func (p *planner) whyIncomplete(r *reservation, desired int) []reason.Reason {
	var problems []reason.Reason
	add := func(problem reason.Reason) {
		if problem.Code != "" {
			problems = append(problems, problem)
		}
	}
	switch {
	case r.Invalid != "":
		add(because(reason.BadField, r.Invalid))
	// overLimit means that older reservations have used up the number that the namespace may have.
	case r.overLimit && len(r.ips) < desired:
		add(becausef(reason.ReservationQuota, "%s, and already has that many older IPReservations",
			r.ns.describeReservationLimit()))
	case r.overLimit: // not a problem: the limit only blocks new IPs, and r needs none
	case len(r.Addresses) > 0:
		for _, ip := range r.Addresses {
			add(p.whyNotReservable(r, ip))
		}
	case r.pool == nil:
		add(p.pools.noSuchPool(reason.UnknownReference, r.Pool))
	case r.pool.frozen():
		add(becausef(reason.AddressOutsidePool, "pool %q %s", r.Pool, r.pool.whyFrozen()))
	case !r.pool.admitsNamespace(r.ns):
		add(because(reason.AddressOutsidePool, r.pool.whyNotAdmitted(r.ns)))
	default:
		add(r.whyShort(model.IPv4))
		add(r.whyShort(model.IPv6))
	}
	return problems
}

// whyShort explains why the reservation got too few IPs of a family from its valid pool. It returns the zero Reason if
// it has enough.
func (r *reservation) whyShort(f model.Family) reason.Reason {
	switch {
	case r.count[f] >= r.desired[f]:
		return reason.Reason{}
	case r.pool.quotaExhausted(r.ns, f):
		return because(reason.ReservationQuota, r.pool.whyOverQuota(r.ns, f))
	case r.ns.atReservationLimit(f):
		return because(reason.ReservationQuota, r.ns.describeReservationLimit())
	case !r.pool.space[f].full():
		return becausef(reason.ReservationShort,
			"the free %s addresses of pool %q are held for recently deleted Services", f, r.pool.Name)
	}
	return because(reason.ReservationShort, r.pool.whyShort(r.ns, f))
}

// reservedIPStatus returns the state and the users of a reserved IP. The IP is Waiting if only Services that the
// reservation does not select use it. They are not evicted.
func (p *planner) reservedIPStatus(reserved *reservedIP) Held {
	out := Held{Address: reserved.ip, Last: slices.Clone(reserved.lastUsers)}
	if reserved.pool != nil {
		out.Pool = reserved.pool.Name
	}
	var admitted []string
	for _, user := range p.ledger.users(reserved.ip) {
		out.UsedBy = append(out.UsedBy, user.spec.Key)
		if reserved.by.admits(user) {
			admitted = append(admitted, user.spec.Key.Name)
		}
	}
	slices.SortFunc(out.UsedBy, model.ServiceKey.Compare)
	slices.Sort(admitted)
	switch {
	case len(admitted) > 0:
		out.State = InUse
		out.Last = admitted
	case len(out.UsedBy) > 0:
		out.State = Waiting
	}
	return out
}

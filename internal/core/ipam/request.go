// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// ask is what a Service asks for, checked against the configuration.
type ask struct {
	addrs [2]netip.Addr // zero: any
	pool  *pool         // nil: any that fits
	// bad says that the configuration cannot meet the request, regardless of other Services. The Service then
	// gets no new address, and loses none because of the request.
	bad reason.Reason
}

func (a *ask) refused() bool { return a.bad.Code != "" }

// check sorts requests that may have to wait from those that cannot be met.
func (x *poolIndex) check(w *work) ask {
	req := &w.svc.Request
	a := ask{pool: x.byName[req.Pool]}
	switch {
	case req.Invalid != "":
		a.pool, a.bad = nil, because(reason.InvalidRequest, req.Invalid)
	case req.Pool == "":
		a.pool = nil
	case a.pool == nil:
		a.bad = because(reason.UnknownPool, fmt.Sprintf("there is no pool %q; there are: %s", req.Pool, x.listed()))
	default:
		if a.bad = a.pool.askedFor(w); a.refused() {
			a.pool = nil
		}
	}
	if a.refused() || len(req.Addresses) == 0 || len(w.want) == 0 {
		return a
	}
	for _, one := range req.Addresses {
		a.addrs[model.FamilyOf(one)] = one
	}
	// With PreferDualStack it is enough to ask for one address. The other one is then chosen as usual.
	asked := slices.DeleteFunc(slices.Clone(w.want), func(f model.Family) bool { return !a.addrs[f].IsValid() })
	if len(asked) != len(req.Addresses) || len(asked) < len(w.want) && w.bothOrNothing() {
		a.bad = because(reason.FamilyMismatch, fmt.Sprintf("asks for %s, but the families of the Service are %s", list(req.Addresses), list(w.want)))
	}
	for i := 0; i < len(asked) && !a.refused(); i++ {
		a.bad = x.askedAddress(w, a.addrs[asked[i]], a.pool)
	}
	return a
}

// asks reports whether w asks for a certain address of a family.
func (w *work) asks(f model.Family) bool { return w.ask.addrs[f].IsValid() }

// askedFor says why w, which asks for the pool, could never get an address of it.
func (p *pool) askedFor(w *work) reason.Reason {
	if bad := p.passedOver(w); bad.Code != "" || len(w.svc.Request.Addresses) > 0 {
		return bad
	}
	var lacking []model.Family
	for _, f := range w.want {
		if p.space[f].total == 0 {
			lacking = append(lacking, f)
		}
	}
	switch {
	case len(lacking) > 0 && w.bothOrNothing():
		return because(reason.DualStackUnavailable, p.shortOf(w.ns, lacking...))
	case len(lacking) > 0 && len(lacking) == len(w.want):
		return because(reason.NoEligiblePool, p.shortOf(w.ns, lacking...))
	}
	return reason.Reason{}
}

// askedAddress says why w could never get a, from the pool only if that is not nil.
func (x *poolIndex) askedAddress(w *work, a netip.Addr, only *pool) reason.Reason {
	p := x.poolOf(a)
	switch frozen := x.frozenAt(a); {
	case only != nil && p != only:
		return because(reason.AddressNotInPool, fmt.Sprintf("%s is not in pool %q", a, only.Name))
	case p == nil && frozen != nil:
		return because(reason.PoolInvalid, fmt.Sprintf("%s is in pool %q, which is invalid: its condition Valid says why", a, frozen.Name))
	case p == nil:
		return because(reason.AddressNotInPool, fmt.Sprintf("%s is in no pool (kubectl get ipaddresspools -A shows their addresses)", a))
	case p.refuses(a) && p.occupant(a) != nil:
		return because(reason.AddressOccupied, p.skips(a))
	case p.refuses(a):
		return because(reason.AddressNotInPool, p.skips(a))
	case !p.serves(w):
		bad := p.passedOver(w)
		return because(bad.Code, fmt.Sprintf("%s cannot be given: %s", a, bad.Text))
	}
	return reason.Reason{}
}

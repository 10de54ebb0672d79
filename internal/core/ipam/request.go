// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// request is what a Service requests, checked against the configuration.
type request struct {
	ips  [2]netip.Addr // indexed by family; the zero Addr means any IP
	pool *pool         // nil means any eligible pool
	// refusal is set if the configuration cannot meet the request, whatever other Services do.
	// The Service then gets no new IP, and loses none because of the request.
	refusal reason.Reason
}

func (r *request) refused() bool { return r.refusal.Code != "" }

// requestsIP reports whether svc requests a specific IP of the family.
func (svc *service) requestsIP(f model.Family) bool { return svc.request.ips[f].IsValid() }

// checkRequest validates the request of svc against the pools. It refuses a request that the configuration rules out,
// such as one for an IP outside all pools. It accepts a request for an IP that Herald has assigned to another Service,
// because svc can wait for it.
func (x *poolIndex) checkRequest(svc *service) request {
	spec := &svc.spec.Request
	if spec.Invalid != "" {
		return request{refusal: because(reason.InvalidRequest, spec.Invalid)}
	}
	var req request
	if spec.Pool != "" {
		req.pool = x.byName[spec.Pool]
		if req.pool == nil {
			return request{refusal: x.noSuchPool(reason.UnknownPool, spec.Pool)}
		}
		if refusal := req.pool.checkPoolRequest(svc); refusal.Code != "" {
			return request{refusal: refusal}
		}
	}
	if len(spec.Addresses) == 0 || len(svc.families) == 0 {
		return req
	}
	for _, ip := range spec.Addresses {
		req.ips[model.FamilyOf(ip)] = ip
	}
	req.refusal = x.checkRequestedIPs(svc, &req)
	return req
}

// noSuchPool says that a Service or reservation names a pool that does not exist.
func (x *poolIndex) noSuchPool(code reason.Code, name string) reason.Reason {
	return becausef(code, "pool %q does not exist; available pools: %s", name, x.names())
}

// checkPoolRequest explains why svc, which requests the pool, can never get an IP from it. It returns the zero Reason
// if svc can.
func (p *pool) checkPoolRequest(svc *service) reason.Reason {
	if refusal := p.whyIneligible(svc); refusal.Code != "" || len(svc.spec.Request.Addresses) > 0 {
		return refusal
	}
	var lacking []model.Family
	for _, f := range svc.families {
		if p.space[f].total == 0 {
			lacking = append(lacking, f)
		}
	}
	switch {
	case len(lacking) > 0 && svc.bothOrNothing():
		return because(reason.DualStackUnavailable, p.whyShort(svc.ns, lacking...))
	case len(lacking) > 0 && len(lacking) == len(svc.families):
		return because(reason.NoEligiblePool, p.whyShort(svc.ns, lacking...))
	}
	return reason.Reason{}
}

// checkRequestedIPs explains why svc can never get the IPs in req. It returns the zero Reason if svc can.
func (x *poolIndex) checkRequestedIPs(svc *service, req *request) reason.Reason {
	ips := svc.spec.Request.Addresses
	notRequested := func(f model.Family) bool { return !req.ips[f].IsValid() }
	families := slices.DeleteFunc(slices.Clone(svc.families), notRequested)
	// With PreferDualStack or spec.externalIPs it is enough to request one IP. The other one is then chosen as usual.
	tooFew := len(families) < len(svc.families) && svc.bothOrNothing() && len(svc.requestedExternal) == 0
	if tooFew || len(families) != len(ips) {
		return familyMismatch(ips, svc.families)
	}
	for _, f := range families {
		if refusal := x.checkRequestedIP(svc, req.ips[f], req.pool); refusal.Code != "" {
			return refusal
		}
	}
	return reason.Reason{}
}

func familyMismatch(ips []netip.Addr, families []model.Family) reason.Reason {
	return becausef(reason.FamilyMismatch,
		"the Service requests %s, but its IP families are %s", list(ips), list(families))
}

// checkRequestedIP explains why svc can never get ip. It returns the zero Reason if svc can. If requested is not nil,
// ip must be in that pool.
func (x *poolIndex) checkRequestedIP(svc *service, ip netip.Addr, requested *pool) reason.Reason {
	p := x.poolOf(ip)
	frozen := x.frozenPoolOf(ip)
	switch {
	case requested != nil && p != requested:
		return becausef(reason.AddressNotInPool, "%s is not in pool %q", ip, requested.Name)
	case p == nil && frozen != nil: // the pool is invalid, not ready or being deleted, and assigns no new IPs
		return becausef(reason.PoolInvalid, "%s is in pool %q, which %s", ip, frozen.Name, frozen.whyFrozen())
	case p == nil:
		return becausef(reason.AddressNotInPool,
			"%s is not in any pool (kubectl get ipaddresspools.metallb.io -A shows their addresses)", ip)
	case p.occupant(ip) != nil: // in use outside Herald, for example by a node or another load balancer's Service
		return because(reason.AddressOccupied, p.whyExcluded(ip))
	case p.avoids(ip): // avoidBuggyIPs
		return because(reason.AddressNotInPool, p.whyExcluded(ip))
	case !p.eligible(svc):
		refusal := p.whyIneligible(svc)
		return becausef(refusal.Code, "%s cannot be assigned: %s", ip, refusal.Text)
	}
	return reason.Reason{}
}

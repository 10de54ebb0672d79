// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"fmt"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/core/reason"
)

const (
	// maxText is the length in bytes at which a message is truncated. It keeps messages readable, and is based on the 1
	// KiB limit for events.
	maxText = 1000
	// maxNamed limits the number of pools or IPs that are examined for one message.
	maxNamed = 8
)

// truncate cuts a message that is longer than maxText.
func truncate(text string) string { return prose.Truncate(text, maxText) }

// because returns a reason with a message of limited length.
func because(code reason.Code, text string) reason.Reason {
	return reason.Reason{Code: code, Text: truncate(text)}
}

// becausef is because with a format.
func becausef(code reason.Code, format string, args ...any) reason.Reason {
	return because(code, fmt.Sprintf(format, args...))
}

// reason returns the reason and message of the Allocated condition of svc. It must be called after all IPs have been
// allocated. Messages contain usage figures such as "4 of 4 used", and figures taken halfway through a plan would
// change in the next one, causing a needless write.
//
// An untouched Service is left as it is, because there are no pools or another load balancer handles it. It is an
// intruder if that load balancer gave it an IP that Herald has assigned to another Service. A refused request cannot be
// met whatever other Services do. A frozen pool allocates nothing new, but Services keep their IPs.
func (p *planner) reason(svc *service) reason.Reason {
	missing := svc.missing()
	fromFrozenPool := func(f model.Family) bool { return svc.has[f].pool.frozen() }
	switch {
	case svc.spec.Contested:
		return becausef(reason.Contested,
			"another controller keeps writing %s to the status, so Herald has backed off: "+
				"disable that controller, or set a loadBalancerClass for one of the two", list(svc.spec.Assigned))
	case svc.intruder, svc.untouched && len(p.pools.all) > 0:
		return becausef(reason.OtherLoadBalancer,
			"another load balancer assigned %s, and no pool matches the Service", list(svc.spec.Assigned))
	case svc.untouched && len(svc.spec.Assigned) > 0:
		return becausef(reason.AddressKept,
			"the Service keeps %s although no IPAddressPool exists", list(svc.spec.Assigned))
	case svc.spec.Deleting && len(missing) > 0:
		return because(reason.ServiceDeleting, "the Service is being deleted, so it gets no address"+svc.keepsSuffix())
	case len(svc.families) == 0:
		return because(reason.HeadlessService, headless)
	case svc.request.refused() && !svc.satisfied():
		return because(svc.request.refusal.Code, svc.request.refusal.Text+svc.keepsSuffix())
	case svc.untouched:
		return because(reason.NoPools,
			"there is no IPAddressPool in Herald's namespace; pools in other namespaces are ignored")
	case len(missing) > 0:
		return p.reasonForMissing(svc, missing)
	case slices.ContainsFunc(svc.families, fromFrozenPool):
		return because(reason.AddressKept, svc.describe())
	}
	return because(reason.AddressAssigned, svc.describe())
}

// reasonForMissing returns the reason of a Service whose request is valid, but which lacks an IP. If it has one family
// and does not require dual stack (bothOrNothing), that is SecondFamilyMissing, unless the missing IP is the only one
// that it requests.
func (p *planner) reasonForMissing(svc *service, missing []model.Family) reason.Reason {
	var code reason.Code
	var why string
	requested := slices.ContainsFunc(missing, svc.requestsIP)
	if requested {
		code, why = p.explainRequestedIPs(svc, missing)
	} else {
		code, why = p.explainPools(svc, missing)
		code, why = p.explainSharing(svc, missing, code, why)
	}
	oneIsEnough := len(missing) < len(svc.families) && !svc.bothOrNothing()
	lacksOnlyRequestedIP := requested && len(svc.spec.Request.Addresses) <= 1
	if oneIsEnough && !lacksOnlyRequestedIP {
		return because(reason.SecondFamilyMissing, svc.describe()+"; "+why)
	}
	return because(code, why+svc.keepsSuffix())
}

// satisfied reports whether svc already has everything that its refused request asks for, in which case the refusal is
// not reported. For example, a Service requests pool "a" and gets an IP from it. If the pool is later frozen, the
// request is refused, but the Service lacks nothing.
func (svc *service) satisfied() bool {
	for _, f := range svc.families {
		if !svc.has[f].meets(&svc.spec.Request) {
			return false
		}
	}
	code := svc.request.refusal.Code
	return code != reason.InvalidRequest && code != reason.FamilyMismatch
}

// meets reports whether a is what a request asks for in its family.
func (a *allocation) meets(req *model.Request) bool {
	if !a.valid() {
		return false
	}
	for _, ip := range req.Addresses {
		if model.FamilyOf(ip) == a.family() && ip != a.ip {
			return false
		}
	}
	return req.Pool == "" || (a.pool != nil && a.pool.Name == req.Pool)
}

// describe lists the IPs of svc and their pools.
func (svc *service) describe() string {
	var parts []string
	for _, f := range svc.families {
		a := &svc.has[f]
		switch {
		case !a.ip.IsValid():
		case a.pool.frozen():
			parts = append(parts, fmt.Sprintf("%s from pool %q, which %s", a.ip, a.pool.Name, a.pool.whyFrozen()))
		default:
			parts = append(parts, fmt.Sprintf("%s from pool %q", a.ip, a.pool.Name))
		}
	}
	return strings.Join(parts, " and ")
}

// keepsSuffix returns the end of a failure message, which lists the IPs that svc keeps, if any. A Service with several
// IPs of one family is planned as separate subrequests, for which mergedReason does that.
func (svc *service) keepsSuffix() string {
	if text := svc.describe(); text != "" && !svc.isSubrequest {
		return "; the Service keeps " + text
	}
	return ""
}

// explainRequestedIPs explains why svc has to wait for the specific IPs that it requests.
func (p *planner) explainRequestedIPs(svc *service, missing []model.Family) (reason.Code, string) {
	for _, f := range missing {
		if !svc.requestsIP(f) {
			continue
		}
		ip := svc.request.ips[f]
		if p.ledger.reservedForOthers(ip, svc) {
			return reason.AddressReserved,
				fmt.Sprintf("%s is reserved by IPReservation %s for other Services", ip, p.ledger.reserved[ip].by.Key)
		}
		if s := p.ledger.slots[ip]; s != nil {
			if c := s.conflict(svc, joining); c.exists() {
				return c.code, s.describeConflict(c)
			}
		}
		if from := p.pools.poolOf(ip); !from.quotaAllows(svc.ns, resource{ip: ip}) {
			return reason.QuotaExceeded, fmt.Sprintf("%s cannot be assigned: %s", ip, from.whyOverQuota(svc.ns, f))
		}
		if !svc.resourceQuotaAllows(resource{ip: ip}) {
			return reason.QuotaExceeded, svc.ns.whyOverResourceQuota(f)
		}
	}
	return p.explainPools(svc, missing) // the requested IP is available, but none of the other family is
}

func (s *slot) describeConflict(c conflict) string {
	return fmt.Sprintf("%s belongs to Service %s, which %s", s.resource, c.with.spec.Key, c.why)
}

// explainSharing extends the result of explainPools. If the pools are full and svc has a sharing
// key, it adds why svc cannot share an IP either.
func (p *planner) explainSharing(
	svc *service, missing []model.Family, code reason.Code, why string,
) (reason.Code, string) {
	if svc.spec.SharingKey == "" || !p.poolsFull(svc, missing, code) {
		return code, why
	}
	keyInUse := false
	for _, f := range missing {
		shared := p.ledger.shared[sharingKey{key: svc.spec.SharingKey, family: f}]
		if shared == nil {
			continue
		}
		keyInUse = true
		for _, s := range shared.slots[:min(len(shared.slots), maxNamed)] {
			if s.pool == nil || !svc.mayUse(s.pool) {
				continue
			}
			if c := s.conflict(svc, joining); c.code == reason.SharingRefused {
				return c.code, s.describeConflict(c) + "; " + why
			}
		}
	}
	if !keyInUse {
		why += "; no Service with an address has the same sharing key"
	}
	return code, why
}

// poolsFull reports whether svc lacks its IPs because pools are full. code is from explainPools.
func (p *planner) poolsFull(svc *service, missing []model.Family, code reason.Code) bool {
	if code != reason.DualStackUnavailable {
		return code == reason.PoolsExhausted
	}
	candidates := p.candidates(svc)
	for _, f := range missing {
		full := func(pl *pool) bool { return pl.space[f].total > 0 && pl.space[f].full() }
		if !slices.ContainsFunc(candidates, full) {
			return false
		}
	}
	return true
}

// explainPools explains why no pool has an IP for svc.
func (p *planner) explainPools(svc *service, missing []model.Family) (reason.Code, string) {
	candidates := p.candidates(svc)
	why := p.describePools(svc, missing, candidates)
	var hasFamily, overQuota bool
	for _, pl := range candidates {
		for _, f := range missing {
			hasFamily = hasFamily || pl.space[f].total > 0
			overQuota = overQuota || (!pl.space[f].full() && pl.quotaExhausted(svc.ns, f))
		}
	}
	switch {
	case len(candidates) == 0 || (!hasFamily && !svc.bothOrNothing()):
		return reason.NoEligiblePool, why
	case overQuota:
		return reason.QuotaExceeded, why
	case svc.bothOrNothing():
		return reason.DualStackUnavailable, why
	}
	return reason.PoolsExhausted, why
}

// describePools explains for up to maxNamed pools why they have no IP for svc: first the candidates in the order of
// preference, then, unless svc requests a pool, the others by name.
func (p *planner) describePools(svc *service, missing []model.Family, candidates []*pool) string {
	var texts []string
	for _, pl := range candidates[:min(len(candidates), maxNamed)] {
		texts = append(texts, pl.whyShort(svc.ns, missing...))
	}
	total := len(candidates)
	if svc.request.pool == nil {
		total = len(p.pools.all)
		for _, pl := range p.pools.all {
			if len(texts) < maxNamed && !svc.mayUse(pl) {
				texts = append(texts, pl.whyNoCandidate(svc))
			}
		}
	}
	return prose.Join(texts, "; ", total)
}

// whyShort explains why the pool cannot give the namespace an IP of the given families.
func (p *pool) whyShort(ns *namespace, families ...model.Family) string {
	var parts []string
	for _, f := range families {
		s := &p.space[f]
		switch {
		case s.total == 0 && s.firstOccupied != "":
			parts = append(parts, fmt.Sprintf("no %s addresses available, because %s", f, s.firstOccupied))
		case s.total == 0:
			parts = append(parts, fmt.Sprintf("no %s addresses", f))
		case s.full() && s.reserved > 0:
			parts = append(parts,
				fmt.Sprintf("no free %s address (%d of %d used, %d reserved)", f, s.used, s.total, s.reserved))
		case s.full():
			parts = append(parts, fmt.Sprintf("no free %s address (%d of %d used)", f, s.used, s.total))
		case p.quotaExhausted(ns, f):
			return p.whyOverQuota(ns, f)
		}
	}
	if len(parts) == 0 {
		parts = append(parts, "no address for this Service")
	}
	return fmt.Sprintf("pool %q has %s", p.Name, strings.Join(parts, " and "))
}

// whyFrozen describes a frozen pool, as a phrase that follows its name.
func (p *pool) whyFrozen() string {
	switch {
	case p.Missing:
		return "was just deleted"
	case p.Deleting:
		return "is being deleted (see its finalizers)"
	case p.RecoveringLeases:
		return "is recovering its DHCP leases"
	}
	return "is invalid (see its Valid condition)"
}

// whyIneligible explains why svc cannot use the pool even on request, however many IPs are free. It returns the zero
// Reason if svc can.
func (p *pool) whyIneligible(svc *service) reason.Reason {
	switch {
	case p.frozen():
		return becausef(reason.PoolInvalid, "pool %q %s", p.Name, p.whyFrozen())
	case !p.admits(svc):
		return because(reason.PoolNotAllowed, p.whyNotAdmitted(svc.ns))
	}
	if why := p.whyAnyNodeNeedsPort(svc); why != "" {
		return because(reason.AddressOccupied, why)
	}
	return reason.Reason{}
}

// whyNoCandidate explains why the pool is not a candidate for svc, which requests no pool.
func (p *pool) whyNoCandidate(svc *service) string {
	if why := p.whyIneligible(svc); why.Code != "" {
		return why.Text
	}
	return fmt.Sprintf("pool %q must be requested explicitly (autoAssign: false)", p.Name)
}

// whyNotAdmitted explains which part of the pool's serviceAllocation rejects a Service of the namespace.
func (p *pool) whyNotAdmitted(ns *namespace) string {
	what := "the Service's labels"
	if !p.admitsNamespace(ns) {
		what = "namespace " + ns.Name
	}
	return fmt.Sprintf("pool %q does not select %s (serviceAllocation)", p.Name, what)
}

// list joins items with "and", for a message.
func list[T fmt.Stringer](items []T) string {
	return strings.Join(prose.Strings(items), " and ")
}

// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// The rest of this package assigns at most one IP per family to a Service. A Service that needs more is split into
// subrequests for one IP each, which are planned like separate Services. Quotas, reservations and sharing therefore
// apply per IP, and an unavailable IP does not affect the others. The decisions are merged at the end, so subrequests
// are not visible outside this package.

// requestedExternalIPs returns those spec.externalIPs of a Service that count as a request: the ones in a pool, except
// for IPs that the pool excludes because the cluster itself uses them.
func (x *poolIndex) requestedExternalIPs(spec *model.Service) []netip.Addr {
	var ips []netip.Addr
	for _, ip := range spec.Request.ExternalIPs {
		p := x.poolOf(ip)
		inValidPool := p != nil && p.reservable(ip)
		if inValidPool || x.mayBeInFrozenPool(spec, ip) {
			ips = append(ips, ip)
		}
	}
	return ips
}

// mayBeInFrozenPool reports whether ip may belong to a frozen pool: one that is invalid, not ready or being deleted.
// The ranges of such a pool can be incomplete, so it is enough that the Service already has ip and its annotation names
// a frozen pool.
func (x *poolIndex) mayBeInFrozenPool(spec *model.Service, ip netip.Addr) bool {
	isFrozen := func(name string) bool { return x.byName[name] != nil && x.byName[name].frozen() }
	if slices.Contains(spec.Assigned, ip) && slices.ContainsFunc(spec.AssignedPools, isFrozen) {
		return true
	}
	return x.frozenPoolOf(ip) != nil
}

// withExternalIPs returns a copy of a Service that also requests the given IPs.
func withExternalIPs(spec *model.Service, external []netip.Addr) *model.Service {
	extended := *spec
	request := &extended.Request
	request.Addresses = slices.Clone(request.Addresses)
	requested := make(map[netip.Addr]bool, len(external)) // spec.externalIPs may be very long
	for _, ip := range external {
		if !requested[ip] && !slices.Contains(spec.Request.Addresses, ip) {
			request.Addresses = append(request.Addresses, ip)
		}
		requested[ip] = true
	}
	if len(request.Addresses) > model.MaxRequestedIPs {
		request.Invalid = fmt.Sprintf(
			"the Service requests %d IPs, including those in spec.externalIPs: request at most %d",
			len(request.Addresses), model.MaxRequestedIPs)
	}
	if request.Invalid != "" {
		request.Addresses = nil
	}
	return &extended
}

// needsSplit reports whether a Service may end up with several IPs of one family.
func (svc *service) needsSplit() bool {
	spec := svc.spec
	switch {
	case svc.untouched || len(svc.families) == 0:
		return false
	case model.SeveralOfOneFamily(spec.Request.Addresses):
		return true
	case svc.request.refused() && !spec.Foreign && model.SeveralOfOneFamily(spec.Assigned):
		return true // the Service keeps all its IPs despite the mistake in its request
	}
	return slices.ContainsFunc(spec.Assigned, svc.keptBesideExternalIP) ||
		slices.ContainsFunc(spec.RestoredIPs, svc.keptBesideExternalIP)
}

// keptBesideExternalIP reports whether a Service keeps an unrequested IP in addition to one of the same family that it
// lists in spec.externalIPs.
//
// For example, a Service that was automatically assigned A and then lists B gets both, so the clients of A are
// unaffected. If A itself came from spec.externalIPs, the user has changed that entry, and B replaces A.
func (svc *service) keptBesideExternalIP(ip netip.Addr) bool {
	return svc.requestsOnlyExternalIPs(model.FamilyOf(ip)) &&
		!slices.Contains(svc.spec.Request.Addresses, ip) &&
		!svc.spec.RecordOf(ip).External
}

// requestsOnlyExternalIPs reports whether a Service requests IPs of a family, but only in spec.externalIPs.
func (svc *service) requestsOnlyExternalIPs(f model.Family) bool {
	return hasFamily(svc.requestedExternal, f) && !hasFamily(svc.original.Request.Addresses, f)
}

// split returns the subrequests of a Service, ordered by its IP families. Within a family, an unrequested IP comes
// first, so adding spec.externalIPs does not change the first entry of status.loadBalancer.ingress.
func (p *planner) split(svc *service) []service {
	svc.served = new([2]bool)
	svc.ns.trackResourceQuota()
	requested := p.explicitSubrequests(svc)
	unrequested := slices.DeleteFunc(appendMissing(nil, svc.spec.Assigned...), func(ip netip.Addr) bool {
		return slices.Contains(svc.spec.Request.Addresses, ip)
	})
	var subs []service
	if slices.ContainsFunc(requested, func(sub service) bool { return !sub.request.refused() }) {
		subs = p.automaticSubrequests(svc)
	} else {
		subs = keptSubrequests(svc, unrequested)
	}
	subs = append(subs, requested...)
	slices.SortStableFunc(subs, func(a, b service) int {
		return cmp.Compare(slices.Index(svc.families, a.families[0]), slices.Index(svc.families, b.families[0]))
	})

	for _, ip := range unrequested {
		if !slices.ContainsFunc(subs, func(sub service) bool { return slices.Contains(sub.spec.Assigned, ip) }) {
			subs[0].cleared = append(subs[0].cleared, Cleared{Address: ip, Why: "the Service does not request it"})
		}
	}
	p.awaitRestoreTogether(subs)
	return subs
}

// explicitSubrequests returns a subrequest for each IP that a Service requests. If it requests none, its request was
// refused as a whole, and a single subrequest carries that refusal.
func (p *planner) explicitSubrequests(svc *service) []service {
	if len(svc.spec.Request.Addresses) == 0 {
		sub := svc.newSubrequest(svc.families[0], func(netip.Addr) bool { return false })
		sub.request = svc.request
		return []service{sub}
	}
	var subs []service
	for _, ip := range svc.spec.Request.Addresses {
		family := model.FamilyOf(ip)
		sub := svc.newSubrequest(family, func(other netip.Addr) bool { return other == ip })
		sub.spec.Request.Addresses = []netip.Addr{ip}
		sub.request = p.pools.checkRequest(&sub)
		if !slices.Contains(svc.families, family) {
			sub.families = svc.families[:1] // it gets no IP, and loses this one if it has it
			sub.request = request{refusal: familyMismatch(sub.spec.Request.Addresses, svc.families)}
		}
		subs = append(subs, sub)
	}
	return subs
}

// automaticSubrequests returns a subrequest for each family in which neither an annotation nor spec.loadBalancerIP
// requests an IP. It is assigned one as usual, unless spec.externalIPs lists one of that family.
func (p *planner) automaticSubrequests(svc *service) []service {
	var subs []service
	for _, f := range svc.families {
		if hasFamily(svc.original.Request.Addresses, f) {
			continue
		}
		keepOnly := svc.requestsOnlyExternalIPs(f)
		sub := svc.newSubrequest(f, func(ip netip.Addr) bool {
			return model.FamilyOf(ip) == f && (!keepOnly || svc.keptBesideExternalIP(ip))
		})
		sub.keepOnly = keepOnly
		sub.request = p.pools.checkRequest(&sub)
		subs = append(subs, sub)
	}
	return subs
}

// keptSubrequests returns a subrequest for each IP that a Service keeps because its entire request was refused. A
// request is refused if the configuration rules it out, not if it has to wait for another Service.
func keptSubrequests(svc *service, ips []netip.Addr) []service {
	var subs []service
	for _, ip := range ips {
		if family := model.FamilyOf(ip); slices.Contains(svc.families, family) {
			sub := svc.newSubrequest(family, func(other netip.Addr) bool { return other == ip })
			sub.keepOnly = true
			subs = append(subs, sub)
		}
	}
	return subs
}

// newSubrequest returns a single-stack subrequest of svc that names no IP. It inherits the current and restored IPs for
// which includes returns true.
func (svc *service) newSubrequest(family model.Family, includes func(netip.Addr) bool) service {
	excludes := func(ip netip.Addr) bool { return !includes(ip) }
	spec := *svc.spec
	spec.FamilyPolicy = model.SingleStack
	spec.Request.Addresses = nil
	spec.Assigned = slices.DeleteFunc(slices.Clone(spec.Assigned), excludes)
	spec.RestoredIPs = slices.DeleteFunc(slices.Clone(spec.RestoredIPs), excludes)

	sub := *svc
	sub.spec = &spec
	sub.families = []model.Family{family}
	sub.request = request{}
	sub.isSubrequest = true
	return sub
}

// awaitRestoreTogether makes all subrequests of a restored Service wait if one of them is waiting for its pool. A
// Service stops counting as restored as soon as it has any IP, so assigning one early would forfeit the others.
func (p *planner) awaitRestoreTogether(subs []service) {
	var waiting reason.Reason
	for i := range subs {
		waiting = cmp.Or(waiting, p.pools.awaitedRestore(&subs[i]))
	}
	for i := range subs {
		subs[i].request.refusal = cmp.Or(subs[i].request.refusal, waiting)
	}
}

// mergedDecision returns the decision for a Service that was split into the given subrequests.
func (p *planner) mergedDecision(subs []service) Decision {
	var merged Decision
	var reasons []reason.Reason
	for i := range subs {
		d := p.decision(&subs[i])
		reasons = append(reasons, d.Reason)
		merged.Key = d.Key
		merged.Deprecated = d.Deprecated
		merged.Addresses = append(merged.Addresses, d.Addresses...)
		merged.ExternalIPs = append(merged.ExternalIPs, d.ExternalIPs...)
		merged.Added = append(merged.Added, d.Added...)
		merged.Cleared = append(merged.Cleared, d.Cleared...)
		merged.Pools = appendMissing(merged.Pools, d.Pools...)
		merged.PendingLease = cmp.Or(merged.PendingLease, d.PendingLease)
		merged.SharingProperties = cmp.Or(merged.SharingProperties, d.SharingProperties)
	}
	merged.Reason = mergedReason(subs, reasons)
	return merged
}

// mergedReason returns the Allocated condition of a Service, given its subrequests and their reasons. It combines the
// code of the first problem, the messages of all problems, and the assigned IPs.
func mergedReason(subs []service, reasons []reason.Reason) reason.Reason {
	var problemCode reason.Code
	goodCode := reason.AddressAssigned
	var problems, assigned []string
	for i := range subs {
		sub := &subs[i]
		if text := sub.describe(); text != "" {
			assigned = append(assigned, text)
		}
		why := reasons[i]
		switch {
		case why.Code == reason.AddressAssigned:
			// Nothing to report but the IP.
		case why.Code == reason.AddressKept:
			goodCode = why.Code
		case sub.keepOnly:
			// It only keeps an existing IP, so lacking one is not a problem.
		case sub.isPreferredFamily() && why.Code != reason.LeasePending:
			goodCode = reason.SecondFamilyMissing
			problems = append(problems, why.Text)
		default:
			problemCode = cmp.Or(problemCode, why.Code)
			problems = appendMissing(problems, why.Text)
		}
	}
	has := strings.Join(assigned, ", ")
	if len(problems) == 0 {
		return because(goodCode, has)
	}
	if has != "" {
		problems = append(problems, "the Service has "+has)
	}
	return because(cmp.Or(problemCode, goodCode), strings.Join(problems, "; "))
}

// isPreferredFamily reports whether a subrequest is for the automatic IP of a PreferDualStack Service, which is
// optional.
func (svc *service) isPreferredFamily() bool {
	automatic := len(svc.spec.Request.Addresses) == 0 && !svc.request.refused()
	return automatic && svc.original.FamilyPolicy == model.PreferDualStack
}

func hasFamily(ips []netip.Addr, f model.Family) bool {
	return slices.ContainsFunc(ips, func(ip netip.Addr) bool { return model.FamilyOf(ip) == f })
}

// appendMissing appends those items that the list does not have yet.
func appendMissing[T comparable](list []T, items ...T) []T {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}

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

// The rest of this package gives a Service at most one IP per family. A Service with more is split into parts with
// one IP each, which are planned like separate Services. So quotas, reservations and sharing apply to each IP, and one
// that is unavailable does not affect the others. Their decisions are merged at the end.
//
// Package announce splits Services too, but by the IPs that they have: see model.Snapshot.HasSeparateIPs.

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

// mayBeInFrozenPool reports whether a frozen pool contains ip, or the Service may have it from one whose ranges are
// unreadable.
func (x *poolIndex) mayBeInFrozenPool(spec *model.Service, ip netip.Addr) bool {
	isFrozen := func(name string) bool { return x.byName[name] != nil && x.byName[name].Frozen }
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
		request.Invalid = fmt.Sprintf("requests %d IPs, including those in spec.externalIPs: request at most %d",
			len(request.Addresses), model.MaxRequestedIPs)
	}
	if request.Invalid != "" {
		request.Addresses = nil
	}
	return &extended
}

// needsParts reports whether a Service may end up with several IPs of one family.
func (svc *service) needsParts() bool {
	spec := svc.spec
	switch {
	case svc.untouched || len(svc.families) == 0:
		return false
	case model.SeveralOfOneFamily(spec.Request.Addresses):
		return true
	case svc.request.refused() && !spec.Foreign && model.SeveralOfOneFamily(spec.Assigned):
		return true // a mistake in the request must not cost it any of them
	}
	return slices.ContainsFunc(spec.Assigned, svc.keptBesideExternalIP) ||
		slices.ContainsFunc(spec.RestoredIPs, svc.keptBesideExternalIP)
}

// keptBesideExternalIP reports whether a Service may keep an IP that it does not request, although it lists another one
// of that family in spec.externalIPs. A former entry of spec.externalIPs is replaced instead.
func (svc *service) keptBesideExternalIP(ip netip.Addr) bool {
	return svc.requestsOnlyExternalIPs(model.FamilyOf(ip)) &&
		!slices.Contains(svc.spec.Request.Addresses, ip) &&
		!svc.spec.RecordOf(ip).External
}

// requestsOnlyExternalIPs reports whether a Service requests IPs of a family, but none with an annotation.
func (svc *service) requestsOnlyExternalIPs(f model.Family) bool {
	return hasFamily(svc.requestedExternal, f) && !hasFamily(svc.original.Request.Addresses, f)
}

// split returns the parts of a Service, in the order of its families. Within a family, an IP that it does not request
// comes first, so that spec.externalIPs leave the first entry of its status alone.
func (p *planner) split(svc *service) []service {
	requested := p.requestedParts(svc)
	unrequested := slices.DeleteFunc(appendMissing(nil, svc.spec.Assigned...), func(ip netip.Addr) bool {
		return slices.Contains(svc.spec.Request.Addresses, ip)
	})
	var parts []service
	if slices.ContainsFunc(requested, func(part service) bool { return !part.request.refused() }) {
		parts = p.automaticParts(svc)
	} else {
		parts = keptParts(svc, unrequested)
	}
	parts = append(parts, requested...)
	slices.SortStableFunc(parts, func(a, b service) int {
		return cmp.Compare(slices.Index(svc.families, a.families[0]), slices.Index(svc.families, b.families[0]))
	})

	for _, ip := range unrequested {
		if !slices.ContainsFunc(parts, func(part service) bool { return slices.Contains(part.spec.Assigned, ip) }) {
			parts[0].cleared = append(parts[0].cleared, Cleared{Address: ip, Why: "the Service does not request it"})
		}
	}
	p.awaitRestoreTogether(parts)
	return parts
}

// requestedParts returns a part for each IP that a Service requests. If it requests none, its request is refused as a
// whole, and the only part has that refusal.
func (p *planner) requestedParts(svc *service) []service {
	if len(svc.spec.Request.Addresses) == 0 {
		part := svc.newPart(svc.families[0], func(netip.Addr) bool { return false })
		part.request = svc.request
		return []service{part}
	}
	var parts []service
	for _, ip := range svc.spec.Request.Addresses {
		family := model.FamilyOf(ip)
		part := svc.newPart(family, func(other netip.Addr) bool { return other == ip })
		part.spec.Request.Addresses = []netip.Addr{ip}
		part.request = p.pools.checkRequest(&part)
		if !slices.Contains(svc.families, family) {
			part.families = svc.families[:1] // it gets no IP, and loses this one if it has it
			part.request = request{refusal: familyMismatch(part.spec.Request.Addresses, svc.families)}
		}
		parts = append(parts, part)
	}
	return parts
}

// automaticParts returns a part for each family in which no annotation requests an IP. It gets one as usual, unless
// spec.externalIPs has one of that family.
func (p *planner) automaticParts(svc *service) []service {
	var parts []service
	for _, f := range svc.families {
		if hasFamily(svc.original.Request.Addresses, f) {
			continue
		}
		keepOnly := svc.requestsOnlyExternalIPs(f)
		part := svc.newPart(f, func(ip netip.Addr) bool {
			return model.FamilyOf(ip) == f && (!keepOnly || svc.keptBesideExternalIP(ip))
		})
		part.keepOnly = keepOnly
		part.request = p.pools.checkRequest(&part)
		parts = append(parts, part)
	}
	return parts
}

// keptParts returns a part for each of the IPs that a Service keeps because no part of its request can be met.
func keptParts(svc *service, ips []netip.Addr) []service {
	var parts []service
	for _, ip := range ips {
		if family := model.FamilyOf(ip); slices.Contains(svc.families, family) {
			part := svc.newPart(family, func(other netip.Addr) bool { return other == ip })
			part.keepOnly = true
			parts = append(parts, part)
		}
	}
	return parts
}

// newPart returns a single-stack part of svc that requests no IP. Of the IPs that svc has or had, it gets those that
// pass a test.
func (svc *service) newPart(family model.Family, includes func(netip.Addr) bool) service {
	excludes := func(ip netip.Addr) bool { return !includes(ip) }
	spec := *svc.spec
	spec.FamilyPolicy = model.SingleStack
	spec.Request.Addresses = nil
	spec.Assigned = slices.DeleteFunc(slices.Clone(spec.Assigned), excludes)
	spec.RestoredIPs = slices.DeleteFunc(slices.Clone(spec.RestoredIPs), excludes)

	part := *svc
	part.spec = &spec
	part.families = []model.Family{family}
	part.request = request{}
	part.isPart = true
	return part
}

// awaitRestoreTogether makes all parts of a restored Service wait if one of them must. Once the Service has any IP, its
// former IPs are forgotten.
func (p *planner) awaitRestoreTogether(parts []service) {
	var waiting reason.Reason
	for i := range parts {
		waiting = cmp.Or(waiting, p.pools.awaitedRestore(&parts[i]))
	}
	for i := range parts {
		parts[i].request.refusal = cmp.Or(parts[i].request.refusal, waiting)
	}
}

// mergedDecision returns the decision for a Service that was split into the given parts.
func (p *planner) mergedDecision(parts []service) Decision {
	var merged Decision
	var reasons []reason.Reason
	for i := range parts {
		d := p.decision(&parts[i])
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
	merged.Reason = mergedReason(parts, reasons)
	return merged
}

// mergedReason returns the condition Allocated of a Service, given its parts and their reasons. It has the code of the
// first problem, the messages of all, and the IPs that the Service has.
func mergedReason(parts []service, reasons []reason.Reason) reason.Reason {
	var problemCode reason.Code
	goodCode := reason.AddressAssigned
	var problems, assigned []string
	for i := range parts {
		part := &parts[i]
		if text := part.describe(); text != "" {
			assigned = append(assigned, text)
		}
		why := reasons[i]
		switch {
		case why.Code == reason.AddressAssigned:
			// Nothing to report but the IP.
		case why.Code == reason.AddressKept:
			goodCode = why.Code
		case part.keepOnly:
			// This part requests no IP, so lacking one is not a problem.
		case part.isPreferredFamily() && why.Code != reason.LeasePending:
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
		problems = append(problems, "has "+has)
	}
	return because(cmp.Or(problemCode, goodCode), strings.Join(problems, "; "))
}

// isPreferredFamily reports whether a part is the automatic IP of a PreferDualStack Service, which can do without it.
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

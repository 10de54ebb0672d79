// SPDX-License-Identifier: Apache-2.0

package ipam_test

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// IP sharing in the reference implementation, which ignores advertisements.

func (d *reference) note(list ...netip.Addr) {
	for _, a := range list {
		if !slices.Contains(d.assignmentOrder, a) {
			d.assignmentOrder = append(d.assignmentOrder, a)
		}
	}
}

// mayJoin reports whether a is free, or all its users can share it with s. A new or edited Service also needs
// compatible Pods.
func (d *reference) mayJoin(s *referenceService, a netip.Addr, fresh bool) bool {
	found := false
	for _, o := range d.svcs {
		h := o.has[model.FamilyOf(a)]
		if o == s || h.addr != a {
			continue
		}
		found = true
		if !compatible(s, o) || (fresh && h.frozen) {
			return false
		}
		p := d.containingPool(a)
		oneNamespaceOnly := p != nil && p.NamespaceSharing
		if fresh && oneNamespaceOnly && s.Key.Namespace != o.Key.Namespace {
			return false
		}
	}
	staysUnchanged := !fresh && !s.changed
	return !found || staysUnchanged || d.podsCompatible(s, a, fresh)
}

func compatible(s, o *referenceService) bool {
	return s.SharingKey != "" && s.SharingKey == o.SharingKey &&
		!slices.ContainsFunc(s.Ports, func(p model.Port) bool { return slices.Contains(o.Ports, p) })
}

// podsCompatible reports whether s selects the same Pods as all users of a, if any of them has the Local policy.
// Consent, and equal selectors across namespaces, are the exceptions.
func (d *reference) podsCompatible(s *referenceService, a netip.Addr, fresh bool) bool {
	users := slices.DeleteFunc(slices.Clone(d.svcs), func(o *referenceService) bool {
		return o == s || o.has[model.FamilyOf(a)].addr != a
	})
	objects := func(o *referenceService) bool { return !o.DifferentPods }
	othersConsent := !slices.ContainsFunc(users, objects)
	older := func(o *referenceService) bool { return slices.Index(d.svcs, o) < slices.Index(d.svcs, s) }
	oldestStays := !fresh && !slices.ContainsFunc(users, older)
	if othersConsent && (s.DifferentPods || oldestStays) {
		return true
	}
	otherSelector := func(o *referenceService) bool { return !equalLocalSelectors(s.Service, o.Service) }
	notNewer := func(o *referenceService) bool { return !s.Created.Before(o.Created) }
	otherNamespace := func(o *referenceService) bool { return o.Key.Namespace != users[0].Key.Namespace }
	ranked := othersConsent && slices.ContainsFunc(users, otherNamespace)
	mayJoin := slices.Contains(s.Request.Addresses, a) && slices.ContainsFunc(users, notNewer) && !ranked
	if (mayJoin || !fresh) && !slices.ContainsFunc(users, otherSelector) {
		return true
	}
	local := s.Local
	for _, o := range users {
		local = local || o.Local
	}
	for _, o := range users {
		samePods := s.BackendKey != "" && s.BackendKey == o.BackendKey && s.Key.Namespace == o.Key.Namespace
		if local && !samePods {
			return false
		}
	}
	return true
}

func equalLocalSelectors(a, b *model.Service) bool {
	return a.Local && b.Local && a.BackendKey != "" && a.BackendKey == b.BackendKey
}

// join returns the earliest assigned IP that s can share.
func (d *reference) join(s *referenceService, f model.Family) referenceAddress {
	var sharers []netip.Addr
	for _, a := range d.assignmentOrder {
		p := d.poolOf(a)
		if s.SharingKey == "" || model.FamilyOf(a) != f || !d.isAssigned(a) {
			continue
		}
		if p == nil || !slices.Contains(d.eligiblePools(s), p) {
			continue
		}
		if d.holder(a) == nil && d.mayJoin(s, a, true) && d.quotaAllows(s.Key.Namespace, p, a) {
			sharers = append(sharers, a)
		}
	}
	if len(sharers) == 0 {
		return referenceAddress{}
	}
	return referenceAddress{sharers[0], d.poolOf(sharers[0]).Name, false}
}

// SPDX-License-Identifier: Apache-2.0

package ipam_test

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// Who may share an address, in the dumb implementation. It knows no advertisements.

func (d *dumb) note(list ...netip.Addr) {
	for _, a := range list {
		if !slices.Contains(d.given, a) {
			d.given = append(d.given, a)
		}
	}
}

// mayJoin: a is free, or all who have it share it with s. Who is new to it, or has
// changed, must also have Pods that are compatible with theirs.
func (d *dumb) mayJoin(s *dumbService, a netip.Addr, fresh bool) bool {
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
		p := d.container(a)
		oneNamespaceOnly := p != nil && p.NamespaceSharing
		if fresh && oneNamespaceOnly && s.Key.Namespace != o.Key.Namespace {
			return false
		}
	}
	staysUnchanged := !fresh && !s.changed
	return !found || staysUnchanged || d.podsCompatible(s, a)
}

func compatible(s, o *dumbService) bool {
	return s.SharingKey != "" && s.SharingKey == o.SharingKey &&
		!slices.ContainsFunc(s.Ports, func(p model.Port) bool { return slices.Contains(o.Ports, p) })
}

// podsCompatible: s has the same Pods as all who have a, if one of them is Local.
func (d *dumb) podsCompatible(s *dumbService, a netip.Addr) bool {
	there := slices.DeleteFunc(slices.Clone(d.svcs), func(o *dumbService) bool {
		return o == s || o.has[model.FamilyOf(a)].addr != a
	})
	local := s.Local
	for _, o := range there {
		local = local || o.Local
	}
	for _, o := range there {
		samePods := s.BackendKey != "" && s.BackendKey == o.BackendKey && s.Key.Namespace == o.Key.Namespace
		if local && !samePods {
			return false
		}
	}
	return true
}

// join finds an address that others have and s can share: the one that was given first.
func (d *dumb) join(s *dumbService, f model.Family) dumbAddress {
	var sharers []netip.Addr
	for _, a := range d.given {
		p := d.home(a)
		if s.SharingKey == "" || model.FamilyOf(a) != f || !d.had(a) {
			continue
		}
		if p == nil || !slices.Contains(d.choice(s), p) {
			continue
		}
		if d.holder(a) == nil && d.mayJoin(s, a, true) && d.quotaAllows(s.Key.Namespace, p, a) {
			sharers = append(sharers, a)
		}
	}
	if len(sharers) == 0 {
		return dumbAddress{}
	}
	return dumbAddress{sharers[0], d.home(sharers[0]).Name, false}
}

// SPDX-License-Identifier: Apache-2.0

package ipam_test

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
)

// Who may share an address, in the dumb implementation. It knows no advertisements.

// dumbSharing says the same as the sharing properties of a Service that nobody advertises.
func dumbSharing(s *model.Service) string {
	if s.SharingKey == "" {
		return ""
	}
	text := `sharing key "` + s.SharingKey + `"`
	if s.Local {
		text += ", externalTrafficPolicy Local"
	}
	if s.BackendKey != "" {
		text += ", selector " + s.BackendKey
	}
	var ports []string
	for _, p := range s.Ports {
		ports = append(ports, p.Protocol+"/"+strconv.Itoa(int(p.Number)))
	}
	slices.Sort(ports)
	return text + ", ports " + strings.Join(ports, " ")
}

func (d *dumb) note(list ...netip.Addr) {
	for _, a := range list {
		if !slices.Contains(d.given, a) {
			d.given = append(d.given, a)
		}
	}
}

// mayJoin: a is free, or all who have it share it with s. Who is new to it, or has
// changed, must also be compatible with all who are connected with them by common addresses.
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
	return !found || staysUnchanged || d.podsCompatible(s, a, fresh)
}

func compatible(s, o *dumbService) bool {
	return s.SharingKey != "" && s.SharingKey == o.SharingKey &&
		!slices.ContainsFunc(s.Ports, func(p model.Port) bool { return slices.Contains(o.Ports, p) })
}

// podsCompatible: s has the same Pods as all who are connected with a, if one of them is Local,
// and its other address does not connect these with others.
func (d *dumb) podsCompatible(s *dumbService, a netip.Addr, fresh bool) bool {
	there := d.connected(s, a)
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
	other := s.expects.addr
	if h := s.has[1-model.FamilyOf(a)]; h.addr.IsValid() {
		other = h.addr
	}
	if !other.IsValid() || model.FamilyOf(other) == model.FamilyOf(a) {
		return true
	}
	here := d.connected(s, other)
	if len(here) == 0 {
		return other == s.expects.addr || !fresh || s.SharingKey == ""
	}
	return slices.Contains(there, here[0])
}

// connected lists those who have an address, those who have another one of theirs,
// and so on; without s.
func (d *dumb) connected(s *dumbService, a netip.Addr) []*dumbService {
	var out []*dumbService
	addrs := []netip.Addr{a}
	for grown := true; grown; {
		grown = false
		for _, o := range d.svcs {
			var has []netip.Addr
			for _, h := range o.has {
				has = append(has, h.addr)
			}
			if o == s || slices.Contains(out, o) ||
				!slices.ContainsFunc(has, func(b netip.Addr) bool { return slices.Contains(addrs, b) }) {
				continue
			}
			out = append(out, o)
			addrs = append(addrs, has...)
			grown = true
		}
	}
	return out
}

// join finds an address that others have and s can share: the lowest of those that belong to
// its other address, else the one that was given first.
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
	if other := cmp.Or(s.expects, s.has[1-f]).addr; other.IsValid() && len(d.connected(s, other)) > 0 {
		slices.SortFunc(sharers, netip.Addr.Compare)
	}
	return dumbAddress{sharers[0], d.home(sharers[0]).Name, false}
}

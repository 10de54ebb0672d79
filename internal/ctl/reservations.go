// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// holding returns what the reservation holds that holds the address.
func (v *View) holding(a netip.Addr) *ipam.Holding {
	for i := range v.ipam.Reservations {
		h := &v.ipam.Reservations[i]
		if slices.ContainsFunc(h.Addresses, func(x ipam.Held) bool { return x.Address == a }) {
			return h
		}
	}
	return nil
}

// unused lists the reserved addresses that no Service has.
func (v *View) unused() []Address {
	var out []Address
	for _, h := range v.ipam.Reservations {
		for _, a := range h.Addresses {
			if v.assigned(a.Address) {
				continue
			}
			out = append(out, Address{
				Address: a.Address, Namespace: h.Key.Namespace, Pool: a.Pool, Reservation: h.Key.String(),
				Quota: v.quota(a.Pool, h.Key.Namespace, model.FamilyOf(a.Address)),
			})
		}
	}
	return out
}

// assigned reports whether a Service shows the address. The plan may be about
// to give it.
func (v *View) assigned(a netip.Addr) bool {
	return slices.ContainsFunc(v.snap.Services, func(s model.Service) bool { return slices.Contains(s.Assigned, a) })
}

// quota is "used/limit" of a namespace, or empty if it is not limited.
func (v *View) quota(pool, namespace string, f model.Family) string {
	for i := range v.snap.Pools {
		p := &v.snap.Pools[i]
		if p.Name != pool {
			continue
		}
		limit := p.Limit(v.namespace(namespace), f)
		if limit == model.NoLimit {
			return ""
		}
		return fmt.Sprintf("%d/%d", v.holds(p, namespace, f), limit)
	}
	return ""
}

func (v *View) namespace(name string) model.Namespace {
	if i := slices.IndexFunc(v.snap.Namespaces, func(n model.Namespace) bool { return n.Name == name }); i >= 0 {
		return v.snap.Namespaces[i]
	}
	return model.Namespace{Name: name}
}

// holds is how many addresses of a pool the Services and reservations of a namespace have.
func (v *View) holds(p *model.Pool, namespace string, f model.Family) int {
	has := map[netip.Addr]bool{}
	add := func(a netip.Addr) {
		if model.FamilyOf(a) == f && p.Contains(a) {
			has[a] = true
		}
	}
	for _, d := range v.ipam.Services {
		if d.Key.Namespace == namespace {
			for _, a := range d.Addresses {
				add(a)
			}
		}
	}
	for _, h := range v.ipam.Reservations {
		if h.Key.Namespace == namespace {
			for _, a := range h.Addresses {
				add(a.Address)
			}
		}
	}
	return len(has)
}

// reservations tells what is reserved for the Service, and what is wrong with
// it.
func (s *story) reservations() {
	var lines []string
	for i := range s.view.snap.Reservations {
		r := &s.view.snap.Reservations[i]
		if r.Key.Namespace != s.key.Namespace || !r.Admits(s.key.Name, s.svc.Labels) {
			continue
		}
		j := slices.IndexFunc(s.view.ipam.Reservations, func(h ipam.Holding) bool { return h.Key == r.Key })
		h := &s.view.ipam.Reservations[j]
		lines = append(lines, fmt.Sprintf("IPReservation %s\t%s", r.Key, reservedText(h)))
		if h.Reason.Code != reason.ObjectValid {
			lines = append(lines, "\t"+h.Reason.String())
		}
		if !h.Reason.Good() {
			s.fixFor(h.Reason.Code)
		}
	}
	s.section("Reserved for it", lines...)
}

func reservedText(h *ipam.Holding) string {
	if len(h.Addresses) == 0 {
		return "holds nothing"
	}
	parts := make([]string, len(h.Addresses))
	for i := range h.Addresses {
		a := &h.Addresses[i]
		switch {
		case len(a.UsedBy) > 0:
			parts[i] = fmt.Sprintf("%s (used by %s)", a.Address, enumerate(a.UsedBy, 3))
		case len(a.Last) > 0:
			parts[i] = fmt.Sprintf("%s (free, last used by %s)", a.Address, enumerate(a.Last, 3))
		default:
			parts[i] = fmt.Sprintf("%s (free)", a.Address)
		}
	}
	return "holds " + enumerate(parts, 5)
}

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

// reservationOf returns the reservation that holds an IP, or nil.
func (l *addressLister) reservationOf(ip netip.Addr) *ipam.Holding {
	for i := range l.view.ipam.Reservations {
		h := &l.view.ipam.Reservations[i]
		if slices.ContainsFunc(h.Addresses, func(held ipam.Held) bool { return held.Address == ip }) {
			return h
		}
	}
	return nil
}

// unusedReservedIPs lists the reserved IPs that no Service has.
func (l *addressLister) unusedReservedIPs() []Address {
	var out []Address
	for _, h := range l.view.ipam.Reservations {
		for _, held := range h.Addresses {
			if l.assigned(held.Address) {
				continue
			}
			out = append(out, Address{
				Address:     held.Address,
				Namespace:   h.Key.Namespace,
				Pool:        held.Pool,
				Reservation: h.Key.String(),
				Quota:       l.quota(held.Pool, h.Key.Namespace, model.FamilyOf(held.Address)),
			})
		}
	}
	return out
}

// assigned reports whether an IP is in the status of a Service. An IP that is only planned for one is not.
func (l *addressLister) assigned(ip netip.Addr) bool {
	hasIP := func(s model.Service) bool { return slices.Contains(s.Assigned, ip) }
	return slices.ContainsFunc(l.view.snap.Services, hasIP)
}

// quota returns a namespace's use of a pool in one family as "used/limit", or "" if there is no limit.
func (l *addressLister) quota(pool, namespace string, f model.Family) string {
	for i := range l.view.snap.Pools {
		p := &l.view.snap.Pools[i]
		if p.Name != pool {
			continue
		}
		limit := p.Limit(l.namespace(namespace), f)
		if limit == model.NoLimit {
			return ""
		}
		return fmt.Sprintf("%d/%d", l.quotaUsed(p, namespace, f), limit)
	}
	return ""
}

// namespace returns the namespace of that name, without labels if it is unknown.
func (l *addressLister) namespace(name string) model.Namespace {
	if i := slices.IndexFunc(l.view.snap.Namespaces, func(n model.Namespace) bool { return n.Name == name }); i >= 0 {
		return l.view.snap.Namespaces[i]
	}
	return model.Namespace{Name: name}
}

// quotaUsed counts the IPs of a pool and family that the Services and reservations of a namespace have.
func (l *addressLister) quotaUsed(p *model.Pool, namespace string, f model.Family) int {
	used := map[netip.Addr]bool{}
	add := func(ip netip.Addr) {
		if model.FamilyOf(ip) == f && p.Contains(ip) {
			used[ip] = true
		}
	}
	for _, d := range l.view.ipam.Services {
		if d.Key.Namespace == namespace {
			for _, ip := range d.Addresses {
				add(ip)
			}
		}
	}
	for _, h := range l.view.ipam.Reservations {
		if h.Key.Namespace == namespace {
			for _, held := range h.Addresses {
				add(held.Address)
			}
		}
	}
	return len(used)
}

// reservationLines describes the IPReservations that the Service may use, and adds advice on their problems.
func (e *explanation) reservationLines() []string {
	var lines []string
	for i := range e.view.snap.Reservations {
		r := &e.view.snap.Reservations[i]
		if r.Key.Namespace != e.key.Namespace || !r.Admits(e.key.Name, e.svc.Labels) {
			continue
		}
		j := slices.IndexFunc(e.view.ipam.Reservations, func(h ipam.Holding) bool { return h.Key == r.Key })
		h := &e.view.ipam.Reservations[j]
		lines = append(lines, fmt.Sprintf("IPReservation %s\t%s", r.Key, describeReservation(h)))
		if h.Reason.Code != reason.ObjectValid {
			lines = append(lines, "\t"+h.Reason.String())
		}
		if !h.Reason.Good() {
			e.adviseFor(h.Reason.Code)
		}
	}
	return lines
}

// describeReservation lists the IPs of a reservation, and the Services that use them.
func describeReservation(h *ipam.Holding) string {
	if len(h.Addresses) == 0 {
		return "holds nothing"
	}
	parts := make([]string, len(h.Addresses))
	for i := range h.Addresses {
		held := &h.Addresses[i]
		switch {
		case len(held.UsedBy) > 0:
			parts[i] = fmt.Sprintf("%s (used by %s)", held.Address, enumerate(held.UsedBy, 3))
		case len(held.Last) > 0:
			parts[i] = fmt.Sprintf("%s (free, last used by %s)", held.Address, enumerate(held.Last, 3))
		default:
			parts[i] = fmt.Sprintf("%s (free)", held.Address)
		}
	}
	return "holds " + enumerate(parts, 5)
}

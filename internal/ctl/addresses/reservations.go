// SPDX-License-Identifier: Apache-2.0

package addresses

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
)

// reservationOf returns the allocator's result for the IPReservation that holds an IP, or nil.
func (l *lister) reservationOf(ip netip.Addr) *ipam.Holding {
	for i := range l.view.IPAM.Reservations {
		h := &l.view.IPAM.Reservations[i]
		if slices.ContainsFunc(h.Addresses, func(held ipam.Held) bool { return held.Address == ip }) {
			return h
		}
	}
	return nil
}

// unusedReservedIPs lists the reserved IPs that no Service has.
func (l *lister) unusedReservedIPs() []Address {
	var out []Address
	for _, h := range l.view.IPAM.Reservations {
		for _, held := range h.Addresses {
			if len(l.view.Announce.ServicesAt(held.Address)) > 0 { // in a status, and not only planned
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

// quota returns a namespace's use of a pool in one family as "used/limit", or "" if there is no limit.
func (l *lister) quota(pool, namespace string, f model.Family) string {
	for i := range l.view.Snapshot.Pools {
		p := &l.view.Snapshot.Pools[i]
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
func (l *lister) namespace(name string) model.Namespace {
	i := slices.IndexFunc(l.view.Snapshot.Namespaces, func(n model.Namespace) bool { return n.Name == name })
	if i >= 0 {
		return l.view.Snapshot.Namespaces[i]
	}
	return model.Namespace{Name: name}
}

// quotaUsed counts the distinct IPs of a pool and family that the allocator plans for the Services and reservations of
// a namespace, whether or not they are in a status yet.
func (l *lister) quotaUsed(p *model.Pool, namespace string, f model.Family) int {
	used := map[netip.Addr]bool{}
	add := func(ip netip.Addr) {
		if model.FamilyOf(ip) == f && p.Contains(ip) {
			used[ip] = true
		}
	}
	for _, d := range l.view.IPAM.Services {
		if d.Key.Namespace == namespace {
			for _, ip := range d.Addresses {
				add(ip)
			}
		}
	}
	for _, h := range l.view.IPAM.Reservations {
		if h.Key.Namespace == namespace {
			for _, held := range h.Addresses {
				add(held.Address)
			}
		}
	}
	return len(used)
}

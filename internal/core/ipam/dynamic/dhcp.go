// SPDX-License-Identifier: Apache-2.0

package dynamic

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// prepareLeases prepares the DHCP pools of s for ipam.Plan. It assigns each granted lease to the Service that waited
// for it, and removes the leases that no Service uses from the pool's ranges. ipam.Plan then decides which Services may
// request new leases. Each range of a DHCP pool is one leased IP. A pool that was recreated without its status is
// marked RecoveringLeases, so that Services keep their IPs.
//
// It modifies the elements of s.Pools, s.Services and s.Reservations, but no slice within them.
func prepareLeases(s *model.Snapshot) {
	used := map[netip.Addr]bool{}
	services := map[model.ServiceKey]*model.Service{}
	for i := range s.Services {
		svc := &s.Services[i]
		services[svc.Key] = svc
		for _, ip := range svc.Assigned {
			used[ip] = true
		}
	}
	for i := range s.Pools {
		p := &s.Pools[i]
		if p.DHCP == nil {
			continue
		}
		if len(recoverLeases(s, p, time.Time{})) > 0 {
			p.RecoveringLeases = true
		}
		for _, l := range p.DHCP.Leases {
			if svc := services[l.Service]; !used[l.Address] && mayAssign(s, p, l.Address, svc) {
				svc.Assigned = append(slices.Clone(svc.Assigned), l.Address)
				used[l.Address] = true
			}
		}
		p.Ranges = filter(p.Ranges, func(r model.Range) bool { return used[r.From] })
		rejectReservations(s.Reservations, p.Name)
	}
}

// mayAssign reports whether svc, which may be nil, can be assigned the leased IP.
func mayAssign(s *model.Snapshot, p *model.Pool, ip netip.Addr, svc *model.Service) bool {
	if svc == nil || svc.Deleting {
		return false
	}
	_, occupied := occupant(s, ip)
	return p.Contains(ip) && !occupied
}

// rejectReservations marks the reservations of a DHCP pool as invalid.
func rejectReservations(reservations []model.Reservation, pool string) {
	for i := range reservations {
		if r := &reservations[i]; r.Pool == pool {
			r.Invalid = fmt.Sprintf("pool %q gets its addresses by DHCP: reserve them on the DHCP server", pool)
		}
	}
}

// occupant returns what uses ip outside of Herald's allocation, such as a node.
func occupant(s *model.Snapshot, ip netip.Addr) (model.Occupied, bool) {
	return find(s.Occupied, func(o model.Occupied) bool { return o.IP == ip })
}

// explainLease adds the state of a Service's lease, if it has or waits for one, to the reason of its decision.
func explainLease(s *model.Snapshot, d *ipam.Decision) {
	if d.PendingLease == nil {
		explainRenewal(s, d)
		return
	}
	if failure, failed := leaseFailure(s, d.PendingLease); failed {
		d.Reason = failure
	}
	if _, lease := findPending(s, d.PendingLease); lease.Unconfirmed.IsValid() {
		d.Reason.Text += "; one node has obtained a lease, waiting for a second node to confirm it"
	}
	for _, ip := range d.Addresses {
		d.Reason.Text += "; the Service has " + ip.String()
	}
}

// explainRenewal warns if the Service has a leased IP whose renewal fails.
func explainRenewal(s *model.Snapshot, d *ipam.Decision) {
	ip, ok := find(d.Addresses, netip.Addr.Is4)
	if !ok {
		return
	}
	pool, ok := find(s.Pools, func(p model.Pool) bool { return p.DHCP != nil && p.Contains(ip) })
	if !ok {
		return
	}
	lease, _ := find(pool.DHCP.Leases, func(l model.Lease) bool { return l.Address == ip })
	if lease.Problem == "" {
		return
	}
	end := lease.Until.UTC().Format(time.RFC3339)
	d.Reason.Text += fmt.Sprintf("; its lease expires at %s and is not being renewed: %s", end, lease.Problem)
	if d.Reason.Good() { // LeaseNotRenewed is Good too, and must not turn a False condition into a True one
		d.Reason.Code = reason.LeaseNotRenewed
	}
}

// findPending returns the pool of a pending lease and its entry in the pool's status. The entry is the zero Lease until
// the controller has written it.
func findPending(s *model.Snapshot, pending *ipam.PendingLease) (model.Pool, model.Lease) {
	pool, _ := find(s.Pools, func(p model.Pool) bool { return p.Name == pending.Pool })
	lease, _ := find(pool.DHCP.Leases, func(l model.Lease) bool { return l.Service == pending.Holder })
	return pool, lease
}

// leaseFailure explains why a pending lease gives the Service no IP. failed is false while the first request is in
// flight.
func leaseFailure(s *model.Snapshot, pending *ipam.PendingLease) (_ reason.Reason, failed bool) {
	pool, lease := findPending(s, pending)
	user, occupied := occupant(s, lease.Address)
	switch {
	case len(pool.DHCP.Clients) == 0 && lease.MAC != "":
		return reason.New(reason.LeaseFailed,
			"no speaker can request a lease for pool %q: none is running, or no node is in spec.dhcp.subnet",
			pool.Name), true
	case lease.Problem != "":
		return reason.New(reason.LeaseFailed, "pool %q cannot obtain a lease: %s", pool.Name, lease.Problem), true
	case occupied:
		return reason.New(reason.LeaseFailed,
			"the leased address %s belongs to %s: exclude it from the DHCP server's range",
			lease.Address, user.By), true
	case lease.Address.IsValid():
		return reason.New(reason.LeaseFailed,
			"other Services use %s, which is leased for this Service: share it, or rename the Service",
			lease.Address), true
	}
	return reason.Reason{}, false
}

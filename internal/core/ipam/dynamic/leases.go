// SPDX-License-Identifier: Apache-2.0

package dynamic

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
)

// recoveryGracePeriod is how long a Service keeps an IP whose lease is missing from the pool's status,
// unless the DHCP server confirms the IP.
const recoveryGracePeriod = 5 * time.Minute

// nextLeases returns the desired DHCP status of a pool: the nodes that act as clients, and the leases that Services use
// or wait for. The speakers talk to the server, and a lease changes only if enough of their reports agree; see
// leaseVote.
//
// It also returns when the clients next rotate, a renewal becomes overdue or a lease expires, whichever is first. That
// time is zero if there is no such event.
func nextLeases(
	s *model.Snapshot, p *model.Pool, r *Result, reports []NodeReport, now time.Time,
) (*model.DHCPSource, time.Time) {
	next := *p.DHCP
	next.Leases = desiredLeases(s, p, r, now)
	nextPool := &model.Pool{Name: p.Name, DHCP: &next}
	var deadline time.Time
	for i := range next.Leases {
		lease := &next.Leases[i]
		reported := leaseReports(s, nextPool, lease, reports, now)
		vote := newLeaseVote(reported, now)
		*lease = vote.apply(*lease)
		live := liveReports(reported)
		lease.Unconfirmed = unconfirmedIP(live, lease.Address)
		lease.Problem = leaseProblem(live, *lease, now)
		if vote.ended(*lease) {
			lease.Address = netip.Addr{}
			lease.Server = netip.Addr{}
			lease.Since = time.Time{}
			lease.Until = time.Time{}
		}
		for _, at := range []time.Time{rebindingTime(*lease), lease.Until} {
			if now.Before(at) {
				deadline = pace.Earlier(deadline, at)
			}
		}
	}
	clients, turnEnds := chooseClients(&next, reports, now)
	next.Clients = clients
	return &next, pace.Earlier(deadline, turnEnds)
}

// desiredLeases returns the leases that Services use or wait for according to r, sorted by Service.
func desiredLeases(s *model.Snapshot, p *model.Pool, r *Result, now time.Time) []model.Lease {
	used := map[netip.Addr]bool{}
	for i := range r.Services {
		for _, ip := range r.Services[i].Addresses {
			used[ip] = true
		}
		for _, c := range r.Services[i].Cleared { // the revocation may yet be called off
			used[c.Address] = true
		}
	}
	waiting := r.Waiting[p.Name]
	leases := filter(p.DHCP.Leases, func(l model.Lease) bool {
		return slices.Contains(waiting, l.Service) || (used[l.Address] && p.Contains(l.Address))
	})
	leases = append(leases, recoverLeases(s, p, now.Add(recoveryGracePeriod))...)
	for _, key := range waiting {
		if !slices.ContainsFunc(leases, func(l model.Lease) bool { return l.Service == key }) {
			leases = append(leases, model.Lease{Service: key, MAC: clientMAC(s.Cluster, p.Name, key)})
		}
	}
	slices.SortFunc(leases, func(a, b model.Lease) int { return a.Service.Compare(b.Service) })
	return leases
}

// rebindingTime returns when the renewal of a lease is overdue: at 7/8 of its duration
// (T2 in RFC 2131 section 4.4.5).
func rebindingTime(l model.Lease) time.Time { return l.Until.Add(-l.Until.Sub(l.Since) / 8) }

// recoverLeases reconstructs the leases of a pool that lost its status when it was deleted and recreated. It takes the
// IPs from the Services whose annotation names the pool, and sets each lease to expire at until. It returns nil if the
// pool has a DHCP status.
func recoverLeases(s *model.Snapshot, p *model.Pool, until time.Time) []model.Lease {
	if len(p.DHCP.Clients) > 0 || len(p.DHCP.Leases) > 0 {
		return nil
	}
	var out []model.Lease
	for i := range s.Services {
		svc := &s.Services[i]
		if !slices.Contains(svc.AssignedPools, p.Name) {
			continue
		}
		ip, _ := find(svc.Assigned, netip.Addr.Is4)
		lease := model.Lease{Service: svc.Key, MAC: clientMAC(s.Cluster, p.Name, svc.Key), Address: ip, Until: until}
		shared := slices.ContainsFunc(out, func(l model.Lease) bool { return l.Address == ip })
		if !shared && RefusalReason(s, p, &lease, ip) == "" {
			out = append(out, lease)
		}
	}
	return out
}

// clientMAC derives a stable, synthetic MAC address that identifies a Service to the DHCP server. A node's MAC address
// would be unsafe: some servers ignore the client identifier and would confuse the Service's lease with the node's,
// costing the node its IP.
func clientMAC(cluster, pool string, key model.ServiceKey) string {
	sum := sha256.Sum256([]byte(cluster + "/" + pool + "/" + key.String()))
	// 02 marks a locally administered unicast address (IEEE 802c).
	return fmt.Sprintf("02:%02x:%02x:%02x:%02x:%02x", sum[0], sum[1], sum[2], sum[3], sum[4])
}

// Hostname returns the host name that a Service sends to the DHCP server: one DNS label
// (RFC 1123 section 2.1). It includes the namespace, so a tenant cannot take a name such as "wpad".
func Hostname(key model.ServiceKey) string {
	const maxLabelLength = 63
	name := key.Name + "-" + key.Namespace
	return strings.TrimLeft(name[max(0, len(name)-maxLabelLength):], "-")
}

// RefusalReason explains why a DHCP pool cannot accept the IP that a server offers for a lease. It returns "" if the
// pool can.
func RefusalReason(s *model.Snapshot, pool *model.Pool, lease *model.Lease, ip netip.Addr) string {
	if !ip.Is4() || !ip.IsGlobalUnicast() || ip.As4()[0] == 0 { // 0.0.0.0/8 is "this network" (RFC 1122)
		return "it is not a valid IPv4 host address"
	}
	node, listed := find(s.Nodes, func(n model.Node) bool { return slices.Contains(n.Addresses, ip) })
	if listed && ip != lease.Address { // any kubelet can list an IP that is already leased
		return fmt.Sprintf("it is the address of node %s: exclude it from the DHCP server's range", node.Name)
	}
	if other, ok := find(s.Pools, func(p model.Pool) bool { return p.Name != pool.Name && p.Contains(ip) }); ok {
		return fmt.Sprintf("it is in pool %q: exclude it from the DHCP server's range", other.Name)
	}
	sameIP := func(l model.Lease) bool { return l.Address == ip && l.MAC != lease.MAC }
	if other, ok := find(pool.DHCP.Leases, sameIP); ok && other.MAC != "" {
		return fmt.Sprintf("Service %s already uses it: the server must distinguish clients by client identifier",
			other.Service)
	}
	if subnet := pool.DHCP.Subnet; subnet.IsValid() && !subnet.Contains(ip) && ip != lease.Address {
		return "it is not in spec.dhcp.subnet"
	}
	return ""
}

// LeasedIPs returns the IPs of all DHCP pools. Each range of such a pool is one leased IP.
func LeasedIPs(s *model.Snapshot) (ips []netip.Addr) {
	for i := range s.Pools {
		if p := &s.Pools[i]; p.DHCP != nil {
			for _, r := range p.Ranges {
				ips = append(ips, r.From)
			}
		}
	}
	return ips
}

// WithoutExpiredLeases returns the Services without the IPs whose leases in s have expired. Speakers use it to stop
// announcing such IPs even while the controller or the API server is unavailable. own contains the leases that this
// speaker obtained directly from the server, by pool name. They may be more recent than those in s.
//
// next is when the next lease expires, or the zero time if there is none.
func WithoutExpiredLeases(
	s *model.Snapshot, services model.Services, own map[string][]model.Lease, now time.Time,
) (_ model.Services, next time.Time) {
	expired := map[netip.Addr]bool{}
	for i := range s.Pools {
		p := &s.Pools[i]
		if p.DHCP == nil {
			continue
		}
		for _, l := range p.DHCP.Leases {
			l = renewed(l, own[p.Name])
			if l.Valid(now) {
				next = pace.Earlier(next, l.Until)
			} else if p.Contains(l.Address) {
				expired[l.Address] = true
			}
		}
	}
	if len(expired) == 0 {
		return services, next
	}
	isExpired := func(ip netip.Addr) bool { return expired[ip] }
	for key, svc := range services.All() {
		if slices.ContainsFunc(svc.Assigned, isExpired) {
			limited := *svc
			limited.Assigned = without(svc.Assigned, isExpired)
			services = services.With(key, &limited)
		}
	}
	return services, next
}

// renewed returns the speaker's own renewal of the listed lease if that expires later, and listed otherwise.
func renewed(listed model.Lease, own []model.Lease) model.Lease {
	extends := func(l model.Lease) bool {
		return l.MAC == listed.MAC && l.Address == listed.Address && l.Until.After(listed.Until)
	}
	if l, ok := find(own, extends); ok {
		return l
	}
	return listed
}

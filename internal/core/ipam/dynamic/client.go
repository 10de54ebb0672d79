// SPDX-License-Identifier: Apache-2.0

package dynamic

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/sorted"
)

const (
	// maxClients is the number of nodes that act as DHCP clients for a pool. Two must agree on a lease, so three
	// tolerate one failed or compromised node.
	maxClients = 3
	// clientTurn is how long the same nodes act as the DHCP clients while requests fail.
	clientTurn = time.Minute
)

// chooseClients returns the nodes that act as the pool's DHCP clients, sorted. It keeps the current ones if possible.
// The nodes use the same synthetic MAC address for a Service, so all of them get the same lease.
//
// While requests fail, the nodes take turns, and turnEnds is not zero. The clock determines whose turn
// it is, so a server that is down causes only one status update per turn.
func chooseClients(
	source *model.DHCPSource, reports []NodeReport, now time.Time,
) (clients []model.NodeName, turnEnds time.Time) {
	canObtain := func(r NodeReport) bool { return r.canRequest(source, netip.Addr{}) }
	canRenew := func(r NodeReport) bool {
		return slices.ContainsFunc(source.Leases, func(l model.Lease) bool { return r.canRequest(source, l.Address) })
	}
	candidates := filter(reports, func(r NodeReport) bool { return canObtain(r) || canRenew(r) })
	current := source.Clients
	failing := slices.ContainsFunc(source.Leases, func(l model.Lease) bool { return l.Problem != "" })
	if failing && len(candidates) > maxClients {
		first := int(now.Unix()/int64(clientTurn.Seconds())) % len(candidates)
		candidates = slices.Concat(candidates[first:], candidates[:first])
		current = nil
		turnEnds = now.Truncate(clientTurn).Add(clientTurn)
	}
	// Dead nodes sort last but remain candidates. Otherwise a compromised speaker could become the only client by
	// reporting all other nodes as dead.
	slices.SortStableFunc(candidates, func(a, b NodeReport) int {
		return cmp.Or(
			trueFirst(!a.Dead, !b.Dead),
			trueFirst(canObtain(a), canObtain(b)),
			trueFirst(canRenew(a), canRenew(b)),
			trueFirst(slices.Contains(current, a.Node), slices.Contains(current, b.Node)),
		)
	})
	for _, r := range candidates[:min(len(candidates), maxClients)] {
		clients = append(clients, r.Node)
	}
	slices.Sort(clients)
	return clients, turnEnds
}

// trueFirst is a comparison function that sorts true before false.
func trueFirst(a, b bool) int { return sorted.CompareBools(b, a) }

// canRequest reports whether the node is in a subnet where it can request a lease. See CanRequestIn.
func (r NodeReport) canRequest(source *model.DHCPSource, leased netip.Addr) bool {
	return slices.ContainsFunc(r.Subnets, func(subnet netip.Prefix) bool {
		return CanRequestIn(source, leased, subnet)
	})
}

// CanRequestIn reports whether a node can request a lease in one of its subnets. leased is the lease's IP, or the zero
// Addr for a new lease. The server itself may be in another subnet, behind a relay.
//
// spec.dhcp.subnet applies only to new leases. An existing lease is renewed in the subnet of its IP, so a typo in that
// field does not make it expire.
func CanRequestIn(source *model.DHCPSource, leased netip.Addr, subnet netip.Prefix) bool {
	if leased.IsValid() {
		return subnet.Contains(leased)
	}
	return subnet.Addr().Is4() && (!source.Subnet.IsValid() || source.Subnet.Overlaps(subnet))
}

// SPDX-License-Identifier: Apache-2.0

package dynamic

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// clientTurn is how long each node acts as the DHCP client while requests fail.
const clientTurn = time.Minute

// chooseClient returns the report of the node that acts as the pool's DHCP client, or the zero value
// if no node can. It chooses a live node in the subnet of the pool or of its leases, and keeps the
// current client if possible. Two clients at a time do no harm: the server cannot tell them apart.
//
// While requests fail, the nodes take turns, and turnEnds is not zero. The clock determines whose turn
// it is, so a server that is down causes only one status update per turn.
func chooseClient(source *model.DHCPSource, reports []NodeReport, now time.Time) (_ NodeReport, turnEnds time.Time) {
	// If no node is in the pool's subnet, that subnet is wrong, and all nodes remain candidates.
	inPoolSubnet := filter(reports, func(r NodeReport) bool { return r.canRequest(source, model.Lease{}) })
	if len(inPoolSubnet) > 0 {
		reports = inPoolSubnet
	}
	leases := decidingLeases(source, reports)
	candidates := filter(reports, func(r NodeReport) bool {
		return slices.ContainsFunc(leases, func(l model.Lease) bool { return r.canRequest(source, l) })
	})
	if len(candidates) == 0 {
		return NodeReport{}, time.Time{}
	}
	if slices.ContainsFunc(leases, func(l model.Lease) bool { return l.Problem != "" }) {
		turn := int(now.Unix() / int64(clientTurn.Seconds()))
		return candidates[turn%len(candidates)], now.Truncate(clientTurn).Add(clientTurn)
	}
	if current, ok := find(candidates, func(r NodeReport) bool { return r.Node == source.Client }); ok {
		return current, time.Time{}
	}
	return candidates[0], time.Time{}
}

// decidingLeases returns the leases for which the client is chosen: those that some node can renew.
// Without any, it returns the first lease that has no IP yet, or else an empty lease.
func decidingLeases(source *model.DHCPSource, reports []NodeReport) []model.Lease {
	renewable := filter(source.Leases, func(l model.Lease) bool {
		canRenew := func(r NodeReport) bool { return r.canRequest(source, l) }
		return l.Address.IsValid() && slices.ContainsFunc(reports, canRenew)
	})
	if len(renewable) > 0 {
		return renewable
	}
	pending, _ := find(source.Leases, func(l model.Lease) bool { return !l.Address.IsValid() })
	return []model.Lease{pending}
}

// canRequest reports whether the node is alive, and in a subnet where the lease's server may be.
func (r NodeReport) canRequest(source *model.DHCPSource, l model.Lease) bool {
	hasServer := func(subnet netip.Prefix) bool { return ServerMayBeIn(source, l.Address, subnet) }
	return !r.Dead && slices.ContainsFunc(r.Subnets, hasServer)
}

// ServerMayBeIn reports whether the DHCP server of a lease may be in a subnet of a node. leased is
// the lease's IP, or the zero Addr for a new lease.
//
// A lease is renewed in the subnet of its IP, so a mistake in spec.dhcp.subnet ends no lease.
func ServerMayBeIn(source *model.DHCPSource, leased netip.Addr, subnet netip.Prefix) bool {
	if leased.IsValid() {
		return subnet.Contains(leased)
	}
	return subnet.Addr().Is4() && (!source.Subnet.IsValid() || source.Subnet.Overlaps(subnet))
}

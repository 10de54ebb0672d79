// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netlink

import (
	"fmt"
	"net/netip"

	rtnl "github.com/vishvananda/netlink"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/rtlink"
)

// DefaultGateways returns the next hops of all default routes in the main table, whatever their metrics. Other tables
// belong to CNIs and VPNs. It is expensive on a node with many routes, because the kernel has to dump all of them.
func DefaultGateways() ([]bgp.Gateway, error) {
	var gateways []bgp.Gateway
	for _, family := range []int{rtnl.FAMILY_V4, rtnl.FAMILY_V6} {
		// A filter without a destination selects default routes, and one without a table the main table.
		routes, err := rtnl.RouteListFiltered(family, &rtnl.Route{}, rtnl.RT_FILTER_DST)
		if err != nil {
			return nil, fmt.Errorf("list routes: %w", err)
		}
		for i := range routes {
			gateways = append(gateways, gatewaysOf(&routes[i])...)
		}
	}
	return gateways, nil
}

// gatewaysOf returns the next hops of a route, which may be a multipath route.
func gatewaysOf(route *rtnl.Route) []bgp.Gateway {
	var gateways []bgp.Gateway
	single := &rtnl.NexthopInfo{LinkIndex: route.LinkIndex, Gw: route.Gw, Via: route.Via}
	for _, hop := range append(route.MultiPath, single) {
		address := hop.Gw
		if via, ok := hop.Via.(*rtnl.Via); ok { // an IPv4 route with an IPv6 next hop
			address = via.Addr
		}
		ip, ok := netip.AddrFromSlice(address)
		if !ok {
			continue
		}
		link, err := rtlink.ByIndex(hop.LinkIndex)
		if err != nil {
			continue // the interface has just been removed
		}
		gateways = append(gateways, bgp.Gateway{Address: ip.Unmap(), Interface: link.Attrs().Name})
	}
	return gateways
}

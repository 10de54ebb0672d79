// SPDX-License-Identifier: Apache-2.0

//go:build linux

package links

import (
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// DefaultGateways returns the next hops of all default routes in the main table, whatever their metrics. Other tables belong to
// CNIs and VPNs. The kernel has to list all routes for this.
func DefaultGateways() (out []bgp.Gateway, err error) {
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		// A filter without a destination selects default routes, and one without a table the main table.
		routes, err := netlink.RouteListFiltered(family, &netlink.Route{}, netlink.RT_FILTER_DST)
		if err != nil {
			return nil, fmt.Errorf("list routes: %w", err)
		}
		for i := range routes {
			r := &routes[i]
			for _, hop := range append(r.MultiPath, &netlink.NexthopInfo{LinkIndex: r.LinkIndex, Gw: r.Gw, Via: r.Via}) {
				if via, ok := hop.Via.(*netlink.Via); ok { // an IPv4 route with an IPv6 next hop
					hop.Gw = via.Addr
				}
				if ip, ok := netip.AddrFromSlice(hop.Gw); ok {
					if link, err := netlink.LinkByIndex(hop.LinkIndex); err == nil { // else it has just been removed
						out = append(out, bgp.Gateway{Address: ip.Unmap(), Interface: link.Attrs().Name})
					}
				}
			}
		}
	}
	return out, nil
}

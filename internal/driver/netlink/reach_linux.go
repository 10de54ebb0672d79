// SPDX-License-Identifier: Apache-2.0

package netlink

import (
	"fmt"
	"slices"

	rtnl "github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// routeKey identifies a set of competing routes. The kernel only uses the one with the lowest metric.
type routeKey struct {
	table       int
	destination string
}

// IPv4Reach returns the Reach of each interface, by index, as reverse path filtering sees it. It ignores the tables of
// SetPolicyRoutes, because only replies carry the marks that select them. It is expensive on a node with many routes.
func IPv4Reach() (map[int]Reach, error) {
	anyTable := &rtnl.Route{Table: unix.RT_TABLE_UNSPEC}
	routes, err := rtnl.RouteListFiltered(rtnl.FAMILY_V4, anyTable, rtnl.RT_FILTER_TABLE)
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	routes = slices.DeleteFunc(routes, func(r rtnl.Route) bool {
		return r.Type != unix.RTN_UNICAST || isGatewayTable(r.Table)
	})
	keyOf := func(r *rtnl.Route) routeKey { return routeKey{table: r.Table, destination: r.Dst.String()} }
	lowestMetric := map[routeKey]int{}
	for i := range routes {
		if metric, known := lowestMetric[keyOf(&routes[i])]; !known || routes[i].Priority < metric {
			lowestMetric[keyOf(&routes[i])] = routes[i].Priority
		}
	}
	reach := map[int]Reach{}
	for i := range routes {
		if route := &routes[i]; route.Priority == lowestMetric[keyOf(route)] {
			addReach(reach, route)
		}
	}
	return reach, nil
}

// addReach raises the Reach of the interfaces of a route, which may be a multipath route.
func addReach(reach map[int]Reach, route *rtnl.Route) {
	hops := route.MultiPath
	if len(hops) == 0 {
		hops = []*rtnl.NexthopInfo{{LinkIndex: route.LinkIndex, Gw: route.Gw, Via: route.Via}}
	}
	for _, hop := range hops {
		if hop.Gw != nil || hop.Via != nil {
			reach[hop.LinkIndex] = ReachesRemote
		} else {
			reach[hop.LinkIndex] = max(reach[hop.LinkIndex], ReachesOnLink)
		}
	}
}

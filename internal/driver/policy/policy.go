// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package policy routes marked packets to gateways. For each gateway, it keeps what these commands would make:
//
//	ip rule add priority 32000 fwmark MARK/0x103f lookup main suppress_prefixlength 0
//	ip rule add priority 32001 fwmark MARK/0x103f lookup TABLE
//	ip route add default via GATEWAY dev LINK onlink table TABLE
//
// So the gateway replaces only the default route. Package nft sets the marks. Without them, these rules do nothing.
package policy

import (
	"errors"
	"fmt"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/ruleset"
)

const (
	priority = 32000
	// tableBase plus a mark is the number of its table.
	tableBase = 0x48520000
)

// SetPolicyRoutes adds what is missing, and removes its own rules that are not wanted. It needs CAP_NET_ADMIN.
func SetPolicyRoutes(gateways []ruleset.Gateway) error {
	var errs []error
	for _, family := range []int{unix.AF_INET, unix.AF_INET6} {
		var missing []netlink.Rule
		for _, g := range gateways {
			if g.To.Addr.Is4() != (family == unix.AF_INET) {
				continue
			}
			route := netlink.Route{Table: tableBase + int(g.Mark), LinkIndex: g.To.Interface, Gw: g.To.Addr.AsSlice(), Flags: unix.RTNH_F_ONLINK}
			if err := netlink.RouteReplace(&route); err != nil {
				errs = append(errs, fmt.Errorf("add a route to the gateway %s: %w", g.To.Addr, err))
			}
			missing = append(missing, rule(family, g.Mark, priority, unix.RT_TABLE_MAIN), rule(family, g.Mark, priority+1, route.Table))
		}
		have, _ := netlink.RuleList(family) // the kernel may lack the family
		for _, r := range slices.DeleteFunc(have, foreign) {
			before := len(missing)
			if missing = slices.DeleteFunc(missing, func(w netlink.Rule) bool { return w.Mark == r.Mark && w.Table == r.Table }); len(missing) == before {
				errs = append(errs, remove(rule(family, r.Mark, r.Priority, r.Table)))
			}
		}
		for i := range missing {
			if err := netlink.RuleAdd(&missing[i]); err != nil {
				errs = append(errs, fmt.Errorf("add a rule of policy routing: %w", err))
			}
		}
	}
	return errors.Join(errs...)
}

func rule(family int, mark uint32, priority, table int) netlink.Rule {
	r := netlink.NewRule()
	r.Family, r.Mark, r.Mask, r.Priority, r.Table = family, mark, new(uint32(ruleset.MarkMask)), priority, table
	if table == unix.RT_TABLE_MAIN {
		r.SuppressPrefixlen = 0
	}
	return *r
}

func foreign(r netlink.Rule) bool {
	placed := r.Priority == priority && r.Table == unix.RT_TABLE_MAIN || r.Priority == priority+1 && r.Table == tableBase+int(r.Mark)
	return !placed || r.Mask == nil || *r.Mask != ruleset.MarkMask || r.Mark < ruleset.FirstMark || r.Mark >= ruleset.FirstMark+ruleset.MaxGateways
}

func remove(r netlink.Rule) error {
	if r.Table != unix.RT_TABLE_MAIN {
		routes, _ := netlink.RouteListFiltered(r.Family, &netlink.Route{Table: r.Table}, netlink.RT_FILTER_TABLE)
		for i := range routes {
			_ = netlink.RouteDel(&routes[i]) // it does nothing without its rule
		}
	}
	return netlink.RuleDel(&r)
}

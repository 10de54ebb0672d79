// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netlink

import (
	"errors"
	"fmt"
	"slices"

	rtnl "github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/ruleset"
)

const (
	// mainRulePriority is the priority of the rules that look in the main table, but ignore its default route.
	mainRulePriority = 32000
	// gatewayRulePriority is the priority of the rules that look in a gateway's own table.
	gatewayRulePriority = mainRulePriority + 1
	// tableBase plus a gateway's mark is the number of its routing table.
	tableBase = 0x48520000
)

// SetPolicyRoutes routes marked packets through the given gateways, and removes Herald's rules for all others. For
// each gateway it maintains what these commands would create:
//
//	ip rule add priority 32000 fwmark MARK/0x103f lookup main suppress_prefixlength 0
//	ip rule add priority 32001 fwmark MARK/0x103f lookup TABLE
//	ip route add default via GATEWAY dev INTERFACE onlink table TABLE
//
// So the gateway replaces only the default route. Package nft sets the marks; without them these rules do nothing.
//
// It is idempotent and needs CAP_NET_ADMIN. It continues after a failure, and returns all errors joined.
func SetPolicyRoutes(gateways []ruleset.Gateway) error {
	var errs []error
	for _, family := range []int{unix.AF_INET, unix.AF_INET6} {
		var desired []rtnl.Rule
		for _, g := range gateways {
			if g.To.Addr.Is4() != (family == unix.AF_INET) {
				continue
			}
			errs = append(errs, setDefaultRoute(g))
			desired = append(desired,
				newRule(family, g.Mark, mainRulePriority, unix.RT_TABLE_MAIN),
				newRule(family, g.Mark, gatewayRulePriority, tableOf(g.Mark)),
			)
		}
		errs = append(errs, setRules(family, desired))
	}
	return errors.Join(errs...)
}

// tableOf returns the routing table of the gateway with the given mark.
func tableOf(mark uint32) int { return tableBase + int(mark) }

// setDefaultRoute creates or replaces the only route in a gateway's table.
func setDefaultRoute(g ruleset.Gateway) error {
	route := rtnl.Route{
		Table:     tableOf(g.Mark),
		LinkIndex: g.To.Interface,
		Gw:        g.To.Addr.AsSlice(),
		Flags:     unix.RTNH_F_ONLINK,
	}
	if err := rtnl.RouteReplace(&route); err != nil {
		return fmt.Errorf("add a route to the gateway %s: %w", g.To.Addr, err)
	}
	return nil
}

// setRules makes the desired rules Herald's only ones in an address family.
func setRules(family int, desired []rtnl.Rule) error {
	var errs []error
	missing := slices.Clone(desired)
	existing, _ := rtnl.RuleList(family) // the kernel may lack the family
	for _, rule := range existing {
		if !isOwnRule(rule) {
			continue
		}
		matches := func(other rtnl.Rule) bool { return other.Mark == rule.Mark && other.Table == rule.Table }
		if slices.ContainsFunc(missing, matches) {
			missing = slices.DeleteFunc(missing, matches)
			continue
		}
		errs = append(errs, deleteRule(newRule(family, rule.Mark, rule.Priority, rule.Table)))
	}
	for i := range missing {
		if err := rtnl.RuleAdd(&missing[i]); err != nil {
			errs = append(errs, fmt.Errorf("add a rule of policy routing: %w", err))
		}
	}
	return errors.Join(errs...)
}

// newRule returns the rule that looks up packets with a mark in a table.
func newRule(family int, mark uint32, priority, table int) rtnl.Rule {
	rule := rtnl.NewRule()
	rule.Family = family
	rule.Mark = mark
	rule.Mask = new(uint32(ruleset.MarkMask))
	rule.Priority = priority
	rule.Table = table
	if table == unix.RT_TABLE_MAIN {
		rule.SuppressPrefixlen = 0
	}
	return *rule
}

// isOwnRule reports whether SetPolicyRoutes can have created a rule. Other rules are never touched.
func isOwnRule(rule rtnl.Rule) bool {
	isMainRule := rule.Priority == mainRulePriority && rule.Table == unix.RT_TABLE_MAIN
	isGatewayRule := rule.Priority == gatewayRulePriority && rule.Table == tableOf(rule.Mark)
	if !isMainRule && !isGatewayRule {
		return false
	}
	ownMask := rule.Mask != nil && *rule.Mask == ruleset.MarkMask
	ownMark := rule.Mark >= ruleset.FirstMark && rule.Mark < ruleset.FirstMark+ruleset.MaxGateways
	return ownMask && ownMark
}

// deleteRule deletes a rule, and the routes of its table unless that is the main one.
func deleteRule(rule rtnl.Rule) error {
	if rule.Table != unix.RT_TABLE_MAIN {
		routes, _ := rtnl.RouteListFiltered(rule.Family, &rtnl.Route{Table: rule.Table}, rtnl.RT_FILTER_TABLE)
		for i := range routes {
			_ = rtnl.RouteDel(&routes[i]) // a leftover route does nothing without its rule
		}
	}
	return rtnl.RuleDel(&rule)
}

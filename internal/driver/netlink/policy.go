// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netlink

import (
	"errors"
	"fmt"
	"net"
	"slices"

	rtnl "github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"go4.org/netipx"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

const (
	// mainRulePriority is the priority of the rules that look in the main table, but ignore its default route.
	mainRulePriority = 32000
	// gatewayRulePriority is the priority of the rules that look in a gateway's own table.
	gatewayRulePriority = mainRulePriority + 1
)

// SetPolicyRoutes routes marked packets through the given gateways, and removes Herald's rules for all others. For
// each gateway it maintains what these commands would create:
//
//	ip rule add priority 32000 fwmark MARK/0x103f lookup main suppress_prefixlength 0 proto kernel
//	ip rule add priority 32001 fwmark MARK/0x103f lookup TABLE proto kernel
//	ip route add default via GATEWAY dev INTERFACE onlink table TABLE proto kernel
//
// So the gateway replaces only the default route. Package nft sets the marks; without them these rules do nothing. A
// data plane that bypasses netfilter sends unmarked replies, so each VIP in the gateway's Sources gets the same two
// rules with "from VIP" in place of the mark.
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
			desired = append(desired, gatewayRules(family, g)...)
		}
		errs = append(errs, setRules(family, desired))
	}
	return errors.Join(errs...)
}

// gatewayRules returns the rules of one gateway.
func gatewayRules(family int, g ruleset.Gateway) []rtnl.Rule {
	byMark := []rtnl.Rule{
		newRule(family, g.Mark, mainRulePriority, unix.RT_TABLE_MAIN),
		newRule(family, g.Mark, gatewayRulePriority, tableOf(g.Mark)),
	}
	rules := slices.Clone(byMark)
	for _, source := range g.Sources {
		for _, rule := range byMark {
			rules = append(rules, bySource(rule, netipx.AddrIPNet(source)))
		}
	}
	return rules
}

// bySource returns a rule that matches a source instead of its mark.
func bySource(rule rtnl.Rule, source *net.IPNet) rtnl.Rule {
	rule.Mark = 0
	rule.Mask = nil
	rule.Src = source
	return rule
}

// ProbePolicyRoutes returns an error if the kernel has no routing rules for an IP family, as SetPolicyRoutes needs.
func ProbePolicyRoutes(family model.Family) error {
	option := "CONFIG_IP_MULTIPLE_TABLES"
	if family == model.IPv6 {
		option = "CONFIG_IPV6_MULTIPLE_TABLES"
	}
	_, err := rtnl.RuleList(addressFamily(family))
	if errors.Is(err, unix.EAFNOSUPPORT) || errors.Is(err, unix.EOPNOTSUPP) {
		return fmt.Errorf("the kernel has no routing rules, which need %s", option)
	}
	return nil // any other failure may be transient, and SetPolicyRoutes reports it
}

// HasPolicyRoutes reports whether the kernel routes marked packets through the gateways, as SetPolicyRoutes has set
// them.
func HasPolicyRoutes(gateways []ruleset.Gateway) bool {
	if len(gateways) == 0 {
		return true
	}
	rules, _ := rtnl.RuleList(rtnl.FAMILY_ALL)
	own := slices.DeleteFunc(rules, func(rule rtnl.Rule) bool { return !isOwnRule(rule) })
	selectors := len(gateways)
	for _, g := range gateways {
		selectors += len(g.Sources)
	}
	if len(own) != 2*selectors {
		return false
	}
	return !slices.ContainsFunc(gateways, func(g ruleset.Gateway) bool { return !hasDefaultRoute(g) })
}

// hasDefaultRoute reports whether a gateway's table has its route.
func hasDefaultRoute(g ruleset.Gateway) bool {
	want := defaultRoute(g)
	routes := routesOfTable(nl.GetIPFamily(want.Gw), want.Table)
	return len(routes) == 1 && routes[0].LinkIndex == want.LinkIndex && routes[0].Gw.Equal(want.Gw)
}

// routesOfTable returns the routes of one table in an address family, or nil after an error.
func routesOfTable(family, table int) []rtnl.Route {
	handle, err := rtnl.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil
	}
	defer handle.Close()
	_ = handle.SetStrictCheck(true) // the kernel then lists only that table
	routes, _ := handle.RouteListFiltered(family, &rtnl.Route{Table: table}, rtnl.RT_FILTER_TABLE)
	return routes
}

// tableOf returns the routing table of the gateway with the given mark.
func tableOf(mark uint32) int { return tableBase + int(mark) }

// defaultRoute returns the only route in a gateway's table.
func defaultRoute(g ruleset.Gateway) *rtnl.Route {
	return &rtnl.Route{
		Table:     tableOf(g.Mark),
		LinkIndex: g.To.Interface,
		Gw:        g.To.Addr.AsSlice(),
		Flags:     unix.RTNH_F_ONLINK,
		Protocol:  ownProtocol,
	}
}

// setDefaultRoute creates or replaces the only route in a gateway's table.
func setDefaultRoute(g ruleset.Gateway) error {
	if err := rtnl.RouteReplace(defaultRoute(g)); err != nil {
		return fmt.Errorf("add a route to the gateway %s: %w", g.To.Addr, err)
	}
	return nil
}

// ruleKey tells Herald's rules of one address family apart.
type ruleKey struct {
	mark   uint32
	source string
	table  int
}

func keyOfRule(rule *rtnl.Rule) ruleKey {
	return ruleKey{mark: rule.Mark, source: rule.Src.String(), table: rule.Table}
}

// setRules makes the desired rules Herald's only ones in an address family.
func setRules(family int, desired []rtnl.Rule) error {
	var errs []error
	missing := map[ruleKey]bool{}
	for i := range desired {
		missing[keyOfRule(&desired[i])] = true
	}
	existing, _ := rtnl.RuleList(family) // the kernel may lack the family
	for _, rule := range existing {
		if !isOwnRule(rule) {
			continue
		}
		if key := keyOfRule(&rule); missing[key] {
			delete(missing, key)
			continue
		}
		errs = append(errs, deleteRule(family, rule))
	}
	for i := range desired {
		if !missing[keyOfRule(&desired[i])] {
			continue
		}
		if err := rtnl.RuleAdd(&desired[i]); err != nil {
			errs = append(errs, fmt.Errorf("add a policy routing rule: %w", err))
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
	rule.Protocol = ownProtocol
	if table == unix.RT_TABLE_MAIN {
		rule.SuppressPrefixlen = 0
	}
	return *rule
}

// isOwnRule reports whether SetPolicyRoutes can have created a rule. Other rules are never touched.
func isOwnRule(rule rtnl.Rule) bool {
	if rule.Src != nil {
		return isOwnSourceRule(rule)
	}
	isMainRule := rule.Priority == mainRulePriority && rule.Table == unix.RT_TABLE_MAIN
	isGatewayRule := rule.Priority == gatewayRulePriority && rule.Table == tableOf(rule.Mark)
	if !isMainRule && !isGatewayRule {
		return false
	}
	ownMask := rule.Mask != nil && *rule.Mask == ruleset.MarkMask
	ownMark := rule.Mark >= ruleset.FirstMark && rule.Mark < ruleset.FirstMark+ruleset.MaxGateways
	return ownMask && ownMark
}

// isOwnSourceRule is isOwnRule for a rule that matches a source.
func isOwnSourceRule(rule rtnl.Rule) bool {
	if rule.Protocol != ownProtocol {
		return false
	}
	if rule.Table == unix.RT_TABLE_MAIN {
		return rule.Priority == mainRulePriority && rule.SuppressPrefixlen == 0
	}
	gateway := rule.Table - tableOf(ruleset.FirstMark)
	return rule.Priority == gatewayRulePriority && gateway >= 0 && gateway < ruleset.MaxGateways
}

// deleteRule deletes a rule. The routes of a gateway's table are deleted with the rule for its mark.
func deleteRule(family int, listed rtnl.Rule) error {
	rule := newRule(family, listed.Mark, listed.Priority, listed.Table)
	rule.Protocol = listed.Protocol
	if listed.Src != nil {
		rule = bySource(rule, listed.Src)
	} else if rule.Table != unix.RT_TABLE_MAIN {
		routes, _ := rtnl.RouteListFiltered(rule.Family, &rtnl.Route{Table: rule.Table}, rtnl.RT_FILTER_TABLE)
		for i := range routes {
			_ = rtnl.RouteDel(&routes[i]) // a leftover route does nothing without its rule
		}
	}
	return rtnl.RuleDel(&rule)
}

// addressFamily returns the kernel's number of an IP family.
func addressFamily(family model.Family) int {
	if family == model.IPv4 {
		return unix.AF_INET
	}
	return unix.AF_INET6
}

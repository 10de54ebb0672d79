// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// ruleLines reports the state of the nftables rules that the Service's annotations request, and adds advice on them.
func (e *explanation) ruleLines() []string {
	why := e.view.announce.Rules(e.svc, e.view.speakers)
	if why.Code == "" {
		return nil
	}
	e.adviseFor(why.Code)
	return []string{why.String()}
}

// returnPathLines lists the routing problems that affect clients behind a router, and adds advice on them.
func (e *explanation) returnPathLines() (lines []string) {
	for _, ip := range e.svc.Assigned {
		for _, o := range e.view.owners(e.view.announce.PartWith(e.key, ip)) {
			if problem, fix := e.view.returnPathProblem(e.key, ip, model.NodeName(o.node)); problem != "" {
				lines = append(lines, problem)
				e.advise(fix)
			}
		}
	}
	return lines
}

// returnPathProblem says why asymmetric routing on a VIP's owner may keep clients behind a router from reaching the
// VIP, and how to fix that. The problem is "" if none is known.
func (v *View) returnPathProblem(key model.ServiceKey, vip netip.Addr, node model.NodeName) (problem, fix string) {
	i := slices.IndexFunc(v.snap.Nodes, func(n model.Node) bool { return n.Name == node })
	if i < 0 {
		return "", ""
	}
	state := v.speakerState(string(node))
	ad := v.announce.ReturnPath(key, vip, &v.snap.Nodes[i]) // the L2Advertisement that names a gateway, if any
	switch {
	case anyContains(state.StrictRPFSubnets, vip):
		problem = fmt.Sprintf("%s drops requests for %s that come through a router: "+
			"the interface has rp_filter=1, and lacks the default route", node, vip)
		fix = "Set net.ipv4.conf.INTERFACE.rp_filter=2 on the nodes."
	case ad != nil && state.Rules == nil:
		problem = fmt.Sprintf("%s does not use the gateway of L2Advertisement %s", node, ad.Name)
		fix = "Set speaker.netAdmin: true in the chart values."
	case ad != nil && v.unsupported(node, model.PolicyRouting) != "":
		problem = fmt.Sprintf("%s: %s", node, v.unsupported(node, model.PolicyRouting))
	case ad != nil && state.Rules.Problem != "":
		problem = fmt.Sprintf("%s: %s", node, state.Rules.Problem)
	case ad == nil && anyContains(state.SecondarySubnets, vip):
		problem = fmt.Sprintf("replies from %s to clients behind a router leave %s by its default route, "+
			"which is on another interface; a firewall may drop them", vip, node)
		fix = fmt.Sprintf("Unless the nodes already route these replies, "+
			"set the L2Advertisement's spec.%s to the router. This requires speaker.netAdmin.", gatewayField(vip))
	}
	return problem, fix
}

// gatewayField names the field of an L2Advertisement that holds the gateway for the family of an IP.
func gatewayField(ip netip.Addr) string {
	if model.FamilyOf(ip) == model.IPv6 {
		return "gatewayV6"
	}
	return "gateway"
}

// anyContains reports whether one of the CIDRs contains an IP. Invalid CIDRs contain nothing.
func anyContains(cidrs []string, ip netip.Addr) bool {
	return slices.ContainsFunc(cidrs, func(cidr string) bool {
		prefix, err := netip.ParsePrefix(cidr)
		return err == nil && prefix.Contains(ip)
	})
}

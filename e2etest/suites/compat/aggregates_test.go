// SPDX-License-Identifier: Apache-2.0

//go:build linux

package compat

import "net/netip"

// addHostRoutes applies a documented difference ("BGP mode") to MetalLB's state: Herald adds a host route for a Local
// Service whose traffic would otherwise follow an aggregate to a node without its Pods.
func (s state) addHostRoutes(objects map[string]object) {
	for _, name := range services {
		spec := objects[name].spec
		if spec["externalTrafficPolicy"] != "Local" {
			continue
		}
		for _, ip := range s.IPs[name] {
			s.addHostRoute(netip.MustParseAddr(ip), spec["selector"].(fields)["app"])
		}
	}
}

// addHostRoute adds the host routes for one IP. Each has the attributes of the node's most specific aggregate.
func (s state) addHostRoute(ip netip.Addr, app any) {
	type session struct{ router, node string }
	rivalBits := -1
	longest := map[session]route{}
	for r := range s.Routes {
		switch key := (session{r.Router, r.Node}); {
		case !r.Prefix.Contains(ip):
		case appOnNode[r.Node] != app:
			rivalBits = max(rivalBits, r.Prefix.Bits())
		case r.Prefix.Bits() > longest[key].Prefix.Bits():
			longest[key] = r
		}
	}
	for _, r := range longest {
		if r.Prefix.Bits() <= rivalBits {
			s.Routes[route{Router: r.Router, Node: r.Node, Prefix: netip.PrefixFrom(ip, ip.BitLen())}] = s.Routes[r]
		}
	}
}

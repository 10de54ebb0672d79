// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// listsOnlyNodeIPs reports whether a pool consists of the nodes' own IPs.
func (v *View) listsOnlyNodeIPs(pool string) bool {
	isOther := func(r model.Range) bool { return !v.snap.IsNodeIP(r) }
	return slices.ContainsFunc(v.snap.Pools, func(p model.Pool) bool {
		return p.Name == pool && len(p.Ranges) > 0 && !slices.ContainsFunc(p.Ranges, isOther)
	})
}

// isOwnIP reports whether an IP belongs to the node itself.
func (d Drain) isOwnIP(ip netip.Addr) bool {
	return d.view.announce.IsOwnIP(d.node, ip)
}

// needsSuccessor reports whether another node must take over any of the IPs. The node's own IPs stay reachable without
// Herald.
func (d Drain) needsSuccessor(ips []netip.Addr) bool {
	return slices.ContainsFunc(ips, func(ip netip.Addr) bool { return !d.isOwnIP(ip) })
}

// ownIPWarning names the Services that use the node's own IPs, or returns "".
func (d Drain) ownIPWarning() string {
	var users []model.ServiceKey
	for i := range d.view.snap.Services {
		if svc := &d.view.snap.Services[i]; slices.ContainsFunc(svc.Assigned, d.isOwnIP) {
			users = append(users, svc.Key)
		}
	}
	if len(users) == 0 {
		return ""
	}
	return fmt.Sprintf("node %q keeps receiving traffic for Service %s on its own IP, which cannot move. "+
		"Remove that IP from DNS before you shut the node down", d.node, enumerate(users, maxNamedServices))
}

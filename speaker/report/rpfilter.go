// SPDX-License-Identifier: Apache-2.0

package report

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/netlink"
)

// On an interface without an IPv4 address, any rp_filter other than 0 is strict: Linux drops a packet unless the route
// to its source leads through that interface. This file finds the VIPs that no client reaches for that reason.

// NeedsReach reports whether Writes needs Node.Reach, which is expensive to get. It tells for each interface whether
// its routes lead nowhere, only to on-link hosts, or through a router.
func (n *Node) NeedsReach() bool {
	return slices.ContainsFunc(n.L2.Addresses, func(s l2.VIPState) bool { return len(n.filteringInterfaces(&s)) > 0 })
}

// filteringInterfaces returns the interfaces on which an IPv4 VIP is announced, provided that all of them have
// rp_filter enabled and no IPv4 address. Otherwise it returns nil, because clients may use an interface that works. It
// also returns nil without kube-proxy, whose replacements handle packets before the kernel filters them.
func (n *Node) filteringInterfaces(s *l2.VIPState) (filtering []*netlink.Device) {
	if !s.IP.Is4() || !n.HasKubeProxy {
		return nil
	}
	for _, name := range s.Interfaces {
		sysctls := n.Sysctls.Interfaces[name]
		if !sysctls.RPFByAll && !sysctls.RPFByInterface {
			return nil
		}
		i := slices.IndexFunc(n.Interfaces, func(iface netlink.Device) bool { return iface.Name == name })
		if i < 0 || slices.ContainsFunc(n.Interfaces[i].Addrs, func(p netip.Prefix) bool { return p.Addr().Is4() }) {
			return nil
		}
		filtering = append(filtering, &n.Interfaces[i])
	}
	return filtering
}

// describeFiltering says that reverse path filtering drops the requests for a VIP of a Service, and how to fix that.
// It returns "" if clients may get through.
func (n *Node) describeFiltering(self model.NodeName, p Plan, key model.ServiceKey, s *l2.VIPState) string {
	filtering := n.filteringInterfaces(s)
	if len(filtering) == 0 || n.Reach == nil {
		return ""
	}
	needed := netlink.ReachesOnLink
	if hasGateway(self, p, key, s.IP) {
		needed = netlink.ReachesRemote
	}
	if slices.ContainsFunc(filtering, func(iface *netlink.Device) bool { return n.Reach[iface.Index] >= needed }) {
		return ""
	}
	name := filtering[0].Name
	var settings []string
	if n.Sysctls.Interfaces[name].RPFByAll {
		settings = append(settings, netlink.IPv4Sysctl("all", "rp_filter=0"))
	}
	if n.Sysctls.Interfaces[name].RPFByInterface {
		settings = append(settings, netlink.IPv4Sysctl(name, "rp_filter=0"))
	}
	return fmt.Sprintf("node %q drops the requests for %s, because %s has rp_filter on and no IPv4 address: "+
		"set %s, or give %s any IPv4 address and rp_filter=2", self, s.IP, name, strings.Join(settings, " and "), name)
}

// hasGateway reports whether an advertisement names a gateway for a VIP on a node. Its clients are behind that router.
func hasGateway(self model.NodeName, p Plan, key model.ServiceKey, vip netip.Addr) bool {
	node := p.Snapshot.Node(self)
	return node != nil && p.Plan.ReturnPath(key, vip, node) != nil
}

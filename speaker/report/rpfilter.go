// SPDX-License-Identifier: Apache-2.0

package report

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/netlink"
)

// On an interface without an IPv4 address, any rp_filter other than 0 is strict: Linux drops a packet unless the route
// to its source leads through that interface. This file finds the VIPs that no client reaches for that reason.

// Reach tells for each interface, by index, whether its IPv4 routes lead nowhere, only to on-link hosts, or through a
// router. It is nil if that is unknown.
type Reach = map[int]netlink.Reach

// filteringInterfaces returns the interfaces on which an IPv4 VIP is announced, provided that all of them have
// rp_filter enabled and no IPv4 address. Otherwise it returns nil, because clients may use an interface that works. It
// also returns nil without kube-proxy, whose replacements handle packets before the kernel filters them.
func (h *host) filteringInterfaces(s *l2.VIPStatus) (filtering []*netlink.Device) {
	if !s.IP.Is4() || !h.hasKubeProxy {
		return nil
	}
	for _, name := range s.Interfaces {
		sysctls := h.sysctls[name]
		if !sysctls.RPFByAll && !sysctls.RPFByInterface {
			return nil
		}
		i := slices.IndexFunc(h.usable, func(iface netlink.Device) bool { return iface.Name == name })
		if i < 0 || slices.ContainsFunc(h.usable[i].Addrs, func(p netip.Prefix) bool { return p.Addr().Is4() }) {
			return nil
		}
		filtering = append(filtering, &h.usable[i])
	}
	return filtering
}

// describeFiltering says that reverse path filtering drops the requests for a VIP of a Service, and how to fix that.
// It returns "" if clients may get through.
func (r *Reporter) describeFiltering(key model.ServiceKey, s *l2.VIPStatus) string {
	self, h := r.in.Self.Node, &r.services.setting.host
	filtering := h.filteringInterfaces(s)
	if len(filtering) == 0 || r.reach == nil {
		return ""
	}
	needed := netlink.ReachesOnLink
	if hasGateway(r.in.Plan, key, s.IP) {
		needed = netlink.ReachesRemote
	}
	if slices.ContainsFunc(filtering, func(iface *netlink.Device) bool { return r.reach[iface.Index] >= needed }) {
		return ""
	}
	name := filtering[0].Name
	var settings []string
	if h.sysctls[name].RPFByAll {
		settings = append(settings, netlink.IPv4Sysctl("all", "rp_filter=0"))
	}
	if h.sysctls[name].RPFByInterface {
		settings = append(settings, netlink.IPv4Sysctl(name, "rp_filter=0"))
	}
	return fmt.Sprintf("node %q drops the requests for %s, because %s has rp_filter on and no IPv4 address: "+
		"set %s, or give %s any IPv4 address and rp_filter=2", self, s.IP, name, strings.Join(settings, " and "), name)
}

// hasGateway reports whether an advertisement names a gateway for a VIP on this node. Its clients are behind that
// router.
func hasGateway(plan *announce.Units, key model.ServiceKey, vip netip.Addr) bool {
	node := plan.Config.Node(plan.Self)
	return node != nil && plan.Of(key).ReturnPath(key, vip, node) != nil
}

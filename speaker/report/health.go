// SPDX-License-Identifier: Apache-2.0

package report

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/netlink"
)

// healthStatus returns what the health checks have found wrong on the node, or nil if that is nothing.
func healthStatus(p Plan, n *Node) *v1beta1.HealthStatus {
	if !n.HealthChecks {
		return nil
	}
	sysctls := forwardingOff(p, n)
	if len(n.Unanswered) == 0 && len(sysctls) == 0 && n.KubeProxyFault == "" {
		return nil
	}
	return &v1beta1.HealthStatus{
		KubeProxy:       string(n.KubeProxyFault),
		Unanswered:      unansweredPorts(n.Unanswered),
		UnansweredCount: int32(len(n.Unanswered)),
		ForwardingOff:   sysctls,
		ConntrackFull:   n.Sysctls.ConntrackFull && len(n.Unanswered) > 0,
	}
}

// forwardingOff returns the sysctls that keep the node from forwarding the traffic of a VIP that it may get, sorted.
// Without kube-proxy there are none: an eBPF data path may not need the kernel's forwarding.
func forwardingOff(p Plan, n *Node) []string {
	if !n.HasKubeProxy {
		return nil
	}
	// off says for each family whether any interface has forwarding off. It spares most VIPs the search.
	var off [2]bool
	for _, settings := range n.Sysctls.Interfaces {
		for family, name := range settings.ForwardingOff {
			off[family] = off[family] || name != ""
		}
	}
	if off == [2]bool{} {
		return nil
	}
	usable := slices.DeleteFunc(slices.Clone(n.Interfaces), func(nic netlink.Device) bool {
		return !slices.Contains(n.State.Interfaces, nic.Name)
	})
	found := map[string]bool{}
	eachVIP(p, n, func(vip netip.Addr, named []string) {
		family := model.FamilyOf(vip)
		if !off[family] {
			return
		}
		for _, nic := range receivingInterfaces(usable, vip, named) {
			found[n.Sysctls.Interfaces[nic].ForwardingOff[family]] = true
		}
	})
	delete(found, "")
	return slices.Sorted(maps.Keys(found))
}

// eachVIP calls visit for each VIP with health checks that the node may own, or advertises with BGP. named are the
// interfaces that L2Advertisements allow, or nil for all.
func eachVIP(p Plan, n *Node, visit func(vip netip.Addr, named []string)) {
	for i := range p.Plan.Groups {
		g := &p.Plan.Groups[i]
		for j, vip := range g.Addresses {
			if c, ok := g.CandidateFor(j, p.Plan.Self); ok && !g.NoHealthChecks {
				visit(vip, c.Interfaces)
			}
		}
	}
	unchecked := map[model.ServiceKey]bool{}
	for i := range p.Snapshot.Services {
		if svc := &p.Snapshot.Services[i]; svc.NoHealthChecks {
			unchecked[svc.Key] = true
		}
	}
	for routed := range n.Routes.Services.Values() {
		if !unchecked[routed.Service] {
			for _, vip := range routed.Addresses {
				visit(vip, nil)
			}
		}
	}
}

// receivingInterfaces returns the names of the interfaces on which the traffic of a VIP is expected: those in its
// subnet, or else the named ones, or else those with a default route. Others may have forwarding off on purpose.
func receivingInterfaces(usable []netlink.Device, vip netip.Addr, named []string) []string {
	var onSubnet, fallback []string
	for i := range usable {
		nic := &usable[i]
		switch {
		case named != nil && !slices.Contains(named, nic.Name):
		case slices.ContainsFunc(nic.Addrs, func(subnet netip.Prefix) bool { return subnet.Contains(vip) }):
			onSubnet = append(onSubnet, nic.Name)
		case named != nil || nic.Gateway.IsValid():
			fallback = append(fallback, nic.Name)
		}
	}
	if len(onSubnet) > 0 {
		return onSubnet
	}
	return fallback
}

// unansweredPorts converts the first v1beta1.MaxUnansweredPorts ports.
func unansweredPorts(ports []health.Port) (out []v1beta1.UnansweredPort) {
	for _, port := range ports[:min(len(ports), v1beta1.MaxUnansweredPorts)] {
		out = append(out, v1beta1.UnansweredPort{Service: port.Service.String(), Target: port.Target.String()})
	}
	return out
}

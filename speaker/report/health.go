// SPDX-License-Identifier: Apache-2.0

package report

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/speaker/announced"
)

// healthStatus returns what the health checks have found wrong on the node, or nil if that is nothing. sysctls
// are those that turn forwarding off.
func healthStatus(n *Node, sysctls []string) *v1beta1.HealthStatus {
	if !n.HealthChecks {
		return nil
	}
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

// forwardingOff returns the sysctls that keep the node from forwarding the traffic of a Service that it may get.
// Without kube-proxy there are none: an eBPF data path may not need the kernel's forwarding.
func (h *host) forwardingOff(s *announced.State, svc *model.Service) (sysctls []string) {
	if !h.hasKubeProxy {
		return nil
	}
	eachVIP(s, svc, func(vip netip.Addr, named []string) {
		for _, nic := range receivingInterfaces(h.usable, vip, named) {
			if name := h.sysctls[nic].ForwardingOff[model.FamilyOf(vip)]; name != "" {
				sysctls = append(sysctls, name)
			}
		}
	})
	return sysctls
}

// eachVIP calls visit for each VIP of a Service that has health checks, and that the node may own or advertises with
// BGP. named are the interfaces that L2Advertisements allow, or nil for all.
func eachVIP(s *announced.State, svc *model.Service, visit func(vip netip.Addr, named []string)) {
	unit := s.Plan.Of(svc.Key)
	for _, vip := range svc.Assigned {
		g, hasGroup := unit.Group(unit.PartWith(svc.Key, vip))
		if !hasGroup || g.NoHealthChecks || !g.Has(vip) {
			continue
		}
		if c, ok := g.CandidateFor(slices.Index(g.Addresses, vip), s.Plan.Self); ok {
			visit(vip, c.Interfaces)
		}
	}
	if routed := s.BGP.Get(svc.Key); routed != nil && !svc.NoHealthChecks {
		for _, vip := range routed.Addresses {
			visit(vip, nil)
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

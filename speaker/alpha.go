// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"context"
	"time"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/arpndp"
	"github.com/heraldlb/herald/internal/driver/dhcp"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/speaker/datapath"
	"github.com/heraldlb/herald/speaker/dynamicpools"
)

// addAlphaFeatures wires the alpha features into the speaker. Nothing else in it may import their packages.
func (h *featureHost) addAlphaFeatures() {
	h.addPrefixPools()
	h.addDHCPPools()
	if h.opts.NetAdmin {
		h.addKernelRules()
	}
}

// addPrefixPools adds the discovery of IPv6 prefixes.
func (h *featureHost) addPrefixPools() {
	prefixes := &dynamicpools.Prefixes{
		Interfaces: h.watcher.Snapshot,
		Trigger:    h.watcher.Subscribe(),
		Solicit:    arpndp.SolicitRouters,
		Changed:    h.notify.report.Notify,
		Logger:     h.log,
	}
	h.drivers.tasks = append(h.drivers.tasks, prefixes.Run)
	f := &h.drivers.features
	f.beforePlan = append(f.beforePlan, func(p *planned) { prefixes.Set(p.input.Snapshot) })
	f.report = append(f.report, func(state *v1beta1.ConfigurationStateStatus) {
		state.PreferredPrefixes = prose.Strings(prefixes.Preferred())
	})
}

// leasesChanged triggers the parts that depend on this node's DHCP leases.
func (s signals) leasesChanged() {
	s.plan.Notify()
	s.report.Notify()
}

// addDHCPPools adds the DHCP client, and keeps IPs with expired leases out of the plan.
func (h *featureHost) addDHCPPools() {
	responder := h.drivers.Responder
	leases := &dynamicpools.Leases{
		Node:       model.NodeName(h.opts.NodeName),
		Interfaces: h.watcher.Snapshot,
		Conflicts:  func() []l2.Conflict { return responder.Status().Conflicts },
		Trigger:    latest.NewSignal(),
		Obtain:     dhcp.Obtain,
		Release:    dhcp.Release,
		Changed:    h.notify.leasesChanged,
		Logger:     h.log,
	}
	h.responderChanged = append(h.responderChanged, leases.Trigger)
	h.drivers.tasks = append(h.drivers.tasks, leases.Run)
	f := &h.drivers.features
	f.beforePlan = append(f.beforePlan, func(p *planned) {
		config := p.input.Snapshot
		leases.Set(config, p.services)
		p.leasedIPs = dynamic.LeasedIPs(config)
		p.services, p.nextExpiry = dynamic.WithoutExpiredLeases(config, p.services, leases.Requested(), p.at)
	})
	f.report = append(f.report, func(state *v1beta1.ConfigurationStateStatus) {
		state.Leases = map[string][]v1beta1.Lease{}
		for pool, requested := range leases.Requested() { // in any order
			state.Leases[pool] = status.Leases(requested)
		}
	})
}

// addKernelRules adds what needs NET_ADMIN: connection handoff (established connections survive the move of a VIP),
// gateways (a VIP's replies bypass the default route) and egress IPs (Pods use a VIP as their source IP).
func (h *featureHost) addKernelRules() {
	o := h.opts
	rulesChanged := latest.NewSignal()
	rules := datapath.New(datapath.Config{
		Node:                     model.NodeName(o.NodeName),
		Addr:                     o.bind().Addr(),
		Lease:                    o.rulesLease(),
		ConnectionHandoffTimeout: o.connectionHandoffTimeout(),
		ForwardRate:              o.ConnectionHandoffRate,
		LoopGuard:                o.BGPLoopGuard,
		Secret:                   h.key,
		Announceable:             h.routes.SetAnnounceable,
		Interfaces:               h.watcher.Snapshot,
		InterfacesChanged:        h.watcher.Subscribe(),
		RulesChanged:             rulesChanged,
		Probe:                    datapath.ProbeKernel,
		Changed:                  h.notify.report.Notify,
		Logger:                   withComponent(h.log, "rules"),
	})
	h.dataPlane.Translated = netlink.Translated
	h.drivers.Rules = rules
	h.drivers.tasks = append(h.drivers.tasks, rules.Run, func(ctx context.Context) error {
		return netlink.WatchRules(ctx, rulesChanged, withComponent(h.log, "netlink"))
	})
	f := &h.drivers.features
	collector := ruleset.Collector{ClusterCIDRs: o.ClusterNetworks}
	f.afterPlan = append(f.afterPlan, func(p *planned) {
		if inputs := collector.Update(p.bgpUnits); inputs != nil {
			rules.SetInputs(inputs)
		}
	})
	f.dataPlane = append(f.dataPlane, rules.SetDataPlane)
	f.report = append(f.report, func(state *v1beta1.ConfigurationStateStatus) { state.Rules = rules.Status() })
	f.view = append(f.view, func(view map[string]any) { view["rules"] = rules.View() })
}

// rulesLease returns how long the nftables rules stay in effect unless they are renewed. They must last as long as the
// node keeps its VIPs after its speaker exits: until a backup node has detected the exit, done proxy ARP/NDP for this
// node for L2ProxyTimeout, and probed the VIPs.
func (o *Options) rulesLease() time.Duration {
	return datapath.LeaseFor(o.FailoverAfter + o.L2ProxyTimeout + o.L2.Probe)
}

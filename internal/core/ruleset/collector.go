// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/handoffchain"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/table"
)

// Collector follows the plans of a node, and collects its Inputs. It is not safe for concurrent use.
type Collector struct {
	// ClusterCIDRs are additional subnets inside the cluster, such as a Pod network that the CNI does not record in the
	// Node objects.
	ClusterCIDRs []netip.Prefix

	// plan is the argument of the last Update.
	plan announce.Units
	// self is the node of the plan, and base has the Inputs that depend only on the configuration.
	self *model.Node
	base Inputs
	// services and bgpVIPs have only the entries that need rules.
	services table.Map[model.ServiceKey, *serviceInputs]
	bgpVIPs  table.Map[netip.Addr, bgpVIP]
}

// serviceInputs is what one Service adds to the Inputs.
type serviceInputs struct {
	created     time.Time
	egress      []EgressRequest
	returnPaths []ReturnPath
}

// bgpVIP is what one IP adds to Inputs.BGP and Inputs.Advertised.
type bgpVIP struct {
	handoffchain.VIP
	isNodeIP bool
}

// Update returns the Inputs for the node plan.Self, or nil if they are the same as for the last plan.
func (c *Collector) Update(plan *announce.Units) *Inputs {
	reconfigured := plan.Config != c.plan.Config
	if reconfigured {
		c.configure(plan.Config, plan.Self)
	}
	services := map[model.ServiceKey]*serviceInputs{}
	for change := range plan.ByService.Since(c.plan.ByService) {
		if in := c.inputsOf(plan, change.Key); !reflect.DeepEqual(in, c.services.Get(change.Key)) {
			services[change.Key] = in
		}
	}
	vips := map[netip.Addr]bgpVIP{}
	for change := range plan.ByIP.Since(c.plan.ByIP) {
		if vip := bgpVIPAt(plan, change.Key); vip != c.bgpVIPs.Get(change.Key) {
			vips[change.Key] = vip
		}
	}
	c.plan = *plan
	if !reconfigured && len(services)+len(vips) == 0 {
		return nil
	}
	c.services = c.services.WithAll(services)
	c.bgpVIPs = c.bgpVIPs.WithAll(vips)
	return c.inputs()
}

// configure starts again without Services.
func (c *Collector) configure(config *model.Snapshot, self model.NodeName) {
	*c = Collector{ClusterCIDRs: c.ClusterCIDRs, self: &model.Node{}}
	inside := slices.Clone(c.ClusterCIDRs)
	var ips []netip.Addr
	for i := range config.Nodes {
		node := &config.Nodes[i]
		ips = append(ips, node.Addresses...)
		inside = append(inside, node.PodCIDRs...)
		if node.Name == self {
			c.self = node
		}
	}
	slices.SortFunc(ips, netip.Addr.Compare)
	ips = slices.Compact(ips)
	for _, ip := range ips {
		inside = append(inside, netip.PrefixFrom(ip, ip.BitLen()))
	}
	c.base = Inputs{Nodes: ips, ClusterPrefixes: model.Outermost(inside)}
}

// inputs joins the tables. Older Services come first.
func (c *Collector) inputs() *Inputs {
	in := c.base
	for vip := range c.bgpVIPs.Values() {
		in.BGP = append(in.BGP, vip.VIP)
		if vip.Announced && !vip.isNodeIP {
			in.Advertised = append(in.Advertised, vip.Addr)
		}
	}
	byAge := func(a, b *serviceInputs) int { return a.created.Compare(b.created) }
	for _, svc := range slices.SortedStableFunc(c.services.Values(), byAge) {
		in.Egress = append(in.Egress, svc.egress...)
		in.ReturnPaths = append(in.ReturnPaths, svc.returnPaths...)
	}
	return &in
}

// inputsOf returns the entry of a Service, or nil if it needs no rules or does not exist.
func (c *Collector) inputsOf(plan *announce.Units, key model.ServiceKey) *serviceInputs {
	svc, unit := plan.Services.Get(key), plan.Of(key)
	if svc == nil {
		return nil
	}
	in := serviceInputs{created: svc.Created}
	for _, vip := range svc.Assigned {
		if ad := unit.ReturnPath(key, vip, c.self); ad != nil {
			in.returnPaths = append(in.returnPaths, ReturnPath{VIP: vip, Advertisement: ad})
		}
	}
	if unit.RestrictsEgress(svc) {
		in.egress = egressRequests(svc)
	}
	if len(in.egress)+len(in.returnPaths) == 0 {
		return nil
	}
	return &in
}

// bgpVIPAt returns the entry of an IP, which is zero unless a BGPAdvertisement covers it. A VIP counts as announced
// even if this node has only terminating endpoints for it, because the node may keep the route until another one has
// taken over.
func bgpVIPAt(plan *announce.Units, ip netip.Addr) bgpVIP {
	unit := plan.At(ip)
	if !unit.IsBGPVIP(ip) {
		return bgpVIP{}
	}
	vip := plan.VIPs.Get(ip)
	announced := vip != nil && len(vip.BGP)+len(vip.TerminatingBGP) > 0
	return bgpVIP{VIP: handoffchain.VIP{Addr: ip, Announced: announced}, isNodeIP: unit.IsNodeIP(ip)}
}

// egressRequests returns an EgressRequest for each IP family in which the Service has Pods on this node.
func egressRequests(svc *model.Service) (requests []EgressRequest) {
	for _, family := range []model.Family{model.IPv4, model.IPv6} {
		request := EgressRequest{Service: svc.Key, AwaitsIP: len(svc.Assigned) == 0}
		isOfFamily := func(ip netip.Addr) bool { return model.FamilyOf(ip) == family }
		if i := slices.IndexFunc(svc.Assigned, isOfFamily); i >= 0 {
			request.VIP = svc.Assigned[i]
		}
		for _, pod := range svc.Egress.LocalPodIPs {
			if isOfFamily(pod) {
				request.Pods = append(request.Pods, pod)
			}
		}
		if len(request.Pods) > 0 {
			requests = append(requests, request)
		}
	}
	return requests
}

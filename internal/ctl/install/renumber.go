// SPDX-License-Identifier: Apache-2.0

package install

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/diff"
)

// renumbering lists Services by how a change to the pools affects their assigned IPs.
type renumbering struct {
	// Kept are the Services whose IPs all remain in a pool.
	Kept []string
	// Dropped are the Services that lose an IP, or that are left without any pool.
	Dropped []string
	// Adopted are the Services that get an IP from a pool in place of one that another load balancer has left.
	Adopted []string
}

// planRenumbering predicts which Services keep their IPs. c is the current cluster, and next is the same cluster with
// the new configuration applied. Services that Herald would not touch are omitted.
func planRenumbering(c, next *cluster.State) renumbering {
	pools := next.Pools
	var r renumbering
	if len(pools) == 0 && len(c.Pools) == 0 {
		return r
	}
	inPools := inPoolsOf(c)
	allocations := diff.Settle(next).Allocations()
	for _, svc := range ctl.NewView(next).Snapshot.Services {
		a := allocations[svc.Key]
		// svc.Assigned are the IPs in the status. Contested means that another controller keeps writing them.
		if len(svc.Assigned) == 0 || svc.Deleting || svc.Contested || a.Reason.Code == reason.OtherLoadBalancer {
			continue
		}
		// IPs are another load balancer's if no annotation names their pool, and no current pool contains them.
		isLeftover := len(svc.AssignedPools) == 0 && !slices.ContainsFunc(svc.Assigned, inPools)
		getsIP := len(a.IPs) > 0 || a.Reason.Code == reason.LeasePending
		switch {
		case len(pools) == 0:
			r.Dropped = append(r.Dropped, svc.Key.String())
		case a.HasAll(svc.Assigned):
			r.Kept = append(r.Kept, svc.Key.String())
		case isLeftover && getsIP:
			r.Adopted = append(r.Adopted, svc.Key.String())
		default:
			r.Dropped = append(r.Dropped, svc.Key.String())
		}
	}
	return r
}

// losingAdvertisement names the Services that have more IPs without an advertisement in next than they have now.
func losingAdvertisement(c, next *cluster.State) (names []string) {
	before := ctl.NewView(c)
	after := ctl.NewView(next)
	for i := range after.Snapshot.Services {
		svc := &after.Snapshot.Services[i]
		if len(svc.Assigned) == 0 || svc.Deleting {
			continue
		}
		if countUnadvertised(after, svc) > countUnadvertised(before, svc) {
			names = append(names, svc.Key.String())
		}
	}
	return names
}

// countUnadvertised counts the IPs that the allocator plans for a Service, and that no advertisement selects.
func countUnadvertised(v *ctl.View, svc *model.Service) (count int) {
	d := v.IPAM.DecisionOf(svc.Key)
	for _, ip := range d.Addresses {
		advertises := func(p model.Pool) bool {
			return p.Contains(ip) && slices.Contains(d.Pools, p.Name) && hasAdvertisement(v, p.Name, svc)
		}
		if v.Cluster.NoSpeakers || !slices.ContainsFunc(v.Snapshot.Pools, advertises) {
			count++
		}
	}
	return count
}

// hasAdvertisement reports whether an advertisement selects the pool, the Service and at least one node.
func hasAdvertisement(v *ctl.View, pool string, svc *model.Service) bool {
	selects := func(s model.Scope) bool {
		return s.SelectsPool(pool) && s.SelectsService(svc.Labels) &&
			slices.ContainsFunc(v.Snapshot.Nodes, func(n model.Node) bool { return s.SelectsNode(n.Labels) })
	}
	withL2 := func(ad model.L2Advertisement) bool { return selects(ad.Scope) }
	withBGP := func(ad model.BGPAdvertisement) bool { return selects(ad.Scope) }
	return slices.ContainsFunc(v.Snapshot.L2Advertisements, withL2) ||
		slices.ContainsFunc(v.Snapshot.BGPAdvertisements, withBGP)
}

// inPoolsOf returns a function that reports whether an IP is in one of the cluster's pools as the allocator sees them,
// including DHCP leases and IPv6 prefixes.
func inPoolsOf(c *cluster.State) func(netip.Addr) bool {
	pools := ctl.NewView(c).Snapshot.Pools
	return func(ip netip.Addr) bool {
		return slices.ContainsFunc(pools, func(p model.Pool) bool { return p.Contains(ip) })
	}
}

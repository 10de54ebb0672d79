// SPDX-License-Identifier: Apache-2.0

package diff

import (
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Outcome is a cluster in which the controller has nothing left to change.
type Outcome struct {
	pools    []*v1beta1.IPAddressPool
	snapshot model.Snapshot
	problems []snapshot.Problem
	plan     ipam.Result
}

// Settle predicts what the controller makes of a cluster. It does not modify c.
func Settle(c *cluster.State) *Outcome {
	return newSimulation(c).settle(nil)
}

// Allocation is what a Service ends up with. The zero value means that Herald does not serve it.
type Allocation struct {
	IPs []netip.Addr
	// Reason is that of the heraldlb.io/Allocated condition.
	Reason reason.Reason
}

// HasAll reports whether the Service ends up with all of the IPs.
func (a Allocation) HasAll(ips []netip.Addr) bool {
	return !slices.ContainsFunc(ips, func(ip netip.Addr) bool { return !slices.Contains(a.IPs, ip) })
}

func (a Allocation) hasProblem() bool { return a.Reason.Code != "" && !a.Reason.Good() }

// Allocations returns the Allocation of each Service that Herald serves.
func (o *Outcome) Allocations() map[model.ServiceKey]Allocation {
	leases := o.leases()
	allocations := make(map[model.ServiceKey]Allocation, len(o.plan.Services))
	for i := range o.plan.Services {
		d := &o.plan.Services[i]
		a := Allocation{Reason: d.Reason}
		for _, ip := range d.Addresses {
			if leases.lack(d.Pools, ip) {
				a.Reason = reason.New(reason.LeasePending, "pool %q has no DHCP lease for %s", d.Pools[0], ip)
			} else {
				a.IPs = append(a.IPs, ip)
			}
		}
		allocations[d.Key] = a
	}
	return allocations
}

// leasesByPool has the leased IPs of each DHCP pool.
type leasesByPool map[string]sets.Set[string]

func (o *Outcome) leases() leasesByPool {
	leases := leasesByPool{}
	for _, pool := range o.pools {
		if pool.Spec.DHCP == nil {
			continue
		}
		leases[pool.Name] = sets.New[string]()
		for _, lease := range ptr.Deref(pool.Status.DHCP, v1beta1.DHCPStatus{}).Leases {
			leases[pool.Name].Insert(lease.Address)
		}
	}
	return leases
}

// lack reports whether all the named pools use DHCP, and none has leased the IP. That happens when a pool is converted
// to DHCP: the Service keeps its IP only until the server refuses it.
func (l leasesByPool) lack(pools []string, ip netip.Addr) bool {
	mayHave := func(pool string) bool { return l[pool] == nil || l[pool].Has(ip.String()) }
	return len(pools) > 0 && !slices.ContainsFunc(pools, mayHave)
}

// silence lists the IPs of a Service that no node may announce, with the reason for the first.
type silence struct {
	ips []netip.Addr
	why reason.Reason
}

// silences returns the Services with IPs that no node may announce. A Service without endpoints is judged as if it had
// some on every node: it may be new, or scaled to zero for now.
func (o *Outcome) silences() map[model.ServiceKey]silence {
	snap := o.snapshot
	snap.Services = slices.Clone(snap.Services)
	for i := range snap.Services {
		if svc := &snap.Services[i]; len(svc.Endpoints) == 0 {
			svc.Everywhere, svc.Local = true, false
		}
	}
	plan := announce.Plan(&snap, "")
	a := announcements{plan: &plan, paths: plan.Paths(&announce.Reports{}), coveredByBGP: sets.New(plan.BGPVIPs()...)}
	silences := map[model.ServiceKey]silence{}
	for i := range snap.Services {
		svc := &snap.Services[i]
		for _, ip := range slices.Backward(svc.Assigned) {
			if why := a.whySilent(svc.Key, ip); why.Code != "" {
				silences[svc.Key] = silence{ips: slices.Insert(silences[svc.Key].ips, 0, ip), why: why}
			}
		}
	}
	return silences
}

// announcements says which nodes may announce which IPs, whether or not their speakers and sessions are up.
type announcements struct {
	plan         *announce.Result
	paths        map[model.Part][]announce.Path
	coveredByBGP sets.Set[netip.Addr]
}

// whySilent returns the zero Reason if some node may announce an IP of a Service.
func (a *announcements) whySilent(key model.ServiceKey, ip netip.Addr) reason.Reason {
	part := a.plan.PartWith(key, ip)
	group, hasGroup := a.plan.Group(part)
	coveredByL2 := hasGroup && group.Has(ip)
	carries := func(p announce.Path) bool { return p.Carried[model.FamilyOf(ip)] }
	switch {
	case coveredByL2 && len(group.Candidates) > 0, slices.ContainsFunc(a.paths[part], carries):
		return reason.Reason{}
	case a.coveredByBGP.Has(ip):
		return reason.New(reason.NoCandidate, "no eligible node has a BGPPeer that carries %s", ip)
	case coveredByL2:
		return reason.New(reason.NoCandidate, "no node is eligible to announce %s", ip)
	}
	return reason.New(reason.NoAdvertisement, "no advertisement covers %s", ip)
}

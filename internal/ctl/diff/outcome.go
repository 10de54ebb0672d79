// SPDX-License-Identifier: Apache-2.0

package diff

import (
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// outcome is a cluster in which the controller has nothing left to change.
type outcome struct {
	state    cluster.State
	snapshot model.Snapshot
	problems []snapshot.Problem
	plan     ipam.Result
}

// allocation is what a Service ends up with. The zero value means that Herald does not serve it.
type allocation struct {
	IPs []netip.Addr
	// Reason is that of the heraldlb.io/Allocated condition.
	Reason reason.Reason
}

// hasAll reports whether the Service ends up with all of the IPs.
func (a allocation) hasAll(ips []netip.Addr) bool {
	return !slices.ContainsFunc(ips, func(ip netip.Addr) bool { return !slices.Contains(a.IPs, ip) })
}

func (a allocation) hasProblem() bool { return a.Reason.Code != "" && !a.Reason.Good() }

// allocations returns the allocation of each Service that Herald serves.
func (o *outcome) allocations() map[model.ServiceKey]allocation {
	leases := o.leases()
	allocations := make(map[model.ServiceKey]allocation, len(o.plan.Services))
	for i := range o.plan.Services {
		d := &o.plan.Services[i]
		a := allocation{Reason: d.Reason}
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

func (o *outcome) services() map[model.ServiceKey]*corev1.Service {
	services := make(map[model.ServiceKey]*corev1.Service, len(o.state.Services))
	for _, svc := range o.state.Services {
		services[cluster.KeyOf(svc)] = svc
	}
	return services
}

// leasesByPool has the leased IPs of each DHCP pool.
type leasesByPool map[string]sets.Set[string]

func (o *outcome) leases() leasesByPool {
	leases := leasesByPool{}
	for _, pool := range o.state.Pools {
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

// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"maps"
	"net/netip"
	"slices"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/model"
)

// AllocationConfig converts everything but the Services for an ipam.Allocator, whenever that has changed. The zero
// value is ready to use. It is not safe for concurrent use.
type AllocationConfig struct {
	// Config, Problems and Accepted are the results of BuildAndAccept, but Config has no Services.
	Config   model.Snapshot
	Problems []Problem
	Accepted Accepted
	// Involved are the few Services that these results or a HostIndex depend on, or whose status depends on the nodes.
	Involved Table[*corev1.Service]

	seen     Versions
	services Table[*corev1.Service]
	ips      knownIPs
}

// Update takes the current objects, and reports whether it has converted them again. It ignores o.Services. opt must be
// the same in each call.
func (c *AllocationConfig) Update(o Objects, services Table[*corev1.Service], opt Options) (converted bool) {
	o.Services = nil
	before := c.Involved
	objectsChanged := c.seen.Update(o)
	if objectsChanged {
		c.convert(o, opt)
		if ips := knownIPsOf(&c.Config); !ips.equal(c.ips) {
			c.ips = ips
			c.services = Table[*corev1.Service]{} // check all of them again
			c.Involved = Table[*corev1.Service]{}
		}
	}
	for change := range services.Since(c.services) {
		if change.After != nil && c.ips.involve(change.After, opt) {
			c.Involved = c.Involved.With(change.Key, change.After)
		} else {
			c.Involved = c.Involved.With(change.Key, nil)
		}
	}
	c.services = services
	if c.Involved != before {
		c.convert(o, opt)
	}
	return objectsChanged || c.Involved != before
}

func (c *AllocationConfig) convert(o Objects, opt Options) {
	o.Services = slices.Collect(c.Involved.Values())
	c.Config, c.Problems, c.Accepted = BuildAndAccept(o, opt)
	c.Config.Services = nil
}

// knownIPs are the IPs of the pools and of the nodes. No Service affects them.
type knownIPs struct {
	pooled *netipx.IPSet
	nodes  map[netip.Addr]bool
}

func knownIPsOf(s *model.Snapshot) knownIPs {
	ips := knownIPs{pooled: pooledIPs(s.Pools), nodes: map[netip.Addr]bool{}}
	for i := range s.Nodes {
		for _, ip := range slices.Concat(s.Nodes[i].Addresses, s.Nodes[i].ExternalAddresses) {
			ips.nodes[ip] = true
		}
	}
	return ips
}

func (k knownIPs) equal(other knownIPs) bool {
	return other.pooled != nil && k.pooled.Equal(other.pooled) && maps.Equal(k.nodes, other.nodes)
}

// involve reports whether a Service may occupy or list an IP of a pool, or may have a host.
func (k knownIPs) involve(svc *corev1.Service, opt Options) bool {
	assigned := Assigned(svc)
	inPool := func(text string) bool {
		ip, err := netip.ParseAddr(text)
		return err == nil && k.pooled.Contains(ip.Unmap())
	}
	listed := func(ip netip.Addr) bool { return k.pooled.Contains(ip) && !slices.Contains(assigned, ip) }
	ofNode := func(ip netip.Addr) bool { return k.nodes[ip] }
	return slices.ContainsFunc(svc.Spec.ClusterIPs, inPool) ||
		slices.ContainsFunc(externalIPs(svc), listed) ||
		(!opt.Serves(svc) && slices.ContainsFunc(assigned, k.pooled.Contains)) ||
		slices.ContainsFunc(assigned, ofNode) ||
		slices.ContainsFunc(svc.Status.Conditions, isHostCondition)
}

// ServiceToAllocate converts a Service as Build does without EndpointSlices. It returns nil for one that Build omits.
func ServiceToAllocate(obj *corev1.Service, opt Options) *model.Service {
	return convert(obj, nil, nil, opt)
}

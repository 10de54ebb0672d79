// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// noteOccupied records which occupied IPs lie in the pool, and returns those that the pool must not allocate. A node's
// IP remains allocatable if the pool lists it individually. An IP is occupied if it is in use although Herald has not
// assigned it.
func (p *pool) noteOccupied(all []model.Occupied) (holes []model.Range) {
	for _, o := range all {
		if !p.Contains(o.IP) {
			continue
		}
		single := model.Range{From: o.IP, To: o.IP}
		if o.Node && p.listsExactly(single) {
			p.nodeIPs = append(p.nodeIPs, o)
			continue
		}
		p.occupied = append(p.occupied, o)
		holes = append(holes, single)
		if s := &p.space[model.FamilyOf(o.IP)]; s.firstOccupied == "" {
			s.firstOccupied = fmt.Sprintf("%s belongs to %s", o.IP, o.By)
		}
	}
	return holes
}

// listsExactly reports whether r is a separate entry in the pool's spec, which shows that the administrator included it
// deliberately.
//
// The remainder of a larger entry does not count. If the spec lists 192.0.2.1-192.0.2.2 and a DHCP pool has leased
// 192.0.2.2, Ranges contains just 192.0.2.1, but nobody chose that IP individually.
func (p *pool) listsExactly(r model.Range) bool {
	containsIt := func(entry model.Range) bool { return entry.Contains(r.From) }
	return slices.Contains(p.Ranges, r) && !slices.ContainsFunc(p.LeasedElsewhere, containsIt)
}

// occupant returns what occupies an IP of the pool. It returns nil if nothing does.
func (p *pool) occupant(ip netip.Addr) *model.Occupied {
	byIP := func(o model.Occupied, ip netip.Addr) int { return o.IP.Compare(ip) }
	i, found := slices.BinarySearchFunc(p.occupied, ip, byIP)
	if !found {
		return nil
	}
	return &p.occupied[i]
}

// avoids reports whether avoidBuggyIPs rules out ip.
func (p *pool) avoids(ip netip.Addr) bool { return p.AvoidBuggyIPs && buggy(ip) }

// excludes reports whether the pool does not allocate ip, although its ranges contain it.
func (p *pool) excludes(ip netip.Addr) bool { return p.avoids(ip) || p.occupant(ip) != nil }

// reservable reports whether an IPReservation may hold an IP in the pool's ranges. IPs that the cluster itself uses
// cannot be reserved. An IP that another load balancer has assigned to a Service can be.
func (p *pool) reservable(ip netip.Addr) bool {
	o := p.occupant(ip)
	return !p.avoids(ip) && (o == nil || o.Kind == model.ServiceAddress)
}

// whyExcluded returns the message for an IP that the pool excludes.
func (p *pool) whyExcluded(ip netip.Addr) string {
	o := p.occupant(ip)
	if o == nil {
		return fmt.Sprintf("pool %q excludes %s (avoidBuggyIPs)", p.Name, ip)
	}
	why := fmt.Sprintf("pool %q excludes %s, because it belongs to %s", p.Name, ip, o.By)
	if o.Kind == model.ControlPlaneAddress {
		why += "; a Service cannot share the control-plane VIP, so use another IP"
	}
	return why
}

// whyRevoked explains why svc loses an IP in the pool's ranges, even if the pool admits svc. It returns "" if svc may
// keep the IP.
func (p *pool) whyRevoked(svc *service, ip netip.Addr) string {
	o := p.occupant(ip)
	switch {
	case p.avoids(ip):
		return p.whyExcluded(ip)
	case o == nil:
		return p.whyNodeNeedsPort(svc, ip)
	case svc.yieldsTo(o, ip):
		return p.whyExcluded(ip)
	}
	return ""
}

// yieldsTo reports whether svc must give up an assigned IP to its occupant. It always yields an IP of the API server,
// and the control-plane VIP only if that was never announced for svc (Tentative).
func (svc *service) yieldsTo(o *model.Occupied, ip netip.Addr) bool {
	switch o.Kind {
	case model.ClusterAddress, model.ServiceAddress:
		return false
	case model.ControlPlaneAddress:
		return slices.Contains(svc.spec.Tentative, ip)
	default:
		return true
	}
}

// eligible reports whether svc may get an IP from the pool.
//
// A pool that lists a node's own IP is not eligible for a Service that uses a port which the node needs. For example, a
// Service on TCP port 10250 would intercept the kubelet's traffic.
func (p *pool) eligible(svc *service) bool {
	return p.admits(svc) && p.whyAnyNodeNeedsPort(svc) == ""
}

// whyNodeNeedsPort returns a message if ip is one of the pool's nodeIPs, and svc uses a port that this node needs for
// itself. Otherwise it returns "".
func (p *pool) whyNodeNeedsPort(svc *service, ip netip.Addr) string {
	for _, o := range p.nodeIPs {
		if o.IP != ip {
			continue
		}
		for _, port := range svc.spec.Ports {
			if slices.Contains(o.Ports, port) {
				return fmt.Sprintf("pool %q contains the address %s of %s, which uses port %d/%s itself",
					p.Name, o.IP, o.By, port.Number, port.Protocol)
			}
		}
	}
	return ""
}

// whyAnyNodeNeedsPort is whyNodeNeedsPort for all of the pool's nodeIPs.
func (p *pool) whyAnyNodeNeedsPort(svc *service) string {
	for _, o := range p.nodeIPs {
		if why := p.whyNodeNeedsPort(svc, o.IP); why != "" {
			return why
		}
	}
	return ""
}

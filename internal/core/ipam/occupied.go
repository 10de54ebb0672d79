// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// noteOccupied records which of the occupied ranges overlap the pool. It returns those that
// the pool must not allocate.
func (p *pool) noteOccupied(all []model.Occupied) (holes []model.Range) {
	for _, o := range all {
		overlaps := func(r model.Range) bool { return r.Contains(o.From) || o.Contains(r.From) }
		if !slices.ContainsFunc(p.Ranges, overlaps) {
			continue
		}
		if o.Kind == model.ControlPlaneAddress && p.ControlPlane != nil {
			continue
		}
		if o.Node && p.listsExactly(o.Range) {
			p.nodeIPs = append(p.nodeIPs, o)
			continue
		}
		p.occupied = append(p.occupied, o)
		holes = append(holes, o.Range)
		if s := &p.space[model.FamilyOf(o.From)]; s.firstOccupied == "" {
			s.firstOccupied = fmt.Sprintf("%s belongs to %s", o.Range, o.By)
		}
	}
	return holes
}

// listsExactly reports whether the pool's spec has r as an entry of its own, which shows that the
// administrator means it. What leases of other pools have left of a larger entry does not count.
func (p *pool) listsExactly(r model.Range) bool {
	containsIt := func(entry model.Range) bool { return entry.Contains(r.From) }
	return slices.Contains(p.Ranges, r) && !slices.ContainsFunc(p.LeasedElsewhere, containsIt)
}

// occupant returns what uses an IP of the pool, other than a Service. It returns nil if nothing does.
func (p *pool) occupant(ip netip.Addr) *model.Occupied {
	byFrom := func(o model.Occupied, ip netip.Addr) int { return o.From.Compare(ip) }
	i, found := slices.BinarySearchFunc(p.occupied, ip, byFrom)
	if !found {
		i--
	}
	if i >= 0 && p.occupied[i].Contains(ip) {
		return &p.occupied[i]
	}
	return nil
}

// avoids reports whether avoidBuggyIPs rules out ip.
func (p *pool) avoids(ip netip.Addr) bool { return p.AvoidBuggyIPs && buggy(ip) }

// excludes reports whether the pool does not allocate ip, although its ranges contain it.
func (p *pool) excludes(ip netip.Addr) bool { return p.avoids(ip) || p.occupant(ip) != nil }

// whyExcluded returns the message for an IP that the pool excludes.
func (p *pool) whyExcluded(ip netip.Addr) string {
	o := p.occupant(ip)
	if o == nil {
		return fmt.Sprintf("pool %q excludes %s (avoidBuggyIPs)", p.Name, ip)
	}
	why := fmt.Sprintf("pool %q excludes %s, because it belongs to %s", p.Name, ip, o.By)
	if o.Kind == model.ControlPlaneAddress {
		why += "; to share it, move it to a dedicated pool with spec.controlPlane"
	}
	return why
}

// whyRevoked says why svc loses an IP in the pool's ranges, even if the pool admits svc.
// It returns "" if svc may keep the IP.
func (p *pool) whyRevoked(svc *service, ip netip.Addr) string {
	o := p.occupant(ip)
	switch {
	case p.avoids(ip):
		return p.whyExcluded(ip)
	case o == nil:
		return cmp.Or(p.whyNotBesideControlPlane(svc), p.whyNodePortTaken(svc, ip))
	case svc.yieldsTo(o, ip):
		return p.whyExcluded(ip)
	}
	return ""
}

// yieldsTo reports whether svc must give up an assigned IP to its occupant. See model.OccupiedKind.
func (svc *service) yieldsTo(o *model.Occupied, ip netip.Addr) bool {
	switch o.Kind {
	case model.ClusterAddress:
		return false
	case model.ControlPlaneAddress:
		return slices.Contains(svc.spec.Tentative, ip)
	default:
		return true
	}
}

// eligible reports whether svc may get an IP from the pool. A pool that lists a node's IP is not
// eligible for a Service with a port on which that node serves the cluster.
func (p *pool) eligible(svc *service) bool {
	return p.admits(svc) && p.whyHarmsCluster(svc) == ""
}

// whyHarmsCluster says what would break in the cluster if svc got an IP from the pool. It returns "" if nothing would.
func (p *pool) whyHarmsCluster(svc *service) string {
	return cmp.Or(p.whyNotBesideControlPlane(svc), p.whyReportsForbid(svc), p.whyAnyNodePortTaken(svc))
}

// whyReportsForbid says why svc must not get the control-plane VIP according to the speakers, or returns "". Only new
// allocations depend on it: these reports show a risk, not a fault.
func (p *pool) whyReportsForbid(svc *service) string {
	if p.ControlPlane == nil {
		return ""
	}
	if node := p.ControlPlane.IPVSNode; node != "" {
		return fmt.Sprintf("pool %q contains the control-plane VIP, and kube-proxy in IPVS mode would cut node %q "+
			"off from the API server: use another pool, "+
			"or switch kube-proxy to another mode and delete the %s interface",
			p.Name, node, model.IPVSInterface)
	}
	for _, port := range svc.spec.Ports {
		if port.Protocol == "TCP" && slices.Contains(p.ControlPlane.APIPorts, port.Number) {
			return fmt.Sprintf("port %d/TCP of the VIP in pool %q leads to the API server: "+
				"use a different Service port, and add this one to spec.controlPlane.reservedPorts",
				port.Number, p.Name)
		}
	}
	return p.whyDataPlaneForbids()
}

// ebpfFix tells the user how to share the control-plane VIP on an eBPF data plane.
const ebpfFix = "with Cilium, set its defaultLBServiceIPAM Helm value to none and restart its agents; " +
	"then set the pool's spec.controlPlane.allowEBPF to true"

// APIPortBlockedText explains why a pool with model.ControlPlanePool.APIPortBlocked assigns no IP, and how to fix that.
const APIPortBlockedText = "the API port was blocked while a Service shared the VIP: " + ebpfFix +
	" (if it is already true, set it to false first)"

// whyDataPlaneForbids says why the data plane might block the API port if a Service got the pool's control-plane VIP.
// It returns "" if there is no such risk.
func (p *pool) whyDataPlaneForbids() string {
	switch {
	case p.ControlPlane.AllowEBPF:
		return ""
	case p.ControlPlane.DataPlaneUnknown:
		return fmt.Sprintf("pool %q contains the control-plane VIP, and is waiting for a speaker to identify the "+
			"data plane: if none does, and you do not run Cilium, set the pool's spec.controlPlane.allowEBPF to true",
			p.Name)
	case p.ControlPlane.EBPFNode != "":
		return fmt.Sprintf("pool %q contains the control-plane VIP, "+
			"and the eBPF data plane of node %q may block the API port of a LoadBalancer IP: %s",
			p.Name, p.ControlPlane.EBPFNode, ebpfFix)
	}
	return ""
}

// isControlPlaneVIP reports whether an IP that svc has from the pool is the control-plane VIP. The pool may be nil. An
// IP that is recorded as such becomes an ordinary one only in a valid pool, and when no speaker reports it as the VIP.
func (p *pool) isControlPlaneVIP(svc *service, ip netip.Addr) bool {
	recorded := slices.Contains(svc.spec.ControlPlaneVIPs, ip)
	if p.frozen() {
		return recorded
	}
	if p.ControlPlane != nil {
		return true
	}
	if !recorded {
		return false
	}
	o := p.occupant(ip)
	return o != nil && o.Kind == model.ControlPlaneAddress
}

// whyNotBesideControlPlane says why svc cannot use the control-plane VIP, if the pool has that. It returns "" if svc
// can, or if this is another pool.
func (p *pool) whyNotBesideControlPlane(svc *service) string {
	if p.ControlPlane == nil {
		return ""
	}
	if p.ControlPlane.APIPortBlocked {
		return fmt.Sprintf("pool %q contains the control-plane VIP, and %s", p.Name, APIPortBlockedText)
	}
	if svc.spec.Local {
		return fmt.Sprintf("pool %q contains the control-plane VIP, which follows the API servers and not the Pods: "+
			"set externalTrafficPolicy to Cluster", p.Name)
	}
	for _, port := range svc.spec.Ports {
		if port.Protocol == "TCP" && slices.Contains(p.ControlPlane.ReservedPorts, port.Number) {
			return fmt.Sprintf("pool %q reserves port %d/TCP for the control plane: use a different Service port",
				p.Name, port.Number)
		}
	}
	return ""
}

// whyNodePortTaken says which port of svc a node needs itself, if ip is one of the pool's nodeIPs.
// It returns "" if there is none.
func (p *pool) whyNodePortTaken(svc *service, ip netip.Addr) string {
	for _, o := range p.nodeIPs {
		for _, port := range svc.spec.Ports {
			if o.From == ip && slices.Contains(o.Ports, port) {
				return fmt.Sprintf("pool %q contains the address %s of %s, which uses port %d/%s itself",
					p.Name, o.From, o.By, port.Number, port.Protocol)
			}
		}
	}
	return ""
}

// whyAnyNodePortTaken is whyNodePortTaken for all of the pool's nodeIPs.
func (p *pool) whyAnyNodePortTaken(svc *service) string {
	for _, o := range p.nodeIPs {
		if why := p.whyNodePortTaken(svc, o.From); why != "" {
			return why
		}
	}
	return ""
}

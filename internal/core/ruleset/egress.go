// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// EgressRequest asks that the Pods of a Service on this node use its VIP of one IP family as their source IP.
type EgressRequest struct {
	Service model.ServiceKey
	// VIP is invalid if the Service has no IP of this family.
	VIP netip.Addr
	// AwaitsIP means that the Service has no IP of any family yet. The Pods' SYNs are then dropped, so that a
	// retransmission can succeed. If the Service only has an IP of the other family, they are reset instead.
	AwaitsIP bool
	// Pods are the IPs of the Pods. There is at least one.
	Pods []netip.Addr
}

// Egress makes a VIP the source IP of the connections that a Service's Pods open to destinations outside the cluster.
// It fails closed: packets that the node cannot translate are dropped rather than sent with another source IP.
type Egress struct {
	EgressRequest
	// Interfaces are the indexes of the NICs on which this node announces the VIP. New connections that leave by one of
	// them are translated. There are none unless this node is the owner.
	Interfaces []int
	// Exits are the indexes of the NICs on which untranslated packets from the Pods are blocked: Interfaces, the NICs
	// of the family's default route, and those in the VIP's subnet. Other NICs may belong to the CNI, and are left
	// alone.
	Exits []int
}

// addEgress adds the rules for the egress IPs of the Pods on this node, whichever node owns these IPs.
func (d *Desired) addEgress(in *Inputs, roles []Role, interfaces []HostNIC) {
	announcedOn := func(vip netip.Addr) []int {
		if i := slices.IndexFunc(roles, func(role Role) bool { return role.VIP == vip }); i >= 0 {
			return roles[i].Interfaces
		}
		return nil
	}
	for _, request := range in.Egress {
		if !in.supports(model.EgressIP, request.Pods[0]) {
			continue
		}
		announced := announcedOn(request.VIP)
		exits := exitsFor(model.FamilyOf(request.Pods[0]), request.VIP, announced, interfaces)
		d.Egress = append(d.Egress, Egress{EgressRequest: request, Interfaces: announced, Exits: exits})
	}
	if len(d.Egress) > 0 {
		d.Nodes = in.Nodes
		d.ClusterPrefixes = in.ClusterPrefixes
	}
}

// exitsFor returns Egress.Exits for the packets of one family, and a VIP that is announced on some NICs.
func exitsFor(family model.Family, vip netip.Addr, announced []int, interfaces []HostNIC) []int {
	exits := slices.Clone(announced)
	for i := range interfaces {
		if iface := &interfaces[i]; iface.DefaultRoute[family] || iface.onSubnet(vip) {
			exits = append(exits, iface.Index)
		}
	}
	slices.Sort(exits)
	return slices.Compact(exits)
}

// translatedPods returns the IPs of the Pods whose new connections get a VIP as their source IP.
func (d *Desired) translatedPods(vip netip.Addr) (pods []netip.Addr) {
	for _, e := range d.Egress {
		if e.VIP == vip && len(e.Interfaces) > 0 {
			pods = append(pods, e.Pods...)
		}
	}
	return pods
}

// EgressService is a Service whose Pods on this node get its VIPs as their source IPs.
type EgressService struct {
	Service model.ServiceKey
	// Problem is a human-readable description of which of the Pods' connections are still dropped, and how to fix that.
	// It is empty if none are.
	Problem string
}

// EgressServices returns the Services whose egress IPs are in effect on this node, in the order of d.Egress. A
// dual-stack Service is omitted while the rules are still waiting for one of its VIPs.
func (d *Desired) EgressServices(interfaces []HostNIC) (out []EgressService) {
	for _, e := range d.Egress {
		waitsForVIP := func(other Egress) bool {
			return other.Service == e.Service && other.VIP.IsValid() && len(other.Interfaces) == 0
		}
		if len(e.Interfaces) == 0 || slices.ContainsFunc(d.Egress, waitsForVIP) {
			continue
		}
		if len(out) == 0 || out[len(out)-1].Service != e.Service {
			out = append(out, EgressService{Service: e.Service})
		}
		if problem := d.defaultRouteProblem(&e, interfaces); problem != "" {
			out[len(out)-1].Problem = problem
		}
	}
	return out
}

// defaultRouteProblem returns a message if the Pods cannot use the default route, because it goes through a NIC on
// which their VIP is not announced. With ECMP, one such NIC is enough. The default route is irrelevant if the VIP has
// its own gateway.
func (d *Desired) defaultRouteProblem(e *Egress, interfaces []HostNIC) string {
	if slices.ContainsFunc(d.Gateways, func(g Gateway) bool { return slices.Contains(g.VIPs, e.VIP) }) {
		return ""
	}
	for _, iface := range interfaces {
		if iface.DefaultRoute[model.FamilyOf(e.VIP)] && !slices.Contains(e.Interfaces, iface.Index) {
			return fmt.Sprintf("the Pods cannot use the default route, "+
				"because %s is not announced on its interface %s: set a gateway in the L2Advertisement",
				e.VIP, iface.Name)
		}
	}
	return ""
}

// Flow is a conntrack entry. Source and Destination are those of the original direction, before NAT.
type Flow struct {
	Source, Destination netip.Addr
	// TranslatedSource is the source IP after SNAT. Without SNAT it equals Source.
	TranslatedSource netip.Addr
	// DNAT means that the destination is translated, as that of a Service is.
	DNAT bool
	TCP  bool
}

// StaleFlows finds the flows whose source IP contradicts the egress rules. NAT is decided by the first packet, so a UDP
// flow keeps its source IP for as long as it sends, unless its conntrack entry is deleted.
type StaleFlows struct {
	inputs *Inputs
	// vips are the present and the former egress IPs.
	vips map[netip.Addr]bool
	// allowed maps the IP of each egress Pod to the VIPs that it may currently use. The list is empty while this node
	// announces none of them.
	allowed map[netip.Addr][]netip.Addr
}

// NewStaleFlows returns the StaleFlows for the given egress rules. formerVIPs are the egress IPs of earlier rules.
func NewStaleFlows(in *Inputs, egress []Egress, formerVIPs []netip.Addr) *StaleFlows {
	s := &StaleFlows{inputs: in, vips: map[netip.Addr]bool{}, allowed: map[netip.Addr][]netip.Addr{}}
	for _, vip := range formerVIPs {
		s.vips[vip] = true
	}
	for _, e := range egress {
		s.vips[e.VIP] = true
		for _, pod := range e.Pods {
			allowed := s.allowed[pod]
			if len(e.Interfaces) > 0 {
				allowed = append(allowed, e.VIP)
			}
			s.allowed[pod] = allowed
		}
	}
	return s
}

// Has reports whether a flow's conntrack entry must be deleted. TCP connections are excluded: they cannot change their
// source IP, so an nftables rule resets them instead. Conntrack does not record the outgoing NIC, so Has also matches
// flows through NICs other than Egress.Exits, although the rules allow them.
func (s *StaleFlows) Has(f Flow) bool {
	allowed, mustUseVIP := s.allowed[f.Source]
	if f.TCP || f.DNAT || slices.Contains(allowed, f.TranslatedSource) {
		return false
	}
	if f.TranslatedSource != f.Source && s.vips[f.TranslatedSource] {
		return true
	}
	return mustUseVIP && !s.inputs.InCluster(f.Destination)
}

// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"net/netip"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Record is what the controller must remember about a Service. Each fact is a condition, which tenants cannot write:
// its type names the IP or node, and its reason is the state. No decision depends on a message. See
// docs/development/decisions/0019-state-record.md.
//
// The zero Record means that nothing is known, as after a migration from MetalLB. The Service then keeps its IPs.
type Record struct {
	// IPs are the LoadBalancer IPs that the Service had when the controller last wrote its allocation, in any order.
	// The Record does not apply to an IP that another controller has written since.
	IPs []netip.Addr
	// Tentative are the IPs that no speaker has ever announced. None does while another host uses them.
	Tentative []netip.Addr
	// SharingDigest identifies the sharing properties under which the Service got or kept the IPs, if it had any.
	SharingDigest string
	// Announcer is who announced the Service last. It outlives a change of IP, as the speakers' reports do.
	Announcer announce.Announcer
	// AnnouncerByIP takes the place of Announcer if the IPs are announced separately.
	AnnouncerByIP map[netip.Addr]announce.Announcer
	// ExternalIPs are the IPs that the Service has because it listed them in spec.externalIPs.
	ExternalIPs []netip.Addr
	// Hosts has the node of each IP that is a node's own. See HostIndex.Hosts.
	Hosts map[netip.Addr]model.NodeName
}

// AnnouncerOf returns who announced one IP of a Service last. Right after the IPs were separated, the Record still has
// one Announcer, which applies to all but the new ones.
func (r Record) AnnouncerOf(ip netip.Addr) announce.Announcer {
	if len(r.AnnouncerByIP) > 0 || slices.Contains(r.Tentative, ip) {
		return r.AnnouncerByIP[ip]
	}
	return r.Announcer
}

// AnnouncerOfWhole returns who announced a Service with the given IPs last. Right after these were joined, the Record
// still has an Announcer for each IP. The first one that names an owner then stands for all.
func (r Record) AnnouncerOfWhole(assigned []netip.Addr) announce.Announcer {
	for _, ip := range assigned {
		if a := r.AnnouncerByIP[ip]; a.LastOwner != "" {
			return a
		}
	}
	return r.Announcer
}

// Announced reports whether a node announces at least one IP of the Service.
func (r Record) Announced() bool { return announce.AnyActive(r.Announcer, r.AnnouncerByIP) }

// RecordOf returns the Record of a Service.
func RecordOf(svc *corev1.Service) Record {
	var r Record
	for i := range svc.Status.Conditions {
		c := &svc.Status.Conditions[i]
		switch prefix, name := path.Split(c.Type); prefix {
		case api.ConditionPrefixIP:
			r.addIP(name, reason.Code(c.Reason))
		case api.ConditionPrefixSharing:
			r.SharingDigest = name
		case api.ConditionPrefixExternal:
			if ip, ok := parseIPName(name); ok {
				r.ExternalIPs = append(r.ExternalIPs, ip)
			}
		default:
			r.addHost(prefix, model.NodeName(name))
			r.addAnnouncer(prefix, model.NodeName(name), reason.Code(c.Reason))
		}
	}
	return r
}

// addIP adds the IP that a condition type names, unless it is malformed.
func (r *Record) addIP(name string, state reason.Code) {
	ip, ok := parseIPName(name)
	if !ok {
		return
	}
	r.IPs = append(r.IPs, ip)
	if state == reason.NeverAnnounced {
		r.Tentative = append(r.Tentative, ip)
	}
}

// addAnnouncer adds the node that a condition type names, if its prefix is a result of AnnouncerPrefix.
func (r *Record) addAnnouncer(prefix string, node model.NodeName, state reason.Code) {
	head, isL2 := strings.CutSuffix(prefix, api.ConditionPrefixL2)
	head, isBGP := strings.CutSuffix(head, api.ConditionPrefixBGP)
	if !isL2 && !isBGP {
		return
	}
	update := func(a announce.Announcer) announce.Announcer {
		if isL2 {
			a.LastOwner = node
		}
		if isBGP {
			a.Protocol = announce.ProtocolBGP
			a.Node = node
		} else if state == reason.CurrentNode {
			a.Protocol = announce.ProtocolL2
			a.Node = node
		}
		return a
	}
	if head == "" {
		r.Announcer = update(r.Announcer)
		return
	}
	if ip, ok := parseIPName(strings.TrimSuffix(head, ".")); ok {
		if r.AnnouncerByIP == nil {
			r.AnnouncerByIP = map[netip.Addr]announce.Announcer{}
		}
		r.AnnouncerByIP[ip] = update(r.AnnouncerByIP[ip])
	}
}

// AnnouncerPrefix returns the prefix of the condition type that names the node which announces an IP, such as
// "192.0.2.1.l2.heraldlb.io/". base is api.ConditionPrefixL2 or api.ConditionPrefixBGP. The zero Addr means all IPs.
func AnnouncerPrefix(base string, ip netip.Addr) string {
	if !ip.IsValid() {
		return base
	}
	return IPName(ip) + "." + base
}

// IPConditionType returns the type of the condition that records an IP.
func IPConditionType(ip netip.Addr) string { return api.ConditionPrefixIP + IPName(ip) }

// IPName formats an IP for the type of a condition. A type cannot contain a colon, and its parts cannot begin or end
// with a dash.
func IPName(ip netip.Addr) string {
	text := ip.String()
	if strings.HasPrefix(text, ":") {
		text = "0" + text
	}
	if strings.HasSuffix(text, ":") {
		text += "0"
	}
	return strings.ReplaceAll(text, ":", "-")
}

// parseIPName is the inverse of IPName.
func parseIPName(name string) (netip.Addr, bool) {
	ip, err := netip.ParseAddr(strings.ReplaceAll(name, "-", ":"))
	return ip, err == nil
}

// SpeakerConditions returns the parts of a Service's conditions that speakers use, sorted by type. The rest must not
// wake them: with BGP, the named node changes on many Services whenever a node comes or goes.
func SpeakerConditions(svc *corev1.Service) []metav1.Condition {
	shares := RecordOf(svc).SharingDigest != ""
	var out []metav1.Condition
	for _, c := range svc.Status.Conditions {
		switch prefix, _ := path.Split(c.Type); {
		case prefix == api.ConditionPrefixIP:
			if shares || c.Reason != string(reason.IPEstablished) {
				out = append(out, metav1.Condition{Type: c.Type, Reason: c.Reason})
			}
		case prefix == api.ConditionPrefixSharing,
			strings.HasSuffix(prefix, api.ConditionPrefixL2),
			strings.HasSuffix(prefix, api.ConditionPrefixHost):
			out = append(out, metav1.Condition{Type: c.Type})
		}
	}
	slices.SortFunc(out, func(a, b metav1.Condition) int { return strings.Compare(a.Type, b.Type) })
	return out
}

// TentativeOf returns those of the assigned IPs that were never announced.
func (r Record) TentativeOf(assigned []netip.Addr) []netip.Addr {
	var out []netip.Addr
	for _, ip := range assigned {
		if slices.Contains(r.Tentative, ip) {
			out = append(out, ip)
		}
	}
	return out
}

// Covers reports whether ip is one of the IPs that r is about.
func (r Record) Covers(ip netip.Addr) bool { return slices.Contains(r.IPs, ip) }

// applyRecord fills in the fields of s that come from the Record of obj. s.Assigned must be set.
func applyRecord(s *model.Service, obj *corev1.Service) {
	r := RecordOf(obj)
	s.Foreign = slices.ContainsFunc(s.Assigned, func(ip netip.Addr) bool { return !confirmed(obj) || !r.Covers(ip) })
	for _, ip := range s.Assigned {
		record := model.IPRecord{
			IP:       ip,
			Owner:    r.AnnouncerOf(ip).LastOwner,
			Host:     r.Hosts[ip],
			External: slices.Contains(r.ExternalIPs, ip),
		}
		if c := meta.FindStatusCondition(obj.Status.Conditions, IPConditionType(ip)); c != nil {
			record.Since = c.LastTransitionTime.Time
		}
		if record != (model.IPRecord{IP: ip}) {
			s.Records = append(s.Records, record)
		}
	}
	s.Contested = len(s.Assigned) > 0 && allocatedReason(obj) == reason.Contested
	s.Tentative = r.TentativeOf(s.Assigned)
	s.Owner = r.AnnouncerOfWhole(s.Assigned).LastOwner
	if slices.ContainsFunc(s.Assigned, r.Covers) {
		s.SharingProperties.Digest = r.SharingDigest
	}
}

// confirmed reports whether the allocator assigned or accepted the recorded IPs. The condition's status doesn't matter:
// it is False for a Service that keeps its IP but cannot get something else that it asks for.
func confirmed(svc *corev1.Service) bool {
	return allocatedReason(svc) != "" && !LeftToOtherLB(svc)
}

// LeftToOtherLB reports whether the allocator has left the IPs of a Service to another load balancer.
func LeftToOtherLB(svc *corev1.Service) bool {
	code := allocatedReason(svc)
	return code == reason.OtherLoadBalancer || code == reason.Contested
}

// allocatedReason returns the reason of the heraldlb.io/Allocated condition. It is empty without that condition.
func allocatedReason(svc *corev1.Service) reason.Code {
	c := meta.FindStatusCondition(svc.Status.Conditions, api.ConditionAllocated)
	if c == nil {
		return ""
	}
	return reason.Code(c.Reason)
}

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
// docs/decisions/0019-state-record.md.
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
}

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
		case api.ConditionPrefixL2:
			r.Announcer.LastOwner = model.NodeName(name)
			if c.Reason == string(reason.CurrentNode) {
				r.Announcer.Protocol = announce.ProtocolL2
				r.Announcer.Node = model.NodeName(name)
			}
		case api.ConditionPrefixBGP:
			r.Announcer.Protocol = announce.ProtocolBGP
			r.Announcer.Node = model.NodeName(name)
		}
	}
	return r
}

// addIP adds the IP that a condition type names, unless it is malformed.
func (r *Record) addIP(name string, state reason.Code) {
	ip, err := netip.ParseAddr(strings.ReplaceAll(name, "-", ":"))
	if err != nil {
		return
	}
	r.IPs = append(r.IPs, ip)
	if state == reason.NeverAnnounced {
		r.Tentative = append(r.Tentative, ip)
	}
}

// IPConditionType returns the type of the condition that records an IP. A type cannot contain a colon, and its name
// cannot begin or end with a dash.
func IPConditionType(ip netip.Addr) string {
	text := ip.String()
	if strings.HasPrefix(text, ":") {
		text = "0" + text
	}
	if strings.HasSuffix(text, ":") {
		text += "0"
	}
	return api.ConditionPrefixIP + strings.ReplaceAll(text, ":", "-")
}

// SpeakerConditions returns the parts of a Service's conditions that speakers use, sorted by type. The rest must not
// wake them: with BGP, the named node changes on many Services whenever a node comes or goes.
func SpeakerConditions(svc *corev1.Service) []metav1.Condition {
	shares := RecordOf(svc).SharingDigest != ""
	var out []metav1.Condition
	for _, c := range svc.Status.Conditions {
		switch prefix, _ := path.Split(c.Type); prefix {
		case api.ConditionPrefixIP:
			if shares || c.Reason != string(reason.IPEstablished) {
				out = append(out, metav1.Condition{Type: c.Type, Reason: c.Reason})
			}
		case api.ConditionPrefixSharing, api.ConditionPrefixL2:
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
		if c := meta.FindStatusCondition(obj.Status.Conditions, IPConditionType(ip)); c != nil {
			s.RecordedAt[model.FamilyOf(ip)] = c.LastTransitionTime.Time
		}
	}
	s.Contested = len(s.Assigned) > 0 && allocatedReason(obj) == reason.Contested
	s.Tentative = r.TentativeOf(s.Assigned)
	s.Owner = r.Announcer.LastOwner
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

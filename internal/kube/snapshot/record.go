// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Record is the state that the controller persists for a Service. Each fact is stored as a condition, because tenants
// cannot write conditions. The condition's type names the IP or node, and its reason is the state: for example, the
// type ip.heraldlb.io/192.0.2.1 with the NeverAnnounced reason. Messages are never parsed. See
// docs/development/design.md#state-in-conditions.
//
// The zero Record means that nothing is known, as after a migration from MetalLB. The Service then keeps its IPs.
type Record struct {
	// IPs are the LoadBalancer IPs that the Service had when the controller last wrote its allocation, in any order.
	// The Record does not apply to an IP that another controller has written since.
	IPs []netip.Addr
	// Tentative are the IPs that have never been announced. Speakers do not start to announce a tentative IP while
	// another host on the network uses it.
	Tentative []netip.Addr
	// SharingDigest identifies the sharing properties (sharing key, ports, traffic policy and so on) under which the
	// Service got or kept the IPs, if it had any. If Services on one IP come into conflict, it shows which one changed
	// and must give up the IP.
	SharingDigest string
	// Announcer is the node that last announced the Service. Like the speakers' reports, it survives a change of IP.
	Announcer announce.Announcer
	// AnnouncerByIP takes the place of Announcer if the IPs are announced separately.
	AnnouncerByIP map[netip.Addr]announce.Announcer
	// ExternalIPs are the IPs that the Service has because it listed them in spec.externalIPs.
	ExternalIPs []netip.Addr
	// Hosts maps each IP that is a node's own address to that node. See HostIndex.Hosts.
	Hosts map[netip.Addr]Host
}

// AnnouncerOf returns the last announcer of one IP of a Service.
//
// When a Service's IPs start to be announced separately, for example because it gains a second IPv4 address, the Record
// still has a single Announcer. That applies to the existing IPs, but not to the new, tentative ones.
func (r Record) AnnouncerOf(ip netip.Addr) announce.Announcer {
	if len(r.AnnouncerByIP) > 0 || slices.Contains(r.Tentative, ip) {
		return r.AnnouncerByIP[ip]
	}
	return r.Announcer
}

// AnnouncerOfWhole returns the last announcer of a Service whose IPs are announced together. If they were announced
// separately until now, the Record still has one Announcer per IP, and the first one with an owner is used.
func (r Record) AnnouncerOfWhole(assigned []netip.Addr) announce.Announcer {
	for _, ip := range assigned {
		if a := r.AnnouncerByIP[ip]; a.LastOwner != "" {
			return a
		}
	}
	return r.Announcer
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
		case api.ConditionPrefixExternal:
			if ip, ok := parseIPName(name); ok {
				r.ExternalIPs = append(r.ExternalIPs, ip)
			}
		default:
			r.addHost(prefix, Host{Node: model.NodeName(name), State: reason.Code(c.Reason)})
			r.addAnnouncer(prefix, model.NodeName(name), reason.Code(c.Reason))
			r.addRestartTime(prefix, name)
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
	r.updateAnnouncer(head, func(a announce.Announcer) announce.Announcer {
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
	})
}

// addRestartTime adds the duration that a condition type names, if its prefix ends with api.ConditionPrefixRestart.
func (r *Record) addRestartTime(prefix, name string) {
	head, isRestart := strings.CutSuffix(prefix, api.ConditionPrefixRestart)
	if !isRestart {
		return
	}
	restartTime, err := time.ParseDuration(name)
	if err != nil {
		return
	}
	r.updateAnnouncer(head, func(a announce.Announcer) announce.Announcer {
		a.RestartTime = restartTime
		return a
	})
}

// updateAnnouncer updates the Announcer that the head of a condition type selects: that of one IP if the head is an IP
// and a dot, and that of the whole Service if it is empty. Any other head selects none.
func (r *Record) updateAnnouncer(head string, update func(announce.Announcer) announce.Announcer) {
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
// "192.0.2.1.l2.heraldlb.io/". base is a prefix such as api.ConditionPrefixL2. The zero Addr means all IPs.
func AnnouncerPrefix(base string, ip netip.Addr) string {
	if !ip.IsValid() {
		return base
	}
	return IPName(ip) + "." + base
}

// IPConditionType returns the type of the condition that records an IP.
func IPConditionType(ip netip.Addr) string { return api.ConditionPrefixIP + IPName(ip) }

// IPName formats an IP for use in a condition type, which cannot contain colons and whose parts cannot begin or end
// with a dash. For example, 2001:db8:: becomes 2001-db8--0.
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

// SpeakerConditions returns the parts of a Service's conditions that speakers use, sorted by type. Dropping the rest
// avoids needless reconciles. For example, when a node leaves, the bgp.heraldlb.io/NODE condition changes on many
// Services, but no speaker's plan depends on it.
func SpeakerConditions(svc *corev1.Service) []metav1.Condition {
	var out []metav1.Condition
	for _, c := range svc.Status.Conditions {
		switch prefix, _ := path.Split(c.Type); {
		case prefix == api.ConditionPrefixIP, strings.HasSuffix(prefix, api.ConditionPrefixHost):
			out = append(out, metav1.Condition{Type: c.Type, Reason: c.Reason})
		case prefix == api.ConditionPrefixSharing, strings.HasSuffix(prefix, api.ConditionPrefixL2):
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

// Covers reports whether ip is one of the recorded IPs.
func (r Record) Covers(ip netip.Addr) bool { return slices.Contains(r.IPs, ip) }

// applyRecord fills in the fields of s that come from the Record of obj. s.Assigned must be set. The Service is Foreign
// if it has an IP that Herald has not recorded as its own, and Contested if Herald has stopped overwriting the IPs that
// another controller keeps writing.
func applyRecord(s *model.Service, obj *corev1.Service) {
	r := RecordOf(obj)
	s.Foreign = slices.ContainsFunc(s.Assigned, func(ip netip.Addr) bool { return !confirmed(obj) || !r.Covers(ip) })
	for _, ip := range s.Assigned {
		record := model.IPRecord{
			IP:              ip,
			Owner:           r.AnnouncerOf(ip).LastOwner,
			HostUnconfirmed: r.Hosts[ip].State == reason.NodeIPUnconfirmed,
			PredatesNodes:   r.predatesNodes(ip),
			External:        slices.Contains(r.ExternalIPs, ip),
		}
		if !record.HostUnconfirmed {
			record.Host = r.Hosts[ip].Node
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

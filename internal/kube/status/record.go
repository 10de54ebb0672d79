// SPDX-License-Identifier: Apache-2.0

package status

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// allocationRecord returns the Record that a Service has once the decision is written, except for the sharing
// properties and the hosts: see setSharing and setHosts. A Record is the controller's state for a Service, stored as
// one condition per fact. A new IP is tentative until a node announces it.
func allocationRecord(svc *corev1.Service, d *ipam.Decision) snapshot.Record {
	old := snapshot.RecordOf(svc)
	assigned := snapshot.Assigned(svc)
	next := snapshot.Record{
		IPs:           d.Addresses,
		ExternalIPs:   d.ExternalIPs,
		Announcer:     old.Announcer,
		AnnouncerByIP: old.AnnouncerByIP,
	}
	maps.DeleteFunc(next.AnnouncerByIP, func(ip netip.Addr, _ announce.Announcer) bool { return !next.Covers(ip) })
	for _, ip := range d.Addresses {
		if !slices.Contains(assigned, ip) || slices.Contains(old.Tentative, ip) {
			next.Tentative = append(next.Tentative, ip)
		}
	}
	return next
}

// lastOwners returns a Record that only says which nodes were the last to answer ARP and NDP.
func lastOwners(r snapshot.Record) snapshot.Record {
	owners := snapshot.Record{
		Announcer:     announce.Announcer{LastOwner: r.Announcer.LastOwner},
		AnnouncerByIP: map[netip.Addr]announce.Announcer{},
	}
	for ip, a := range r.AnnouncerByIP {
		owners.AnnouncerByIP[ip] = announce.Announcer{LastOwner: a.LastOwner}
	}
	return owners
}

// recordsDecision reports whether the Record of a Service agrees with the decision.
func recordsDecision(r snapshot.Record, d *ipam.Decision) bool {
	sameSharing := r.SharingDigest == d.SharingProperties.Digest
	return sameSharing && sameIPs(r.IPs, d.Addresses) && sameIPs(r.ExternalIPs, d.ExternalIPs)
}

// sameIPs compares two lists without duplicates, and ignores their order.
func sameIPs(a, b []netip.Addr) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(ip netip.Addr) bool { return !slices.Contains(b, ip) })
}

// facts are conditions of a Record, by type.
type facts map[string]reason.Reason

// setRecord stores the IPs and the announcers of a Record in the conditions of svc.
func setRecord(svc *corev1.Service, r snapshot.Record, now time.Time) {
	ips := facts{}
	for _, ip := range r.IPs {
		ips[snapshot.IPConditionType(ip)] = ipState(r, ip)
	}
	setFacts(svc, api.ConditionPrefixIP, ips, now)

	external := facts{}
	for _, ip := range r.ExternalIPs {
		why := reason.New(reason.ExternalIP, "spec.externalIPs requests %s", ip)
		external[api.ConditionPrefixExternal+snapshot.IPName(ip)] = why
	}
	setFacts(svc, api.ConditionPrefixExternal, external, now)

	l2 := facts{}
	bgp := facts{}
	addAnnouncer(l2, bgp, netip.Addr{}, r.Announcer)
	for ip, a := range r.AnnouncerByIP { // setFacts sorts them
		addAnnouncer(l2, bgp, ip, a)
	}
	setFacts(svc, api.ConditionPrefixL2, l2, now)
	setFacts(svc, api.ConditionPrefixBGP, bgp, now)
}

// addAnnouncer adds the facts that say who announces an IP. The zero Addr means all IPs of the Service.
func addAnnouncer(l2, bgp facts, ip netip.Addr, a announce.Announcer) {
	if owner := a.LastOwner; owner != "" {
		why := reason.New(reason.LastNode, "node %q was the last to answer ARP and NDP", owner)
		if a.Protocol == announce.ProtocolL2 {
			why = reason.New(reason.CurrentNode, "node %q answers ARP and NDP", owner)
		}
		l2[snapshot.AnnouncerPrefix(api.ConditionPrefixL2, ip)+string(owner)] = why
	}
	if a.Protocol == announce.ProtocolBGP {
		why := reason.New(reason.CurrentNode, "node %q advertises a route", a.Node)
		bgp[snapshot.AnnouncerPrefix(api.ConditionPrefixBGP, ip)+string(a.Node)] = why
	}
	if a.RestartTime > 0 {
		why := reason.New(reason.GracefulRestart,
			"routers keep the route for %s while the speaker restarts", a.RestartTime)
		bgp[snapshot.AnnouncerPrefix(api.ConditionPrefixRestart, ip)+a.RestartTime.String()] = why
	}
}

func ipState(r snapshot.Record, ip netip.Addr) reason.Reason {
	if slices.Contains(r.Tentative, ip) {
		return reason.New(reason.NeverAnnounced, "no node has announced %s yet", ip)
	}
	return reason.New(reason.IPEstablished, "the Service uses %s", ip)
}

// setSharing records the sharing properties, such as the sharing key and ports, under which the Service has its IPs. If
// the allocator left the Service untouched, they are just the digest from the existing Record, without a description,
// and the condition is left as it is.
func setSharing(svc *corev1.Service, sharing model.SharingProperties, now time.Time) {
	switch {
	case sharing.Digest == "":
		setFacts(svc, api.ConditionPrefixSharing, nil, now)
	case sharing.Description != "":
		why := reason.Reason{Code: reason.SharingEnabled, Text: sharing.Description}
		setFacts(svc, api.ConditionPrefixSharing, facts{api.ConditionPrefixSharing + sharing.Digest: why}, now)
	}
}

// setHosts records which of the IPs in the status of svc belong to nodes.
func setHosts(svc *corev1.Service, hosts map[netip.Addr]snapshot.Host, now time.Time) {
	desired := facts{}
	for _, ip := range snapshot.Assigned(svc) {
		if host, found := hosts[ip]; found {
			why := reason.New(host.State, "%s is an address of node %q", ip, host.Node)
			desired[snapshot.HostConditionType(ip, host.Node)] = why
		}
	}
	setFacts(svc, api.ConditionPrefixHost, desired, now)
}

// setFacts replaces all conditions whose type starts with prefix, optionally preceded by an IP. These conditions omit
// observedGeneration, so that they need not be rewritten whenever the Service's spec changes.
func setFacts(svc *corev1.Service, prefix string, desired facts, now time.Time) {
	svc.Status.Conditions = slices.DeleteFunc(svc.Status.Conditions, func(c metav1.Condition) bool {
		_, stays := desired[c.Type]
		return hasFactPrefix(c, prefix) && !stays
	})
	for _, kind := range slices.Sorted(maps.Keys(desired)) {
		why := desired[kind]
		c := metav1.Condition{Type: kind, Status: metav1.ConditionTrue, Reason: string(why.Code), Message: why.Text}
		setCondition(&svc.Status.Conditions, c, now)
	}
}

// hasFactPrefix reports whether the type of a condition starts with prefix, optionally preceded by an IP.
func hasFactPrefix(c metav1.Condition, prefix string) bool {
	return strings.HasPrefix(c.Type, prefix) || strings.Contains(c.Type, "."+prefix)
}

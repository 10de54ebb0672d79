// SPDX-License-Identifier: Apache-2.0

package status

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// change is a Service together with the allocator's decision about it.
type change struct {
	svc *corev1.Service
	*ipam.Decision
	// hosts maps each of the decision's IPs that is a node's own address to that node; see snapshot.Record.Hosts.
	hosts map[netip.Addr]snapshot.Host
	// inFlight are the writes that may still take effect on this version of the Service.
	inFlight []InFlight
}

// serviceWrites returns the writes that carry out the plan. Those that revoke IPs come first, then the others, oldest
// Service first.
func serviceWrites(changes []change, now time.Time) []Write {
	var revoking, others []Write
	for _, c := range changes {
		w, needed := serviceWrite(c, now)
		if !needed {
			continue
		}
		if w.Revokes || w.Fallback != nil {
			w.Provisional = isProvisional(c.Decision)
			revoking = append(revoking, w)
		} else {
			others = append(others, w)
		}
	}
	slices.SortStableFunc(others, func(a, b Write) int {
		return a.Object.GetCreationTimestamp().Compare(b.Object.GetCreationTimestamp().Time)
	})
	return append(revoking, others...)
}

// isProvisional reports whether a decision revokes IPs for a cause that must be confirmed. That is any cause, unless
// the Service gets what it has asked for, or intercepts another's traffic.
func isProvisional(d *ipam.Decision) bool {
	urgent := slices.ContainsFunc(d.Cleared, func(c ipam.Cleared) bool { return c.Urgent })
	return len(d.Cleared) > 0 && !urgent && !isAsRequested(d)
}

// isAsRequested reports whether a Service loses IPs only because it has asked for others, and gets all of those.
func isAsRequested(d *ipam.Decision) bool {
	unwanted := func(c ipam.Cleared) bool {
		replaces := func(ip netip.Addr) bool { return model.FamilyOf(ip) == model.FamilyOf(c.Address) }
		lacksFamily := d.Reason.Code == reason.SecondFamilyMissing && !slices.ContainsFunc(d.Addresses, replaces)
		return c.Displaced || lacksFamily
	}
	return d.Reason.Good() && !slices.ContainsFunc(d.Cleared, unwanted)
}

// pendingChanges pairs decisions with their Services. It omits those that are up to date, and have no write in flight.
func pendingChanges(o snapshot.Objects, plan []ipam.Decision, inFlight inFlightIndex) []change {
	byKey := make(map[model.ServiceKey]*corev1.Service, len(o.Services))
	for _, svc := range o.Services {
		byKey[model.ServiceKey{Namespace: svc.Namespace, Name: svc.Name}] = svc
	}
	index := snapshot.NewHostIndex(o)
	var changes []change
	for i := range plan {
		d := &plan[i]
		svc := byKey[d.Key]
		if svc == nil {
			continue
		}
		record := snapshot.RecordOf(svc)
		hosts := index.Hosts(d.Addresses, record)
		if inFlight[svc.UID] != nil || !upToDate(svc, record, d) || !maps.Equal(hosts, record.Hosts) {
			changes = append(changes, change{svc: svc, Decision: d, hosts: hosts, inFlight: inFlight.targeting(svc)})
		}
	}
	return changes
}

// upToDate reports whether a Service already reflects the decision. It is a fast path for the common case: computing an
// empty patch for every Service would take half as long as planning itself.
func upToDate(svc *corev1.Service, record snapshot.Record, d *ipam.Decision) bool {
	c := meta.FindStatusCondition(svc.Status.Conditions, api.ConditionAllocated)
	if c == nil || c.ObservedGeneration != svc.Generation {
		return false
	}
	sameReason := c.Reason == string(d.Reason.Code) && c.Message == allocatedMessage(svc, d)
	pools := svc.Annotations[api.AnnotationAllocatedFromPool]
	samePools := pools == strings.Join(d.Pools, ",") || awaitsRestore(svc, d)
	sameIngress := slices.Equal(snapshot.Assigned(svc), d.Addresses) && !needsVIPMode(svc, d)
	if !sameReason || !samePools || !sameIngress {
		return false
	}
	return recordsDecision(record, d)
}

// serviceWrite returns the write that applies a decision to a Service, and whether it is needed.
//
// An earlier write to this resource version may still be in flight. If there is nothing else to change,
// serviceWrite then bumps a timestamp, because the new resource version prevents the earlier write from being applied.
func serviceWrite(pending change, now time.Time) (Write, bool) {
	svc := pending.svc
	d := pending.Decision
	revocation, revokes := revoke(svc, d)
	if revokes || len(d.Added) > 0 {
		// Do not count a removed annotation as drift (a change by another controller) here. A user who replaces the
		// Service's manifest removes it too, and the drift backoff would delay the change of IPs.
		revocation.Drift = ingressDrift(svc)
	} else {
		revocation.Drift = Overwritten(svc)
	}
	if revokes && len(d.Added) == 0 {
		return revocation, true
	}

	next := withDecision(svc, d, now)
	setHosts(next, pending.hosts, now)
	w, needed := servicePatch(svc, next)
	if !needed && len(pending.inFlight) > 0 {
		c := meta.FindStatusCondition(next.Status.Conditions, api.ConditionAllocated)
		c.LastTransitionTime = metav1.NewTime(c.LastTransitionTime.Add(time.Second))
		w, needed = servicePatch(svc, next)
	}
	if needed {
		newReason := conditionChanged(svc.Status.Conditions, next.Status.Conditions, api.ConditionAllocated)
		w.Events = slices.Concat(revocation.Events, serviceEvents(svc, d, newReason))
		w.Drift = cmp.Or(revocation.Drift, Emptied(svc, d))
	}
	if revokes {
		// Try to replace the IP in one write first, so that DNS controllers never see a Service without an IP. If that
		// write is rejected or keeps conflicting, the Writer sends the revocation alone.
		w.Fallback = &revocation
	}
	if !slices.Equal(snapshot.Assigned(svc), d.Addresses) {
		w.ChangesIPs = true
		w.Addresses = d.Addresses
	}
	return w, needed
}

// withDecision returns a copy of a Service whose annotations, ingress list and conditions show the decision.
func withDecision(svc *corev1.Service, d *ipam.Decision, now time.Time) *corev1.Service {
	next := editableCopy(svc)
	if !awaitsRestore(svc, d) {
		setPools(next.Annotations, d.Pools)
		setAssignedAt(next, svc, d.Addresses, now)
	}
	if !slices.Equal(snapshot.Assigned(svc), d.Addresses) || needsVIPMode(svc, d) {
		next.Status.LoadBalancer.Ingress = ingress(svc.Status.LoadBalancer.Ingress, d.Addresses)
	}
	why := reason.Reason{Code: d.Reason.Code, Text: allocatedMessage(svc, d)}
	setReason(&next.Status.Conditions, api.ConditionAllocated, why, svc, now)
	setRecord(next, allocationRecord(svc, d), now)
	setSharing(next, d.SharingProperties, now)
	return next
}

// awaitsRestore reports whether a Service that was restored from a backup has no IP yet. Its annotations must keep
// naming its former IPs and their pools.
func awaitsRestore(svc *corev1.Service, d *ipam.Decision) bool {
	return len(d.Addresses) == 0 && snapshot.RestoredIPs(svc) != nil
}

// operation is one step of a JSON patch (RFC 6902).
type operation struct {
	Operation string `json:"op"`
	Path      string `json:"path"`
	Value     any    `json:"value"`
}

// revoke returns a write that does nothing but remove the IPs that a Service has lost, and whether there are any.
// Conditions and annotations are left to the next reconcile.
//
// The Service's owner must not be able to keep an IP by making this write fail. The patch has no resource version, so
// constant edits cannot make it conflict. It also adds no data, so it succeeds even if the object has been padded to
// the API server's size limit.
func revoke(svc *corev1.Service, d *ipam.Decision) (Write, bool) {
	const path = "/status/loadBalancer/ingress"
	current := svc.Status.LoadBalancer.Ingress
	remaining := slices.DeleteFunc(slices.Clone(current), func(in corev1.LoadBalancerIngress) bool {
		ip, err := netip.ParseAddr(in.IP)
		return err == nil && !slices.Contains(d.Addresses, ip.Unmap())
	})
	if len(remaining) == len(current) {
		return Write{}, false
	}
	operations := []operation{
		{Operation: "test", Path: "/metadata/uid", Value: svc.UID},
		{Operation: "test", Path: path, Value: current},
		{Operation: "replace", Path: path, Value: remaining},
	}
	return Write{
		Object:    svc,
		Revokes:   true,
		Patch:     encode(operations),
		PatchType: types.JSONPatchType,
		Events:    clearedEvents(d),
	}, true
}

// allocatedMessage is the message of the heraldlb.io/Allocated condition. It includes hints such as misspelt
// annotations, so that it changes when the user adds one, and an event follows.
func allocatedMessage(svc *corev1.Service, d *ipam.Decision) string {
	text := d.Reason.Text
	for _, m := range snapshot.MisspeltAnnotations(svc.Annotations) {
		text += ". " + m.String()
	}
	if hint := ExternalIPsHint(svc, d); hint != "" {
		text += ". " + hint
	}
	return truncate(text)
}

// ExternalIPsHint returns a hint, without a full stop, for a Service that seems to request IPs with spec.externalIPs,
// none of which is in a pool. Otherwise the result is empty.
func ExternalIPsHint(svc *corev1.Service, d *ipam.Decision) string {
	if len(svc.Spec.ExternalIPs) == 0 || snapshot.RequestsIP(svc) || len(d.ExternalIPs) > 0 || !d.Reason.Good() {
		return ""
	}
	return "Herald ignores spec.externalIPs that no pool can assign: to have one announced, add it to an IPAddressPool"
}

// setPools makes the ip-allocated-from-pool annotation name the pools. The first change also removes the annotation
// with MetalLB's legacy prefix.
func setPools(annotations map[string]string, pools []string) {
	desired := strings.Join(pools, ",")
	if desired != "" && annotations[api.AnnotationAllocatedFromPool] == desired {
		return
	}
	delete(annotations, api.AnnotationAllocatedFromPool)
	delete(annotations, api.AnnotationAllocatedFromPoolLegacy)
	if desired != "" {
		annotations[api.AnnotationAllocatedFromPool] = desired
	}
}

// setAssignedAt sets the assigned-at annotation on next. IPs that svc does not have yet get the current time, and the
// others keep their recorded time.
func setAssignedAt(next, svc *corev1.Service, desired []netip.Addr, now time.Time) {
	times := snapshot.AssignedAt(svc)
	var parts []string
	for _, ip := range desired {
		if !slices.Contains(snapshot.Assigned(svc), ip) {
			times[ip] = now
		}
		if at, known := times[ip]; known {
			parts = append(parts, ip.String()+"="+at.UTC().Format(time.RFC3339))
		}
	}
	delete(next.Annotations, api.AnnotationAssignedAt)
	if len(parts) > 0 {
		next.Annotations[api.AnnotationAssignedAt] = strings.Join(parts, ",")
	}
}

// ingress returns status.loadBalancer.ingress for the desired IPs. An IP that stays keeps the fields that others have
// set on it, except ipMode Proxy.
func ingress(current []corev1.LoadBalancerIngress, desired []netip.Addr) []corev1.LoadBalancerIngress {
	out := make([]corev1.LoadBalancerIngress, len(desired))
	for i, ip := range desired {
		out[i].IP = ip.String()
		for _, entry := range current {
			if parsed, err := netip.ParseAddr(entry.IP); err == nil && parsed.Unmap() == ip {
				out[i] = entry
			}
		}
		if hasProxyMode(out[i]) {
			out[i].IPMode = nil
		}
	}
	return out
}

// serviceEvents returns the events of one decision. newReason is true if it changes the reason or the message of the
// heraldlb.io/Allocated condition: only then are problems reported.
func serviceEvents(svc *corev1.Service, d *ipam.Decision, newReason bool) []Event {
	var out []Event
	if len(d.Added) > 0 {
		out = append(out, normal(api.EventIPAllocated, fmt.Sprintf("Assigned IP %q", prose.Strings(d.Addresses))))
	}
	if !newReason {
		return out
	}
	if event, prefix := failureEvent(d.Reason); event != "" {
		out = append(out, warning(event, truncate(fmt.Sprintf("%s %q: %s", prefix, d.Key, d.Reason.Text))))
	}
	for _, name := range d.Deprecated {
		replacement := api.Prefix + strings.TrimPrefix(name, api.PrefixLegacy)
		text := fmt.Sprintf("The %s annotation is deprecated: use %s", name, replacement)
		out = append(out, warning(api.EventDeprecatedAnnotation, text))
	}
	for _, m := range snapshot.MisspeltAnnotations(svc.Annotations) {
		out = append(out, warning(api.EventMisspeltAnnotation, truncate(m.String())))
	}
	return out
}

// failureEvent returns the reason of the warning event for an allocation result, and the first words of its message.
// Both are empty if nothing is wrong.
func failureEvent(why reason.Reason) (event, prefix string) {
	switch why.Code {
	case reason.AddressReleasing, reason.LeasePending, reason.ServiceDeleting:
		return "", ""
	case reason.InvalidRequest, reason.FamilyMismatch, reason.HeadlessService:
		return api.EventLoadBalancerFailed, "Invalid request for"
	case reason.LeaseNotRenewed:
		return api.EventLeaseNotRenewed, "Failed to renew the lease for"
	case reason.Contested:
		return api.EventOverwritten, "Stopped changing the IPs of"
	case reason.SecondFamilyMissing:
		return api.EventAdditionalAssignFailed, "Failed to allocate an additional IP for"
	default:
		if why.Good() {
			return "", ""
		}
		return api.EventAllocationFailed, "Failed to allocate IP for"
	}
}

// clearedEvents returns the event about the IPs that a decision revokes, if there are any.
func clearedEvents(d *ipam.Decision) []Event {
	if len(d.Cleared) == 0 {
		return nil
	}
	parts := make([]string, len(d.Cleared))
	for i, c := range d.Cleared {
		parts[i] = fmt.Sprintf("%s (%s)", c.Address, c.Why)
	}
	text := "Cleared " + strings.Join(parts, ", ")
	if isAsRequested(d) {
		return []Event{normal(api.EventClearAssignment, text)}
	}
	return []Event{warning(api.EventClearAssignment, text)}
}

// release returns the write that removes Herald's annotations and conditions from a Service that is no longer of type
// LoadBalancer, and whether it is needed. The API server itself clears status.loadBalancer.
func release(svc *corev1.Service) (Write, bool) {
	if svc.Spec.Type == corev1.ServiceTypeLoadBalancer || needsNoWrite(svc) {
		return Write{}, false
	}
	next := editableCopy(svc)
	next.Status.Conditions = slices.DeleteFunc(next.Status.Conditions, OwnCondition)
	setPools(next.Annotations, nil)
	delete(next.Annotations, api.AnnotationAssignedAt)
	return servicePatch(svc, next)
}

// Forgotten returns the write that removes all of Herald's conditions from a Service, and whether it is needed.
func Forgotten(svc *corev1.Service) (Write, bool) {
	anyVersion := *svc
	anyVersion.ResourceVersion = ""
	next := editableCopy(svc)
	next.Status.Conditions = slices.DeleteFunc(next.Status.Conditions, OwnCondition)
	return servicePatch(&anyVersion, next)
}

// Uninstalled returns the write that removes Herald's conditions from a Service, and whether it is needed. The IPs and
// the pool annotation remain, so that MetalLB or a new installation of Herald can adopt them. So does the last owner of
// each VIP: its node still serves the established connections, which a new election could reset.
func Uninstalled(svc *corev1.Service, now time.Time) (Write, bool) {
	anyVersion := *svc
	anyVersion.ResourceVersion = ""
	next := editableCopy(svc)
	next.Status.Conditions = slices.DeleteFunc(next.Status.Conditions, func(c metav1.Condition) bool {
		return OwnCondition(c) && !hasFactPrefix(c, api.ConditionPrefixL2)
	})
	setRecord(next, lastOwners(snapshot.RecordOf(svc)), now)
	return servicePatch(&anyVersion, next)
}

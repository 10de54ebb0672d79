// SPDX-License-Identifier: Apache-2.0

package status

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Unreachable returns the reason code for a Service that is unreachable because it has no IP or is not announced. It
// returns "" if the Service is reachable, or if its state is not known yet.
func Unreachable(svc *corev1.Service) string {
	kind := api.ConditionAnnounced
	if len(svc.Status.LoadBalancer.Ingress) == 0 {
		kind = api.ConditionAllocated
	}
	if c := meta.FindStatusCondition(svc.Status.Conditions, kind); c != nil && c.Status == metav1.ConditionFalse {
		return c.Reason
	}
	return ""
}

// HasNewIP reports whether a Service has been assigned a new IP since it was last recorded as announced. Speakers'
// reports usually identify only the Service and not the IP, so for a moment they may still refer to the old IP.
func HasNewIP(r snapshot.Record) bool {
	return r.Announcer.Active() && len(r.Tentative) > 0
}

// AwaitNewIP returns the write that removes a True heraldlb.io/Announced condition from a Service with an IP that has
// never been announced, and whether that write is needed. Like a new Service, it then has no condition until the
// outcome is known, so that "kubectl wait" waits for the new IP. record is the current Record of svc.
func AwaitNewIP(svc *corev1.Service, record snapshot.Record) (Write, bool) {
	hasNewIP := len(record.TentativeOf(snapshot.Assigned(svc))) > 0
	if !hasNewIP || !meta.IsStatusConditionTrue(svc.Status.Conditions, api.ConditionAnnounced) {
		return Write{}, false
	}
	next := editableCopy(svc)
	meta.RemoveStatusCondition(&next.Status.Conditions, api.ConditionAnnounced)
	return servicePatch(svc, next)
}

// Announced returns the write that stores an outcome in the heraldlb.io/Announced condition and the Record of a
// Service, and whether that write is needed. record is the current Record of svc. If the owner announces only some of
// the IPs, inUse lists the ones that it skips because other hosts use them.
func Announced(
	svc *corev1.Service, record snapshot.Record, outcome announce.Outcome, now time.Time, inUse ...netip.Addr,
) (Write, bool) {
	if svc.DeletionTimestamp != nil {
		return Write{}, false
	}
	before := meta.FindStatusCondition(svc.Status.Conditions, api.ConditionAnnounced)
	if before == nil && outcome.Reason.Code == reason.NoAddress {
		return Write{}, false // the condition heraldlb.io/Allocated says that there is no IP
	}
	if snapshot.LeftToOtherLB(svc) { // Herald does not know whether the IP is announced
		next := editableCopy(svc)
		meta.RemoveStatusCondition(&next.Status.Conditions, api.ConditionAnnounced)
		recordAnnouncer(next, record, announce.Outcome{}, record.Tentative, now)
		return servicePatch(svc, next)
	}
	tentative := stillTentative(svc, record, outcome, inUse)
	if showsReason(before, outcome.Reason, svc) && recordsAnnouncer(record, outcome, tentative) {
		return Write{}, false // true for nearly all Services, and much faster than computing an empty patch
	}
	next := editableCopy(svc)
	setReason(&next.Status.Conditions, api.ConditionAnnounced, outcome.Reason, svc, now)
	recordAnnouncer(next, record, outcome, tentative, now)
	w, needed := servicePatch(svc, next)
	if needed && conditionChanged(svc.Status.Conditions, next.Status.Conditions, api.ConditionAnnounced) {
		w.Events = announcementEvents(before, outcome.Reason)
	}
	return w, needed
}

// AnnouncedExternally replaces Announced if Herald runs without speakers. Herald cannot observe the announcement, so
// the write removes the condition. No IP remains tentative, because clients may use it as soon as it is assigned.
func AnnouncedExternally(svc *corev1.Service, record snapshot.Record, now time.Time) (Write, bool) {
	next := editableCopy(svc)
	meta.RemoveStatusCondition(&next.Status.Conditions, api.ConditionAnnounced)
	recordAnnouncer(next, record, announce.Outcome{}, nil, now)
	return servicePatch(svc, next)
}

// stillTentative returns the IPs of a Service that remain tentative after an outcome. An IP is tentative from its
// assignment until it is first announced.
func stillTentative(svc *corev1.Service, r snapshot.Record, outcome announce.Outcome, inUse []netip.Addr) []netip.Addr {
	if outcome.Announcer.Active() {
		return nil
	}
	if outcome.AnnouncerByIP != nil {
		isAnnounced := func(ip netip.Addr) bool { return outcome.AnnouncerByIP[ip].Active() }
		return slices.DeleteFunc(slices.Clone(r.Tentative), isAnnounced)
	}
	if len(inUse) > 0 && slices.Contains(snapshot.Assigned(svc), inUse[0]) { // else the report is about previous IPs
		return r.TentativeOf(inUse)
	}
	return r.Tentative
}

// recordAnnouncer changes the announcement and the tentative IPs in the Record r of svc. If both are as before, it
// leaves the stored Record alone.
func recordAnnouncer(
	svc *corev1.Service, r snapshot.Record, outcome announce.Outcome, tentative []netip.Addr, now time.Time,
) {
	if recordsAnnouncer(r, outcome, tentative) {
		return
	}
	r.Announcer = outcome.Announcer
	r.AnnouncerByIP = outcome.AnnouncerByIP
	r.Tentative = tentative
	setRecord(svc, r, now)
}

// recordsAnnouncer reports whether a Record already has the announcers of an outcome, and the given tentative IPs.
func recordsAnnouncer(r snapshot.Record, outcome announce.Outcome, tentative []netip.Addr) bool {
	sameAnnouncers := outcome.Announcer == r.Announcer && maps.Equal(outcome.AnnouncerByIP, r.AnnouncerByIP)
	return sameAnnouncers && slices.Equal(tentative, r.Tentative)
}

// announcementEvents reports a new owner once, and a failure once per cause. Every new Service briefly has no IP and
// no ready endpoints, so these two count as failures only after it was announced.
func announcementEvents(before *metav1.Condition, why reason.Reason) []Event {
	if why.Good() {
		return []Event{normal(api.EventNodeAssigned, why.Text)}
	}
	wasAnnounced := before != nil && before.Status == metav1.ConditionTrue
	sameCause := before != nil && before.Reason == string(why.Code)
	usualAtStart := why.Code == reason.NoEndpoints || why.Code == reason.NoAddress
	if sameCause || (usualAtStart && !wasAnnounced) {
		return nil
	}
	return []Event{warning(api.EventAnnounceFailed, why.Text)}
}

// ClientsAnswered returns the write for the heraldlb.io/ClientsAnswered condition of a Service, and whether it is
// needed. The zero Reason removes the condition. Only a new condition comes with an event.
func ClientsAnswered(svc *corev1.Service, why reason.Reason, now time.Time) (Write, bool) {
	w, needed := optionalCondition(svc, api.ConditionClientsAnswered, why, now)
	if meta.FindStatusCondition(svc.Status.Conditions, api.ConditionClientsAnswered) != nil {
		w.Events = nil
	}
	return w, needed
}

// Egress returns the write for the heraldlb.io/Egress condition of a Service, and whether it is needed. The condition
// says whether the nftables rules for the Service's egress IP are in effect. The zero Reason removes the condition.
func Egress(svc *corev1.Service, why reason.Reason, now time.Time) (Write, bool) {
	return optionalCondition(svc, api.ConditionEgress, why, now)
}

// optionalCondition returns the write that sets a condition of a Service, or removes it for the zero Reason, and
// whether it is needed. A new or changed problem comes with a warning event.
func optionalCondition(svc *corev1.Service, kind string, why reason.Reason, now time.Time) (Write, bool) {
	exists := meta.FindStatusCondition(svc.Status.Conditions, kind) != nil
	if svc.DeletionTimestamp != nil || (why.Code == "" && !exists) {
		return Write{}, false
	}
	next := editableCopy(svc)
	if why.Code == "" {
		meta.RemoveStatusCondition(&next.Status.Conditions, kind)
		return servicePatch(svc, next)
	}
	setReason(&next.Status.Conditions, kind, why, svc, now)
	w, needed := servicePatch(svc, next)
	if !why.Good() && conditionChanged(svc.Status.Conditions, next.Status.Conditions, kind) {
		w.Events = []Event{warning(string(why.Code), why.Text)}
	}
	return w, needed
}

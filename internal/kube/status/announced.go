// SPDX-License-Identifier: Apache-2.0

package status

import (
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

// Said returns the message of the condition heraldlb.io/Announced; empty if a
// Service has none.
func Said(svc *corev1.Service) string {
	if c := meta.FindStatusCondition(svc.Status.Conditions, api.ConditionAnnounced); c != nil {
		return c.Message
	}
	return ""
}

// Unreachable returns the reason why clients do not reach a Service: it has no address, or
// no node announces it. Empty: they do, or nothing is known yet.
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

// Renumbered reports whether a Service is announced, and has got a new address since. The reports of speakers name no
// addresses, so for a moment they are about the old one.
func Renumbered(svc *corev1.Service) bool {
	return announce.Announces(Said(svc)) && meta.IsStatusConditionTrue(svc.Status.Conditions, api.ConditionTentative)
}

// Announced returns the write that makes the condition heraldlb.io/Announced of a
// Service say who announces it, or why nobody does. If its owner announces only some of its addresses, taken are the others.
func Announced(svc *corev1.Service, why reason.Reason, now time.Time, taken ...netip.Addr) (Write, bool) {
	have := meta.FindStatusCondition(svc.Status.Conditions, api.ConditionAnnounced)
	if svc.DeletionTimestamp != nil || have == nil && why.Code == reason.NoAddress {
		return Write{}, false // the condition heraldlb.io/Allocated says that there is no address
	}
	next := copied(svc)
	if c := meta.FindStatusCondition(svc.Status.Conditions, api.ConditionAllocated); c != nil && c.Reason == string(reason.OtherLoadBalancer) {
		without(next, api.ConditionAnnounced) // Herald does not know it
		return edit(svc, next)
	}
	say(&next.Status.Conditions, api.ConditionAnnounced, why, svc, now)
	if why.Good() || announce.Announces(why.Text) {
		without(next, api.ConditionTentative)
	} else if len(taken) > 0 && slices.Contains(snapshot.Assigned(svc), taken[0]) { // or else the report is about former addresses
		setTentative(next, svc, taken, now)
	}
	w, ok := edit(svc, next)
	if !ok {
		return Write{}, false
	}
	if news(svc.Status.Conditions, *meta.FindStatusCondition(next.Status.Conditions, api.ConditionAnnounced)) {
		w.Events = announcementEvents(have, why)
	}
	return w, true
}

// Rules returns the write for the condition heraldlb.io/Rules of a Service. The zero Reason removes it.
func Rules(svc *corev1.Service, why reason.Reason, now time.Time) (Write, bool) {
	if svc.DeletionTimestamp != nil || why.Code == "" && meta.FindStatusCondition(svc.Status.Conditions, api.ConditionRules) == nil {
		return Write{}, false
	}
	next := copied(svc)
	if why.Code == "" {
		without(next, api.ConditionRules)
		return edit(svc, next)
	}
	say(&next.Status.Conditions, api.ConditionRules, why, svc, now)
	w, ok := edit(svc, next)
	if !why.Good() && news(svc.Status.Conditions, *meta.FindStatusCondition(next.Status.Conditions, api.ConditionRules)) {
		w.Events = []Event{{corev1.EventTypeWarning, string(why.Code), why.Text}}
	}
	return w, ok
}

// announcementEvents tell of a new owner once, and of a failure once per
// cause. That endpoints are not ready yet, or the address is not there yet, is
// part of every Service's beginning and no failure; losing them later is one.
func announcementEvents(before *metav1.Condition, why reason.Reason) []Event {
	if why.Good() {
		return []Event{{corev1.EventTypeNormal, api.EventNodeAssigned, why.Text}}
	}
	announced := before != nil && before.Status == metav1.ConditionTrue
	sameCause := before != nil && before.Reason == string(why.Code)
	ordinary := why.Code == reason.NoEndpoints || why.Code == reason.NoAddress
	if sameCause || (ordinary && !announced) {
		return nil
	}
	return []Event{{corev1.EventTypeWarning, api.EventAnnounceFailed, why.Text}}
}

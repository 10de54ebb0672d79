// SPDX-License-Identifier: Apache-2.0

package status

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// allocationRecord returns the Record that a Service has once the decision is written.
func allocationRecord(svc *corev1.Service, d *ipam.Decision) snapshot.Record {
	old := snapshot.RecordOf(svc)
	assigned := snapshot.Assigned(svc)
	next := snapshot.Record{
		IPs:       d.Addresses,
		Confirmed: confirms(d),
		Sharing:   snapshot.RecordSharing(d.SharingProperties),
		Announcer: old.Announcer,
	}
	for _, ip := range d.Addresses {
		if !slices.Contains(assigned, ip) || slices.Contains(old.Tentative, ip) {
			next.Tentative = append(next.Tentative, ip)
		}
	}
	next.ControlPlaneVIPs = controlPlaneVIPs(d)
	return next
}

// controlPlaneVIPs returns the control-plane VIPs of a decision, without those that it holds back.
func controlPlaneVIPs(d *ipam.Decision) []netip.Addr {
	heldBack := func(ip netip.Addr) bool { return !slices.Contains(d.Addresses, ip) }
	return slices.DeleteFunc(slices.Clone(d.ControlPlaneVIPs), heldBack)
}

// confirms reports whether a decision vouches for the IPs of its Service: see snapshot.Record.Confirmed.
func confirms(d *ipam.Decision) bool {
	return len(d.Addresses) > 0 && d.Reason.Good() && d.Reason.Code != reason.OtherLoadBalancer
}

// recordsDecision reports whether the Record of a Service agrees with the decision.
func recordsDecision(r snapshot.Record, d *ipam.Decision) bool {
	sameSharing := r.Sharing.Digest == d.SharingProperties.Digest
	sameIPs := slices.Equal(r.IPs, d.Addresses) && slices.Equal(r.ControlPlaneVIPs, controlPlaneVIPs(d))
	return sameIPs && r.Confirmed == confirms(d) && sameSharing
}

// setRecord stores a Record in the conditions of svc, and makes the condition heraldlb.io/Tentative show its
// tentative IPs to people.
func setRecord(svc *corev1.Service, r snapshot.Record, now time.Time) {
	showTentative(svc, r.Tentative, now)
	c, stored := r.Condition()
	if !stored {
		removeConditions(svc, api.ConditionState)
		return
	}
	c.LastTransitionTime = metav1.NewTime(now.Truncate(time.Second))
	meta.SetStatusCondition(&svc.Status.Conditions, c) // not setCondition, which cuts long messages
}

func showTentative(svc *corev1.Service, ips []netip.Addr, now time.Time) {
	if len(ips) == 0 {
		removeConditions(svc, api.ConditionTentative)
		return
	}
	why := reason.Reason{Code: reason.NeverAnnounced, Text: strings.Join(ipStrings(ips), ", ")}
	shown := meta.FindStatusCondition(svc.Status.Conditions, api.ConditionTentative)
	if shown != nil && shown.Message == why.Text {
		return // a new generation of the Service is not worth a write
	}
	removeConditions(svc, api.ConditionTentative) // other IPs get a new transition time
	setReason(&svc.Status.Conditions, api.ConditionTentative, why, svc, now)
}

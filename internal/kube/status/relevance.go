// SPDX-License-Identifier: Apache-2.0

package status

import (
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
)

// AffectsAllocation reports whether a change of a Service may change the decision about it, or the write that
// Controller returns for it. before is nil if the Service is new, and after is nil if it was deleted.
func AffectsAllocation(before, after *corev1.Service) bool {
	switch {
	case needsNoWrite(before) && needsNoWrite(after):
		return false
	case before == nil || after == nil:
		return true
	}
	return !reflect.DeepEqual(withoutAnnouncement(before), withoutAnnouncement(after))
}

// needsNoWrite reports whether a Service is nil, or is no LoadBalancer and has nothing that Herald may have written.
func needsNoWrite(svc *corev1.Service) bool {
	if svc == nil {
		return true
	}
	return svc.Spec.Type != corev1.ServiceTypeLoadBalancer && len(svc.Annotations)+len(svc.Status.Conditions) == 0
}

// withoutAnnouncement returns a shallow copy of a Service that lacks what a change of its announcement updates.
func withoutAnnouncement(svc *corev1.Service) *corev1.Service {
	stripped := *svc
	stripped.ResourceVersion = ""
	stripped.Status.Conditions = slices.DeleteFunc(slices.Clone(svc.Status.Conditions), aboutAnnouncement)
	return &stripped
}

// aboutAnnouncement reports whether a condition of a Service says who announces it, and with what result. The
// allocation of IPs does not depend on such a condition.
func aboutAnnouncement(c metav1.Condition) bool {
	switch c.Type {
	case api.ConditionAnnounced, api.ConditionClientsAnswered, api.ConditionEgress:
		return true
	}
	return hasFactPrefix(c, api.ConditionPrefixL2) || hasFactPrefix(c, api.ConditionPrefixBGP)
}

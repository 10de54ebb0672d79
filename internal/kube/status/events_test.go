// SPDX-License-Identifier: Apache-2.0

package status

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/reason"
)

// TestEventForReason checks which event is emitted for each outcome.
func TestEventForReason(t *testing.T) {
	t.Parallel()
	want := map[reason.Code]string{
		reason.AddressAssigned: "", reason.AddressKept: "", reason.AddressReleasing: "", reason.ServiceDeleting: "",
		reason.OtherLoadBalancer: "",
		reason.Contested:         "Overwritten",
		reason.InvalidRequest:    "LoadBalancerFailed", reason.FamilyMismatch: "LoadBalancerFailed",
		reason.HeadlessService:     "LoadBalancerFailed",
		reason.SecondFamilyMissing: "AdditionalAssignFailed", reason.LeasePending: "",
		reason.LeaseNotRenewed: "LeaseNotRenewed",
	}
	for _, info := range reason.All() {
		if info.Subject != reason.Allocated {
			continue
		}
		event, listed := want[info.Code]
		if !listed {
			event = "AllocationFailed"
		}
		got := ""
		for _, e := range serviceEvents(&corev1.Service{}, &ipam.Decision{
			Reason: reason.Reason{Code: info.Code},
		}, true) {
			got += e.Reason
		}
		if got != event {
			t.Errorf("%s: event %q, want %q", info.Code, got, event)
		}
	}
}

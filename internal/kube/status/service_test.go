// SPDX-License-Identifier: Apache-2.0

package status

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// TestReleaseOfUnmanagedServices covers the common case: every reconcile examines all Services, and most are not of
// type LoadBalancer.
func TestReleaseOfUnmanagedServices(t *testing.T) { //nolint:paralleltest // AllocsPerRun counts those of all goroutines
	svc := &corev1.Service{Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeClusterIP}}
	if n := testing.AllocsPerRun(100, func() { release(svc) }); n != 0 {
		t.Errorf("a Service that Herald has never written to costs %v allocations, want none", n)
	}
}

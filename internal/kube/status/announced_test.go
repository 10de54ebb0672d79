// SPDX-License-Identifier: Apache-2.0

package status_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/kube/status"
)

// A node may answer although the condition is False. Its report is then as much about the old address as otherwise.
func TestRenumberedWhileFalse(t *testing.T) {
	t.Parallel()
	svc := &corev1.Service{Status: corev1.ServiceStatus{Conditions: []metav1.Condition{
		{Type: api.ConditionAnnounced, Status: metav1.ConditionFalse, Message: `announcing from node "a" with protocol "layer2"; but no connection gets through`},
		{Type: api.ConditionTentative, Status: metav1.ConditionTrue},
	}}}
	if !status.Renumbered(svc) {
		t.Error("the new address is taken for announced")
	}
}

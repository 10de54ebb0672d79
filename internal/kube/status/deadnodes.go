// SPDX-License-Identifier: Apache-2.0

package status

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/internal/core/deadnode"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// PodReady returns the strategic merge patch that marks a Pod as not ready because its node is dead, or as ready
// again. The API server rejects it if the Pod has another UID, or, unless version is empty, another resource version.
func PodReady(pod deadnode.Pod, version string, ready bool, node model.NodeName, now time.Time) []byte {
	// The other conditions stay. A nil reason or message is removed.
	condition := map[string]any{
		"type":               corev1.PodReady,
		"status":             corev1.ConditionTrue,
		"reason":             nil,
		"message":            nil,
		"lastTransitionTime": metav1.NewTime(now),
	}
	if !ready {
		condition["status"] = corev1.ConditionFalse
		condition["reason"] = reason.NodeDead
		condition["message"] = fmt.Sprintf("Herald: node %s is dead", node)
	}
	return encode(patch{
		Metadata: patchMeta{UID: pod.UID, ResourceVersion: version},
		Status:   map[string]any{"conditions": []any{condition}},
	})
}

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

// PodReady returns the patch that marks a Pod not ready, because its node is dead, or ready again. It fails if this is
// another Pod by now, or if somebody has changed it since it had the version. Without a version, any will do.
func PodReady(pod deadnode.Pod, version string, ready bool, node model.NodeName, now time.Time) []byte {
	// Others stay. A reason and message of nil are removed.
	cond := map[string]any{
		"type": corev1.PodReady, "status": corev1.ConditionTrue, "reason": nil, "message": nil, "lastTransitionTime": metav1.NewTime(now),
	}
	if !ready {
		cond["status"], cond["reason"], cond["message"] = corev1.ConditionFalse, reason.NodeDead, fmt.Sprintf("Herald: node %s is dead", node)
	}
	return encode(patch{Metadata: patchMeta{UID: pod.UID, ResourceVersion: version}, Status: map[string]any{"conditions": []any{cond}}})
}

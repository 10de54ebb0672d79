// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/model"
)

// taintScaleDown is set by the Cluster Autoscaler before it drains and deletes a node. kube-proxy fails its health
// check on such a node, so that load balancers stop using it (KEP-3836).
const taintScaleDown = "ToBeDeletedByClusterAutoscaler"

// IsRelevantTaint reports whether Herald reads the taints with this key.
func IsRelevantTaint(key string) bool {
	return key == taintScaleDown || key == corev1.TaintNodeOutOfService
}

// IsRelevantNodeCondition reports whether Herald reads the Node conditions of this type.
func IsRelevantNodeCondition(kind corev1.NodeConditionType) bool {
	switch kind {
	case corev1.NodeReady, corev1.NodeNetworkUnavailable, corev1.NodeDrainInProgress, corev1.NodeDrained:
		return true
	}
	return false
}

// departure returns the most final of the signals that a node is leaving.
func departure(n *corev1.Node, opt Options) model.Departure {
	switch removal := removal(n); {
	case removal != "":
		return removal
	case hasCondition(n, corev1.NodeDrained, corev1.ConditionTrue): // KEP-5683
		return model.DepartureDrained
	case hasCondition(n, corev1.NodeDrainInProgress, corev1.ConditionTrue):
		return model.DepartureDrainInProgress
	case opt.DrainOnCordon && n.Spec.Unschedulable:
		return model.DepartureCordoned
	}
	return ""
}

// removal is departure for the signals after which a DaemonSet does not replace its Pod on the node.
func removal(n *corev1.Node) model.Departure {
	switch {
	case n.DeletionTimestamp != nil:
		return model.DepartureDeleted
	case hasTaint(n, corev1.TaintNodeOutOfService):
		return model.DepartureOutOfService
	case hasTaint(n, taintScaleDown):
		return model.DepartureScaleDown
	}
	return ""
}

// NoSpeakerFollows reports whether a node is being removed or is shutting down, so that a speaker that stops there
// hands over its VIPs, and withdraws its routes despite graceful restart. A cordon or a drain does not count, because a
// DaemonSet still replaces its Pod on such a node.
func NoSpeakerFollows(n *corev1.Node) bool {
	// During a graceful node shutdown, the kubelet sets Ready to False.
	shuttingDown := hasCondition(n, corev1.NodeReady, corev1.ConditionFalse)
	return shuttingDown || removal(n) != ""
}

func hasTaint(n *corev1.Node, key string) bool {
	return slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == key })
}

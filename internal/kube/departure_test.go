// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// TestDepartures follows each signal through the cache's transform, and then into the snapshots of the daemons and of
// heraldctl. It must appear in both, and disappear again.
func TestDepartures(t *testing.T) {
	t.Parallel()
	taint := func(key string) corev1.Node {
		return corev1.Node{Spec: corev1.NodeSpec{Taints: []corev1.Taint{
			{Key: "example.com/gpu", Effect: corev1.TaintEffectNoSchedule},
			{Key: key, Value: "1767225600", Effect: corev1.TaintEffectNoSchedule},
		}}}
	}
	condition := func(kind corev1.NodeConditionType, status corev1.ConditionStatus) corev1.Node {
		return corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: kind, Status: status}}}}
	}
	cordoned := corev1.Node{Spec: corev1.NodeSpec{Unschedulable: true}}
	for _, tt := range []struct {
		name             string
		node             corev1.Node
		drainOnCordon    bool
		want             model.Departure
		noSpeakerFollows bool
	}{
		{"scale-down", taint("ToBeDeletedByClusterAutoscaler"), false, model.DepartureScaleDown, true},
		{"out of service", taint("node.kubernetes.io/out-of-service"), false, model.DepartureOutOfService, true},
		{"deleted", corev1.Node{DeletionTimestamp: new(metav1.Now())}, false, model.DepartureDeleted, true},
		{"drain in progress", condition("DrainInProgress", "True"), false, model.DepartureDrainInProgress, false},
		{"drained", condition("Drained", "True"), false, model.DepartureDrained, false},
		{"cordoned, with the option", cordoned, true, model.DepartureCordoned, false},

		{"cordoned", cordoned, false, "", false},
		{"not cordoned, with the option", corev1.Node{}, true, "", false},
		{"candidate for scale-down", taint("DeletionCandidateOfClusterAutoscaler"), false, "", false},
		{"drain canceled", condition("DrainInProgress", "False"), false, "", false},
		{"maintenance planned", condition("MaintenancePlanned", "True"), false, "", false},
		{"kubelet lost", condition("Ready", "Unknown"), false, "", false},
		{"not ready", condition("Ready", "False"), false, "", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			options := snapshot.Options{Namespace: "herald", DrainOnCordon: tt.drainOnCordon}
			var follower snapshot.ConfigFollower
			check := func(node *corev1.Node, version string, want model.Departure) {
				t.Helper()
				node.Name = "n1"
				node.ResourceVersion = version
				stripNode(node)
				objs := snapshot.Objects{Nodes: []*corev1.Node{node}}
				follower.Update(objs, options)
				built, _ := snapshot.Build(objs, options)
				if a, b := follower.Config.DepartureOf("n1"), built.DepartureOf("n1"); a != want || b != want {
					t.Errorf("version %s: the follower has %q and Build has %q, want %q", version, a, b, want)
				}
			}
			node := tt.node.DeepCopy()
			check(&corev1.Node{}, "1", "")
			check(node, "2", tt.want)
			check(&corev1.Node{}, "3", "")
			if got := snapshot.NoSpeakerFollows(node); got != tt.noSpeakerFollows {
				t.Errorf("NoSpeakerFollows is %v, want %v", got, tt.noSpeakerFollows)
			}
		})
	}
}

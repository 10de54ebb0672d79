// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/kube"
)

// deadNode is a cluster in which node1 is dead, and the speakers of two other nodes are outdated.
type deadNode struct {
	workloads
	node corev1.Node
}

func newDeadNode() *deadNode {
	r := &deadNode{}
	r.node.Name = "node1"
	r.node.Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeUnreachable, Effect: corev1.TaintEffectNoSchedule}}
	r.speaker = appsv1.DaemonSet{
		TypeMeta:   metav1.TypeMeta{APIVersion: "apps/v1", Kind: "DaemonSet"},
		ObjectMeta: componentMeta("speaker", "speaker"),
		Status:     appsv1.DaemonSetStatus{DesiredNumberScheduled: 2, CurrentNumberScheduled: 2, NumberAvailable: 2},
	}
	r.speaker.Spec.Selector = &metav1.LabelSelector{MatchLabels: r.speaker.Labels}
	r.speaker.Spec.Template.Spec.Containers = []corev1.Container{{Image: "speaker:v1"}}
	r.controller = appsv1.Deployment{
		TypeMeta:   metav1.TypeMeta{APIVersion: "apps/v1", Kind: "Deployment"},
		ObjectMeta: componentMeta("controller", "controller"),
		Status:     appsv1.DeploymentStatus{Replicas: 1, UpdatedReplicas: 1, AvailableReplicas: 1},
	}
	r.controller.Spec.Template.Spec.Containers = []corev1.Container{{Image: "controller:v1"}}
	return r
}

func componentMeta(name, component string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: "lb", Name: name, Labels: map[string]string{kube.LabelComponent: component}}
}

func speakerOnNode1() corev1.Pod {
	return corev1.Pod{ObjectMeta: componentMeta("speaker-a", "speaker"), Spec: corev1.PodSpec{NodeName: "node1"}}
}

// installer returns an Installer for a snapshot of the cluster, whose Helm release has the current workloads.
func (r *deadNode) installer(t *testing.T) *Installer {
	t.Helper()
	controller, controllerErr := yaml.Marshal(r.controller)
	speaker, speakerErr := yaml.Marshal(r.speaker)
	if err := errors.Join(controllerErr, speakerErr); err != nil {
		t.Fatal(err)
	}
	api := fake.NewClientBuilder().WithScheme(kube.NewScheme()).
		WithObjects(&r.node, new(speakerOnNode1()), &r.speaker, &r.controller).Build()
	in := &Installer{Out: io.Discard, Cluster: Cluster{Client: api, Namespace: "lb", Timeout: time.Minute}}
	in.Helm.Runner = func(context.Context, io.Reader, ...string) ([]byte, error) { // helm get manifest
		const format = "---\n# Source: herald/templates/controller/deployment.yaml\n%s" +
			"---\n# Source: herald/templates/speaker/daemonset.yaml\n%s\n"
		return fmt.Appendf(nil, format, controller, speaker), nil
	}
	return in
}

func TestDeadNodeRefusesOnlyARolloutThatItWouldBlock(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		updated               int32
		image, maxUnavailable string
		refused               bool
	}{
		"new image":             {2, "speaker:v2", "1", true},
		"new image, with room":  {2, "speaker:v2", "2", false},
		"no restart":            {2, "speaker:v1", "1", false},
		"unfinished":            {1, "speaker:v1", "1", true},
		"unfinished, with room": {1, "speaker:v1", "2", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newDeadNode()
			r.speaker.Status.UpdatedNumberScheduled = tt.updated
			in := r.installer(t)

			next := newDeadNode()
			next.speakerContainer().Image = tt.image
			next.speaker.Spec.UpdateStrategy.RollingUpdate = &appsv1.RollingUpdateDaemonSet{
				MaxUnavailable: new(intstr.Parse(tt.maxUnavailable)),
			}
			plan := &Plan{workloads: &next.workloads, inventory: &inventory{}}
			plan.inventory.nodes.Items = []corev1.Node{r.node}
			if got := in.checkNodes(t.Context(), plan); (got.Severity == preflight.Failure) != tt.refused {
				t.Errorf("got %+v, want refused: %t", got, tt.refused)
			}
		})
	}
}

func TestBlockedRolloutNamesTheSpeakerAndAdvisesNoRollback(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newDeadNode()
		err := r.installer(t).awaitRollout(t.Context(), &Plan{upgrade: true, workloads: &r.workloads})
		const want = "speakers ready\nan unreachable node blocks the rollout of the speakers: Pod speaker-a on node node1"
		if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "rollback") {
			t.Errorf("got %v", err)
		}
	})
}

// Deleting the Pod of a dead node resumes the rollout, so the next upgrade checks the ports while speakers restart.
func TestStartingSpeakerHoldsItsPortsUnlessItCrashes(t *testing.T) {
	t.Parallel()
	starting := speakerOnNode1()
	starting.Spec.Containers = []corev1.Container{{Ports: []corev1.ContainerPort{{ContainerPort: 9120}}}}
	crashing := *starting.DeepCopy()
	crashing.Spec.NodeName = "node2"
	crashing.Status.ContainerStatuses = []corev1.ContainerStatus{{
		LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1}},
	}}
	c := Cluster{Client: podClient{pods: []corev1.Pod{starting, crashing}}}
	got := c.speakerPorts(t.Context(), &newDeadNode().workloads)
	if len(got["node1"]) != 1 || len(got["node2"]) != 0 {
		t.Errorf("got %v, want one port on node1", got)
	}
}

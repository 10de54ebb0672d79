// SPDX-License-Identifier: Apache-2.0

package rollout

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/kube"
)

const blockedByNode1 = `an unreachable node blocks the rollout of the speakers: Pod speaker-a on node node1
Repair the node, or force-delete Herald's Pods on it:
  kubectl --context=prod delete pod speaker-a --namespace lb --force
Or set the chart value speaker.updateStrategy.rollingUpdate.maxUnavailable=2.
With that value, the final status check still reports the Pod.`

// stuckRollout is a cluster in which node1 is dead, and the speakers of two other nodes are outdated.
type stuckRollout struct {
	controller appsv1.Deployment
	speaker    appsv1.DaemonSet
	node       corev1.Node
	pod        corev1.Pod // the speaker on node1
	others     []client.Object
}

func newStuckRollout() *stuckRollout {
	r := &stuckRollout{}
	r.node.Name = "node1"
	r.node.Spec.Taints = []corev1.Taint{*unreachableTaint()}
	r.pod = unreadyPod("speaker-a", "speaker", "node1")
	r.speaker = appsv1.DaemonSet{
		ObjectMeta: componentMeta("speaker", "speaker"),
		Status:     appsv1.DaemonSetStatus{DesiredNumberScheduled: 2, CurrentNumberScheduled: 2, NumberAvailable: 2},
	}
	r.speaker.Spec.Selector = &metav1.LabelSelector{MatchLabels: r.speaker.Labels}
	r.speaker.Spec.Template.Spec.Containers = []corev1.Container{{Image: "speaker:v1"}}
	r.controller = appsv1.Deployment{
		ObjectMeta: componentMeta("controller", "controller"),
		Spec:       appsv1.DeploymentSpec{Replicas: new(int32(2))},
		Status:     appsv1.DeploymentStatus{Replicas: 2, UpdatedReplicas: 2, AvailableReplicas: 2},
	}
	r.controller.Spec.Selector = &metav1.LabelSelector{MatchLabels: r.controller.Labels}
	r.controller.Spec.Template.Spec.Containers = []corev1.Container{{Image: "controller:v1"}}
	return r
}

func componentMeta(name, component string) metav1.ObjectMeta {
	labels := map[string]string{kube.LabelComponent: component, "app.kubernetes.io/instance": "herald"}
	return metav1.ObjectMeta{Namespace: "lb", Name: name, Labels: labels}
}

func unreadyPod(name, component, node string) corev1.Pod {
	return corev1.Pod{ObjectMeta: componentMeta(name, component), Spec: corev1.PodSpec{NodeName: node}}
}

func terminate(pod *corev1.Pod) {
	pod.DeletionTimestamp = new(metav1.Now())
	pod.Finalizers = []string{"example.com/keep"} // the fake client requires one
}

func (r *stuckRollout) setMaxUnavailable(value string) {
	r.speaker.Spec.UpdateStrategy.RollingUpdate = &appsv1.RollingUpdateDaemonSet{MaxUnavailable: new(intstr.Parse(value))}
}

func (r *stuckRollout) addSession(node, peer string, state v1alpha1.SessionState) {
	r.others = append(r.others, &v1alpha1.BGPSession{
		ObjectMeta: metav1.ObjectMeta{Namespace: "lb", Name: node + "-" + peer},
		Status:     v1alpha1.BGPSessionStatus{Node: node, Peer: peer, State: state},
	})
}

// read returns the rollout in a snapshot of the cluster, and its state.
func (r *stuckRollout) read(t *testing.T) (Rollout, State) {
	t.Helper()
	api := fake.NewClientBuilder().WithScheme(kube.NewScheme()).WithObjects(r.others...).
		WithObjects(&r.node, &r.pod, &r.speaker, &r.controller).Build()
	rollout := Rollout{
		Client: api, Namespace: "lb", Controller: "controller", Speakers: "speaker", KubectlFlags: " --context=prod",
	}
	state, err := rollout.Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return rollout, state
}

func TestSpeakerHoldup(t *testing.T) {
	t.Parallel()
	blocked := Holdup{Text: blockedByNode1, Blocked: true}
	waiting := Holdup{Text: "waiting for the speaker on node1"}
	for name, tt := range map[string]struct {
		change func(*stuckRollout)
		want   Holdup
	}{
		"dead node":                 {func(*stuckRollout) {}, blocked},
		"terminating on dead node":  {func(r *stuckRollout) { terminate(&r.pod) }, blocked},
		"percentage without room":   {func(r *stuckRollout) { r.setMaxUnavailable("50%") }, blocked},
		"percentage with room":      {func(r *stuckRollout) { r.setMaxUnavailable("51%") }, Holdup{}},
		"maxUnavailable has room":   {func(r *stuckRollout) { r.setMaxUnavailable("2") }, Holdup{}},
		"all others are up to date": {func(r *stuckRollout) { r.speaker.Status.UpdatedNumberScheduled = 2 }, Holdup{}},
		"OnDelete":                  {func(r *stuckRollout) { r.speaker.Spec.UpdateStrategy.Type = "OnDelete" }, Holdup{}},
		"graceful node shutdown":    {func(r *stuckRollout) { r.pod.Status.Phase = corev1.PodSucceeded }, Holdup{}},
		"cordoned":                  {func(r *stuckRollout) { r.node.Spec.Taints[0].Key = corev1.TaintNodeUnschedulable }, waiting},
		"tainted":                   {func(r *stuckRollout) { r.node.Spec.Taints[0].Key = "dedicated" }, waiting},
		"terminating on live node": {func(r *stuckRollout) {
			r.node.Spec.Taints = nil
			terminate(&r.pod)
		}, waiting},
		"BGP sessions": {func(r *stuckRollout) {
			r.node.Spec.Taints = nil
			r.addSession("node1", "tor1", v1alpha1.SessionEstablished)
			r.addSession("node1", "tor2", "Active")
			r.addSession("node2", "tor3", "Active")
		}, Holdup{Text: "waiting for the speaker on node1 (no session with BGPPeer tor2 yet)"}},
		"tolerates every taint": {func(r *stuckRollout) {
			r.setMaxUnavailable("2")
			r.speaker.Spec.Template.Spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
		}, Holdup{Blocked: true, Text: `an unreachable node blocks the rollout of the speakers: Pod speaker-a on node node1
speaker.tolerations covers unreachable nodes, so repair the node, or delete it:
  kubectl --context=prod delete node node1`}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newStuckRollout()
			tt.change(r)
			rollout, state := r.read(t)
			got := rollout.speakerHoldup(t.Context(), state.DaemonSet)
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

const controllerBlockedByNode1 = `an unreachable node blocks the rollout of the controller: Pod controller-a on node node1
Repair the node, or force-delete Herald's Pods on it:
  kubectl --context=prod delete pod controller-a speaker-a --namespace lb --force`

// strandController puts the first Pod of the controller's second revision on node1, and returns it.
func (r *stuckRollout) strandController() *corev1.Pod {
	r.controller.Annotations = map[string]string{annotationRevision: "2"}
	r.controller.Status = appsv1.DeploymentStatus{Replicas: 3, UpdatedReplicas: 1, AvailableReplicas: 2}
	replicaSet := &appsv1.ReplicaSet{ObjectMeta: componentMeta("controller-2", "controller")}
	replicaSet.Annotations = map[string]string{annotationRevision: "2"}
	pod := unreadyPod("controller-a", "controller", "node1")
	pod.OwnerReferences = []metav1.OwnerReference{{Name: replicaSet.Name, Controller: new(true)}}
	r.others = append(r.others, replicaSet, &pod)
	return &pod
}

func TestControllerHoldup(t *testing.T) {
	t.Parallel()
	blocked := Holdup{Text: controllerBlockedByNode1, Blocked: true}
	for name, tt := range map[string]struct {
		change func(*stuckRollout, *corev1.Pod)
		want   Holdup
	}{
		"dead node": {func(*stuckRollout, *corev1.Pod) {}, blocked},
		"the speaker is still marked ready": {func(r *stuckRollout, _ *corev1.Pod) {
			r.pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		}, blocked},
		"Pods of other nodes and releases are spared": {func(r *stuckRollout, _ *corev1.Pod) {
			metallb := unreadyPod("metallb-speaker", "speaker", "node1")
			metallb.Labels["app.kubernetes.io/instance"] = "metallb"
			r.others = append(r.others, &metallb, new(unreadyPod("speaker-b", "speaker", "node2")))
		}, blocked},
		"not tainted yet": {
			func(r *stuckRollout, _ *corev1.Pod) { r.node.Spec.Taints = nil },
			Holdup{Text: "waiting for the controller on node1"},
		},
		"outdated":         {func(r *stuckRollout, _ *corev1.Pod) { r.controller.Annotations[annotationRevision] = "3" }, Holdup{}},
		"not observed yet": {func(r *stuckRollout, _ *corev1.Pod) { r.controller.Generation = 3 }, Holdup{}},
		"terminating":      {func(_ *stuckRollout, pod *corev1.Pod) { terminate(pod) }, Holdup{}},
		"terminating, with Recreate": {func(r *stuckRollout, pod *corev1.Pod) {
			terminate(pod)
			r.controller.Spec.Strategy.Type = appsv1.RecreateDeploymentStrategyType
			r.controller.Status = appsv1.DeploymentStatus{}
		}, blocked},
		"tolerates every taint": {func(r *stuckRollout, _ *corev1.Pod) {
			r.controller.Spec.Template.Spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
		}, Holdup{Blocked: true, Text: `an unreachable node blocks the rollout of the controller: Pod controller-a on node node1
controller.tolerations covers unreachable nodes, so repair the node, or delete it:
  kubectl --context=prod delete node node1`}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newStuckRollout()
			tt.change(r, r.strandController())
			rollout, state := r.read(t)
			state.DaemonSet = nil
			got := rollout.Holdup(t.Context(), state)
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestRolloutBlamesTheControllerOnlyIfItWaitsForIt(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		status     appsv1.DeploymentStatus
		noSpeakers bool
		want       string
	}{
		"upgrade":              {status: appsv1.DeploymentStatus{Replicas: 3, UpdatedReplicas: 1, AvailableReplicas: 2}, want: "controller"},
		"no replica started":   {status: appsv1.DeploymentStatus{Replicas: 2, UpdatedReplicas: 2}, want: "controller"},
		"no speakers":          {status: appsv1.DeploymentStatus{Replicas: 2, UpdatedReplicas: 2}, noSpeakers: true, want: "controller"},
		"another one is ready": {status: appsv1.DeploymentStatus{Replicas: 2, UpdatedReplicas: 2, AvailableReplicas: 1}, want: "speakers"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newStuckRollout()
			r.strandController()
			r.controller.Status = tt.status
			rollout, state := r.read(t)
			if tt.noSpeakers {
				state.DaemonSet = nil
			}
			if got := rollout.Holdup(t.Context(), state); !strings.Contains(got.Text, "blocks the rollout of the "+tt.want) {
				t.Errorf("got %+v", got)
			}
		})
	}
}

func TestRolloutDoesNotWaitForAControllerOnADeadNode(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		node          string
		deleted, done bool
		available     int32
	}{
		"dead node":              {node: "node1", available: 1, done: true},
		"live node":              {node: "node2", available: 1},
		"already being replaced": {node: "node1", available: 1, deleted: true},
		"no other replica":       {node: "node1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newStuckRollout()
			r.speaker.Status.UpdatedNumberScheduled = 2
			r.controller.Status.AvailableReplicas = tt.available
			pod := unreadyPod("controller-a", "controller", tt.node)
			if tt.deleted {
				terminate(&pod)
			}
			r.others = append(r.others, &pod)
			if _, state := r.read(t); state.Done() != tt.done {
				t.Errorf("done = %t, want %t", state.Done(), tt.done)
			}
		})
	}
}

func TestSpeakersAreRolledOut(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		change func(*appsv1.DaemonSet)
		want   bool
	}{
		"up to date":        {func(*appsv1.DaemonSet) {}, true},
		"not observed yet":  {func(s *appsv1.DaemonSet) { s.Generation++ }, false},
		"not available yet": {func(s *appsv1.DaemonSet) { s.Status.NumberAvailable-- }, false},
		"outdated":          {func(s *appsv1.DaemonSet) { s.Status.UpdatedNumberScheduled-- }, false},
		"outdated, by OnDelete": {func(s *appsv1.DaemonSet) {
			s.Status.UpdatedNumberScheduled--
			s.Spec.UpdateStrategy.Type = appsv1.OnDeleteDaemonSetStrategyType
		}, true},
	} {
		set := &newStuckRollout().speaker
		set.Status.UpdatedNumberScheduled = 2
		tt.change(set)
		if got := OfDaemonSet(set).Done(); got != tt.want {
			t.Errorf("%s: done = %t, want %t", name, got, tt.want)
		}
	}
}

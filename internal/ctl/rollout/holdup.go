// SPDX-License-Identifier: Apache-2.0

package rollout

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-logr/logr"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube"
)

// annotationRevision has the same value on a Deployment and on its newest ReplicaSet.
const annotationRevision = "deployment.kubernetes.io/revision"

// unreadyPods are the Pods of a workload that are not ready.
type unreadyPods struct {
	// stranded are on dead nodes, where no kubelet starts them or confirms their deletion.
	stranded []corev1.Pod
	// restarting are all others.
	restarting []corev1.Pod
}

// unreachableTaint returns the taint that keeps new Pods off a node whose kubelet has stopped reporting.
func unreachableTaint() *corev1.Taint {
	return &corev1.Taint{Key: corev1.TaintNodeUnreachable, Effect: corev1.TaintEffectNoSchedule}
}

func (r Rollout) pods(ctx context.Context, labels client.MatchingLabels) ([]corev1.Pod, error) {
	var list corev1.PodList
	err := r.Client.List(ctx, &list, client.InNamespace(r.Namespace), labels)
	return list.Items, err
}

func (r Rollout) unreadyPods(ctx context.Context, selector *metav1.LabelSelector) (unready unreadyPods, err error) {
	isUnreachable := func(t corev1.Taint) bool { return t.MatchTaint(unreachableTaint()) }
	pods, err := r.pods(ctx, selector.MatchLabels)
	for _, pod := range pods {
		finished := pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
		if cluster.PodReady(&pod) || finished || pod.Spec.NodeName == "" {
			continue
		}
		var node corev1.Node
		err := r.Client.Get(ctx, client.ObjectKey{Name: pod.Spec.NodeName}, &node)
		if client.IgnoreNotFound(err) != nil {
			return unready, err
		}
		if slices.ContainsFunc(node.Spec.Taints, isUnreachable) {
			unready.stranded = append(unready.stranded, pod)
		} else {
			unready.restarting = append(unready.restarting, pod)
		}
	}
	return unready, err
}

// Holdup is what the rollout of the controller or the speakers is waiting for.
type Holdup struct {
	// Text is for the user. It is empty if no Pod is holding up the rollout.
	Text string
	// Blocked is true if the rollout cannot finish until a dead node returns, or the user steps in.
	Blocked bool
}

// Holdup explains an unfinished rollout of Herald. It is best effort, and returns the zero value if it cannot read the
// cluster. A blocked controller comes first, because its fix also unblocks the speakers.
func (r Rollout) Holdup(ctx context.Context, s State) (holdup Holdup) {
	if s.Controller.Observed && !s.Controller.Done() {
		holdup = r.controllerHoldup(ctx, s.Deployment)
	}
	if holdup.Blocked || s.DaemonSet == nil || s.Done() {
		return holdup
	}
	return cmp.Or(r.speakerHoldup(ctx, s.DaemonSet), holdup)
}

func (r Rollout) controllerHoldup(ctx context.Context, controller *appsv1.Deployment) Holdup {
	unready, err := r.unreadyPods(ctx, controller.Spec.Selector)
	if err != nil {
		return Holdup{}
	}
	isIrrelevant := func(pod corev1.Pod) bool { return !r.waitsFor(ctx, controller, &pod) }
	if stranded := slices.DeleteFunc(unready.stranded, isIrrelevant); len(stranded) > 0 {
		var fix string
		if toleratesDeadNodes(&controller.Spec.Template.Spec) { // a new Pod could land on the same node
			fix = r.adviseDeletingNodes(api.ComponentController, stranded)
		} else {
			fix = r.adviseDeletingPods(ctx, controller.Spec.Selector, stranded)
		}
		cause := "an unreachable node blocks the rollout of the controller: " + describePods(stranded)
		return Holdup{Text: cause + "\n" + fix, Blocked: true}
	}
	if restarting := slices.DeleteFunc(unready.restarting, isIrrelevant); len(restarting) > 0 {
		return Holdup{Text: "waiting for the controller on " + preflight.List(nodesOf(restarting))}
	}
	return Holdup{}
}

// waitsFor reports whether the rollout of a Deployment waits for one of its Pods that is not ready. A rolling update
// goes on without the Pods of earlier revisions, and without those that are terminating.
func (r Rollout) waitsFor(ctx context.Context, deployment *appsv1.Deployment, pod *corev1.Pod) bool {
	if deployment.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType && deployment.Status.Replicas == 0 {
		return true // no new Pod is created until all old ones are gone
	}
	owner := metav1.GetControllerOf(pod)
	if owner == nil {
		return false
	}
	var replicaSet appsv1.ReplicaSet
	if err := r.get(ctx, owner.Name, &replicaSet); err != nil {
		return false
	}
	upToDate := replicaSet.Annotations[annotationRevision] == deployment.Annotations[annotationRevision]
	return upToDate && pod.DeletionTimestamp == nil
}

func (r Rollout) speakerHoldup(ctx context.Context, set *appsv1.DaemonSet) Holdup {
	unready, err := r.unreadyPods(ctx, set.Spec.Selector)
	if err != nil {
		return Holdup{}
	}
	if result, blocked := r.checkStranded(ctx, set, unready.stranded); blocked {
		return Holdup{Text: result.Message + "\n" + result.Fix, Blocked: true}
	}
	if len(unready.restarting) == 0 {
		return Holdup{}
	}
	var sessions v1alpha1.BGPSessionList
	_ = r.Client.List(ctx, &sessions, client.InNamespace(r.Namespace)) // best effort
	return Holdup{Text: describeRestarting(unready.restarting, sessions.Items)}
}

// CheckSpeakers predicts whether dead nodes would block the rollout of the speakers, once their DaemonSet has this
// spec. restarts is true if the spec changes the Pods. Like Holdup, it is best effort.
func (r Rollout) CheckSpeakers(
	ctx context.Context, spec appsv1.DaemonSetSpec, restarts bool,
) (failure preflight.Result, blocked bool) {
	set := &appsv1.DaemonSet{}
	if err := r.get(ctx, r.Speakers, set); err != nil {
		return preflight.Result{}, false
	}
	unready, err := r.unreadyPods(ctx, set.Spec.Selector)
	if err != nil {
		return preflight.Result{}, false
	}
	set.Spec = spec
	if restarts {
		set.Status.UpdatedNumberScheduled = 0
	}
	return r.checkStranded(ctx, set, unready.stranded)
}

// describeRestarting names the nodes of the speakers, and the BGP sessions that a starting speaker waits for.
func describeRestarting(speakers []corev1.Pod, sessions []v1alpha1.BGPSession) string {
	var nodes []string
	for _, pod := range speakers {
		var peers []string
		for _, session := range sessions {
			if session.Status.Node == pod.Spec.NodeName && session.Status.State != v1alpha1.SessionEstablished {
				peers = append(peers, session.Status.Peer)
			}
		}
		node := pod.Spec.NodeName
		if len(peers) > 0 {
			node += " (no session with BGPPeer " + preflight.List(peers) + " yet)"
		}
		nodes = append(nodes, node)
	}
	slices.Sort(nodes)
	return "waiting for the speaker on " + preflight.List(nodes)
}

// checkStranded reports whether the speakers on dead nodes keep a rollout from finishing, and how to get past them.
func (r Rollout) checkStranded(
	ctx context.Context, set *appsv1.DaemonSet, stranded []corev1.Pod,
) (preflight.Result, bool) {
	result := preflight.Result{
		Severity: preflight.Failure,
		Message:  "an unreachable node blocks the rollout of the speakers: " + describePods(stranded),
	}
	switch {
	case len(stranded) == 0:
		return preflight.Result{}, false
	case toleratesDeadNodes(&set.Spec.Template.Spec):
		// The DaemonSet would recreate a deleted Pod, and wait for it whatever maxUnavailable is.
		result.Fix = r.adviseDeletingNodes(api.ComponentSpeaker, stranded)
	case exhaustsMaxUnavailable(set, len(stranded)):
		result.Fix = r.adviseDeletingPods(ctx, set.Spec.Selector, stranded) + fmt.Sprintf("\n"+
			"Or set the chart value speaker.updateStrategy.rollingUpdate.maxUnavailable=%d.\n"+
			"With that value, the final status check still reports the Pod.", len(stranded)+1)
	default:
		return preflight.Result{}, false
	}
	return result, true
}

func toleratesDeadNodes(pod *corev1.PodSpec) bool {
	return slices.ContainsFunc(pod.Tolerations, func(t corev1.Toleration) bool {
		return t.ToleratesTaint(logr.Discard(), unreachableTaint(), false)
	})
}

func describePods(pods []corev1.Pod) string {
	var described []string
	for _, pod := range pods {
		described = append(described, fmt.Sprintf("Pod %s on node %s", pod.Name, pod.Spec.NodeName))
	}
	return preflight.List(described)
}

// nodesOf returns the nodes of some Pods, each once, sorted.
func nodesOf(pods []corev1.Pod) []string {
	nodes := sets.New[string]()
	for _, pod := range pods {
		nodes.Insert(pod.Spec.NodeName)
	}
	return sets.List(nodes)
}

func (r Rollout) adviseDeletingNodes(component string, stranded []corev1.Pod) string {
	return fmt.Sprintf("%s.tolerations covers unreachable nodes, so repair the node, or delete it:\n"+
		"  kubectl%s delete node %s", component, r.KubectlFlags, strings.Join(nodesOf(stranded), " "))
}

// adviseDeletingPods returns a command that deletes the stranded Pods of one workload, and all other Pods of its
// release on their nodes. Otherwise, those would block the next rollout, or fail the final status check.
func (r Rollout) adviseDeletingPods(ctx context.Context, workload *metav1.LabelSelector, stranded []corev1.Pod) string {
	release := maps.Clone(workload.MatchLabels)
	delete(release, kube.LabelComponent)
	others, _ := r.pods(ctx, release) // best effort
	deadNodes := nodesOf(stranded)
	names := sets.New[string]()
	for _, pod := range slices.Concat(stranded, others) {
		if slices.Contains(deadNodes, pod.Spec.NodeName) {
			names.Insert(pod.Name)
		}
	}
	const format = "Repair the node, or force-delete Herald's Pods on it:\n" +
		"  kubectl%s delete pod %s --namespace %s --force"
	return fmt.Sprintf(format, r.KubectlFlags, strings.Join(sets.List(names), " "), r.Namespace)
}

// exhaustsMaxUnavailable reports whether a DaemonSet has outdated Pods, but may not replace any while this many others
// are unavailable. The Pods on dead nodes count against maxUnavailable, although the DaemonSet's status omits them.
func exhaustsMaxUnavailable(set *appsv1.DaemonSet, unavailable int) bool {
	strategy := set.Spec.UpdateStrategy
	desired := set.Status.DesiredNumberScheduled
	if strategy.Type == appsv1.OnDeleteDaemonSetStrategyType || set.Status.UpdatedNumberScheduled >= desired {
		return false
	}
	value := ptr.Deref(strategy.RollingUpdate, appsv1.RollingUpdateDaemonSet{}).MaxUnavailable
	value = intstr.ValueOrDefault(value, intstr.FromInt32(1))
	limit, _ := intstr.GetScaledValueFromIntOrPercent(value, int(desired), true)
	return 0 < limit && limit <= unavailable // it is 0 if maxSurge applies instead
}

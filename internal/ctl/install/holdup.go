// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/go-logr/logr"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/ctl/cluster"
)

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

func (c *Cluster) unreadyPods(ctx context.Context, labels map[string]string) (unready unreadyPods, err error) {
	isUnreachable := func(t corev1.Taint) bool { return t.MatchTaint(unreachableTaint()) }
	pods, err := c.pods(ctx, labels)
	for _, pod := range pods {
		finished := pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
		if cluster.PodReady(&pod) || finished || pod.Spec.NodeName == "" {
			continue
		}
		var node corev1.Node
		err := c.Client.Get(ctx, client.ObjectKey{Name: pod.Spec.NodeName}, &node)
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

// Holdup is what the rollout of the speakers is waiting for.
type Holdup struct {
	// Text is for the user. It is empty if no speaker is holding up the rollout.
	Text string
	// Blocked is true if the rollout cannot finish until a dead node returns, or the user steps in.
	Blocked bool
}

// SpeakerHoldup explains the rollout of the speakers' DaemonSet. It is best effort, and returns the zero value if it
// cannot read the cluster. kubectlFlags select the cluster in the commands that it suggests.
func (c *Cluster) SpeakerHoldup(ctx context.Context, daemonSet, kubectlFlags string) Holdup {
	set, unready, err := c.readSpeakers(ctx, daemonSet)
	if err != nil {
		return Holdup{}
	}
	if result, blocked := checkStranded(set, unready.stranded, kubectlFlags); blocked {
		return Holdup{Text: result.Message + "\n" + result.Fix, Blocked: true}
	}
	if len(unready.restarting) == 0 {
		return Holdup{}
	}
	var sessions v1alpha1.BGPSessionList
	_ = c.Client.List(ctx, &sessions, client.InNamespace(c.Namespace)) // best effort
	return Holdup{Text: describeRestarting(unready.restarting, sessions.Items)}
}

func (c *Cluster) readSpeakers(ctx context.Context, daemonSet string) (*appsv1.DaemonSet, unreadyPods, error) {
	set := &appsv1.DaemonSet{}
	if err := c.Client.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: daemonSet}, set); err != nil {
		return nil, unreadyPods{}, err
	}
	unready, err := c.unreadyPods(ctx, set.Spec.Selector.MatchLabels)
	return set, unready, err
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
func checkStranded(set *appsv1.DaemonSet, stranded []corev1.Pod, kubectlFlags string) (preflight.Result, bool) {
	var described, pods, nodes []string
	for _, pod := range stranded {
		described = append(described, fmt.Sprintf("Pod %s on node %s", pod.Name, pod.Spec.NodeName))
		pods = append(pods, pod.Name)
		nodes = append(nodes, pod.Spec.NodeName)
	}
	result := preflight.Result{
		Severity: preflight.Failure,
		Message:  "an unreachable node blocks the rollout of the speakers: " + preflight.List(described),
	}
	toleratesDeadNodes := func(t corev1.Toleration) bool {
		return t.ToleratesTaint(logr.Discard(), unreachableTaint(), false)
	}
	switch {
	case len(stranded) == 0:
		return preflight.Result{}, false
	case slices.ContainsFunc(set.Spec.Template.Spec.Tolerations, toleratesDeadNodes):
		// The DaemonSet would recreate a deleted Pod, and wait for it whatever maxUnavailable is.
		result.Fix = fmt.Sprintf("speaker.tolerations covers unreachable nodes, so repair the node, or delete it:\n"+
			"  kubectl%s delete node %s", kubectlFlags, strings.Join(nodes, " "))
	case exhaustsMaxUnavailable(set, len(stranded)):
		result.Fix = fmt.Sprintf("Repair the node, or force-delete the Pod:\n"+
			"  kubectl%s delete pod %s --namespace %s --force\n"+
			"Or set the chart value speaker.updateStrategy.rollingUpdate.maxUnavailable=%d.\n"+
			"With that value, the final status check still reports the Pod.",
			kubectlFlags, strings.Join(pods, " "), set.Namespace, len(stranded)+1)
	default:
		return preflight.Result{}, false
	}
	return result, true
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

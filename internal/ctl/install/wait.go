// SPDX-License-Identifier: Apache-2.0

package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/poll"
)

// rolloutState is how far the rollout of both workloads has come. Its zero value is an unfinished rollout.
type rolloutState struct {
	// progress is for the user.
	progress string
	done     bool
	// awaitsController is true if the controller is known to be one of the workloads that are not done.
	awaitsController bool
}

// rollout describes the progress of both workloads, and reports whether all their Pods are up to date and ready,
// except on dead nodes.
func (c *Cluster) rollout(ctx context.Context, w *workloads) (state rolloutState, err error) {
	var controller appsv1.Deployment
	if err := c.Client.Get(ctx, client.ObjectKeyFromObject(&w.controller), &controller); err != nil {
		return state, err
	}
	var speaker appsv1.DaemonSet
	if w.hasSpeakers() {
		if err := c.Client.Get(ctx, client.ObjectKeyFromObject(&w.speaker), &speaker); err != nil {
			return state, err
		}
	}
	replicas := controller.Status
	nodes := speaker.Status
	if replicas.ObservedGeneration < controller.Generation || nodes.ObservedGeneration < speaker.Generation {
		return rolloutState{progress: "starting"}, nil
	}
	// The status does not say which of the available Pods are outdated, so assume that all outdated Pods are available.
	outdatedControllers := replicas.Replicas - replicas.UpdatedReplicas
	controllers := max(0, replicas.AvailableReplicas-outdatedControllers)
	outdatedSpeakers := nodes.CurrentNumberScheduled - nodes.UpdatedNumberScheduled
	if speaker.Spec.UpdateStrategy.Type == appsv1.OnDeleteDaemonSetStrategyType {
		outdatedSpeakers = 0 // the user restarts them
	}
	speakers := max(0, nodes.NumberAvailable-outdatedSpeakers)
	state.progress = fmt.Sprintf("%d/%d controllers and %d/%d speakers ready",
		controllers, *controller.Spec.Replicas, speakers, nodes.DesiredNumberScheduled)
	// Kubernetes takes five minutes to replace a replica on a dead node, so settle for the others if there are any.
	partlyAvailable := 0 < controllers && controllers < replicas.Replicas
	if partlyAvailable && outdatedControllers == 0 {
		unready, _ := c.unreadyPods(ctx, controller.Spec.Selector.MatchLabels) // best effort
		isDeleted := func(pod corev1.Pod) bool { return pod.DeletionTimestamp != nil }
		controllers += int32(len(slices.DeleteFunc(unready.stranded, isDeleted)))
	}
	state.awaitsController = controllers < *controller.Spec.Replicas
	state.done = !state.awaitsController && speakers >= nodes.DesiredNumberScheduled
	return state, nil
}

// explainTimeout adds to a timeout why a Pod with these labels is stuck. It returns other errors as they are.
func (c *Cluster) explainTimeout(ctx context.Context, err error, labels map[string]string) error {
	if !errors.Is(err, poll.ErrTimeout) {
		return err
	}
	pods, _ := c.pods(ctx, labels) // best effort
	// A container that has exited is the most likely cause, and its failed probes are only a symptom.
	for _, pod := range pods {
		if exit := lastExit(&pod); exit != "" && pod.DeletionTimestamp == nil {
			return fmt.Errorf("%w\nPod %s on node %s is not ready: %s", err, pod.Name, pod.Spec.NodeName, exit)
		}
	}
	for _, pod := range pods {
		if !cluster.PodReady(&pod) && pod.DeletionTimestamp == nil {
			return fmt.Errorf("%w\nPod %s is not ready: %s", err, pod.Name, c.whyNotReady(ctx, &pod))
		}
	}
	// Every rollout has terminating Pods, so they are the less likely cause.
	for _, pod := range pods {
		if pod.DeletionTimestamp != nil {
			return fmt.Errorf("%w\nPod %s is still terminating; check node %s", err, pod.Name, pod.Spec.NodeName)
		}
	}
	return err
}

// lastExit describes why a container that is not ready last failed. It returns "" if there is none. The message is the
// end of the container's log.
func lastExit(pod *corev1.Pod) string {
	const shownLines = 3
	for _, status := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		exit := cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
		if status.Ready || exit == nil || exit.ExitCode == 0 {
			continue
		}
		lines := strings.Split(strings.TrimSpace(exit.Message), "\n")
		lines = lines[max(0, len(lines)-shownLines):]
		summary := fmt.Sprintf("container %s exited with code %d (%s)", status.Name, exit.ExitCode, exit.Reason)
		return strings.TrimSpace(summary + "\n  " + strings.Join(lines, "\n  "))
	}
	return ""
}

// whyNotReady returns the last warning event of a Pod, or else its phase.
func (c *Cluster) whyNotReady(ctx context.Context, pod *corev1.Pod) string {
	var events corev1.EventList
	warnings := client.MatchingFields{"involvedObject.name": pod.Name, "type": corev1.EventTypeWarning}
	_ = c.Client.List(ctx, &events, client.InNamespace(c.Namespace), warnings) // best effort
	if n := len(events.Items); n > 0 {
		return events.Items[n-1].Message
	}
	return fmt.Sprintf("it is %s on node %q", pod.Status.Phase, pod.Spec.NodeName)
}

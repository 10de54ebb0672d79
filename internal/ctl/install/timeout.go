// SPDX-License-Identifier: Apache-2.0

package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/poll"
)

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

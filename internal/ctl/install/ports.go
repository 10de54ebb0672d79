// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/kube"
)

// envBindAddress is the IP on which a speaker opens its memberlist ports. It opens the others on all IPs.
const envBindAddress = "METALLB_ML_BIND_ADDR"

func portOf(p corev1.ContainerPort) preflight.Port {
	return preflight.Port{Network: strings.ToLower(string(p.Protocol)), Number: int(p.ContainerPort)}
}

// hostPorts returns the ports that the speaker opens on each node.
func (w *workloads) hostPorts() (ports []preflight.Port) {
	for _, p := range w.speakerContainer().Ports {
		ports = append(ports, portOf(p))
	}
	return ports
}

// addPortChecks makes a container that runs "speaker preflight" try to listen where the speaker will.
func (w *workloads) addPortChecks(check *corev1.Container) {
	speaker := w.speakerContainer()
	for _, env := range speaker.Env {
		if env.Name == envBindAddress {
			check.Env = append(check.Env, env)
		}
	}
	for _, p := range speaker.Ports {
		host := ""
		if kube.IsGossipPort(p) {
			host = "[$(" + envBindAddress + ")]" // the kubelet expands it
		}
		port := portOf(p)
		check.Args = append(check.Args, fmt.Sprintf("--listen=%s/%s:%d", port.Network, host, port.Number))
	}
}

// speakerPorts returns the ports that the release's own speakers hold, by node, so that an upgrade does not report them
// as conflicts. A speaker that keeps crashing holds none. If the Pods cannot be listed, the checks that follow fail
// too, and report why.
func (c *Cluster) speakerPorts(ctx context.Context, w *workloads) preflight.NodePorts {
	if !w.hasSpeakers() {
		return nil
	}
	pods, _ := c.pods(ctx, w.speaker.Spec.Selector.MatchLabels)
	isRunning := func(s corev1.ContainerStatus) bool {
		return s.Name == w.speakerContainer().Name && s.State.Running != nil
	}
	ports := preflight.NodePorts{}
	for _, pod := range pods {
		// During a rollout, a speaker that is still starting may open its ports before the node is checked.
		if lastExit(&pod) != "" && !slices.ContainsFunc(pod.Status.ContainerStatuses, isRunning) {
			continue
		}
		for _, p := range pod.Spec.Containers[0].Ports {
			ports[pod.Spec.NodeName] = append(ports[pod.Spec.NodeName], portOf(p))
			if kube.IsGossipPort(p) { // Helm 3 merges ports by number, so an upgrade may have lost the UDP entry
				p.Protocol = corev1.ProtocolUDP
				ports[pod.Spec.NodeName] = append(ports[pod.Spec.NodeName], portOf(p))
			}
		}
	}
	return ports
}

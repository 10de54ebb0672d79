// SPDX-License-Identifier: Apache-2.0

//go:build linux

package monitoring

import (
	"context"
	"fmt"
	"net"
	"path/filepath"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// Discover updates the scrape targets. Debian builds Prometheus without Kubernetes service discovery.
func (p *Prometheus) Discover(ctx context.Context, kube kubernetes.Interface) error {
	for _, monitor := range p.monitors {
		selected := metav1.ListOptions{LabelSelector: monitor.Spec.Selector.MatchLabels.String()}
		pods, err := kube.CoreV1().Pods(metav1.NamespaceAll).List(ctx, selected)
		if err != nil {
			return err
		}
		var targets []object
		for i := range pods.Items {
			targets = append(targets, podTargets(&pods.Items[i])...)
		}
		if err := writeYAML(filepath.Join(p.dir, monitor.targetsFile()), targets); err != nil {
			return err
		}
	}
	return nil
}

func (m manifest) targetsFile() string { return m.Metadata.Name + "-targets.yaml" }

// podTargets returns one target per container port, labelled as Kubernetes service discovery would label it.
func podTargets(pod *corev1.Pod) []object {
	if pod.Status.PodIP == "" {
		return nil
	}
	var targets []object
	for _, container := range pod.Spec.Containers {
		for _, port := range container.Ports {
			targets = append(targets, object{
				"targets": []string{net.JoinHostPort(pod.Status.PodIP, fmt.Sprint(port.ContainerPort))},
				"labels": object{
					"__meta_kubernetes_namespace":               pod.Namespace,
					"__meta_kubernetes_pod_name":                pod.Name,
					"__meta_kubernetes_pod_phase":               pod.Status.Phase,
					"__meta_kubernetes_pod_node_name":           pod.Spec.NodeName,
					"__meta_kubernetes_pod_container_name":      container.Name,
					"__meta_kubernetes_pod_container_port_name": port.Name,
				},
			})
		}
	}
	return targets
}

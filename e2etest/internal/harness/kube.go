// SPDX-License-Identifier: Apache-2.0

//go:build linux

package harness

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// AnnouncedCondition is the Service condition that reports whether Herald announces the Service's IPs.
const AnnouncedCondition = "heraldlb.io/Announced"

// Apply pipes a manifest to kubectl apply.
func (c *Cluster) Apply(ctx context.Context, manifest string, flags ...string) error {
	args := append([]string{"apply", "-f", "-"}, flags...)
	_, _, err := c.testbed.Kubectl(ctx, strings.NewReader(manifest), args...)
	return err
}

// Restart triggers a rolling restart, and waits for it to complete. workload is a single object, such as
// "daemonset/web", or a kind, which selects all of its objects in the namespace.
func (c *Cluster) Restart(ctx context.Context, namespace, workload string, timeout time.Duration) error {
	if _, _, err := c.testbed.Kubectl(ctx, nil, "rollout", "restart", workload, "-n", namespace); err != nil {
		return err
	}
	_, _, err := c.testbed.Kubectl(ctx, nil, "rollout", "status", workload, "-n", namespace,
		"--timeout="+timeout.String())
	return err
}

// ServiceIPs returns the load balancer IPs in a namespace, by Service name. It omits Services without an IP.
func (c *Cluster) ServiceIPs(ctx context.Context, namespace string) (map[string][]string, error) {
	services, err := c.Kube.CoreV1().Services(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	ips := map[string][]string{}
	for _, s := range services.Items {
		for _, ingress := range s.Status.LoadBalancer.Ingress {
			ips[s.Name] = append(ips[s.Name], ingress.IP)
		}
	}
	return ips, nil
}

// Owners returns the nodes that announce a Service in L2 mode, according to its ServiceL2Status objects. A dead node
// remains listed until the controller deletes its object.
func (c *Cluster) Owners(ctx context.Context, namespace, service string) ([]string, error) {
	resource := schema.GroupVersionResource{Group: "metallb.io", Version: "v1beta1", Resource: "servicel2statuses"}
	statuses := c.Dynamic.Resource(resource).Namespace(c.Topology.Namespace)
	selector := fmt.Sprintf("metallb.io/service-name=%s,metallb.io/service-namespace=%s", service, namespace)
	list, err := statuses.List(ctx, metav1.ListOptions{LabelSelector: selector})
	if err != nil {
		return nil, err
	}
	var nodes []string
	for _, item := range list.Items {
		node, _, _ := unstructured.NestedString(item.Object, "status", "node")
		interfaces, _, _ := unstructured.NestedSlice(item.Object, "status", "interfaces")
		// A status without interfaces only explains why the node does not announce the Service.
		if len(interfaces) > 0 {
			nodes = append(nodes, node)
		}
	}
	return nodes, nil
}

// ReadyPods returns the Pods that match a label selector and satisfy PodReady.
func (c *Cluster) ReadyPods(ctx context.Context, namespace, selector string) ([]corev1.Pod, error) {
	pods, err := c.Kube.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: selector})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(pods.Items, func(pod corev1.Pod) bool { return !PodReady(pod) }), nil
}

// PodReady reports whether a Pod is ready and not terminating.
func PodReady(pod corev1.Pod) bool {
	ready := func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue }
	return pod.DeletionTimestamp == nil && slices.ContainsFunc(pod.Status.Conditions, ready)
}

var podLine = regexp.MustCompile(`(?m)^pod=(.+)$`)

// RespondingPod extracts the Pod's name from a response of the lab's echo server.
func RespondingPod(body string) (string, error) {
	match := podLine.FindStringSubmatch(body)
	if match == nil {
		return "", fmt.Errorf("the response does not name a Pod: %q", body)
	}
	return match[1], nil
}

// SPDX-License-Identifier: Apache-2.0

package install

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/ctl/poll"
	"github.com/heraldlb/herald/internal/kube"
)

const (
	// DefaultTimeout is how long a step may go without progress.
	DefaultTimeout = 3 * time.Minute
	// cleanupTimeout limits the deletion of a temporary object, which Ctrl-C does not interrupt.
	cleanupTimeout = 10 * time.Second
	// labelTemporary marks the objects of one check. Its value is their name.
	labelTemporary = "heraldlb.io/install-check"
)

// NewClient returns a client for the kinds that this package uses.
func NewClient(cfg *rest.Config) (client.Client, error) {
	return client.New(cfg, client.Options{Scheme: kube.NewScheme()})
}

// Cluster is the target of an installation.
type Cluster struct {
	// Client comes from NewClient.
	Client    client.Client
	Namespace string
	// Timeout is how long a step may go without progress.
	Timeout time.Duration
}

// CheckOnNodes runs the images of a rendered chart in temporary Pods, on the nodes that will need them, and checks that
// the speaker's ports are free there. It accepts the held ports, which belong to a load balancer that Herald replaces.
// The client must come from NewClient, and the namespace must exist.
func CheckOnNodes(
	ctx context.Context, api client.Client, namespace string, rendered []byte, held preflight.NodePorts,
) error {
	w, err := parseWorkloads(rendered)
	if err != nil {
		return err
	}
	c := Cluster{Client: api, Namespace: namespace, Timeout: DefaultTimeout}
	reports, err := c.tryImages(ctx, w)
	if err != nil || !w.hasSpeakers() {
		return err
	}
	own := c.speakerPorts(ctx, w)
	for node, ports := range held {
		own[node] = append(own[node], ports...)
	}
	if result := reports.Ports(w.hostPorts(), own); result.Severity == preflight.Failure {
		return fmt.Errorf("%s\n%s", result.Message, result.Fix)
	}
	return nil
}

// tryImages runs the speaker image on all its nodes and the controller image on one, and returns the nodes' reports.
func (c *Cluster) tryImages(ctx context.Context, w *workloads) (preflight.Reports, error) {
	reports, err := c.inspectNodes(ctx, w)
	if err != nil {
		return nil, err
	}
	pod, err := c.temporaryPod(ctx, &w.controller.Spec.Template.Spec, "version")
	if err != nil {
		return reports, err
	}
	_, err = c.runPod(ctx, pod)
	return reports, err
}

// inspectNodes runs "speaker preflight" as the init container of a DaemonSet, so that Kubernetes selects the nodes.
// Each Pod returns its report as JSON in its termination message.
func (c *Cluster) inspectNodes(ctx context.Context, w *workloads) (preflight.Reports, error) {
	if !w.hasSpeakers() {
		return preflight.Reports{}, nil
	}
	pod, err := c.temporaryPod(ctx, &w.speaker.Spec.Template.Spec, "preflight")
	if err != nil {
		return nil, err
	}
	w.addPortChecks(&pod.Spec.Containers[0])
	// A DaemonSet reports rejected Pods only in events.
	if err := c.Client.Create(ctx, pod.DeepCopy(), client.DryRunAll); err != nil {
		return nil, c.explainRejection(ctx, err)
	}
	set := daemonSetOf(pod)
	defer c.remove(ctx, set)
	if err := c.Client.Create(ctx, set); err != nil {
		return nil, err
	}
	reports := preflight.Reports{}
	err = poll.Until(ctx, c.Timeout, func() (string, error) { return c.collectReports(ctx, set, reports) })
	if err != nil {
		return nil, c.explainTimeout(ctx, err, pod.Labels)
	}
	return reports, nil
}

// explainRejection adds advice if Pod Security admission may be what forbids a speaker Pod.
func (c *Cluster) explainRejection(ctx context.Context, rejection error) error {
	if !apierrors.IsForbidden(rejection) {
		return rejection
	}
	var namespace corev1.Namespace
	err := c.Client.Get(ctx, client.ObjectKey{Name: c.Namespace}, &namespace)
	if err != nil || namespace.Labels[labelPodSecurity] == "privileged" {
		return rejection
	}
	return fmt.Errorf("%w\nThe speaker needs host networking. To make Pod Security allow that, run:\n"+
		"kubectl label --overwrite namespace %s %s=privileged", rejection, c.Namespace, labelPodSecurity)
}

// daemonSetOf returns a DaemonSet that runs the container of a speaker Pod once on each node, and then idles.
func daemonSetOf(pod *corev1.Pod) *appsv1.DaemonSet {
	spec := pod.Spec.DeepCopy()
	spec.RestartPolicy = corev1.RestartPolicyAlways
	spec.InitContainers = pod.Spec.Containers
	spec.Containers[0].Name = "idle"
	spec.Containers[0].Args = []string{"preflight", "--idle"}
	return &appsv1.DaemonSet{
		ObjectMeta: pod.ObjectMeta,
		Spec: appsv1.DaemonSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: pod.Labels},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: pod.Labels}, Spec: *spec},
		},
	}
}

// collectReports adds the reports of the DaemonSet's Pods to into. As a condition for poll.Until, it returns what it is
// still waiting for, or "" once every node has reported.
func (c *Cluster) collectReports(ctx context.Context, set *appsv1.DaemonSet, into preflight.Reports) (string, error) {
	if err := c.Client.Get(ctx, client.ObjectKeyFromObject(set), set); err != nil {
		return "", err
	}
	if set.Status.ObservedGeneration == 0 {
		return "kube-controller-manager to start a DaemonSet", nil
	}
	if set.Status.DesiredNumberScheduled == 0 {
		return "", errors.New("no node can run a speaker: " +
			"check that the nodes are Ready, and the speaker.nodeSelector and speaker.tolerations values")
	}
	pods, err := c.pods(ctx, set.Spec.Selector.MatchLabels)
	if err != nil {
		return "", err
	}
	for _, pod := range pods {
		message, _, err := outcome(&pod)
		if err != nil {
			return "", err
		}
		if message == "" {
			continue
		}
		var report preflight.Report
		if err := json.Unmarshal([]byte(message), &report); err != nil {
			return "", fmt.Errorf("parse the report of node %s: %w", pod.Spec.NodeName, err)
		}
		into[pod.Spec.NodeName] = report
	}
	if missing := int(set.Status.DesiredNumberScheduled) - len(into); missing > 0 {
		return fmt.Sprintf("%d of the nodes to run the speaker image", missing), nil
	}
	return "", nil
}

// probe looks up IPs with ARP or NDP from one node.
func (c *Cluster) probe(ctx context.Context, w *workloads, node string, ips []netip.Addr) (preflight.Probed, error) {
	args := append([]string{"preflight"}, prose.Strings(ips)...)
	pod, err := c.temporaryPod(ctx, &w.speaker.Spec.Template.Spec, args...)
	if err != nil {
		return preflight.Probed{}, err
	}
	pod.Spec.NodeName = node
	message, err := c.runPod(ctx, pod)
	if err != nil {
		return preflight.Probed{}, err
	}
	var report preflight.Report
	err = json.Unmarshal([]byte(message), &report)
	return report.Probed, err
}

// temporaryPod returns a Pod with a component's image, privileges and nodes. It has no API token, no ports that could
// clash with a running speaker, and no priority with which it could preempt other Pods.
func (c *Cluster) temporaryPod(ctx context.Context, like *corev1.PodSpec, args ...string) (*corev1.Pod, error) {
	account, err := c.serviceAccount(ctx, like.ServiceAccountName)
	if err != nil {
		return nil, err
	}
	component := like.Containers[0]
	spec := corev1.PodSpec{
		RestartPolicy:                corev1.RestartPolicyNever,
		ServiceAccountName:           account,
		AutomountServiceAccountToken: new(false),
		HostNetwork:                  like.HostNetwork,
		ImagePullSecrets:             like.ImagePullSecrets,
		NodeSelector:                 like.NodeSelector,
		RuntimeClassName:             like.RuntimeClassName,
		SecurityContext:              like.SecurityContext,
		Tolerations:                  like.Tolerations,
		Containers: []corev1.Container{{
			Name:                     "check",
			Image:                    component.Image,
			ImagePullPolicy:          component.ImagePullPolicy,
			Resources:                component.Resources,
			Args:                     args,
			SecurityContext:          component.SecurityContext,
			TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		}},
	}
	if like.Affinity != nil {
		spec.Affinity = &corev1.Affinity{NodeAffinity: like.Affinity.NodeAffinity}
	}
	return &corev1.Pod{ObjectMeta: c.temporaryMeta(), Spec: spec}, nil
}

// serviceAccount returns the preferred ServiceAccount if it exists, as it does in an upgrade, and otherwise the default
// one. In a new namespace, that takes a moment to appear.
func (c *Cluster) serviceAccount(ctx context.Context, preferred string) (name string, err error) {
	err = poll.Until(ctx, c.Timeout, func() (string, error) {
		for _, name = range []string{preferred, "default"} {
			err := c.Client.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: name}, &corev1.ServiceAccount{})
			if !apierrors.IsNotFound(err) {
				return "", err
			}
		}
		return "the default ServiceAccount of namespace " + c.Namespace, nil
	})
	return name, err
}

func (c *Cluster) temporaryMeta() metav1.ObjectMeta {
	name := "herald-check-" + rand.String(5)
	return metav1.ObjectMeta{Namespace: c.Namespace, Name: name, Labels: map[string]string{labelTemporary: name}}
}

// runPod runs a Pod to completion, deletes it, and returns its termination message.
func (c *Cluster) runPod(ctx context.Context, pod *corev1.Pod) (message string, err error) {
	defer c.remove(ctx, pod)
	if err := c.Client.Create(ctx, pod); err != nil {
		return "", err
	}
	err = poll.Until(ctx, c.Timeout, func() (pending string, err error) {
		var current corev1.Pod
		if err := c.Client.Get(ctx, client.ObjectKeyFromObject(pod), &current); err != nil {
			return "", err
		}
		var done bool
		if message, done, err = outcome(&current); !done {
			pending = "a Pod to run " + pod.Spec.Containers[0].Image
		}
		return pending, err
	})
	if err != nil {
		return "", c.explainTimeout(ctx, err, pod.Labels)
	}
	return message, nil
}

// outcome returns the termination message of a Pod's first container, or an error if that cannot start or has failed.
func outcome(pod *corev1.Pod) (message string, done bool, err error) {
	statuses := slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
	if len(statuses) == 0 {
		return "", false, nil
	}
	status := statuses[0]
	image := pod.Spec.Containers[0].Image
	pullFailures := []string{"ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName"}
	if waiting := status.State.Waiting; waiting != nil && slices.Contains(pullFailures, waiting.Reason) {
		return "", false, fmt.Errorf("node %s cannot pull %s: %s\n"+
			"Set global.imageRegistry or imagePullSecrets, or load the images onto the nodes",
			pod.Spec.NodeName, image, waiting.Message)
	}
	exit := cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
	switch {
	case exit == nil:
		return "", false, nil
	case exit.ExitCode != 0:
		return "", false, fmt.Errorf("%s exited with code %d on node %s: %s",
			image, exit.ExitCode, pod.Spec.NodeName, strings.TrimSpace(exit.Message))
	}
	return exit.Message, true, nil
}

// remove deletes a temporary object, even after Ctrl-C. If that fails, labelTemporary identifies what is left.
func (c *Cluster) remove(ctx context.Context, object client.Object) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	_ = c.Client.Delete(ctx, object)
}

func (c *Cluster) pods(ctx context.Context, labels client.MatchingLabels) ([]corev1.Pod, error) {
	var list corev1.PodList
	err := c.Client.List(ctx, &list, client.InNamespace(c.Namespace), labels)
	return list.Items, err
}

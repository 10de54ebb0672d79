// SPDX-License-Identifier: Apache-2.0

// Package rollout decides when a controller and its speakers are rolled out, waits for that, and explains what holds
// them up. heraldctl install, upgrade and migrate use it.
//
// A workload is rolled out once all its Pods are up to date and available. That leaves out Pods on dead nodes, and
// speakers with the OnDelete strategy need not be up to date.
package rollout

import (
	"context"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/ctl/poll"
)

// Rollout names the workloads to wait for.
type Rollout struct {
	Client    client.Reader
	Namespace string
	// Controller is a Deployment, and Speakers is a DaemonSet. Either may be empty.
	Controller, Speakers string
	// KubectlFlags select the cluster in commands that are printed for the user. Each flag is preceded by a space.
	KubectlFlags string
}

// Progress counts the Pods of one workload.
type Progress struct {
	// Observed is false until kube-controller-manager has seen the latest spec.
	Observed bool
	// Ready Pods are up to date, and either available or not worth waiting for.
	Ready, Desired int32
}

// Done reports whether the workload is rolled out.
func (p Progress) Done() bool { return p.Observed && p.Ready >= p.Desired }

// OfDaemonSet returns the progress of a DaemonSet. Its status already leaves out dead nodes.
func OfDaemonSet(set *appsv1.DaemonSet) Progress {
	// The status does not say which of the available Pods are outdated, so assume that all outdated Pods are available.
	outdated := set.Status.CurrentNumberScheduled - set.Status.UpdatedNumberScheduled
	if set.Spec.UpdateStrategy.Type == appsv1.OnDeleteDaemonSetStrategyType {
		outdated = 0 // the user restarts them
	}
	return Progress{
		Observed: set.Status.ObservedGeneration >= set.Generation,
		Ready:    max(0, set.Status.NumberAvailable-outdated),
		Desired:  set.Status.DesiredNumberScheduled,
	}
}

func (r Rollout) ofDeployment(ctx context.Context, deployment *appsv1.Deployment) Progress {
	status := deployment.Status
	outdated := status.Replicas - status.UpdatedReplicas // and assumed to be available, as in OfDaemonSet
	p := Progress{
		Observed: status.ObservedGeneration >= deployment.Generation,
		Ready:    max(0, status.AvailableReplicas-outdated),
		Desired:  ptr.Deref(deployment.Spec.Replicas, 1),
	}
	// Kubernetes takes five minutes to replace a replica on a dead node, so settle for the others if there are any.
	partlyAvailable := 0 < p.Ready && p.Ready < status.Replicas
	if partlyAvailable && outdated == 0 {
		unready, _ := r.unreadyPods(ctx, deployment.Spec.Selector) // best effort
		isDeleted := func(pod corev1.Pod) bool { return pod.DeletionTimestamp != nil }
		p.Ready += int32(len(slices.DeleteFunc(unready.stranded, isDeleted)))
	}
	return p
}

// State is how far a rollout has come. Its zero value is unfinished.
type State struct {
	Controller, Speakers Progress
	// Deployment and DaemonSet are nil if the Rollout does not name them.
	Deployment *appsv1.Deployment
	DaemonSet  *appsv1.DaemonSet
}

// Done reports whether both workloads are rolled out.
func (s State) Done() bool { return s.Controller.Done() && s.Speakers.Done() }

// String describes the progress for the user.
func (s State) String() string {
	if !s.Controller.Observed || !s.Speakers.Observed {
		return "starting"
	}
	return fmt.Sprintf("%d/%d controllers and %d/%d speakers ready",
		s.Controller.Ready, s.Controller.Desired, s.Speakers.Ready, s.Speakers.Desired)
}

// Read returns the current state, or the zero value and an error.
func (r Rollout) Read(ctx context.Context) (State, error) {
	s := State{Controller: Progress{Observed: true}, Speakers: Progress{Observed: true}}
	if r.Controller != "" {
		s.Deployment = &appsv1.Deployment{}
		if err := r.get(ctx, r.Controller, s.Deployment); err != nil {
			return State{}, err
		}
		s.Controller = r.ofDeployment(ctx, s.Deployment)
	}
	if r.Speakers != "" {
		s.DaemonSet = &appsv1.DaemonSet{}
		if err := r.get(ctx, r.Speakers, s.DaemonSet); err != nil {
			return State{}, err
		}
		s.Speakers = OfDaemonSet(s.DaemonSet)
	}
	return s, nil
}

func (r Rollout) get(ctx context.Context, name string, into client.Object) error {
	return r.Client.Get(ctx, client.ObjectKey{Namespace: r.Namespace, Name: name}, into)
}

// Observer gets the result of each Read. It returns a description of what is pending, which must not be empty, or an
// error that ends the wait. A new description counts as progress.
type Observer func(s State, readErr error) (pending string, err error)

// Await waits until the workloads are rolled out, or have made no progress for the timeout. It keeps waiting if a dead
// node blocks the rollout, because the node may be rebooting, or the user may delete its Pods.
func (r Rollout) Await(ctx context.Context, timeout time.Duration, observe Observer) error {
	return poll.Until(ctx, timeout, func() (string, error) {
		state, readErr := r.Read(ctx)
		pending, err := observe(state, readErr)
		if state.Done() {
			return "", err
		}
		return pending, err
	})
}

// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"context"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/telemetry"
	vipnode "github.com/heraldlb/herald/speaker/vip"
)

// lookupTimeout is how long a speaker waits for the API server after SIGTERM. It is short because, if the node is
// shutting down, the lookup delays the switchover.
const lookupTimeout = time.Second

// cachePollInterval is how often a stopping speaker reads its Pod from the cache, if the API server denies the request.
const cachePollInterval = 10 * time.Millisecond

// prepareToStop decides after SIGTERM whether the node keeps its VIPs and routes for the next speaker. It
// reports whether the routes will be withdrawn.
func (s *speaker) prepareToStop(ctx context.Context) (withdrawing bool) {
	switch {
	case !s.willRestart(ctx):
		s.engine.SetLeaving()
	case s.isUninstalled(ctx): // no speaker will be left to take the VIPs
	default:
		return false
	}
	s.drivers.router.SetLeaving()
	return true
}

// releaseSharedSessions returns the BGP sessions to "speaker vip", if that runs on this node.
func (s *speaker) releaseSharedSessions(ctx context.Context) {
	if s.drivers.controlPlane.Load() == nil {
		return
	}
	if err := vipnode.ReleaseSessions(ctx); err != nil {
		s.planner.log.Warn("cannot return the BGP sessions to speaker vip", telemetry.KeyError, err)
	}
}

// willRestart reports whether there is evidence that a new speaker will follow this one after SIGTERM: its Pod is
// being deleted, as in a rollout, and its node is not leaving. A reboot, a stopping container runtime or a failed
// liveness probe also sends SIGTERM, but deletes nothing.
func (s *speaker) willRestart(ctx context.Context) bool {
	if p := s.planner.planned.Load(); p != nil && p.input.Leaving {
		return false
	}
	if s.opts.PodName == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var pod corev1.Pod
	if err := s.cache.Get(ctx, s.podKey(), &pod); err == nil && pod.DeletionTimestamp != nil {
		return true
	}
	// The kubelet may have seen the deletion before the cache has.
	deleted, err := s.isPodDeleted(ctx, s.apiReader)
	if !isDenied(err) {
		return deleted
	}
	// An uninstall deletes the speaker's Role, and a forced deletion revokes its token. Its watch stays open, and still
	// delivers the deletion.
	inCache := func(ctx context.Context) (bool, error) { return s.isPodDeleted(ctx, s.cache) }
	return wait.PollUntilContextCancel(ctx, cachePollInterval, true, inCache) == nil
}

// isPodDeleted reports whether the speaker's Pod is terminating or gone.
func (s *speaker) isPodDeleted(ctx context.Context, from client.Reader) (bool, error) {
	var pod corev1.Pod
	err := from.Get(ctx, s.podKey(), &pod)
	if apierrors.IsNotFound(err) {
		return true, nil
	}
	return pod.DeletionTimestamp != nil, err
}

// isUninstalled reports whether there is evidence that the speaker's DaemonSet or namespace has been deleted.
func (s *speaker) isUninstalled(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var pod corev1.Pod
	if s.cache.Get(ctx, s.podKey(), &pod) != nil {
		return false
	}
	owner := metav1.GetControllerOf(&pod)
	if owner == nil || owner.Kind != "DaemonSet" {
		return false
	}
	var set appsv1.DaemonSet
	err := s.apiReader.Get(ctx, client.ObjectKey{Namespace: pod.Namespace, Name: owner.Name}, &set)
	if isDenied(err) {
		// Helm deletes the speaker's Role right after the DaemonSet. A Role that merely lacks the rule for the
		// DaemonSet still allows reading the Pod.
		return isDenied(s.apiReader.Get(ctx, s.podKey(), &pod))
	}
	return apierrors.IsNotFound(err) || set.DeletionTimestamp != nil || s.isNamespaceDeleted(ctx)
}

// isNamespaceDeleted reports whether there is evidence that Herald's namespace is being deleted. Kubernetes then stops
// the Pods first, and deletes the DaemonSet and the Role only after they have exited.
func (s *speaker) isNamespaceDeleted(ctx context.Context) bool {
	var list corev1.NamespaceList
	read := func(name string) error { // a speaker may list namespaces, but not get them
		return s.apiReader.List(ctx, &list, client.MatchingFields{metav1.ObjectNameField: name})
	}
	err := read(s.opts.Namespace)
	if isDenied(err) {
		// kubectl delete -f removes the ClusterRole after the namespace, but before the Role. A ClusterRole that is
		// merely narrower than the chart's still allows kube-system, which every speaker watches.
		return isDenied(read(metav1.NamespaceSystem))
	}
	return err == nil && len(list.Items) == 1 && list.Items[0].DeletionTimestamp != nil
}

func isDenied(err error) bool { return apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err) }

func (s *speaker) podKey() client.ObjectKey {
	return client.ObjectKey{Namespace: s.opts.Namespace, Name: s.opts.PodName}
}

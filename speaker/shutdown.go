// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// podLookupTimeout is how long a speaker waits for the API server after SIGTERM. It is short because, if the node is
// shutting down, the lookup delays the switchover.
const podLookupTimeout = time.Second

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
	ctx, cancel := context.WithTimeout(ctx, podLookupTimeout)
	defer cancel()
	key := client.ObjectKey{Namespace: s.opts.Namespace, Name: s.opts.PodName}
	var pod corev1.Pod
	if err := s.cache.Get(ctx, key, &pod); err == nil && pod.DeletionTimestamp != nil {
		return true
	}
	// The kubelet may have seen the deletion before the cache has.
	err := s.apiReader.Get(ctx, key, &pod)
	return apierrors.IsNotFound(err) || (err == nil && pod.DeletionTimestamp != nil)
}

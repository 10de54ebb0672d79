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

// podLookupTimeout is how long a speaker that has got SIGTERM waits for the API server. If its node is shutting down,
// clients are already waiting.
const podLookupTimeout = time.Second

// willRestart reports whether there is evidence that a new speaker will follow this one, which has got SIGTERM: its
// Pod is being deleted, as in a rollout, on a node that stays. A reboot or the end of the container runtime sends
// SIGTERM too, but deletes nothing.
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

// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/sleep"
)

const (
	// outdatedAfter is how long the cache must be stale before plans count as outdated. The cache notices an outage
	// within a few seconds, so this is over before Kubernetes can mark the node as not ready.
	outdatedAfter = 25 * time.Second
	// outagePoll is how often the cache is checked.
	outagePoll = time.Second
)

// watchOutages marks the plans as outdated from a while after the API server was lost until the cache has caught up;
// see bgp.Absence. It returns nil when ctx ends.
func (s *speaker) watchOutages(ctx context.Context) error {
	planner := s.planner
	currentAt := time.Now()
	for sleep.UntilTick(ctx, outagePoll) {
		wasOutdated := planner.outdated.Load()
		if !planner.cache.Stale() && (!wasOutdated || s.catchUp(ctx, currentAt) == nil) {
			currentAt = time.Now()
		}
		if outdated := time.Since(currentAt) >= outdatedAfter; outdated != wasOutdated {
			planner.outdated.Store(outdated)
			planner.notify.plan.Notify()
		}
	}
	return nil
}

// catchUp waits until the cache shows what Kubernetes has done about this node's absence. That takes API requests,
// so it is skipped if all BGP sessions have outlasted the outage: then it was the API server that was gone.
func (s *speaker) catchUp(ctx context.Context, outageStart time.Time) error {
	wasLost := func(session bgp.SessionState) bool {
		return session.State != bgp.Established || session.Since.After(outageStart)
	}
	if !slices.ContainsFunc(s.drivers.router.State().Sessions, wasLost) {
		return nil
	}
	return s.planner.cache.CatchUp(ctx, []client.Object{&corev1.Node{}, &discoveryv1.EndpointSlice{}})
}

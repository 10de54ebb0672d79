// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/latest"
)

// sweepInterval is the shortest time between two sweeps. It is long enough for a speaker's Pod to be replaced.
const sweepInterval = 30 * time.Second

// lister lists objects directly. *kube.Client implements it.
type lister interface {
	// List reads the objects of a kind into o, past the caches.
	List(ctx context.Context, k kube.Kind, o *snapshot.Objects) error
}

// sweeper garbage-collects the ServiceL2Status and ServiceBGPStatus objects of nodes without a live speaker. These
// reports outlive a speaker's Pod, so that a rollout need not write them again. One is deleted when two sweeps in a row
// find it orphaned.
type sweeper struct {
	namespace string
	cluster   reportReader
	client    lister
	writer    reportWriter

	// orphans are the reports that the previous sweep found orphaned.
	orphans map[types.UID]bool
}

func (s *sweeper) loop(trigger latest.Signal, log *slog.Logger) *kube.Loop {
	return kube.NewLoop(kube.LoopOptions{Signal: trigger, Sync: s.reconcile, Interval: sweepInterval, Logger: log})
}

// reconcile is the Sync function of the loop: one sweep.
func (s *sweeper) reconcile(ctx context.Context) (requeueAfter time.Duration, err error) {
	objs, err := s.cluster.ReadAll(ctx)
	if err != nil {
		return 0, err
	}
	if err := s.client.List(ctx, kube.BGPStatuses().In(s.namespace), &objs); err != nil {
		return 0, fmt.Errorf("list ServiceBGPStatus objects: %w", err)
	}
	var writes []status.Write
	orphans := map[types.UID]bool{}
	for _, obj := range orphanedReports(objs) {
		orphans[obj.GetUID()] = true
		if s.orphans[obj.GetUID()] {
			writes = append(writes, status.Write{Object: obj, Delete: true})
		}
	}
	s.orphans = orphans
	s.writer.Apply(ctx, writes) // failed writes are logged, and planned again
	if len(orphans) > 0 {
		return sweepInterval, nil
	}
	return 0, nil
}

// orphanedReports returns the reports on Services whose nodes have no live speaker.
func orphanedReports(objs snapshot.Objects) []snapshot.Object {
	reports := snapshot.Reports(objs)
	dead := reports.Dead()
	var orphans []snapshot.Object
	for _, obj := range objs.L2Statuses { // those of dead nodes are deleted sooner, by dropDeadNodes
		if reports.Speakers[reporter(obj)] == nil {
			orphans = append(orphans, obj)
		}
	}
	for _, obj := range objs.BGPStatuses {
		node := reporter(obj)
		deadWithoutSessions := dead[node] && len(reports.Sessions[node].Up) == 0
		if reports.Speakers[node] == nil || deadWithoutSessions {
			orphans = append(orphans, obj)
		}
	}
	return orphans
}

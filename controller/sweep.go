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

// sweepInterval is the time between two sweeps. It is enough to replace the Pod of a speaker.
const sweepInterval = 30 * time.Second

// sweeper deletes the reports on Services that nodes without a living speaker have left. They outlive the Pod of a speaker, so
// that a rollout does not write them again. A report is deleted if two sweeps in a row find it so.
type sweeper struct {
	namespace string
	cluster   interface {
		// ReadAll returns a complete reading with the reports of all speakers.
		ReadAll(ctx context.Context) (snapshot.Objects, error)
	}
	client interface {
		// List reads the objects of a kind into o, past the caches.
		List(ctx context.Context, k kube.Kind, o *snapshot.Objects) error
	}
	writer interface {
		// Apply returns when all writes have been answered.
		Apply(ctx context.Context, writes []status.Write) kube.Outcome
	}

	found map[types.UID]bool // by the last sweep
}

func (s *sweeper) loop(wake latest.Signal, log *slog.Logger) *kube.Loop {
	return kube.NewLoop(kube.LoopOptions{Signal: wake, Sync: s.sync, Interval: sweepInterval, Logger: log})
}

// sync is one sweep.
func (s *sweeper) sync(ctx context.Context) (again time.Duration, err error) {
	objs, err := s.cluster.ReadAll(ctx)
	if err != nil {
		return 0, err
	}
	if err := s.client.List(ctx, kube.BGPStatuses().In(s.namespace), &objs); err != nil {
		return 0, fmt.Errorf("list ServiceBGPStatus objects: %w", err)
	}
	reports := snapshot.Reports(objs)
	var writes []status.Write
	dead, found := reports.Dead(), map[types.UID]bool{}
	look := func(obj snapshot.Object, gone bool) {
		if !gone {
			return
		}
		if found[obj.GetUID()], again = true, sweepInterval; s.found[obj.GetUID()] {
			writes = append(writes, status.Write{Object: obj, Delete: true})
		}
	}
	for _, obj := range objs.L2Statuses { // those of dead nodes go sooner: see settling.dropDead
		look(obj, reports.Speakers[reporter(obj)] == nil)
	}
	for _, obj := range objs.BGPStatuses {
		node := reporter(obj)
		look(obj, reports.Speakers[node] == nil || dead[node] && len(reports.Sessions[node].Up) == 0)
	}
	s.found = found
	s.writer.Apply(ctx, writes) // what failed is logged, and comes up again
	return again, nil
}

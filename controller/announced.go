// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

// settleTime is how long it must stay true that nobody announces a Service, or that
// several nodes do, before that is written, and that a node is dead before its reports
// are deleted. All this follows from what speakers do not say. While a Service comes up,
// or an address moves, it is true for a moment: a new address is probed for 1.2 s, and its
// owner reports it a second later.
const settleTime = 5 * time.Second

const (
	// announcedInterval is the shortest time between two rounds of announcements. A burst of Services takes
	// only a few rounds, which leaves the API server free for address assignment.
	announcedInterval = 500 * time.Millisecond
	// announcedSettle lets what several speakers write at the same time be one round.
	announcedSettle = 100 * time.Millisecond
	// announcedRest: the rounds take a tenth of a core at most, if they are quick.
	announcedRest = 9
)

// announcements writes on each Service which nodes announce it, or why none does, and removes the reports
// of dead nodes. It has its own loop, so it does not delay address assignment:
//
//	caches -> snapshot.Build, snapshot.Reports -> announce.Plan, Outcome -> status.Announced -> kube.Writer
type announcements struct {
	opts    Options
	cluster interface {
		// ReadAll returns a complete reading with the reports of all speakers.
		ReadAll(ctx context.Context) (snapshot.Objects, error)
	}
	writer interface {
		// Apply returns when all writes have been answered.
		Apply(ctx context.Context, writes []status.Write) kube.Outcome
	}
	unreachable *telemetry.Latest[telemetry.Unreachable]

	begun map[subject]pending
}

// subject is a Service or a node whose state must last for settleTime before it is written.
type subject struct {
	service lb.ServiceKey
	node    lb.NodeName
}

// pending is the state of a subject, and when it began.
type pending struct {
	code reason.Code
	at   time.Time
}

func (a *announcements) loop(wake latest.Signal, log *slog.Logger) *kube.Loop {
	return kube.NewLoop(kube.LoopOptions{
		Signal: wake, Sync: a.sync, Interval: announcedInterval, Settle: announcedSettle, Rest: announcedRest, Logger: log,
	})
}

// sync is one round.
func (a *announcements) sync(ctx context.Context) (time.Duration, error) {
	objs, err := a.cluster.ReadAll(ctx)
	if err != nil {
		return 0, err
	}
	a.unreachable.Set(unreachable(objs.Services, a.opts))
	writes, again := a.decide(objs, time.Now())
	out := a.writer.Apply(ctx, writes) // what failed is logged, and comes up again
	return kube.Sooner(again, out.Again), nil
}

// unreachable lists the Services that say that clients do not reach them.
func unreachable(all []*corev1.Service, o Options) []telemetry.Unreachable {
	var out []telemetry.Unreachable
	for _, svc := range all {
		why := status.Unreachable(svc)
		if why != "" && o.Serves(svc) {
			out = append(out, telemetry.Unreachable{Service: svc.Namespace + "/" + svc.Name, Reason: why})
		}
	}
	return out
}

// decide returns what is to be written now, and when to look again (0: not before
// something changes).
func (a *announcements) decide(objs snapshot.Objects, now time.Time) ([]status.Write, time.Duration) {
	snap, _ := snapshot.Build(objs, a.opts.Options)
	plan := announce.Plan(&snap, "")
	reports := snapshot.Reports(objs)
	s := settling{now: now, before: a.begun, begun: map[subject]pending{}}
	writes := s.dropDead(objs, &reports)

	services := make(map[lb.ServiceKey]*corev1.Service, len(objs.Services))
	for _, svc := range objs.Services {
		services[lb.ServiceKey{Namespace: svc.Namespace, Name: svc.Name}] = svc
	}
	taken := partlyTaken(objs)
	for i := range snap.Services {
		key := snap.Services[i].Key
		svc := services[key]
		why, sure := plan.Outcome(key, &reports, status.Said(svc))
		sure = sure && !(why.Good() && status.Renumbered(svc))
		if w, ok := status.Announced(svc, why, now, taken[key]...); ok && (sure || s.lasted(subject{service: key}, why.Code)) {
			writes = append(writes, w)
		}
	}
	a.begun = s.begun
	aside, again := conflicts(objs, snap.Pools, a.opts.AvoidConflicts, now)
	return append(writes, aside...), kube.Sooner(s.again, again)
}

// dropDead leaves out the reports of dead nodes. It returns the writes that delete the reports after settleTime.
// A node that reports again after that is alive: only its packets are lost.
func (s *settling) dropDead(objs snapshot.Objects, reports *announce.Reports) []status.Write {
	var writes []status.Write
	dead := reports.Dead()
	for _, node := range slices.Sorted(maps.Keys(dead)) {
		id := subject{node: node}
		if !s.lasted(id, reason.NodeNotAlive) {
			continue
		}
		left, deleted := reportsOf(objs, node), s.begun[id].at.Add(settleTime)
		fresh := func(o snapshot.Object) bool { return o.GetCreationTimestamp().After(deleted) }
		if speaker := reports.Speakers[node]; speaker != nil && !speaker.Lost && slices.ContainsFunc(left, fresh) {
			delete(dead, node)
			continue
		}
		for _, obj := range left {
			writes = append(writes, status.Write{Object: obj, Delete: true})
		}
	}
	reports.Forget(dead)
	return writes
}

// reportsOf lists what the speaker of a node has reported of Services and sessions.
func reportsOf(objs snapshot.Objects, node lb.NodeName) []snapshot.Object {
	var out []snapshot.Object
	add := func(obj snapshot.Object) {
		if lb.NodeName(obj.GetLabels()[api.LabelNode]) == node {
			out = append(out, obj)
		}
	}
	for _, s := range objs.L2Statuses {
		add(s)
	}
	for _, s := range objs.BGPStatuses {
		add(s)
	}
	for _, s := range objs.BGPSessions {
		add(s)
	}
	return out
}

// settling tells what has been true for settleTime from what may pass.
type settling struct {
	now           time.Time
	before, begun map[subject]pending
	again         time.Duration // until the next of them has lasted
}

func (s *settling) lasted(id subject, code reason.Code) bool {
	b, known := s.before[id]
	if !known || b.code != code {
		b = pending{code, s.now}
	}
	s.begun[id] = b
	left := settleTime - s.now.Sub(b.at)
	if left <= 0 {
		return true
	}
	s.again = kube.Sooner(s.again, left)
	return false
}

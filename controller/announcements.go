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
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

// settleTime is how long a node must be dead before its reports are deleted.
const settleTime = announce.Debounce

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

// subject is a Service or a node whose state must last for a while before it is written.
type subject struct {
	service model.ServiceKey
	rules   bool // the condition heraldlb.io/Rules of the Service
	node    model.NodeName
}

// pending is the state of a subject, and when it began.
type pending struct {
	code reason.Code
	at   time.Time
}

func (a *announcements) loop(wake latest.Signal, log *slog.Logger) *kube.Loop {
	return kube.NewLoop(kube.LoopOptions{
		Signal: wake, Sync: a.sync, Interval: announcedInterval, Debounce: announcedSettle, Rest: announcedRest, Logger: log,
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
	return kube.Sooner(again, out.RequeueAfter), nil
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
	writes := append(superseded(objs.L2Statuses, &reports), s.dropDead(objs, &reports)...)
	outcomes := plan.Outcomes(&reports)

	services := make(map[model.ServiceKey]*corev1.Service, len(objs.Services))
	for _, svc := range objs.Services {
		services[model.ServiceKey{Namespace: svc.Namespace, Name: svc.Name}] = svc
	}
	taken := partlyTaken(objs)
	for i := range snap.Services {
		key := snap.Services[i].Key
		svc := services[key]
		record := objs.Records.Of(svc)
		outcome := outcomes.Outcome(key, record.LastAnnouncer())
		delay := outcome.Delay
		if outcome.Announcer.Active() && status.Renumbered(record) {
			delay = announce.Debounce
		}
		w, needed := status.Announced(svc, record, outcome, now, taken[key]...)
		if needed && (delay == 0 || s.lasted(subject{service: key}, outcome.Reason.Code, delay)) {
			writes = append(writes, w)
			continue // a second write would name an old version of the Service
		}
		why := plan.Rules(&snap.Services[i], reports.Speakers)
		if w, ok := status.Rules(svc, why, now); ok && s.lasted(subject{service: key, rules: true}, why.Code, announce.Debounce) {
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
	of := reportsOf(objs, dead)
	for _, node := range slices.Sorted(maps.Keys(dead)) {
		id := subject{node: node}
		if !s.lasted(id, reason.NodeNotAlive, settleTime) {
			continue
		}
		left, deleted := of[node], s.begun[id].at.Add(settleTime)
		fresh := func(o snapshot.Object) bool { return o.GetCreationTimestamp().After(deleted) }
		if speaker := reports.Speakers[node]; speaker != nil && !speaker.KubeletLost && slices.ContainsFunc(left, fresh) {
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

// reportsOf lists what the speakers of some nodes have reported of Services and sessions.
func reportsOf(objs snapshot.Objects, nodes map[model.NodeName]bool) map[model.NodeName][]snapshot.Object {
	out := map[model.NodeName][]snapshot.Object{}
	add := func(obj snapshot.Object) {
		if node := reporter(obj); nodes[node] {
			out[node] = append(out[node], obj)
		}
	}
	for _, s := range objs.L2Statuses {
		add(s)
	}
	for _, s := range objs.BGPSessions {
		add(s)
	}
	return out
}

func reporter(obj snapshot.Object) model.NodeName {
	return model.NodeName(obj.GetLabels()[api.LabelNode])
}

// superseded returns the writes that delete a report of a node without a speaker, if another node has reported the Service since.
func superseded(all []*v1beta1.ServiceL2Status, reports *announce.Reports) (writes []status.Write) {
	for _, s := range all {
		key := model.ServiceKey{Namespace: s.Status.ServiceNamespace, Name: s.Status.ServiceName}
		later := func(r announce.Report) bool {
			return reports.Speakers[r.Node] != nil && !r.At.Before(s.CreationTimestamp.Time)
		}
		if reports.Speakers[reporter(s)] == nil && slices.ContainsFunc(reports.Services[key], later) {
			writes = append(writes, status.Write{Object: s, Delete: true})
		}
	}
	return writes
}

// settling tells what has been true for long enough from what may pass.
type settling struct {
	now           time.Time
	before, begun map[subject]pending
	again         time.Duration // until the next of them has lasted
}

func (s *settling) lasted(id subject, code reason.Code, long time.Duration) bool {
	b, known := s.before[id]
	if !known || b.code != code {
		b = pending{code, s.now}
	}
	s.begun[id] = b
	left := long - s.now.Sub(b.at)
	if left <= 0 {
		return true
	}
	s.again = kube.Sooner(s.again, left)
	return false
}

// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"
	"weak"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	corerules "github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/telemetry"
	"github.com/heraldlb/herald/speaker/datapath"
	"github.com/heraldlb/herald/speaker/dynamicpools"
	"github.com/heraldlb/herald/speaker/failover"
)

// planner is the plan loop and the save loop.
type planner struct {
	opts     Options
	log      *slog.Logger
	cluster  *kube.Cluster
	engine   *failover.Engine
	router   router
	rules    *datapath.Reconciler // nil without NET_ADMIN
	prefixes *dynamicpools.Prefixes
	leases   *dynamicpools.Leases
	metrics  *telemetry.Metrics
	wake     signals

	planned atomic.Pointer[planned]
	looked  bool                  // the plan loop has looked for a saved plan
	saved   weak.Pointer[planned] // what the save loop has written last
}

// planned is the last plan of the plan loop.
type planned struct {
	at       time.Time
	reading  reading
	problems []snapshot.Problem
	plan     announce.Result
	// ends is when the next lease ends; zero: never.
	ends time.Time
}

// sync is one round of the plan loop: read, snapshot, plan, hand over.
func (s *planner) sync(ctx context.Context) (time.Duration, error) {
	start := time.Now()
	objs, err := s.cluster.Read(ctx)
	if err == nil {
		s.decide(objs)
		s.wake.report.Notify()
		s.wake.save.Notify()
	} else {
		s.useSaved()
	}
	s.metrics.Client.ObserveReconcile(time.Since(start), err)
	p := s.planned.Load()
	if p == nil || p.ends.IsZero() {
		return 0, err
	}
	if !time.Now().Before(p.ends) { // also without a reading
		s.follow(p.reading, p.problems)
	}
	return max(p.ends.Sub(start), time.Nanosecond), err
}

// decide follows a new reading of the cluster.
func (s *planner) decide(objs snapshot.Objects) {
	self := model.NodeName(s.opts.NodeName)
	snap, problems := snapshot.Build(objs, s.opts.Options)
	s.prefixes.Set(&snap)
	s.leases.Set(&snap)
	s.follow(reading{Node: self, Peers: findPeers(objs.SpeakerPods, self, s.opts.GossipBindPort), Going: going(objs, self), Snapshot: &snap},
		snapshot.Concerning(self, problems, objs))
}

// follow makes a plan and hands it over.
func (s *planner) follow(r reading, problems []snapshot.Problem) {
	p := &planned{at: time.Now(), problems: problems}
	r.Snapshot, p.ends = dynamic.WithoutExpiredLeases(r.Snapshot, p.at)
	p.reading, p.plan = r, announce.Plan(r.Snapshot, r.Node)
	nodes := make([]model.NodeName, len(r.Snapshot.Nodes))
	for i := range nodes {
		nodes[i] = r.Snapshot.Nodes[i].Name
	}
	if s.rules != nil {
		s.rules.SetInputs(corerules.NewInputs(r.Snapshot, &p.plan, s.opts.ClusterNetworks))
	}
	s.engine.SetPlan(failover.Plan{Plan: election.Plan{Groups: p.plan.Groups, Nodes: nodes, Speakers: r.Peers}, Leaving: r.Going})
	s.planned.Store(p)
	s.router.Set(r.Snapshot, p.plan.BGP)
}

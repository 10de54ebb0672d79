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
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/telemetry"
	"github.com/heraldlb/herald/speaker/datapath"
	"github.com/heraldlb/herald/speaker/dynamicpools"
	"github.com/heraldlb/herald/speaker/failover"
)

// planner implements the plan loop and the save loop.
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
	notify   signals

	// planned is the newest plan, for the other loops to read. It holds nil until the first plan.
	planned atomic.Pointer[planned]
	// triedSaved is set once the plan loop has tried to load the saved plan.
	triedSaved bool
	// saved is the plan that the save loop wrote last. It is weak, so that an outdated plan can be collected.
	saved weak.Pointer[planned]
}

// planned is a plan together with its input. It does not change once it is published.
type planned struct {
	at       time.Time
	input    planInput
	problems []snapshot.Problem
	plan     announce.Result
	// nextExpiry is when the next DHCP lease expires; zero if there is none.
	nextExpiry time.Time
}

// reconcile is one iteration of the plan loop: it reads the caches, plans, and passes the plan on. It returns the time
// until the next DHCP lease expires, or 0.
func (s *planner) reconcile(ctx context.Context) (time.Duration, error) {
	start := time.Now()
	objs, err := s.cluster.Read(ctx)
	if err == nil {
		s.planFromCluster(objs)
		s.notify.report.Notify()
		s.notify.save.Notify()
	} else {
		s.useSaved()
	}
	s.metrics.Client.ObserveReconcile(time.Since(start), err)
	p := s.planned.Load()
	if p == nil || p.nextExpiry.IsZero() {
		return 0, err
	}
	if !time.Now().Before(p.nextExpiry) { // leases also expire while the API server is unreachable
		s.planAndApply(p.input, p.problems)
	}
	return max(p.nextExpiry.Sub(start), time.Nanosecond), err
}

// planFromCluster builds a snapshot from the cached objects, and applies the plan for it.
func (s *planner) planFromCluster(objs snapshot.Objects) {
	self := model.NodeName(s.opts.NodeName)
	snap, problems := snapshot.Build(objs, s.opts.Options)
	s.prefixes.Set(&snap)
	s.leases.Set(&snap)
	input := planInput{
		Node:     self,
		Peers:    findPeers(objs.SpeakerPods, self, s.opts.GossipBindPort),
		Leaving:  isLeaving(objs, self),
		Snapshot: &snap,
	}
	s.planAndApply(input, snapshot.Concerning(self, problems, objs))
}

// planAndApply computes a plan, publishes it, and passes it to the datapath, the failover engine and BGP.
func (s *planner) planAndApply(input planInput, problems []snapshot.Problem) {
	p := &planned{at: time.Now(), problems: problems}
	input.Snapshot, p.nextExpiry = dynamic.WithoutExpiredLeases(input.Snapshot, p.at)
	p.input = input
	p.plan = announce.Plan(input.Snapshot, input.Node)
	nodes := make([]model.NodeName, len(input.Snapshot.Nodes))
	for i := range nodes {
		nodes[i] = input.Snapshot.Nodes[i].Name
	}
	if s.rules != nil {
		s.rules.SetInputs(ruleset.NewInputs(input.Snapshot, &p.plan, s.opts.ClusterNetworks))
	}
	s.engine.SetPlan(failover.Plan{
		Plan:    election.Plan{Groups: p.plan.Groups, Nodes: nodes, Speakers: input.Peers},
		Leaving: input.Leaving,
	})
	s.planned.Store(p)
	s.router.Set(input.Snapshot, p.plan.BGP)
}

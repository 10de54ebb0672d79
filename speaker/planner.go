// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"context"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"time"
	"weak"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/arpndp"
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
	ping     *arpndp.Ping // may be nil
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
	at    time.Time
	input planInput
	// snapshot is that of input, without the IPs whose DHCP leases have expired.
	snapshot *model.Snapshot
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
		s.followLeases()
	}
	s.metrics.Client.ObserveReconcile(time.Since(start), err)
	p := s.planned.Load()
	if p == nil || p.nextExpiry.IsZero() {
		return 0, err
	}
	return max(p.nextExpiry.Sub(start), time.Nanosecond), err
}

// followLeases plans again from the last input. DHCP leases also expire and are renewed while the API server is
// unreachable.
func (s *planner) followLeases() {
	if p := s.planned.Load(); p != nil && len(dynamic.LeasedIPs(p.input.Snapshot)) > 0 {
		s.planAndApply(p.input, p.problems)
	}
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
	p := &planned{at: time.Now(), input: input, problems: problems}
	p.snapshot, p.nextExpiry = dynamic.WithoutExpiredLeases(input.Snapshot, s.leases.Requested(), p.at)
	p.plan = announce.Plan(p.snapshot, input.Node)
	nodes := make([]model.NodeName, len(p.snapshot.Nodes))
	for i := range nodes {
		nodes[i] = p.snapshot.Nodes[i].Name
	}
	if s.rules != nil {
		s.rules.SetInputs(ruleset.NewInputs(p.snapshot, &p.plan, s.opts.ClusterNetworks))
	}
	if s.ping != nil {
		s.ping.Set(s.pingIPs(p))
	}
	s.engine.SetPlan(failover.Plan{
		Plan:    election.Plan{Groups: p.plan.Groups, Nodes: nodes, Speakers: input.Peers},
		Leaving: input.Leaving,
	})
	s.planned.Store(p)
	s.router.Set(p.snapshot, p.plan.BGP)
}

// pingIPs returns the VIPs that answer ping. Leased IPs always do, because a DHCP server pings an IP before it offers
// it to another host (RFC 2131 section 2.2).
func (s *planner) pingIPs(p *planned) []netip.Addr {
	if !s.opts.L2AnswerPing {
		return dynamic.LeasedIPs(p.snapshot)
	}
	var ips []netip.Addr
	for i := range p.plan.Groups {
		ips = append(ips, p.plan.Groups[i].Addresses...)
	}
	return ips
}

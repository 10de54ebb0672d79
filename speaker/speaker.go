// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package speaker is the program of each node: it makes the network send the
// traffic of external addresses to the right nodes.
//
//	           caches                        gossip     links
//	             |                              \       /
//	plan loop: read -> snapshot -> announce.Plan -> engine -> ARP, NDP
//	                      |                           |
//	save loop: file  <----+                           |
//	report loop: ServiceL2Status, BGPSession, ...  <--+
//	alarm loop: the same, sooner: a node is dead   <--+
//
// These loops talk to the API server. The engine does not: when a node dies,
// gossip, ownership and the answering socket are all it takes to move an
// address, in memory.
package speaker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/claims"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/members"
	"github.com/heraldlb/herald/internal/core/ownership"
	"github.com/heraldlb/herald/internal/driver/gossip"
	"github.com/heraldlb/herald/internal/driver/links"
	"github.com/heraldlb/herald/internal/driver/rawl2"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
	"github.com/heraldlb/herald/speaker/failover"
	"github.com/heraldlb/herald/speaker/report"
	"github.com/heraldlb/herald/speaker/routes"
)

// reportInterval is the shortest time between two reports. A burst of a
// thousand Services becomes a few reports, and leaves the API server free for
// address assignment.
const reportInterval = 500 * time.Millisecond

// reportSettle is how long a report waits after the first change it tells of:
// so long that a fail-over is over when the API server is told, and what a burst
// of Services changes twice is written once.
const reportSettle = time.Second

// alarmSettle is the same after a node has died: the controller takes its Pods out of service. The fail-over is over by then.
const alarmSettle = 250 * time.Millisecond

// planRest: plans take a quarter of a core at most. With 1,000 Services the
// interval between them is longer than this rest, so it is for thousands.
const planRest = 3

// task works until its context ends. When it returns an error, the program ends.
type task func(context.Context) error

// router announces Services to routers (speaker/routes).
type router interface {
	// Run works until ctx ends, then takes leave of the routers.
	Run(ctx context.Context) error
	// Set gives the newest plan; it returns at once.
	Set(*lb.Snapshot, []announce.Announcement)
	// State returns what is wanted now, and what became of it.
	State() routes.State
}

// speaker ties the parts together.
type speaker struct {
	opts    Options
	self    lb.NodeName
	log     *slog.Logger
	cluster *kube.Cluster
	engine  *failover.Engine
	gossip  *gossip.Driver // is asked for its state
	router  router
	drivers []task
	tasks   []task // what talks to the API server; its requests end soon after their context
	metrics *telemetry.Metrics
	page    telemetry.PlanPage

	planLoop, reportLoop, alarmLoop, saveLoop *kube.Loop

	answers   failover.Responder
	links     failover.Links
	reporting sync.Mutex   // guards writer
	writer    *kube.Writer // of the report and the alarm loop
	planned   atomic.Pointer[planned]

	looked bool // the plan loop has looked for a saved plan
}

// planned is the last plan of the plan loop.
type planned struct {
	at       time.Time
	reading  reading
	problems []snapshot.Problem
	plan     announce.Result
}

// Run works until ctx ends, then hands everything over to the other speakers
// and returns.
func Run(ctx context.Context, cfg *rest.Config, o Options, log *slog.Logger) error {
	if err := o.Validate(); err != nil {
		return err
	}
	s, err := newSpeaker(cfg, o, log)
	if err != nil {
		return err
	}
	return s.run(ctx)
}

func newSpeaker(cfg *rest.Config, o Options, log *slog.Logger) (*speaker, error) {
	s := &speaker{opts: o, self: lb.NodeName(o.NodeName), log: log}
	if err := s.watch(cfg); err != nil {
		return nil, err
	}
	return s, s.connect()
}

// watch makes the two loops, and what they read and write.
func (s *speaker) watch(cfg *rest.Config) error {
	s.planLoop = kube.NewLoop(kube.LoopOptions{Sync: s.plan, Rest: planRest, Logger: s.log.With(telemetry.KeyComponent, "plan")})
	s.reportLoop = kube.NewLoop(kube.LoopOptions{
		Sync: s.report, Interval: reportInterval, Settle: reportSettle, Logger: s.log.With(telemetry.KeyComponent, "report"),
	})
	s.alarmLoop = kube.NewLoop(kube.LoopOptions{Sync: s.report, Settle: alarmSettle, Logger: s.log.With(telemetry.KeyComponent, "alarm")})
	s.saveLoop = kube.NewLoop(kube.LoopOptions{Sync: s.save, Interval: saveInterval, Rest: planRest, Logger: s.log.With(telemetry.KeyComponent, "save")})

	speakers, err := labels.Parse(s.opts.GossipLabels)
	if err != nil {
		return fmt.Errorf("--ml-labels: %w", err)
	}
	if s.opts.GossipLabels == "" {
		speakers = labels.Nothing()
	}
	s.cluster, err = kube.New(kube.Options{
		Config:    cfg,
		Namespace: s.opts.Namespace,
		Kinds:     kube.SpeakerKinds(s.opts.NodeName, speakers),
		UserAgent: "herald-speaker",
		Changed: func(k kube.Kind) {
			// A speaker reports on thousands of Services when it starts, and what it
			// has written leads to no other plan.
			if k.Report {
				s.reportLoop.Poke()
			} else {
				s.planLoop.Poke()
			}
		},
		Logger: s.log,
	})
	return err
}

// connect makes the drivers, then what stands on them.
func (s *speaker) connect() error {
	key, err := s.opts.gossipKey()
	if err != nil {
		return err
	}
	excluded, err := failover.LoadExclusions(s.opts.ExclusionsFile)
	if err != nil {
		return err
	}
	bind, err := netip.ParseAddr(s.opts.GossipBindAddr)
	if err != nil {
		return fmt.Errorf("--ml-bindaddr: %w", err)
	}
	s.gossip, err = gossip.New(gossip.Config{
		NodeName: s.self, BindAddr: bind, BindPort: uint16(s.opts.GossipBindPort),
		Secret: key, Table: func() []byte { return s.engine.Table() }, Patience: s.opts.patience(),
		Logger: s.log.With(telemetry.KeyComponent, "gossip"),
	})
	if err != nil {
		return err
	}
	network := links.New(s.log.With(telemetry.KeyComponent, "links"))
	answers := rawl2.New(s.opts.L2, s.log.With(telemetry.KeyComponent, "l2"))
	routers := routes.New(routes.Config{
		Node: s.self, AnnounceDelay: s.opts.BGPAnnounceDelay, DrainWait: s.opts.BGPDrainWait, NoBFD: s.opts.NoBFD,
		ReadSecret: s.readSecret, Links: network.Snapshot, Changed: s.reportLoop.Poke, Logger: s.log,
	})
	s.drivers = []task{s.gossip.Run, network.Run, answers.Run}
	s.assemble(
		failover.Config{Gossip: s.gossip, Links: network, Responder: answers, Excluded: excluded}, routers,
		telemetry.Sources{
			L2: func() []l2.AddressState { return answers.State().Addresses }, BGP: routers.Sessions, BFD: routers.BFDSessions,
			Speakers: func() []members.State { return []members.State{s.gossip.State()} },
		},
	)
	return nil
}

// assemble makes what stands on the drivers. The configuration has these.
func (s *speaker) assemble(f failover.Config, r router, sources telemetry.Sources) {
	s.metrics = telemetry.NewSpeakerMetrics(sources)
	f.Ownership = ownership.Config{
		Self: s.self, Patience: s.opts.patience(), SpreadDelay: s.opts.L2SpreadAfter, BalanceInterval: s.opts.L2BalanceInterval,
	}
	f.Changed, f.TookOver, f.Members = s.reportLoop.Poke, s.metrics.Takeovers.Inc, s.alarmLoop.Poke
	f.Logger = s.log.With(telemetry.KeyComponent, "failover")
	s.engine, s.router, s.answers, s.links = failover.New(f), r, f.Responder, f.Links
	s.writer = s.cluster.NewWriter(nil, s.metrics.Client, s.log.With(telemetry.KeyComponent, "report"), nil)
	s.page.Set(s.view)

	s.tasks = []task{
		s.cluster.RunCaches,
		s.planLoop.Run,
		s.reportLoop.Run,
		s.alarmLoop.Run,
	}
	if s.opts.SavedPlan != "" {
		s.tasks = append(s.tasks, s.saveLoop.Run)
	}
}

// run starts everything. The drivers and the ports outlive the rest by the moment that
// the engine needs to hand over.
func (s *speaker) run(ctx context.Context) error {
	driverCtx, stopDrivers := context.WithCancel(context.WithoutCancel(ctx))
	defer stopDrivers()
	g, ctx := errgroup.WithContext(ctx)
	for _, d := range s.drivers {
		g.Go(func() error { return d(driverCtx) })
	}
	g.Go(func() error {
		defer stopDrivers()
		return s.engine.Run(ctx)
	})
	g.Go(func() error { return s.router.Run(ctx) })
	for _, t := range s.tasks {
		g.Go(func() error { return t(ctx) })
	}
	g.Go(func() error {
		return s.cluster.Serve(driverCtx, s.opts.Ports, s.ready, telemetry.Pages(s.metrics.Registry, &s.page))
	})
	return g.Wait()
}

// plan is one round of the plan loop: read, snapshot, plan, hand over.
func (s *speaker) plan(ctx context.Context) (time.Duration, error) {
	start := time.Now()
	err := s.planOnce(ctx)
	s.metrics.Client.Round(time.Since(start), err)
	return 0, err
}

func (s *speaker) planOnce(ctx context.Context) error {
	objs, err := s.cluster.Read(ctx)
	if err != nil {
		s.useSaved()
		return err
	}
	s.decide(objs)
	s.reportLoop.Poke()
	s.saveLoop.Poke()
	return nil
}

// decide follows a new reading of the cluster.
func (s *speaker) decide(objs snapshot.Objects) {
	snap, problems := snapshot.Build(objs, s.opts.Options)
	nodes, speakers := findPeers(objs.SpeakerPods, s.self, s.opts.GossipBindPort)
	s.follow(reading{Node: s.self, Nodes: nodes, Speakers: speakers, Snapshot: &snap}, problems)
}

// follow makes a plan and hands it over.
func (s *speaker) follow(r reading, problems []snapshot.Problem) {
	p := &planned{at: time.Now(), reading: r, problems: problems, plan: announce.Plan(r.Snapshot, s.self)}
	s.engine.SetPlan(failover.Plan{Groups: p.plan.Groups, Nodes: r.Nodes, Speakers: r.Speakers, Checked: r.Checked})
	s.planned.Store(p)
	s.router.Set(r.Snapshot, p.plan.BGP)
}

// readSecret reads a Secret of Herald's own namespace.
func (s *speaker) readSecret(ctx context.Context, name string) (*corev1.Secret, error) {
	var obj corev1.Secret
	err := s.cluster.Client().Get(ctx, types.NamespacedName{Namespace: s.opts.Namespace, Name: name}, &obj)
	return &obj, err
}

func (s *speaker) ready() error {
	if s.planned.Load() == nil {
		return errors.New("there is no plan yet")
	}
	settled := false
	s.engine.Query(func(m *ownership.Machine) { settled = m.Settled() })
	if !settled {
		return errors.New("the other speakers have not been heard yet")
	}
	return nil
}

// who returns the identity that this speaker puts on its reports.
func (s *speaker) who(objs snapshot.Objects) status.Speaker {
	return status.Speaker{Node: s.self, Namespace: s.opts.Namespace, Owners: ownPod(objs.SpeakerPods, s.opts.PodName)}
}

// report is one round of the report loop or the alarm loop.
func (s *speaker) report(ctx context.Context) (time.Duration, error) {
	s.reporting.Lock()
	defer s.reporting.Unlock()
	p := s.planned.Load()
	if p == nil {
		return 0, nil // the plan loop pokes once there is something to say
	}
	objs, err := s.cluster.ReadAll(ctx)
	if err != nil {
		return 0, err
	}
	node, ok := s.look()
	if !ok {
		return 0, ctx.Err()
	}
	writes, announced := report.Writes(s.who(objs), objs, report.Plan{Snapshot: p.reading.Snapshot, Problems: p.problems, Plan: &p.plan}, &node, time.Now())
	s.metrics.Announced.Set(announced)
	outcome := s.writer.Apply(ctx, writes) // what failed is logged, and comes up again
	return outcome.Again, nil
}

// view is what /debug/plan shows.
func (s *speaker) view() telemetry.PlanView {
	p := s.planned.Load()
	if p == nil {
		return telemetry.PlanView{}
	}
	var table []claims.Claim
	s.engine.Query(func(m *ownership.Machine) { table = m.Claims() })
	return telemetry.PlanView{
		At: p.at, Snapshot: p.reading.Snapshot, Plan: p.plan, Problems: p.problems,
		State: map[string]any{"claims": table, "l2": s.answers.State(), "speakers": s.gossip.State(), "bgp": s.router.State()},
	}
}

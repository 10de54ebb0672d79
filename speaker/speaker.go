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
	"math/rand/v2"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	corevip "github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/driver/arpndp"
	"github.com/heraldlb/herald/internal/driver/dhcp"
	"github.com/heraldlb/herald/internal/driver/gossip"
	"github.com/heraldlb/herald/internal/driver/healthcheck"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
	"github.com/heraldlb/herald/speaker/datapath"
	"github.com/heraldlb/herald/speaker/dynamicpools"
	"github.com/heraldlb/herald/speaker/failover"
	"github.com/heraldlb/herald/speaker/routes"
	vipnode "github.com/heraldlb/herald/speaker/vip"
)

const (
	// reportInterval is the shortest time between two reports. A burst of a thousand Services becomes a few reports, and leaves
	// the API server free for address assignment.
	reportInterval = 500 * time.Millisecond
	// reportSettle is how long a report waits after the first change that it tells of. By then a fail-over is over, and what a
	// burst of Services changes twice is written once.
	reportSettle = time.Second
	// alarmSettle is how long a report waits after a node has died. The controller takes the Pods of that node out of service.
	alarmSettle = 250 * time.Millisecond
	// planRest lets plans take a quarter of a core, as long as one takes less than 170 ms. It matters with thousands of Services.
	planRest = 3
)

// task works until its context ends. When it returns an error, the program ends.
type task func(context.Context) error

// router announces Services to routers (speaker/routes).
type router interface {
	// Run works until ctx ends, then takes leave of the routers.
	Run(ctx context.Context) error
	// Set gives the newest plan; it returns at once.
	Set(*model.Snapshot, []announce.Announcement)
	// SetControlPlane gives the routes to the API server of this node; it returns at once.
	SetControlPlane(bgp.ControlPlane)
	// State returns what is wanted now, and what became of it.
	State() routes.State
}

// signals start the rounds of the loops. They exist before all parts, so each part is whole when it is made.
type signals struct{ plan, report, alarm, save latest.Signal }

func newSignals() signals {
	return signals{latest.NewSignal(), latest.NewSignal(), latest.NewSignal(), latest.NewSignal()}
}

// drivers are the parts that touch the network.
type drivers struct {
	failover.Drivers
	router router
	// rules is nil without NET_ADMIN.
	rules *datapath.Reconciler
	// prefixes and leases ask the network for the pools whose addresses it decides.
	prefixes *dynamicpools.Prefixes
	leases   *dynamicpools.Leases
	// controlPlane is what "speaker vip" on this node says; it holds nil on other nodes.
	controlPlane *atomic.Pointer[corevip.Status]
	// tasks must run until the engine has ended.
	tasks []task
	// sources has the states of BGP and BFD, for the metrics.
	sources telemetry.Sources
}

// speaker is all parts.
type speaker struct {
	opts     Options
	cluster  *kube.Cluster
	drivers  drivers
	engine   *failover.Engine
	planner  *planner
	reporter *reporter
	loops    []*kube.Loop
}

// Run works until ctx ends. If the node is going, it then hands its addresses over to the other speakers.
func Run(ctx context.Context, cfg *rest.Config, o Options, log *slog.Logger) error {
	if err := o.Validate(); err != nil {
		return err
	}
	wake := newSignals()
	cluster, err := watch(cfg, o, wake, log)
	if err != nil {
		return err
	}
	d, err := newDrivers(o, cluster.Client(), wake, log)
	if err != nil {
		return err
	}
	s, err := newSpeaker(o, cluster, d, wake, log)
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.followControlPlane(ctx) })
	g.Go(func() error { return s.run(ctx) })
	return g.Wait()
}

// watch makes the caches.
func watch(cfg *rest.Config, o Options, wake signals, log *slog.Logger) (*kube.Cluster, error) {
	speakers, err := labels.Parse(o.GossipLabels)
	if err != nil {
		return nil, fmt.Errorf("--ml-labels: %w", err)
	}
	if o.GossipLabels == "" {
		speakers = labels.Nothing()
	}
	kinds := kube.SpeakerKinds(o.NodeName, speakers)
	if o.NetAdmin {
		kinds = append(kinds, kube.NodePods(o.NodeName))
	}
	return kube.New(kube.Options{
		Config: cfg, Namespace: o.Namespace, Kinds: kinds, UserAgent: "herald-speaker", Logger: log,
		Changed: func(k kube.Kind) {
			// A speaker reports on thousands of Services when it starts, and what it has written leads to no other plan.
			if k.Report {
				wake.report.Notify()
			} else {
				wake.plan.Notify()
			}
		},
	})
}

func newDrivers(o Options, client *kube.Client, wake signals, log *slog.Logger) (drivers, error) {
	key, err := o.gossipKey()
	if err != nil {
		return drivers{}, err
	}
	others, err := gossip.New(gossip.Config{
		NodeName: model.NodeName(o.NodeName), Bind: o.bind(), Secret: key, GracePeriod: o.FailoverAfter - liveness.DefaultDeadInterval,
		Logger: log.With(telemetry.KeyComponent, "gossip"),
	})
	if err != nil {
		return drivers{}, err
	}
	relinked, reruled, renumbered := latest.NewSignal(), latest.NewSignal(), latest.NewSignal()
	network := netlink.NewWatcher(log.With(telemetry.KeyComponent, "links"), relinked, reruled, renumbered)
	answers := arpndp.New(o.L2, log.With(telemetry.KeyComponent, "l2"))
	proxy := healthcheck.NewKubeProxy(healthcheck.KubeProxyURL)
	var gatewaysFile string
	if o.SavedPlan != "" {
		gatewaysFile = o.SavedPlan + ".gateways"
	}
	routers := routes.New(routes.Config{
		Node: model.NodeName(o.NodeName), AnnounceDelay: o.BGPAnnounceDelay, DrainWait: o.BGPDrainWait, NoBFD: o.NoBFD,
		Links: network.Snapshot, LinksChanged: relinked, Changed: wake.report.Notify, Logger: log,
		Gateways: netlink.DefaultGateways, GatewaysFile: gatewaysFile,
		ReadSecret: func(ctx context.Context, name string) (*corev1.Secret, error) {
			var obj corev1.Secret
			return &obj, client.Get(ctx, types.NamespacedName{Namespace: o.Namespace, Name: name}, &obj)
		},
	})
	d := drivers{
		Drivers: failover.Drivers{Responder: answers, Gossip: others, Links: network, Proxy: proxy},
		router:  routers, controlPlane: &atomic.Pointer[corevip.Status]{},
	}
	d.prefixes = &dynamicpools.Prefixes{Interfaces: network.Snapshot, Trigger: renumbered, Solicit: arpndp.SolicitRouters, Changed: wake.report.Notify, Logger: log}
	d.leases = &dynamicpools.Leases{
		Node: model.NodeName(o.NodeName), Interfaces: network.Snapshot, Trigger: latest.NewSignal(), Obtain: dhcp.Obtain, Release: dhcp.Release,
		Changed: wake.report.Notify, Logger: log,
	}
	leasing := kube.NewLoop(kube.LoopOptions{Signal: d.leases.Trigger, Sync: d.leases.Sync})
	d.tasks = []task{others.Run, network.Run, answers.Run, proxy.Run, d.prefixes.Run, leasing.Run, forward(answers.Changed(), wake.report)}
	if o.NetAdmin {
		d.rules = datapath.New(datapath.Config{
			Node: model.NodeName(o.NodeName), Links: network.Snapshot, LinksChanged: reruled, Send: others.Send, Changed: wake.report.Notify,
			Logger: log.With(telemetry.KeyComponent, "rules"),
		})
		d.Rules, d.tasks = d.rules, append(d.tasks, d.rules.Run)
	}
	d.sources = telemetry.Sources{BGP: routers.Sessions, BFD: routers.BFDSessions, ControlPlane: d.controlPlane.Load}
	return d, nil
}

// forward returns a task that passes a signal on.
func forward(from <-chan struct{}, to latest.Signal) task {
	return func(ctx context.Context) error {
		for {
			select {
			case <-ctx.Done():
				return nil
			case <-from:
				to.Notify()
			}
		}
	}
}

// newSpeaker creates the engine, the metrics and the loops.
func newSpeaker(o Options, cluster *kube.Cluster, d drivers, wake signals, log *slog.Logger) (*speaker, error) {
	excluded, err := failover.LoadExclusions(o.ExclusionsFile)
	if err != nil {
		return nil, err
	}
	of := func(component string) *slog.Logger { return log.With(telemetry.KeyComponent, component) }
	if !o.NetAdmin {
		o.ConnectionDrainTimeout = 0
	}
	engine := failover.New(failover.Config{
		Drivers: d.Drivers, Drain: o.L2DrainLimit, Excluded: excluded, Changed: wake.report.Notify, Alarm: wake.alarm.Notify, Logger: of("failover"),
		Ownership: election.Config{
			Self: model.NodeName(o.NodeName), Addr: o.bind().Addr(), ProxyTimeout: o.L2ProxyTimeout, SpreadDelay: o.L2SpreadAfter,
			Rules: o.NetAdmin, DrainTimeout: o.ConnectionDrainTimeout,
			Liveness: liveness.Config{DeadInterval: o.FailoverAfter, Clock: 1 + rand.Uint64()>>2},
		},
	})
	d.sources.L2 = func() []l2.VIPState { return d.Responder.State().Addresses }
	d.sources.Takeovers = func() []uint64 { return []uint64{engine.Takeovers()} }
	d.sources.LongestStep = func() []time.Duration { return []time.Duration{engine.LongestStep()} }
	d.sources.Speakers = func() (one []liveness.View) {
		engine.Query(func(m *election.Machine) { one = append(one, m.Liveness()) })
		return one
	}
	d.sources.Stale = cluster.Behind
	metrics := telemetry.NewSpeakerMetrics(d.sources)
	p := &planner{opts: o, log: log, cluster: cluster, engine: engine, router: d.router, rules: d.rules, prefixes: d.prefixes, leases: d.leases, metrics: metrics, wake: wake}
	r := &reporter{
		opts: o, cluster: cluster, writer: cluster.NewWriter(nil, metrics.Client, of("report"), nil),
		planned: &p.planned, engine: engine, drivers: d, metrics: metrics, budget: pace.TokenBucket{Rate: 1, Size: stateBurst * stateCost},
	}
	loops := []*kube.Loop{
		kube.NewLoop(kube.LoopOptions{Signal: wake.plan, Sync: p.sync, Rest: planRest, Logger: of("plan")}),
		kube.NewLoop(kube.LoopOptions{Signal: wake.report, Sync: r.sync, Interval: reportInterval, Debounce: reportSettle, Logger: of("report")}),
		kube.NewLoop(kube.LoopOptions{Signal: wake.alarm, Sync: r.sync, Debounce: alarmSettle, Logger: of("alarm")}),
	}
	if o.SavedPlan != "" {
		loops = append(loops, kube.NewLoop(kube.LoopOptions{Signal: wake.save, Sync: p.save, Interval: saveInterval, Rest: planRest, Logger: of("save")}))
	}
	return &speaker{o, cluster, d, engine, p, r, loops}, nil
}

// followControlPlane shares the BGP sessions with "speaker vip" on this node, and notes what that says.
func (s *speaker) followControlPlane(ctx context.Context) error {
	held := func() []corevip.SpeakerSession {
		state := s.drivers.router.State()
		if s.planner.planned.Load() == nil || ctx.Err() != nil { // sessions that are down for a restart are still wanted
			return nil
		}
		return corevip.SpeakerSessions(state.Desired, state.Sessions)
	}
	return vipnode.Follow(ctx, held, func(status *corevip.Status) {
		s.drivers.controlPlane.Store(status)
		s.drivers.router.SetControlPlane(status.Routes())
		s.planner.wake.report.Notify()
	})
}

// run starts everything. The drivers and the ports outlive the rest by the moment that the engine needs to hand over.
func (s *speaker) run(ctx context.Context) error {
	driverCtx, stopDrivers := context.WithCancel(context.WithoutCancel(ctx))
	defer stopDrivers()
	g, ctx := errgroup.WithContext(ctx)
	for _, d := range s.drivers.tasks {
		g.Go(func() error { return d(driverCtx) })
	}
	g.Go(func() error {
		defer stopDrivers()
		return s.engine.Run(ctx)
	})
	g.Go(func() error { return s.drivers.router.Run(ctx) })
	g.Go(func() error { return s.cluster.RunCaches(ctx) })
	for _, l := range s.loops {
		g.Go(func() error { return l.Run(ctx) })
	}
	var page telemetry.PlanPage
	page.Set(s.view)
	g.Go(func() error {
		return s.cluster.Serve(driverCtx, s.opts.Ports, s.ready, telemetry.Pages(s.reporter.metrics.Registry, &page))
	})
	return g.Wait()
}

func (s *speaker) ready() error {
	if s.planner.planned.Load() == nil {
		return errors.New("there is no plan yet")
	}
	settled := false
	s.engine.Query(func(m *election.Machine) { settled = m.Status().Synced })
	if !settled {
		return errors.New("the other speakers have not been heard yet")
	}
	return nil
}

// view is what /debug/plan shows.
func (s *speaker) view() telemetry.PlanView {
	p := s.planner.planned.Load()
	if p == nil {
		return telemetry.PlanView{}
	}
	state := map[string]any{"l2": s.drivers.Responder.State(), "bgp": s.drivers.router.State()}
	if s.drivers.rules != nil {
		state["rules"] = s.drivers.rules.View()
	}
	s.engine.Query(func(m *election.Machine) { state["claims"], state["speakers"] = m.Claims(), m.Liveness() })
	return telemetry.PlanView{At: p.at, Snapshot: p.reading.Snapshot, Plan: p.plan, Problems: p.problems, State: state}
}

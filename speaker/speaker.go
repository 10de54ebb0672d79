// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package speaker is the per-node component of Herald. It announces LoadBalancer IPs with ARP, NDP and BGP. This
// package wires the parts together; its subpackages do the work.
//
//	           caches                        gossip     netlink
//	             |                              \       /
//	plan loop: read -> snapshot -> announce.Plan -> engine -> ARP, NDP
//	                      |                           |
//	save loop: file  <----+                           |
//	report loop: ServiceL2Status, BGPSession, ...  <--+
//	alarm loop: the same, sooner: a node is dead   <--+
//
// These loops depend on the API server. The failover engine does not: when a node dies, gossip, the election and the
// ARP/NDP responder move its VIPs from state in memory.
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
	"github.com/heraldlb/herald/internal/core/controlplane"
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
	// reportInterval is the minimum time between two status reports. A burst of a thousand Services becomes a few
	// reports, and leaves the API server free for IP allocation.
	reportInterval = 500 * time.Millisecond
	// reportDebounce is how long a report waits after the first change. By then a failover is complete, and an object
	// that a burst of Services changes twice is written once.
	reportDebounce = time.Second
	// alarmDebounce replaces reportDebounce after a node has died, because the controller waits for this report to
	// mark the Pods of that node not ready.
	alarmDebounce = 250 * time.Millisecond
	// planRest is the pause after a plan, as a multiple of its duration. It limits planning to a quarter of a core, as
	// long as one plan takes less than 170 ms. It matters with thousands of Services.
	planRest = 3
)

// task runs until its context ends. If it returns an error, the speaker exits.
type task func(context.Context) error

// router advertises Services with BGP. speaker/routes implements it.
type router interface {
	// Run works until ctx ends, then drains and closes the sessions.
	Run(ctx context.Context) error
	// Set replaces the announcements of Services. It does not block.
	Set(*model.Snapshot, []announce.Announcement)
	// SetControlPlane replaces the routes for the control-plane VIP. It does not block.
	SetControlPlane(bgp.ControlPlane)
	// State returns the desired routes and the state of the sessions.
	State() routes.State
}

// signals trigger a reconcile of each loop. They are created first, so that every part can get them in its
// constructor.
type signals struct{ plan, report, alarm, save latest.Signal }

func newSignals() signals {
	return signals{
		plan:   latest.NewSignal(),
		report: latest.NewSignal(),
		alarm:  latest.NewSignal(),
		save:   latest.NewSignal(),
	}
}

// drivers are the parts that touch the network. Tests replace them with fakes.
type drivers struct {
	failover.Drivers
	router router
	// rules programs nftables and policy routing. It is nil without NET_ADMIN.
	rules *datapath.Reconciler
	// prefixes discovers IPv6 prefixes, and leases obtains DHCP leases, for dynamic pools.
	prefixes *dynamicpools.Prefixes
	leases   *dynamicpools.Leases
	// ping answers ICMP echo requests for VIPs. It may be nil.
	ping *arpndp.Ping
	// controlPlane is the last status of "speaker vip" on this node. It holds nil if that does not run here.
	controlPlane *atomic.Pointer[controlplane.Status]
	// readSysctls reads the settings of the kernel, and of the named interfaces.
	readSysctls func(interfaces []string) netlink.Sysctls
	// tasks are the goroutines of the drivers. They must run until the engine has stopped.
	tasks []task
	// sources has the states of BGP and BFD, for the metrics.
	sources telemetry.Sources
}

// speaker holds the parts of a running speaker.
type speaker struct {
	opts     Options
	cluster  *kube.Cluster
	drivers  drivers
	engine   *failover.Engine
	planner  *planner
	reporter *reporter
	loops    []*kube.Loop
}

// Run runs a speaker until ctx ends. If the node is leaving the cluster, it then hands its VIPs over to the other
// speakers. It returns an error if the options are invalid, or if a driver or a port fails.
func Run(ctx context.Context, cfg *rest.Config, o Options, log *slog.Logger) error {
	if err := o.Validate(); err != nil {
		return err
	}
	notify := newSignals()
	cluster, err := watch(cfg, o, notify, log)
	if err != nil {
		return err
	}
	d, err := newDrivers(o, cluster.Client(), notify, log)
	if err != nil {
		return err
	}
	s, err := newSpeaker(o, cluster, d, notify, log)
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.followControlPlane(ctx) })
	g.Go(func() error { return s.run(ctx) })
	return g.Wait()
}

// watch creates the caches of the Kubernetes objects. A change in them triggers the plan loop or the report loop.
func watch(cfg *rest.Config, o Options, notify signals, log *slog.Logger) (*kube.Cluster, error) {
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
			// A speaker writes thousands of status objects when it starts, and none of them changes the plan.
			if k.Report {
				notify.report.Notify()
			} else {
				notify.plan.Notify()
			}
		},
	})
}

// withComponent returns a logger whose lines name the subsystem.
func withComponent(log *slog.Logger, component string) *slog.Logger {
	return log.With(telemetry.KeyComponent, component)
}

// newDrivers creates the real drivers. It starts none of their tasks.
func newDrivers(o Options, client *kube.Client, notify signals, log *slog.Logger) (drivers, error) {
	key, err := o.gossipKey()
	if err != nil {
		return drivers{}, err
	}
	self := model.NodeName(o.NodeName)
	transport, err := gossip.New(gossip.Config{
		NodeName:    self,
		Bind:        o.bind(),
		Secret:      key,
		GracePeriod: o.FailoverAfter - liveness.DefaultDeadInterval,
		Logger:      withComponent(log, "gossip"),
	})
	if err != nil {
		return drivers{}, err
	}
	// A Signal has one receiver, so each subscriber to interface changes has its own.
	notifyRoutes := latest.NewSignal()
	notifyDatapath := latest.NewSignal()
	notifyPrefixes := latest.NewSignal()
	watcher := netlink.NewWatcher(withComponent(log, "netlink"), notifyRoutes, notifyDatapath, notifyPrefixes)
	responder := arpndp.New(o.L2, withComponent(log, "l2"))
	proxy := healthcheck.NewKubeProxy(healthcheck.KubeProxyURL)
	routers := routes.New(routes.Config{
		Node:              self,
		AnnounceDelay:     o.BGPAnnounceDelay,
		DrainWait:         o.BGPDrainWait,
		NoBFD:             o.NoBFD,
		Interfaces:        watcher.Snapshot,
		InterfacesChanged: notifyRoutes,
		Changed:           notify.report.Notify,
		Logger:            log,
		Gateways:          netlink.DefaultGateways,
		GatewaysFile:      o.stateFile("gateways"),
		ConflictHoldDown:  o.BGPConflictHoldDown,
		ConflictsFile:     o.stateFile("conflicts"),
		ReadSecret: func(ctx context.Context, name string) (*corev1.Secret, error) {
			var obj corev1.Secret
			return &obj, client.Get(ctx, types.NamespacedName{Namespace: o.Namespace, Name: name}, &obj)
		},
	})
	d := drivers{
		Drivers:      failover.Drivers{Responder: responder, Gossip: transport, Interfaces: watcher, Proxy: proxy},
		router:       routers,
		controlPlane: &atomic.Pointer[controlplane.Status]{},
		readSysctls:  netlink.ReadSysctls,
	}
	d.prefixes = &dynamicpools.Prefixes{
		Interfaces: watcher.Snapshot,
		Trigger:    notifyPrefixes,
		Solicit:    arpndp.SolicitRouters,
		Changed:    notify.report.Notify,
		Logger:     log,
	}
	d.leases = &dynamicpools.Leases{
		Node:       self,
		Interfaces: watcher.Snapshot,
		Conflicts:  func() []l2.Conflict { return responder.State().Conflicts },
		Trigger:    latest.NewSignal(),
		Obtain:     dhcp.Obtain,
		Release:    dhcp.Release,
		Changed:    notify.plan.Notify, // a report follows each plan
		Logger:     log,
	}
	d.ping = arpndp.NewPing(responder)
	d.tasks = []task{
		transport.Run, watcher.Run, responder.Run, proxy.Run, d.prefixes.Run, d.leases.Run, d.ping.Run,
		forward(responder.Changed(), notify.report, d.leases.Trigger),
	}
	if o.NetAdmin {
		rulesChanged := latest.NewSignal()
		d.rules = datapath.New(datapath.Config{
			Node:              self,
			Lease:             o.rulesLease(),
			Interfaces:        watcher.Snapshot,
			InterfacesChanged: notifyDatapath,
			RulesChanged:      rulesChanged,
			Send:              transport.SendReport,
			Changed:           notify.report.Notify,
			Logger:            withComponent(log, "rules"),
		})
		d.Rules = d.rules
		d.tasks = append(d.tasks, d.rules.Run, func(ctx context.Context) error {
			return netlink.WatchRules(ctx, rulesChanged, withComponent(log, "netlink"))
		})
	}
	if o.HealthChecks {
		userSpace := healthcheck.NewUserSpace(healthcheck.NodeDaemons())
		dataPath := healthcheck.NewDataPath(withComponent(log, "health"))
		d.UserSpace = userSpace
		d.DataPath = dataPath
		d.Routes = routers
		d.tasks = append(d.tasks, userSpace.Run, dataPath.Run)
	}
	d.sources = telemetry.Sources{BGP: routers.Sessions, BFD: routers.BFDSessions, ControlPlane: d.controlPlane.Load}
	return d, nil
}

// rulesLease returns the lease of the nftables rules. They must work for as long as the node keeps its VIPs without a
// speaker: until a backup has noticed that, has proxied for the whole timeout, and has probed the VIPs.
func (o *Options) rulesLease() time.Duration {
	return datapath.LeaseFor(o.FailoverAfter + o.L2ProxyTimeout + o.L2.Probe)
}

// forward returns a task that notifies all of to for each receive on from.
func forward(from <-chan struct{}, to ...latest.Signal) task {
	return func(ctx context.Context) error {
		for {
			select {
			case <-ctx.Done():
				return nil
			case <-from:
				for _, signal := range to {
					signal.Notify()
				}
			}
		}
	}
}

// newSpeaker creates the engine, the metrics and the loops on top of the drivers.
func newSpeaker(o Options, cluster *kube.Cluster, d drivers, notify signals, log *slog.Logger) (*speaker, error) {
	if !o.NetAdmin {
		o.ConnectionDrainTimeout = 0
	}
	engine, err := newEngine(o, d.Drivers, notify, log)
	if err != nil {
		return nil, err
	}
	metrics := newMetrics(cluster, d, engine)
	p := &planner{
		opts:     o,
		log:      log,
		cluster:  cluster,
		engine:   engine,
		router:   d.router,
		rules:    d.rules,
		prefixes: d.prefixes,
		leases:   d.leases,
		ping:     d.ping,
		metrics:  metrics,
		notify:   notify,
	}
	r := &reporter{
		opts:    o,
		cluster: cluster,
		writer:  cluster.NewWriter(nil, metrics.Client, withComponent(log, "report"), nil),
		planned: &p.planned,
		engine:  engine,
		drivers: d,
		metrics: metrics,
		budget:  pace.TokenBucket{Rate: 1, Size: stateBurst * stateCost},
	}
	return &speaker{
		opts:     o,
		cluster:  cluster,
		drivers:  d,
		engine:   engine,
		planner:  p,
		reporter: r,
		loops:    newLoops(p, r, notify, log),
	}, nil
}

// newEngine creates the failover engine. It fails if the file with excluded interfaces cannot be loaded.
func newEngine(o Options, d failover.Drivers, notify signals, log *slog.Logger) (*failover.Engine, error) {
	excluded, err := failover.LoadExclusions(o.ExclusionsFile)
	if err != nil {
		return nil, err
	}
	return failover.New(failover.Config{
		Drivers:  d,
		Drain:    o.L2DrainLimit,
		Excluded: excluded,
		Changed:  notify.report.Notify,
		Alarm:    notify.alarm.Notify,
		Logger:   withComponent(log, "failover"),
		Election: election.Config{
			Self:         model.NodeName(o.NodeName),
			Addr:         o.bind().Addr(),
			ProxyTimeout: o.L2ProxyTimeout,
			SpreadDelay:  o.L2SpreadAfter,
			Rules:        o.NetAdmin,
			DrainTimeout: o.ConnectionDrainTimeout,
			HealthChecks: o.HealthChecks,
			Liveness: liveness.Config{
				DeadInterval:   o.FailoverAfter,
				Clock:          1 + rand.Uint64()>>2,
				CheckUserSpace: o.HealthChecks,
			},
		},
	}), nil
}

// newMetrics creates the metrics, which read the state of the drivers and of the engine at each scrape.
func newMetrics(cluster *kube.Cluster, d drivers, engine *failover.Engine) *telemetry.Metrics {
	sources := d.sources
	sources.L2 = func() []l2.VIPState { return d.Responder.State().Addresses }
	sources.Takeovers = func() []uint64 { return []uint64{engine.Takeovers()} }
	sources.LongestStep = func() []time.Duration { return []time.Duration{engine.LongestStep()} }
	sources.Speakers = func() (views []liveness.View) {
		engine.Query(func(m *election.Machine) { views = append(views, m.Liveness()) })
		return views
	}
	sources.Stale = cluster.Behind
	return telemetry.NewSpeakerMetrics(sources)
}

// newLoops creates the reconcile loops that the package comment shows.
func newLoops(p *planner, r *reporter, notify signals, log *slog.Logger) []*kube.Loop {
	loops := []*kube.Loop{
		kube.NewLoop(kube.LoopOptions{
			Signal: notify.plan,
			Sync:   p.reconcile,
			Rest:   planRest,
			Logger: withComponent(log, "plan"),
		}),
		kube.NewLoop(kube.LoopOptions{
			Signal:   notify.report,
			Sync:     r.reconcile,
			Interval: reportInterval,
			Debounce: reportDebounce,
			Logger:   withComponent(log, "report"),
		}),
		kube.NewLoop(kube.LoopOptions{
			Signal:   notify.alarm,
			Sync:     r.reconcile,
			Debounce: alarmDebounce,
			Logger:   withComponent(log, "alarm"),
		}),
	}
	if p.opts.SavedPlan == "" {
		return loops
	}
	return append(loops, kube.NewLoop(kube.LoopOptions{
		Signal:   notify.save,
		Sync:     p.save,
		Interval: saveInterval,
		Rest:     planRest,
		Logger:   withComponent(log, "save"),
	}))
}

// followControlPlane shares the BGP sessions with "speaker vip" on this node, and records the status that it returns.
func (s *speaker) followControlPlane(ctx context.Context) error {
	sessions := func() []controlplane.SpeakerSession {
		state := s.drivers.router.State()
		if s.planner.planned.Load() == nil || ctx.Err() != nil {
			// While the speaker starts or stops, its sessions are down although they are still desired.
			return nil
		}
		return controlplane.SpeakerSessions(state.Desired, state.Sessions)
	}
	return vipnode.Follow(ctx, sessions, func(status *controlplane.Status) {
		s.drivers.controlPlane.Store(status)
		s.drivers.router.SetControlPlane(status.Routes())
		s.planner.notify.report.Notify()
	})
}

// run starts all parts and waits for them. The drivers and the ports stop last, because the engine needs them for the
// handover at shutdown.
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
	g.Go(func() error { return s.reporter.watchSysctls(ctx, s.planner.notify.report.Notify) })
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

// ready implements /readyz: the speaker has a plan, and has synced with the other speakers.
func (s *speaker) ready() error {
	if s.planner.planned.Load() == nil {
		return errors.New("there is no plan yet")
	}
	synced := false
	s.engine.Query(func(m *election.Machine) { synced = m.Status().Synced })
	if !synced {
		return errors.New("not synced with the other speakers yet")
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
	s.engine.Query(func(m *election.Machine) {
		state["claims"] = m.Claims()
		state["speakers"] = m.Liveness()
		state["dataPath"] = m.DataPath()
	})
	return telemetry.PlanView{At: p.at, Snapshot: p.snapshot, Plan: p.plan, Problems: p.problems, State: state}
}

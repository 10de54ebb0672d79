// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package routes advertises LoadBalancer IPs to routers with BGP.
//
//	readiness gate --Set----> +--------+
//	passwords --changed-----> | Routes | --Set--> driver/bgp: sessions with routers
//	datapath ---------------> |        | --Set--> driver/bfd: is each router alive?
//	                          +--------+
//	                              | changed
//	report loop <-----State-------+
//
// A new route passes two gates, each with a time limit. The readiness gate (package readiness) delays it until the node
// can forward the Service's traffic. With connection handoff, bgp.HandoffGate then delays it until package datapath
// calls SetAnnounceable: a new route makes routers rehash, so the node must be ready to forward the packets of
// established connections to the nodes that serve them.
//
// Routes has a goroutine of its own, so it never waits for ARP, NDP or the API server, and these never wait for it.
package routes

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/bgp/bfd"
	"github.com/heraldlb/herald/internal/core/model"
	bfddriver "github.com/heraldlb/herald/internal/driver/bfd"
	bgpdriver "github.com/heraldlb/herald/internal/driver/bgp"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

// bgpSessions runs BGP sessions (internal/driver/bgp).
type bgpSessions interface {
	// Run runs the sessions until ctx ends.
	Run(ctx context.Context) error
	// Set takes the whole desired state. It is idempotent and does not block.
	Set(bgp.Desired)
	// State returns the state of all sessions, sorted by peer.
	State() []bgp.SessionState
	// AddressesChanged makes the sessions update their next hops after a change of the node's addresses.
	AddressesChanged()
	// LinkRestored makes the sessions contact their routers after an interface has come back up.
	LinkRestored()
	// BFDDown closes the connection with a peer whose BFD session has failed.
	BFDDown(peer string)
	// Shutdown ends the session with a peer, and makes the router delete its routes.
	Shutdown(peer string)
	// Changed is signalled when the state of a session has changed.
	Changed() <-chan struct{}
}

// Config is the configuration of Routes. All fields but the durations, the booleans and the files are required.
type Config struct {
	// Node is the node this speaker runs on.
	Node model.NodeName
	// ShutdownDelay is how long routers get to prefer other nodes before a speaker that shuts down withdraws its
	// routes.
	ShutdownDelay time.Duration
	// ConflictHoldDown is how long Herald refrains from connecting to a router after it last saw another BGP program on
	// the node connected or connecting to it; see bgp.Conflicts.HoldDown.
	ConflictHoldDown time.Duration
	// ConflictsFile is the path of the file that keeps such hold-downs across a restart of the speaker.
	ConflictsFile string
	// ConnectionHandoff makes each new route wait for SetAnnounceable, for at most bgp.HandoffGateLimit.
	ConnectionHandoff bool
	// Booted means that this is the first speaker since the node booted.
	Booted bool
	// NoBFD disables BFD for all routers.
	NoBFD bool
	// Secrets are the Secrets of Herald's own namespace.
	Secrets kube.Secrets
	// Interfaces returns the network interfaces of this node.
	Interfaces func() []netlink.Device
	// InterfacesChanged is signalled when the result of Interfaces has changed.
	InterfacesChanged <-chan struct{}
	// Gateways returns the default gateways of this node.
	Gateways func() ([]bgp.Gateway, error)
	// GatewaysFile is the path of the file that records the default gateways used as BGP peers, so that a speaker that
	// restarts while a default route is missing connects to the same routers.
	GatewaysFile string
	// Changed is called when State may have changed in more than its desired routes. It must not block.
	Changed func()
	Logger  *slog.Logger
}

// Routes turns the speaker's plans into BGP and BFD sessions, and into routes on them.
type Routes struct {
	cfg           Config
	sessions      bgpSessions
	detector      *detector
	plans         latest.Value[Plan]                // from Set to loop
	controlPlanes latest.Value[bgp.ControlPlane]    // from SetControlPlane to loop
	announceables latest.Value[map[netip.Addr]bool] // from SetAnnounceable to loop
	leaving       atomic.Bool                       // see SetLeaving

	// Only the goroutine of loop uses these.
	peers        *peers
	passwords    *passwords
	handoffGate  bgp.HandoffGate
	announceable map[netip.Addr]bool // the VIPs for which connection handoff is ready
	started      bool                // the sessions have been given a desired state
	plan         Plan                // the newest plan; its Config is nil before the first
	planner      bgp.Planner
	configured   bool                  // only the VIPs have changed since planner was configured
	controlPlane bgp.ControlPlane      // the newest control-plane routes
	addresses    []netip.Prefix        // the node's addresses when they last changed
	links        linkStates            // the node's interfaces when they last changed
	polledBFD    map[string]status.BFD // the BFD status at the last poll

	mu           sync.Mutex // guards the rest, which only loop writes
	desired      bgp.Desired
	secretErrors map[string]string
}

// Plan is what the node advertises for Services. It is comparable.
type Plan struct {
	// Config is the snapshot without Services. All routes are planned again when the pointer changes.
	Config *model.Snapshot
	VIPs   bgp.VIPs
	// Outdated is bgp.Inputs.Outdated.
	Outdated bool
}

// State is the desired and the observed BGP state of this node.
type State struct {
	Desired  bgp.Desired
	Sessions []bgp.SessionState // sorted by peer
	// BFD is the state of BFD with each peer that uses it.
	BFD map[string]status.BFD
	// SecretErrors says what is wrong with each unusable password Secret, by name.
	SecretErrors map[string]string
}

// New returns Routes that do nothing until Run.
func New(cfg Config) *Routes {
	sessions := bgpdriver.New(bgpdriver.Config{
		HoldDown:      cfg.ConflictHoldDown,
		ConflictsFile: cfg.ConflictsFile,
		Booted:        cfg.Booted,
		Logger:        cfg.Logger.With(telemetry.KeyComponent, "bgp"),
	})
	bfdDriver := bfddriver.New(cfg.Logger.With(telemetry.KeyComponent, "bfd"))
	return assemble(cfg, sessions, bfdDriver)
}

// assemble returns Routes that use the given drivers.
func assemble(cfg Config, sessions bgpSessions, bfdDriver bfdSessions) *Routes {
	bfdLog := cfg.Logger.With(telemetry.KeyComponent, "bfd")
	return &Routes{
		cfg:           cfg,
		sessions:      sessions,
		detector:      newDetector(bfdDriver, cfg.Interfaces, sessions.BFDDown, cfg.Changed, bfdLog),
		passwords:     newPasswords(cfg.Secrets),
		plans:         latest.New[Plan](),
		controlPlanes: latest.New[bgp.ControlPlane](),
		announceables: latest.New[map[netip.Addr]bool](),
		peers:         newPeers(cfg),
	}
}

// Sessions returns the state of all BGP sessions, for the metrics.
func (r *Routes) Sessions() []bgp.SessionState { return r.sessions.State() }

// BFDSessions returns the state of all BFD sessions, for the metrics.
func (r *Routes) BFDSessions() []bfd.Status { return r.detector.sessions.State() }

// Set takes the newest plan. It does not block.
func (r *Routes) Set(p Plan) { r.plans.Put(p) }

// SetControlPlane takes the control-plane VIPs to announce, and their routers. It does not block.
func (r *Routes) SetControlPlane(c bgp.ControlPlane) { r.controlPlanes.Put(c) }

// SetAnnounceable takes the VIPs for which connection handoff is ready on this node. It does not block.
func (r *Routes) SetAnnounceable(vips map[netip.Addr]bool) { r.announceables.Put(vips) }

// SetLeaving declares that no speaker will follow this one, so routers must not keep its routes after Run.
func (r *Routes) SetLeaving() { r.leaving.Store(true) }

// State returns the current desired and observed state.
func (r *Routes) State() State {
	r.mu.Lock()
	defer r.mu.Unlock()
	return State{
		Desired:      r.desired,
		Sessions:     r.sessions.State(),
		BFD:          r.detector.state(),
		SecretErrors: r.secretErrors,
	}
}

// Run announces routes until ctx ends. Then it signals graceful shutdown for up to Config.ShutdownDelay, and closes the
// sessions.
func (r *Routes) Run(ctx context.Context) error {
	driverCtx, stopDrivers := context.WithCancel(context.WithoutCancel(ctx))
	defer stopDrivers()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return r.sessions.Run(driverCtx) })
	g.Go(func() error { return r.detector.sessions.Run(driverCtx, r.detector.handle) })
	g.Go(func() error {
		defer stopDrivers()
		r.loop(ctx)
		r.shutDown()
		return nil
	})
	return g.Wait()
}

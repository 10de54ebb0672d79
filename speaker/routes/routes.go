// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package routes announces the addresses of Services to routers with BGP.
//
//	plan loop ------Set-----> +--------+
//	passwords --changed-----> | Routes | --Set--> driver/bgp: sessions with routers
//	driver/healthcheck -----> |        | --Set--> driver/bfd: is each router alive?
//	                          +--------+
//	                              | changed
//	report loop <-----State-------+
//
// A new route waits until kube-proxy on this node is ready (core/bgp.ProxyGate).
// Routes has a goroutine of its own, so it never waits for ARP, NDP or the API
// server, and these never wait for it.
package routes

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/bgp/bfd"
	"github.com/heraldlb/herald/internal/core/model"
	bfddriver "github.com/heraldlb/herald/internal/driver/bfd"
	bgpdriver "github.com/heraldlb/herald/internal/driver/bgp"
	"github.com/heraldlb/herald/internal/driver/healthcheck"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

// bgpSessions holds BGP sessions (internal/driver/bgp).
type bgpSessions interface {
	// Run works until ctx ends.
	Run(ctx context.Context) error
	// Set gives the whole wanted state; it is idempotent and returns at once.
	Set(bgp.Desired)
	// State returns the sessions, by peer.
	State() []bgp.SessionState
	// AddressesChanged tells that the addresses of this node have changed.
	AddressesChanged()
	// BFDDown ends the session with a peer that BFD has lost.
	BFDDown(peer string)
	// Changed is signalled when the state of a session changed.
	Changed() <-chan struct{}
}

// healthPorts asks kube-proxy which Services it serves (internal/driver/healthcheck).
type healthPorts interface {
	// Run works until ctx ends.
	Run(ctx context.Context) error
	// Set gives the node's addresses and the ports to ask; it returns at once.
	Set(hosts []netip.Addr, ports []uint16)
	// Health returns the last answer at a port.
	Health(port uint16) bgp.Health
	// Changed is signalled when an answer changed.
	Changed() <-chan struct{}
}

// bfdEvery is the time between two looks for something that keeps BFD down, and for new default
// gateways. No event tells of these.
const bfdEvery = 5 * time.Second

// Config is the configuration of Routes. All fields but the two durations,
// NoBFD and GatewaysFile are required.
type Config struct {
	// Node is the node this speaker runs on.
	Node model.NodeName
	// AnnounceDelay is how long a new route is held back after its endpoint was
	// seen. DrainWait is how long routers get to prefer other nodes before a
	// speaker that ends withdraws its routes.
	AnnounceDelay, DrainWait time.Duration
	// NoBFD turns BFD off, for all routers.
	NoBFD bool
	// ReadSecret reads a Secret of Herald's own namespace.
	ReadSecret func(ctx context.Context, name string) (*corev1.Secret, error)
	// Links returns the network interfaces of this node.
	Links func() []netlink.Interface
	// LinksChanged is signalled when they change.
	LinksChanged <-chan struct{}
	// Gateways returns the default gateways of this node.
	Gateways func() ([]bgp.Gateway, error)
	// GatewaysFile keeps the gateways in use for the next speaker.
	GatewaysFile string
	// Changed is called when State changed. It must not block.
	Changed func()
	Logger  *slog.Logger
}

// Routes turns plans into sessions with routers, and routes on them.
type Routes struct {
	cfg       Config
	sessions  bgpSessions
	ports     healthPorts
	detector  *detector
	passwords *passwords
	peers     *peers // only loop uses it
	gate      bgp.ProxyGate
	plans     latest.Value[plan]
	beside    latest.Value[bgp.ControlPlane]
	// Only loop uses these.
	secrets      secrets
	controlPlane bgp.ControlPlane

	mu      sync.Mutex // guards the rest
	wanted  bgp.Desired
	waiting []model.ServiceKey
}

type plan struct {
	snapshot      *model.Snapshot
	announcements []announce.Announcement
}

// State is what this node wants of its routers, and what became of it.
type State struct {
	Desired  bgp.Desired
	Sessions []bgp.SessionState // by peer
	// BFD is the state of BFD with each peer that uses it.
	BFD map[string]status.BFD
	// Waiting are the Services whose routes wait for kube-proxy, sorted.
	Waiting []model.ServiceKey
}

// New returns Routes that do nothing until Run.
func New(cfg Config) *Routes {
	log := func(component string) *slog.Logger { return cfg.Logger.With(telemetry.KeyComponent, component) }
	sessions := bgpdriver.New(log("bgp"))
	return assemble(cfg, sessions, bfddriver.New(log("bfd")), healthcheck.NewNodePorts())
}

func assemble(cfg Config, sessions bgpSessions, failures bfdSessions, ports healthPorts) *Routes {
	return &Routes{
		cfg: cfg, sessions: sessions, ports: ports, passwords: &passwords{cfg.ReadSecret, latest.New[[]string](), latest.New[secrets]()},
		peers:    newPeers(cfg),
		detector: newDetector(failures, cfg.Links, sessions.BFDDown, cfg.Changed, cfg.Logger.With(telemetry.KeyComponent, "bfd")),
		gate:     bgp.ProxyGate{Delay: cfg.AnnounceDelay, Health: ports.Health}, plans: latest.New[plan](), beside: latest.New[bgp.ControlPlane](),
	}
}

// Sessions returns the state of all BGP sessions, for the metrics.
func (r *Routes) Sessions() []bgp.SessionState { return r.sessions.State() }

// BFDSessions returns the state of all BFD sessions, for the metrics.
func (r *Routes) BFDSessions() []bfd.Status { return r.detector.sessions.State() }

// Set gives the newest plan. It returns at once.
func (r *Routes) Set(s *model.Snapshot, announcements []announce.Announcement) {
	r.plans.Put(plan{s, announcements})
}

// SetControlPlane gives the routes to the API server of this node. It returns at once.
func (r *Routes) SetControlPlane(c bgp.ControlPlane) { r.beside.Put(c) }

// State returns what is wanted now, and what became of it.
func (r *Routes) State() State {
	r.mu.Lock()
	defer r.mu.Unlock()
	return State{Desired: r.wanted, Sessions: r.sessions.State(), BFD: r.detector.state(), Waiting: r.waiting}
}

// Run works until ctx ends. Then it closes the sessions; see leave.
func (r *Routes) Run(ctx context.Context) error {
	driverCtx, stopDrivers := context.WithCancel(context.WithoutCancel(ctx))
	defer stopDrivers()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return r.sessions.Run(driverCtx) })
	g.Go(func() error { return r.detector.sessions.Run(driverCtx, r.detector.handle) })
	g.Go(func() error { return r.ports.Run(driverCtx) })
	g.Go(func() error { return r.passwords.run(ctx) })
	g.Go(func() error {
		defer stopDrivers()
		r.loop(ctx)
		return nil
	})
	return g.Wait()
}

func (r *Routes) loop(ctx context.Context) {
	var p plan
	var names []string // of Secrets
	var addresses []netip.Prefix
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	look := time.NewTicker(bfdEvery)
	defer look.Stop()
	var bfd map[string]status.BFD
	for {
		select {
		case <-ctx.Done():
			if p.snapshot != nil {
				r.leave(p)
			}
			return
		case p = <-r.plans:
			if now := secretsOf(p.snapshot); !slices.Equal(now, names) {
				names = now
				r.passwords.names.Put(names)
			}
		case r.secrets = <-r.passwords.found:
		case c := <-r.beside:
			if slices.Equal(c.Addresses, r.controlPlane.Addresses) && slices.Equal(c.Routers, r.controlPlane.Routers) {
				continue
			}
			r.controlPlane = c
		case <-r.cfg.LinksChanged:
			if now := addressesOf(r.cfg.Links()); !slices.Equal(now, addresses) { // and not for each Pod
				addresses = now
				r.sessions.AddressesChanged()
				r.detect() // the router may now be more than a hop away, or no longer
			}
			continue
		case <-r.ports.Changed():
		case <-timer.C:
		case <-r.sessions.Changed():
			r.detect()
			continue
		case <-r.detector.again.C:
			r.detect()
			continue
		case <-look.C:
			if now := r.detector.state(); !maps.Equal(now, bfd) {
				bfd = now
				r.cfg.Changed()
			}
			if p.snapshot == nil || !r.peers.look(p.snapshot, r.sessions.State()) {
				continue
			}
		}
		if p.snapshot == nil {
			continue
		}
		due, again := r.gate.Step(p.announcements, time.Now())
		r.ports.Set(r.hosts(p.snapshot), r.gate.Ports())
		r.peers.resolve(p.snapshot, r.sessions.State())
		r.apply(bgp.Plan(r.peers.plain, r.cfg.Node, due, bgp.Inputs{Secret: r.secrets.get, NoBFD: r.cfg.NoBFD, ControlPlane: r.controlPlane}))
		if again == 0 {
			again = time.Hour
		}
		timer.Reset(again)
	}
}

// addressesOf returns the addresses of this node that could be next hops.
func addressesOf(all []netlink.Interface) (out []netip.Prefix) {
	for _, l := range all {
		out = append(out, l.Addrs...)
	}
	return slices.DeleteFunc(out, func(p netip.Prefix) bool { return !p.Addr().IsGlobalUnicast() })
}

// hosts returns the addresses at which kube-proxy of this node may listen. With --nodeport-addresses=127.0.0.0/8, it is the last one.
func (r *Routes) hosts(s *model.Snapshot) []netip.Addr {
	var out []netip.Addr
	for i := range s.Nodes {
		if s.Nodes[i].Name == r.cfg.Node {
			out = append(out, s.Nodes[i].Addresses...)
		}
	}
	return append(out, netip.AddrFrom4([4]byte{127, 0, 0, 1}))
}

func (r *Routes) apply(w bgp.Desired) {
	r.mu.Lock()
	r.wanted, r.waiting = w, r.gate.Waiting()
	r.mu.Unlock()
	r.sessions.Set(w)
	r.detect()
}

// detect makes BFD follow the BGP sessions.
func (r *Routes) detect() {
	r.detector.set(r.wanted, r.sessions.State())
	r.cfg.Changed()
}

// leave asks routers to prefer other nodes (RFC 8326), and gives them time to do so
// before the sessions close. So no connection breaks.
//
// Routers that keep the routes while the speaker restarts (RFC 4724) are left
// alone.
func (r *Routes) leave(p plan) {
	due, _ := r.gate.Step(p.announcements, time.Now())
	draining := bgp.Plan(r.peers.plain, r.cfg.Node, due, bgp.Inputs{Secret: r.secrets.get, Draining: true, ControlPlane: r.controlPlane})
	if !slices.ContainsFunc(draining.Sessions, func(s bgp.Session) bool { return !s.Key.GracefulRestart && len(s.Routes) > 0 }) {
		return
	}
	r.cfg.Logger.Info("asking routers to prefer other nodes", telemetry.KeyDuration, r.cfg.DrainWait)
	r.sessions.Set(draining)
	time.Sleep(r.cfg.DrainWait)
}

// SPDX-License-Identifier: Apache-2.0

//go:build linux

package vip

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/driver/arpndp"
	bgpdriver "github.com/heraldlb/herald/internal/driver/bgp"
	"github.com/heraldlb/herald/internal/driver/gossip"
	"github.com/heraldlb/herald/internal/driver/healthcheck"
	"github.com/heraldlb/herald/internal/driver/localapi"
	"github.com/heraldlb/herald/internal/driver/nft"
	"github.com/heraldlb/herald/internal/driver/tickle"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
	"github.com/heraldlb/herald/speaker/failover"
)

// conflictProbeInterval is how often a node probes for a VIP that another host has. It takes the VIP after two
// intervals without a reply, so the outage after keepalived ends is below a second.
const conflictProbeInterval = 250 * time.Millisecond

// server serves the control-plane VIPs with a fixed attachment (an interface and the node's own IPs on it) and fixed
// secrets. The daemon replaces it when either changes, or after an error. Only the goroutine that runs loop uses the
// machine.
type server struct {
	*daemon
	attachment controlplane.Attachment
	machine    *controlplane.Machine

	apiServer *healthcheck.APIServer
	kernel    *kernel
	hellos    *gossip.HelloSocket
	sessions  *bgpdriver.Driver

	// With BGP, engine and responder are nil, and engineChanged is never signalled.
	engine        *failover.Engine
	responder     *arpndp.Driver
	engineChanged latest.Signal
}

// serve works until ctx ends, something fails, or the node's own IPs or its secrets change.
func (d *daemon) serve(ctx context.Context) error {
	inUse, err := d.readSecrets()
	if err != nil {
		return err
	}
	if other, err := localapi.Query(ctx, nil); err == nil && !slices.Equal(other.Addresses, d.cfg.Sorted()) {
		return fmt.Errorf("another speaker vip on this node serves %v, and only one can run per node: stop one of them",
			other.Addresses)
	}
	s, err := d.newServer(inUse)
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	for _, run := range []func(context.Context) error{s.apiServer.Run, s.hellos.Run, s.sessions.Run} {
		g.Go(func() error { return run(ctx) })
	}
	g.Go(func() error { return s.kernel.run(ctx, time.Tick(kernelSyncInterval), d.logger("netlink")) })
	g.Go(func() error { return d.watchSecrets(ctx, inUse) })
	g.Go(func() error {
		if len(d.cfg.Routers) == 0 {
			if err := s.startEngine(ctx, g, inUse.key); err != nil {
				return err
			}
		}
		return s.loop(ctx)
	})
	return g.Wait()
}

// newServer creates the machine and the drivers that are needed with and without BGP. It starts nothing.
func (d *daemon) newServer(inUse secrets) (*server, error) {
	attachment, err := d.cfg.Locate(d.interfaces())
	if err != nil {
		return nil, err
	}
	if err := nft.CheckControlPlane(); err != nil {
		return nil, err
	}
	hellos, err := gossip.NewHelloSocket(d.cfg.HelloPort(), inUse.key)
	if err != nil {
		return nil, err
	}
	unsupported := probeKernel(d.cfg.Sorted())
	machine := controlplane.New(time.Now(), d.cfg, controlplane.Host{
		Name:        d.hostname,
		Attachment:  attachment,
		Password:    string(inUse.password),
		Served:      wasServing(d.cfg.Sorted()[0], unsupported),
		Unsupported: unsupported,
	})
	machine.SetInterfaces(d.interfaces())
	ownServer := netip.AddrPortFrom(attachment.Addr(), d.cfg.APIPort)
	return &server{
		daemon:        d,
		attachment:    attachment,
		machine:       machine,
		apiServer:     healthcheck.NewAPIServer(ownServer, d.cfg.Credentials),
		kernel:        newKernel(unsupported),
		hellos:        hellos,
		sessions:      bgpdriver.New(bgpdriver.Config{HoldDown: bgp.DefaultHoldDown, Logger: d.logger("bgp")}),
		engineChanged: latest.NewSignal(),
	}, nil
}

func (d *daemon) logger(component string) *slog.Logger {
	return d.log.With(telemetry.KeyComponent, component)
}

// startEngine starts the same failover engine that a speaker has, with a port and a key of its own.
func (s *server) startEngine(ctx context.Context, g *errgroup.Group, key []byte) error {
	ownIP := s.attachment.Addr()
	peers, err := gossip.New(gossip.Config{
		NodeName:     controlplane.Name(ownIP),
		Bind:         netip.AddrPortFrom(ownIP, s.cfg.Port),
		Secret:       fmt.Append(slices.Clip(key), s.cfg.Sorted()), // nodes with other VIPs are another group
		DeadInterval: s.cfg.FailoverAfter,
		Logger:       s.logger("gossip"),
	})
	if err != nil {
		return err
	}
	timers := l2.DefaultConfig()
	timers.Probe = 2 * conflictProbeInterval
	timers.MaxProbeBackoff = conflictProbeInterval
	s.responder = arpndp.New(timers, s.logger("l2"))
	apiServer := healthcheck.Daemon{Port: s.cfg.APIPort, Request: healthcheck.HTTPSRequest}
	userSpace := healthcheck.NewUserSpace([]healthcheck.Daemon{apiServer})
	s.engine = failover.New(failover.Config{
		Drivers: failover.Drivers{
			Responder:  s.responder,
			Gossip:     peers,
			Interfaces: s.watcher,
			UserSpace:  userSpace,
		},
		Election: election.Config{
			Self:         controlplane.Name(ownIP),
			Addr:         ownIP,
			ProxyTimeout: election.DefaultProxyTimeout,
			Liveness: liveness.Config{
				DeadInterval:   s.cfg.FailoverAfter,
				Clock:          1 + rand.Uint64()>>2,
				CheckUserSpace: true,
			},
		},
		Excluded: failover.DefaultExclusions(),
		Changed:  s.engineChanged.Notify,
		Alarm:    func() {},
		Logger:   s.logger("failover"),
	})
	// The engine still needs its drivers while it shuts down, so they stop after it.
	driversCtx, stopDrivers := context.WithCancel(context.WithoutCancel(ctx))
	g.Go(func() error { return peers.Run(driversCtx) })
	g.Go(func() error { return s.responder.Run(driversCtx) })
	g.Go(func() error { return userSpace.Run(driversCtx) })
	g.Go(func() error {
		defer stopDrivers()
		return s.engine.Run(ctx)
	})
	return nil
}

// loop steps the machine after each input. It returns nil when ctx ends, and an error when the node's IPs have changed.
func (s *server) loop(ctx context.Context) error {
	s.log.Info("taking part",
		telemetry.KeyAddress, s.cfg.Sorted(), "interface", s.attachment.Interface, "own", s.attachment.Own)
	ticker := time.NewTicker(controlplane.Interval)
	defer ticker.Stop()
	for {
		s.step()
		select {
		case <-ctx.Done():
			return nil
		case result := <-s.apiServer.Results():
			s.machine.Probed(time.Now(), result)
		case received := <-s.hellos.Received():
			s.machine.Receive(time.Now(), received.Hello, received.Authenticated)
		case state := <-s.kernel.reports:
			s.machine.SetKernel(state)
		case sessions := <-s.speakerSessions:
			s.machine.SetSpeakerSessions(time.Now(), sessions)
		case <-s.engineChanged:
			s.engine.Query(func(m *election.Machine) { s.machine.SetEngineStatus(m.Status()) })
		case <-ticker.C:
			if err := s.updateInterfaces(); err != nil {
				return err
			}
		}
	}
}

// updateInterfaces passes the current interfaces to the machine. If the node's own IPs have changed, it returns an
// error, so that the daemon starts a new server.
func (s *server) updateInterfaces() error {
	interfaces := s.interfaces()
	s.machine.SetInterfaces(interfaces)
	if s.attachment.Intact(interfaces) {
		return nil
	}
	// If there is no other attachment, the node waits: its IPs may come back.
	if next, err := s.cfg.Locate(interfaces); err == nil {
		return fmt.Errorf("the node's own address has changed to %v", next.Own)
	}
	return nil
}

// step gives the machine the state of the drivers, carries out its work, and publishes its status.
func (s *server) step() {
	if s.responder != nil {
		s.machine.SetL2(s.responder.State())
	}
	s.machine.SetSessions(s.sessions.State())
	s.execute(s.machine.Step(time.Now()))
	s.publish(s.machine.Status())
}

// execute carries out the machine's work. Hellos let the nodes discover each other and report their state. A tickle ACK
// makes a client of a failed node send a packet, so that its dead connection is reset.
func (s *server) execute(work controlplane.Work) {
	if work.Rules != nil {
		s.kernel.desired.Put(work.Rules)
	}
	if work.Plan != nil {
		s.engine.SetPlan(failover.Plan{Plan: *work.Plan, NamedInterfaces: []string{s.machine.Interface()}})
	}
	s.sessions.Set(work.BGP)
	for i := range work.Send {
		s.hellos.Send(work.Send[i].To, &work.Send[i].Hello)
	}
	if err := tickle.Send(work.Tickle); err != nil {
		s.log.Warn("cannot reset connections to a failed node", telemetry.KeyError, err)
	}
}

// publish stores the current status, and logs what has changed. Nodes[0] is this node. Best and Worst are the extremes
// of an API server's recent health.
func (s *server) publish(next controlplane.Status) {
	before := s.status.Swap(&next)
	if before == nil {
		before = &controlplane.Status{Nodes: []controlplane.Node{{}}}
	}
	for _, n := range next.Nodes {
		unchanged := slices.ContainsFunc(before.Nodes, func(old controlplane.Node) bool {
			old.Worst = n.Worst // it is not logged
			return old == n
		})
		if !unchanged {
			s.log.Info("a node has changed", telemetry.KeyNode, n.Name, telemetry.KeyAddress, n.Addr,
				"serving", n.Serving, "apiServer", n.Best, "reachable", !n.Unreachable)
		}
	}
	if problem := next.Nodes[0].Problem; problem != "" && problem != before.Nodes[0].Problem {
		s.log.Error("this node has a problem", telemetry.KeyError, problem)
	}
}

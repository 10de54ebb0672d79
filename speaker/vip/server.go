// SPDX-License-Identifier: Apache-2.0

//go:build linux

package vip

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/driver/arpndp"
	"github.com/heraldlb/herald/internal/driver/bgp"
	"github.com/heraldlb/herald/internal/driver/gossip"
	"github.com/heraldlb/herald/internal/driver/healthcheck"
	"github.com/heraldlb/herald/internal/driver/localapi"
	"github.com/heraldlb/herald/internal/driver/nft"
	"github.com/heraldlb/herald/internal/driver/tickle"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
	"github.com/heraldlb/herald/speaker/failover"
)

const (
	// While another machine has the address, a node asks for it each probeAgain, and takes it after probeTime without an answer. So the
	// gap after keepalived ends is below a second.
	probeTime  = 500 * time.Millisecond
	probeAgain = 250 * time.Millisecond
	// never is the time after which the address would be spread. One address cannot be, and each move costs.
	never = 100 * 365 * 24 * time.Hour
)

// server is one try to serve, at one place. Only the goroutine of loop touches the machine.
type server struct {
	*program
	place   controlplane.Attachment
	machine *controlplane.Machine
	changed latest.Signal

	prober   *healthcheck.APIServers
	rules    *nft.Driver
	beacons  *gossip.HelloSocket
	sessions *bgp.Driver
	// These are nil with BGP.
	engine    *failover.Engine
	responder *arpndp.Driver
}

// serve works until ctx ends, or something fails, or the node has other addresses or secrets.
func (p *program) serve(ctx context.Context) error {
	key, password, err := p.secrets()
	if err != nil {
		return err
	}
	if other, err := localapi.Query(ctx, nil); err == nil && !slices.Equal(other.Addresses, p.cfg.Sorted()) {
		return fmt.Errorf("another speaker vip on this node serves %v, and a node has rules for one: stop that one, or this one", other.Addresses)
	}
	s := &server{program: p, changed: latest.NewSignal(), prober: healthcheck.NewAPIServers(p.cfg.APIPort), sessions: bgp.New(p.log.With(telemetry.KeyComponent, "bgp"))}
	if s.place, err = p.cfg.Locate(p.links()); err != nil {
		return err
	}
	if s.rules, err = nft.New(); err != nil {
		return err
	}
	if s.beacons, err = gossip.NewHelloSocket(p.cfg.Port+1, key); err != nil {
		return err
	}
	s.machine = controlplane.New(time.Now(), p.cfg, controlplane.Host{Name: p.name, Attachment: s.place, Password: string(password), Served: nft.Serves(p.cfg.Sorted()[0])})
	s.machine.SetInterfaces(p.links())

	g, ctx := errgroup.WithContext(ctx)
	for _, run := range []func(context.Context) error{s.prober.Run, s.rules.Run, s.beacons.Run, s.sessions.Run} {
		g.Go(func() error { return run(ctx) })
	}
	if len(p.cfg.Routers) == 0 {
		err = s.startEngine(ctx, g, key)
	}
	g.Go(func() error {
		if err != nil {
			return err
		}
		return s.loop(ctx)
	})
	g.Go(func() error { return p.followSecrets(ctx, key, password) })
	return g.Wait()
}

// startEngine runs the engine of the speaker, with ports and a key of its own. Its drivers outlive it.
func (s *server) startEngine(ctx context.Context, g *errgroup.Group, key []byte) error {
	self := controlplane.Name(s.place.Addr())
	others, err := gossip.New(gossip.Config{
		NodeName: self, Bind: netip.AddrPortFrom(s.place.Addr(), s.cfg.Port), Secret: fmt.Append(slices.Clip(key), s.cfg.Sorted()),
		GracePeriod: s.cfg.FailoverAfter - liveness.DefaultDeadInterval, Logger: s.log.With(telemetry.KeyComponent, "gossip"),
	})
	if err != nil {
		return err
	}
	times := l2.DefaultConfig()
	times.Probe, times.MaxProbeBackoff = probeTime, probeAgain
	s.responder = arpndp.New(times, s.log.With(telemetry.KeyComponent, "l2"))
	s.engine = failover.New(failover.Config{
		Drivers:  failover.Drivers{Responder: s.responder, Gossip: others, Links: s.network, Proxy: noProxy{}},
		Excluded: failover.DefaultExclusions(), Changed: s.changed.Notify, Alarm: func() {}, Logger: s.log.With(telemetry.KeyComponent, "failover"),
		Ownership: election.Config{
			Self: self, Addr: s.place.Addr(), ProxyTimeout: election.DefaultProxyTimeout, SpreadDelay: never,
			Liveness: liveness.Config{DeadInterval: s.cfg.FailoverAfter, Clock: 1 + rand.Uint64()>>2},
		},
	})
	drivers, stop := context.WithCancel(context.WithoutCancel(ctx))
	g.Go(func() error { return others.Run(drivers) })
	g.Go(func() error { return s.responder.Run(drivers) })
	g.Go(func() error {
		defer stop()
		return s.engine.Run(ctx)
	})
	return nil
}

// noProxy is a failover.Proxy. The address does not need kube-proxy.
type noProxy struct{}

// Check implements failover.Proxy.
func (noProxy) Check() {}

// Unhealthy implements failover.Proxy.
func (noProxy) Unhealthy() <-chan bool { return nil }

func (s *server) loop(ctx context.Context) error {
	s.log.Info("taking part", telemetry.KeyAddress, s.cfg.Sorted(), "interface", s.place.Interface, "own", s.place.Own)
	beat := time.NewTicker(controlplane.Interval)
	defer beat.Stop()
	for {
		if s.responder != nil {
			s.machine.SetL2(s.responder.State())
		}
		s.machine.SetSessions(s.sessions.State())
		s.do(s.machine.Step(time.Now()))
		s.publish(s.machine.Status())
		select {
		case <-ctx.Done():
			return nil
		case a := <-s.prober.Results():
			s.machine.Probed(time.Now(), a.Node, a.Health)
		case heard := <-s.beacons.Received():
			if b := new(controlplane.Hello); json.Unmarshal(heard.Data, b) == nil {
				s.machine.Receive(time.Now(), b, heard.Authenticated)
			}
		case found := <-s.rules.Reports():
			s.machine.SetKernel(found.Clients, found.Err)
		case held := <-s.held:
			s.machine.SetSpeakerSessions(time.Now(), held)
		case <-s.changed:
			s.engine.Query(func(m *election.Machine) { s.machine.SetUnreachable(m.Status().Unreachable) })
		case <-beat.C:
			all := s.links()
			if s.machine.SetInterfaces(all); !s.place.Intact(all) {
				if next, err := s.cfg.Locate(all); err == nil { // else its addresses may come back
					return fmt.Errorf("the node's own address has changed to %v", next.Own)
				}
			}
		}
	}
}

func (s *server) do(w controlplane.Work) {
	if w.Rules != nil {
		s.rules.Set(w.Rules)
	}
	if w.Plan != nil {
		s.engine.SetPlan(failover.Plan{Plan: *w.Plan})
	}
	s.sessions.Set(w.BGP)
	s.prober.Set(w.Probe)
	for i := range w.Send {
		if data, err := json.Marshal(w.Send[i].Hello); err == nil {
			s.beacons.Send(w.Send[i].To, data)
		}
	}
	if err := tickle.Send(w.Tickle); err != nil {
		s.log.Warn("clients may wait for a node that is gone", telemetry.KeyError, err)
	}
}

// publish makes a status the present one, and logs what is new in it.
func (s *server) publish(next controlplane.Status) {
	before := cmp.Or(s.status.Swap(&next), &controlplane.Status{Nodes: []controlplane.Node{{}}})
	for _, n := range next.Nodes {
		if !slices.ContainsFunc(before.Nodes, func(old controlplane.Node) bool { old.Worst = n.Worst; return old == n }) {
			s.log.Info("a node has changed", telemetry.KeyNode, n.Name, telemetry.KeyAddress, n.Addr, "serving", n.Serving, "apiServer", n.Best, "reachable", !n.Unreachable)
		}
	}
	if problem := next.Nodes[0].Problem; problem != "" && problem != before.Nodes[0].Problem {
		s.log.Error("cannot serve the address", telemetry.KeyError, problem)
	}
}

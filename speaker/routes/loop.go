// SPDX-License-Identifier: Apache-2.0

//go:build linux

package routes

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/telemetry"
)

// pollInterval is how often loop checks for what causes no event: problems that keep BFD down, and changed default
// gateways.
const pollInterval = 5 * time.Second

// loop handles events until ctx ends. Each event that may change the desired state causes a full reconcile.
func (r *Routes) loop(ctx context.Context) {
	dueTimer := time.NewTimer(time.Hour) // fires when a route is due to be announced or withdrawn
	defer dueTimer.Stop()
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	for {
		dirty := false
		select {
		case <-ctx.Done():
			return
		case p := <-r.plans:
			r.setPlan(p)
			dirty = true
		case r.secrets = <-r.passwords.found:
			dirty = true
		case c := <-r.controlPlanes:
			dirty = r.updateControlPlane(c)
		case r.health = <-r.healthUpdates:
			dirty = true
		case r.announceable = <-r.announceables:
			dirty = true
		case <-r.ports.Changed():
			dirty = true
		case <-dueTimer.C:
			dirty = true
		case <-r.cfg.InterfacesChanged:
			r.updateAddresses()
		case <-r.sessions.Changed():
			r.established.Put(bgp.EstablishedPeers(r.sessions.State()))
			r.syncBFD()
		case <-r.detector.startTimer.C:
			r.syncBFD()
		case <-poll.C:
			r.pollBFD()
			dirty = r.pollGateways()
		}
		if dirty && r.plan.snapshot != nil {
			nextDue := r.reconcile()
			dueTimer.Reset(cmp.Or(nextDue, time.Hour))
		}
	}
}

// setPlan stores a new plan, and has the Secrets polled that it refers to.
func (r *Routes) setPlan(p plan) {
	r.plan = p
	if names := secretsOf(p.snapshot); !slices.Equal(names, r.secretNames) {
		r.secretNames = names
		r.passwords.names.Put(names)
	}
}

// updateControlPlane stores the control-plane routes, and reports whether they have changed.
func (r *Routes) updateControlPlane(c bgp.ControlPlane) bool {
	if slices.Equal(c.Addresses, r.controlPlane.Addresses) && slices.Equal(c.Routers, r.controlPlane.Routers) {
		return false
	}
	r.controlPlane = c
	return true
}

// updateAddresses updates the next hops and the BFD sessions if the node's addresses have changed. Most changes of
// interfaces, such as those for each new Pod, leave them as they are.
func (r *Routes) updateAddresses() {
	addresses := addressesOf(r.cfg.Interfaces())
	if slices.Equal(addresses, r.addresses) {
		return
	}
	r.addresses = addresses
	r.sessions.AddressesChanged()
	r.syncBFD() // a router may have changed between single-hop and multihop
}

// addressesOf returns the addresses of these interfaces that could be next hops.
func addressesOf(interfaces []netlink.Interface) []netip.Prefix {
	var out []netip.Prefix
	for _, iface := range interfaces {
		out = append(out, iface.Addrs...)
	}
	return slices.DeleteFunc(out, func(p netip.Prefix) bool { return !p.Addr().IsGlobalUnicast() })
}

// pollBFD calls Config.Changed if the BFD status differs from that at the last poll.
func (r *Routes) pollBFD() {
	if current := r.detector.state(); !maps.Equal(current, r.polledBFD) {
		r.polledBFD = current
		r.cfg.Changed()
	}
}

// pollGateways reads the default routes again, and reports whether that changes the peers.
func (r *Routes) pollGateways() bool {
	if !r.started {
		return false
	}
	return r.peers.refresh(r.plan.snapshot, r.sessions.State())
}

// reconcile computes the desired state from the newest plan, and passes it to the drivers. It returns the time until
// the next route is due to be announced or withdrawn, or 0 if none is.
func (r *Routes) reconcile() time.Duration {
	due, nextDue := r.announcements()
	if r.drainGate.Starting() {
		return nextDue
	}
	r.started = true
	r.logWithdrawal()
	r.ports.Set(r.healthCheckHosts(r.plan.snapshot), r.gate.Ports())
	r.peers.resolve(r.plan.snapshot, r.sessions.State())
	inputs := bgp.Inputs{Secret: r.secrets.get, NoBFD: r.cfg.NoBFD, ControlPlane: r.controlPlane}
	desired := bgp.Plan(r.peers.resolved, r.cfg.Node, due, inputs)

	r.mu.Lock()
	r.desired = desired
	r.waiting = r.gate.Waiting()
	r.withdrawn = r.withdrawal.Withdrawn()
	r.mu.Unlock()
	r.sessions.Set(desired)
	r.syncBFD()
	return nextDue
}

// announcements returns those of the plan that the node makes now, and the time until that changes, or 0. The gates
// come first, so that a withdrawn route need not pass them again: no other node may be announcing it by then.
func (r *Routes) announcements() ([]announce.Announcement, time.Duration) {
	now := time.Now()
	due, nextDue := r.gate.Step(r.plan.announcements, now)
	if r.cfg.ConnectionDraining {
		var nextReady time.Duration
		due, nextReady = r.drainGate.Step(due, r.announceable, now)
		nextDue = bgp.Sooner(nextDue, nextReady)
	}
	kept, nextWithdrawal := r.withdrawal.Step(r.plan.snapshot, due, r.health, now)
	return kept, bgp.Sooner(nextDue, nextWithdrawal)
}

// logWithdrawal logs when the node begins to leave routes to healthy nodes, and when it has them all back.
func (r *Routes) logWithdrawal() {
	before := len(r.withdrawn)
	after := len(r.withdrawal.Withdrawn())
	switch {
	case before == 0 && after > 0:
		r.cfg.Logger.Warn("kube-proxy has failed: withdrawing the routes that healthy nodes announce", "count", after)
	case before > 0 && after == 0:
		r.cfg.Logger.Info("no routes are withdrawn any more", "kubeProxyFailed", r.health.KubeProxyFailed)
	}
}

// healthCheckHosts returns the addresses at which kube-proxy on this node may listen: those of the Node, and 127.0.0.1
// for --nodeport-addresses=127.0.0.0/8.
func (r *Routes) healthCheckHosts(s *model.Snapshot) []netip.Addr {
	var out []netip.Addr
	for i := range s.Nodes {
		if s.Nodes[i].Name == r.cfg.Node {
			out = append(out, s.Nodes[i].Addresses...)
		}
	}
	return append(out, netip.AddrFrom4([4]byte{127, 0, 0, 1}))
}

// syncBFD updates the BFD sessions from the BGP sessions, and calls Config.Changed.
func (r *Routes) syncBFD() {
	r.detector.set(r.desired, r.sessions.State())
	r.cfg.Changed()
}

// drain asks routers to prefer other nodes (graceful shutdown, RFC 8326), and gives them time to do so before the
// sessions close. So no new connection fails.
//
// Sessions with graceful restart (RFC 4724) are not drained: their routers keep the routes while the speaker restarts.
func (r *Routes) drain() {
	if !r.started {
		return
	}
	due, _ := r.announcements()
	inputs := bgp.Inputs{Secret: r.secrets.get, Draining: true, ControlPlane: r.controlPlane}
	draining := bgp.Plan(r.peers.resolved, r.cfg.Node, due, inputs)
	needsDrain := func(s bgp.Session) bool { return !s.Key.GracefulRestart && len(s.Routes) > 0 }
	if !slices.ContainsFunc(draining.Sessions, needsDrain) {
		return
	}
	r.cfg.Logger.Info("asking routers to prefer other nodes", telemetry.KeyDuration, r.cfg.DrainWait)
	r.sessions.Set(draining)
	time.Sleep(r.cfg.DrainWait)
}

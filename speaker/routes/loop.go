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

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/driver/netlink"
)

// pollInterval is how often loop checks for changes that trigger no event: problems that keep BFD down, and new default
// gateways.
const pollInterval = 5 * time.Second

// loop handles events until ctx ends.
func (r *Routes) loop(ctx context.Context) {
	dueTimer := time.NewTimer(time.Hour) // fires when a route is due to be advertised
	defer dueTimer.Stop()
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	for {
		var vipsChanged, configChanged bool
		select {
		case <-ctx.Done():
			return
		case p := <-r.plans:
			configChanged = r.updatePlan(ctx, p)
			vipsChanged = true
		case <-r.passwords.changed:
			configChanged = true
		case c := <-r.controlPlanes:
			configChanged = r.updateControlPlane(c)
		case r.announceable = <-r.announceables:
			vipsChanged = true
		case <-dueTimer.C:
			vipsChanged = true
		case <-r.cfg.InterfacesChanged:
			interfaces := r.cfg.Interfaces()
			r.updateAddresses(interfaces)
			r.updateLinks(interfaces)
		case <-r.sessions.Changed():
			r.syncBFD()
		case <-r.detector.startTimer.C:
			r.syncBFD()
		case <-poll.C:
			r.pollBFD()
			configChanged = r.pollGateways()
		}
		if configChanged {
			r.configured = false
		}
		if (vipsChanged || configChanged) && r.plan.Config != nil {
			nextDue := r.reconcile()
			dueTimer.Reset(cmp.Or(nextDue, time.Hour))
		}
	}
}

// updatePlan stores a plan, and reports whether more than its VIPs has changed.
func (r *Routes) updatePlan(ctx context.Context, p Plan) bool {
	before := r.plan
	r.plan = p
	if p.Config == before.Config {
		return p.Outdated != before.Outdated
	}
	r.passwords.set(ctx, secretsOf(p.Config, r.cfg.Node))
	return true
}

// updateControlPlane stores the routes for the control-plane VIP, and reports whether they have changed.
func (r *Routes) updateControlPlane(c bgp.ControlPlane) bool {
	if slices.Equal(c.Addresses, r.controlPlane.Addresses) && slices.Equal(c.Routers, r.controlPlane.Routers) {
		return false
	}
	r.controlPlane = c
	return true
}

// updateAddresses updates the next hops and the BFD sessions if the node's addresses have changed. Most changes of
// interfaces, such as those for each new Pod, leave them as they are.
func (r *Routes) updateAddresses(interfaces []netlink.Device) {
	addresses := addressesOf(interfaces)
	if slices.Equal(addresses, r.addresses) {
		return
	}
	r.addresses = addresses
	r.sessions.AddressesChanged()
	r.syncBFD() // a router may have changed between single-hop and multihop
}

// addressesOf returns the addresses of these interfaces that could be next hops.
func addressesOf(interfaces []netlink.Device) []netip.Prefix {
	var out []netip.Prefix
	for _, iface := range interfaces {
		out = append(out, iface.Addrs...)
	}
	return slices.DeleteFunc(out, func(p netip.Prefix) bool { return !p.Addr().IsGlobalUnicast() })
}

// linkStates records by ifindex whether an interface is up. It omits those that have never been up, so that the
// interface of a new Pod does not count as restored.
type linkStates map[int]bool

// updateLinks tells the sessions if an interface has come back up.
func (r *Routes) updateLinks(interfaces []netlink.Device) {
	links := linkStates{}
	for _, iface := range interfaces {
		wasUp, known := r.links[iface.Index]
		if known || iface.Up {
			links[iface.Index] = iface.Up
		}
		if known && !wasUp && iface.Up {
			r.sessions.LinkRestored()
		}
	}
	r.links = links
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
	return r.peers.refresh(r.plan.Config, r.sessions.State())
}

// reconcile computes the desired state from the newest plan, and passes it to the drivers. It returns the time until
// the next route is due to be advertised, or 0 if none is.
func (r *Routes) reconcile() time.Duration {
	due, nextDue := r.dueVIPs()
	// Start no session while an initial route is waiting: a router with graceful restart would drop the copy of that
	// route that it has kept from the previous speaker.
	if r.handoffGate.Starting() {
		return nextDue
	}
	if r.configured {
		r.updateRoutes(due)
	} else {
		r.configure(due)
	}
	return nextDue
}

// configure plans the sessions and all routes.
func (r *Routes) configure(due bgp.VIPs) {
	r.started = true
	r.configured = true
	r.peers.resolve(r.plan.Config, r.sessions.State())
	desired := r.planner.Configure(r.peers.resolved, r.cfg.Node, due, r.inputs())

	r.mu.Lock()
	r.desired = desired
	r.secretErrors = r.passwords.problems()
	r.mu.Unlock()
	r.sessions.Set(desired)
	r.syncBFD()
}

// updateRoutes plans the routes of the VIPs that have changed, and wakes only those whom that concerns.
func (r *Routes) updateRoutes(due bgp.VIPs) {
	before := r.desired
	desired := r.planner.Update(due)

	r.mu.Lock()
	r.desired = desired
	r.mu.Unlock()
	if !slices.Equal(desired.Sessions, before.Sessions) {
		r.sessions.Set(desired)
	}
	if desired.Services != before.Services {
		r.cfg.Changed()
	}
}

func (r *Routes) inputs() bgp.Inputs {
	return bgp.Inputs{
		Secret:       r.passwords.get,
		Previous:     r.desired.Sessions,
		NoBFD:        r.cfg.NoBFD,
		ControlPlane: r.controlPlane,
		Outdated:     r.plan.Outdated,
	}
}

// dueVIPs returns the plan's VIPs that are not waiting for connection handoff, and the time until the
// next waiting one times out, or 0 if none is waiting. A new route makes routers rehash established connections to this
// node, so it waits for the rules that forward them to their original nodes.
func (r *Routes) dueVIPs() (bgp.VIPs, time.Duration) {
	if !r.cfg.ConnectionHandoff {
		return r.plan.VIPs, 0
	}
	return r.handoffGate.Step(r.plan.VIPs, r.announceable, time.Now())
}

// syncBFD updates the BFD sessions from the BGP sessions, and calls Config.Changed.
func (r *Routes) syncBFD() {
	r.detector.set(r.desired, r.sessions.State())
	r.cfg.Changed()
}

// SPDX-License-Identifier: Apache-2.0

//go:build linux

package datapath

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/chain"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/telemetry"
	"github.com/heraldlb/herald/speaker/failover"
)

// chains is the part of the loop that drives the chains of BGP, and probes the paths of all chains.
type chains struct {
	tracker *chain.Tracker
	network *election.Network // nil until SetNetwork
	// ready is the output of the tracker's last step, and timer fires when the next one is due.
	ready chain.Ready
	timer *time.Timer
	// announceable is what Config.Announceable has got last.
	announceable map[netip.Addr]bool

	// probeTimer fires when the next step of the prober is due.
	prober     *ruleset.Prober
	probeTimer *time.Timer
}

func newChains(cfg *Config) *chains {
	prober := &ruleset.Prober{}
	tracker := chain.NewTracker(chain.Config{
		Self:        cfg.Node,
		Addr:        cfg.Tunnel.Local.Addr(),
		Unreachable: prober.IsUnreachable,
		Timeout:     cfg.DrainTimeout,
		Lease:       cfg.Lease,
	})
	return &chains{tracker: tracker, timer: stoppedTimer(), prober: prober, probeTimer: stoppedTimer()}
}

func stoppedTimer() *time.Timer {
	timer := time.NewTimer(time.Hour)
	timer.Stop()
	return timer
}

// setNetwork takes what the engine knows of the other nodes.
func (l *loop) setNetwork(network *election.Network) {
	l.chains.network = network
	l.chains.tracker.SetSpeakers(network.Speakers)
	l.reconcile(false)
}

// stepChains brings the chains up to date. It reports false if they are not known yet: the rules of the last speaker
// are better than incomplete ones.
func (l *loop) stepChains() (known bool) {
	c := l.chains
	if l.cfg.DrainTimeout == 0 {
		return true
	}
	if c.network == nil {
		return false
	}
	now := time.Now()
	c.tracker.SetVIPs(now, ruleset.ChainVIPs(l.inputs, l.roles.List))
	c.ready = c.tracker.Step(now)
	l.limits.ObserveChains(now, &c.ready)
	if c.ready.Active {
		l.idle = false
	}
	c.resetTimers()
	return c.ready.Known
}

// publishChains tells the other speakers of which chains this node is a member, and BGP what it may announce. Call it
// after each reconcile: a node whose rules could not be written is not Forwarding, but its routes do not wait.
func (l *loop) publishChains(roles []ruleset.Role) {
	c := l.chains
	if l.cfg.DrainTimeout == 0 {
		return
	}
	update := failover.ChainUpdate{Monitor: c.ready.Monitor}
	if l.tablesErr == nil {
		update.Membership = c.ready.Membership
	}
	l.chainUpdates.Put(update)
	c.tracker.SetPublished(time.Now())
	c.prober.SetRoles(l.inputs, roles, c.network)
	c.resetTimers()
	if !maps.Equal(c.announceable, c.ready.Announceable) {
		c.announceable = c.ready.Announceable
		l.cfg.Announceable(c.announceable)
	}
}

func (c *chains) resetTimers() {
	if next := c.tracker.Next(); !next.IsZero() {
		c.timer.Reset(time.Until(next))
	}
	if next := c.prober.Next(); !next.IsZero() {
		c.probeTimer.Reset(time.Until(next))
	}
}

// probePaths evaluates and sends the probes that are due, and updates the rules if a path has failed or recovered.
func (l *loop) probePaths() {
	c := l.chains
	for _, probe := range c.prober.Step(time.Now(), l.tables.Echoes()) {
		if err := l.tables.SendProbe(probe); err != nil { // it counts as lost, as it is if the firewall refuses it
			l.cfg.Logger.Debug("cannot send a path probe", telemetry.KeyNode, probe.To.Node, telemetry.KeyError, err)
		}
	}
	if !slices.Equal(l.inputs.Unreachable, c.prober.Unreachable()) {
		l.reconcile(false)
	}
	c.resetTimers()
}

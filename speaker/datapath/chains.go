// SPDX-License-Identifier: Apache-2.0

//go:build linux

package datapath

import (
	"context"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/heraldlb/herald/internal/core/chain"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/healthcheck"
	"github.com/heraldlb/herald/speaker/failover"
)

// chains is the part of the loop that drives the connection draining of BGP.
type chains struct {
	tracker *chain.Tracker
	network *election.Network // nil until SetNetwork
	// ready is the output of the tracker's last step, and timer fires when the next one is due.
	ready chain.Ready
	timer *time.Timer
	// announceable is what Config.Announceable has got last.
	announceable map[netip.Addr]bool

	// dueProbes have not been started yet.
	dueProbes    []chain.Probe
	probeResults chan probeResult
	probes       sync.WaitGroup
}

// probeResult is the outcome of a chain.Probe.
type probeResult struct {
	node     model.NodeName
	answered bool
}

func newChains(cfg *Config) *chains {
	timer := time.NewTimer(time.Hour)
	timer.Stop()
	return &chains{
		tracker:      chain.NewTracker(chain.Config{Self: cfg.Node, Timeout: cfg.DrainTimeout, Lease: cfg.Lease}),
		timer:        timer,
		probeResults: make(chan probeResult),
	}
}

// setNetwork takes what the engine knows of the other nodes.
func (l *loop) setNetwork(network *election.Network) {
	l.chains.network = network
	l.chains.tracker.SetSpeakers(time.Now(), network.Speakers)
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
	c.dueProbes = append(c.dueProbes, c.ready.Probes...)
	if c.ready.Active {
		l.idle = false
	}
	c.resetTimer()
	return c.ready.Known
}

// publishChains tells the other speakers of which chains this node is a member, and BGP what it may announce. Call it
// after each reconcile: a node whose rules could not be written is not Forwarding, but its routes do not wait.
func (l *loop) publishChains() {
	c := l.chains
	if l.cfg.DrainTimeout == 0 {
		return
	}
	update := failover.ChainUpdate{Monitor: c.ready.Monitor}
	if l.tablesErr == nil {
		update.Membership = c.ready.Membership
		update.Membership.TunnelFailed = l.tunnelFailed()
	}
	l.chainUpdates.Put(update)
	c.tracker.SetPublished(time.Now())
	c.resetTimer()
	if !maps.Equal(c.announceable, c.ready.Announceable) {
		c.announceable = c.ready.Announceable
		l.cfg.Announceable(c.announceable)
	}
}

func (c *chains) resetTimer() {
	if next := c.tracker.Next(); !next.IsZero() {
		c.timer.Reset(time.Until(next))
	}
}

// startProbes begins the probes that are due. Their results arrive at probeResults until ctx ends.
func (c *chains) startProbes(ctx context.Context) {
	for _, probe := range c.dueProbes {
		c.probes.Go(func() {
			answered := healthcheck.KernelAnswers(ctx, probe.Addr.String(), chain.ProbeInterval)
			select {
			case c.probeResults <- probeResult{node: probe.Node, answered: answered}:
			case <-ctx.Done():
			}
		})
	}
	c.dueProbes = nil
}

// SPDX-License-Identifier: Apache-2.0

//go:build linux

package datapath

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/api/v1beta1"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/handoffchain"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/nft"
	"github.com/heraldlb/herald/internal/telemetry"
)

// chains is the part of the loop that drives the chains of BGP, and probes the paths of all chains.
type chains struct {
	cfg     *Config
	tracker *handoffchain.Tracker
	network *ruleset.Network // nil until SetNetwork
	// ready is the output of the tracker's last step, and timer fires when the next one is due.
	ready handoffchain.Ready
	timer *time.Timer
	// announceable is what Config.Announceable has got last.
	announceable map[netip.Addr]bool

	// probeTimer fires when the next step of the prober is due.
	prober     *ruleset.Prober
	probeTimer *time.Timer
}

func newChains(cfg *Config) *chains {
	c := &chains{cfg: cfg, timer: stoppedTimer(), prober: &ruleset.Prober{}, probeTimer: stoppedTimer()}
	c.tracker = handoffchain.NewTracker(handoffchain.Config{
		Self:         cfg.Node,
		Addr:         cfg.Addr,
		Unreachable:  c.prober.IsUnreachable,
		SharesSubnet: func(node handoffchain.Node, family model.Family) bool { return c.network.SharesSubnet(node, family) },
		Timeout:      cfg.ConnectionHandoffTimeout,
		Lease:        cfg.Lease,
	})
	return c
}

func stoppedTimer() *time.Timer {
	timer := time.NewTimer(time.Hour)
	timer.Stop()
	return timer
}

// setNetwork takes what the engine knows of the other nodes.
func (c *chains) setNetwork(network *ruleset.Network) {
	c.network = network
	c.tracker.SetSpeakers(network.Speakers)
}

// step returns the roles of L2 mode together with those of BGP. It reports false if the chains are not known yet: the
// rules of the last speaker are better than incomplete ones.
func (c *chains) step(in *ruleset.Inputs, l2 []ruleset.Role) (roles []ruleset.Role, known bool) {
	if !in.ConnectionHandoff {
		return l2, true
	}
	if c.network == nil {
		return nil, false
	}
	now := time.Now()
	c.tracker.SetVIPs(now, ruleset.ChainVIPs(in, l2))
	c.ready = c.tracker.Step(now)
	c.resetTimers()
	return ruleset.WithChains(l2, c.ready.Chains, c.network), c.ready.Known
}

// publish tells BGP what it may announce, and returns what to tell the other speakers. Call it after each attempt to
// write the rules: a node without them is no member, but its routes do not wait.
func (c *chains) publish(in *ruleset.Inputs, roles []ruleset.Role, hasRules bool) (extension election.Extension) {
	if !in.ConnectionHandoff {
		return extension
	}
	extension.Monitor = c.ready.Monitor
	if hasRules {
		extension.Data = c.ready.Membership.Encode()
	}
	c.tracker.SetPublished(time.Now())
	c.prober.SetRoles(in, roles, c.network)
	c.resetTimers()
	if !maps.Equal(c.announceable, c.ready.Announceable) {
		c.announceable = c.ready.Announceable
		c.cfg.Announceable(c.announceable)
	}
	return extension
}

func (c *chains) resetTimers() {
	if next := c.tracker.Next(); !next.IsZero() {
		c.timer.Reset(time.Until(next))
	}
	if next := c.prober.Next(); !next.IsZero() {
		c.probeTimer.Reset(time.Until(next))
	}
}

// probePaths evaluates and sends the probes that are due, and reports whether a path has failed or recovered.
func (c *chains) probePaths(tables nft.Written) (changed bool) {
	before := c.prober.Unreachable()
	for _, probe := range c.prober.Step(time.Now(), tables.Echoes()) {
		if err := tables.SendProbe(probe); err != nil { // it counts as lost, as it is if the firewall refuses it
			c.cfg.Logger.Debug("cannot send a path probe", telemetry.KeyNode, probe.To.Node, telemetry.KeyError, err)
		}
	}
	c.resetTimers()
	return !slices.Equal(before, c.prober.Unreachable())
}

func (c *chains) addStatus(status *v1beta1.RulesStatus) {
	status.LongestChain = int32(c.ready.Longest)
	for _, node := range c.ready.InOtherSubnets {
		status.NodesInOtherSubnets = append(status.NodesInOtherSubnets, string(node))
	}
	if problem := c.prober.Problem(); problem != "" {
		status.Firewall = append(status.Firewall, problem)
		status.HandoffBlocked = true
	}
}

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
	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/nft"
	"github.com/heraldlb/herald/internal/telemetry"
)

// handoff is the part of the loop that deals with connection handoff. The nodes that may have connections to a VIP form
// its handoff chain, along which a TCP packet is forwarded until it reaches the node with its conntrack entry. handoff
// tracks the BGP handoff chains, and probes the paths to the members of both L2 and BGP handoff chains.
type handoff struct {
	cfg     *Config
	tracker *handoffchain.Tracker
	network *ruleset.Network // nil until SetNetwork
	// ready is the output of the tracker's last step, and timer fires when the next one is due.
	ready handoffchain.Ready
	timer *time.Timer
	// announceable is the value last passed to Config.Announceable.
	announceable map[netip.Addr]bool

	// probeTimer fires when the next step of the prober is due.
	prober     *ruleset.Prober
	probeTimer *time.Timer
}

func newHandoff(cfg *Config) *handoff {
	h := &handoff{cfg: cfg, timer: stoppedTimer(), prober: &ruleset.Prober{}, probeTimer: stoppedTimer()}
	h.tracker = handoffchain.NewTracker(handoffchain.Config{
		Self:        cfg.Node,
		Addr:        cfg.Addr,
		Unreachable: h.prober.IsUnreachable,
		SharesSubnet: func(node handoffchain.Node, family model.Family) bool {
			return h.network.SharesSubnet(node, family)
		},
		Timeout: cfg.ConnectionHandoffTimeout,
		Lease:   cfg.Lease,
	})
	return h
}

func stoppedTimer() *time.Timer {
	timer := time.NewTimer(time.Hour)
	timer.Stop()
	return timer
}

// setNetwork records the failover engine's view of the other nodes.
func (h *handoff) setNetwork(network *ruleset.Network) {
	h.network = network
	h.tracker.SetSpeakers(network.Speakers)
}

// step returns the L2 roles merged with the BGP handoff chains. A role is what this node does for one VIP, as its owner
// or as a member of its chain. known is false until the handoff chains have been determined after a start. The caller
// must then keep the previous speaker's rules, because incomplete ones would break connections.
func (h *handoff) step(in *ruleset.Inputs, l2 []ruleset.Role) (roles []ruleset.Role, known bool) {
	if !in.ConnectionHandoff {
		return l2, true
	}
	if h.network == nil {
		return nil, false
	}
	now := time.Now()
	h.tracker.SetVIPs(now, ruleset.HandoffVIPs(in, l2))
	h.ready = h.tracker.Step(now)
	h.resetTimers()
	return ruleset.WithHandoffChains(l2, h.ready.Chains, h.network), h.ready.Known
}

// publish tells BGP which VIPs it may advertise, and returns the data to gossip to the other speakers. Call it after
// each attempt to write the rules. If that failed (hasRules is false), the node publishes no membership, but still
// advertises its routes.
func (h *handoff) publish(in *ruleset.Inputs, roles []ruleset.Role, hasRules bool) (extension election.Extension) {
	if !in.ConnectionHandoff {
		return extension
	}
	extension.Monitor = h.ready.Monitor
	if hasRules {
		extension.Data = h.ready.Membership.Encode()
	}
	h.tracker.SetPublished(time.Now())
	h.prober.SetRoles(in, roles, h.network)
	h.resetTimers()
	if !maps.Equal(h.announceable, h.ready.Announceable) {
		h.announceable = h.ready.Announceable
		h.cfg.Announceable(h.announceable)
	}
	return extension
}

func (h *handoff) resetTimers() {
	if next := h.tracker.Next(); !next.IsZero() {
		h.timer.Reset(time.Until(next))
	}
	if next := h.prober.Next(); !next.IsZero() {
		h.probeTimer.Reset(time.Until(next))
	}
}

// probePaths evaluates and sends the probes that are due, and reports whether a path has failed or recovered.
func (h *handoff) probePaths(tables nft.Written) (changed bool) {
	before := h.prober.Unreachable()
	for _, probe := range h.prober.Step(time.Now(), tables.Echoes()) {
		if err := tables.SendProbe(probe); err != nil { // the probe then counts as lost
			h.cfg.Logger.Debug("cannot send a path probe", telemetry.KeyNode, probe.To.Node, telemetry.KeyError, err)
		}
	}
	h.resetTimers()
	return !slices.Equal(before, h.prober.Unreachable())
}

func (h *handoff) addStatus(status *v1beta1.RulesStatus) {
	status.LongestChain = int32(h.ready.Longest)
	status.NodesInOtherSubnets = prose.Strings(h.ready.InOtherSubnets)
	if problem := h.prober.Problem(); problem != "" {
		status.Firewall = append(status.Firewall, problem)
		status.HandoffBlocked = true
	}
}

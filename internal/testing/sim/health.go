// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/readiness"
)

// checkLatency is how long a health check that passes takes, and a message about one.
const checkLatency = time.Millisecond

// HangNode hangs or resumes all processes of a node, as a dead disk does. Its kernel keeps running.
func (c *Cluster) HangNode(name model.NodeName, hung bool) {
	c.trace("user space of %s hangs: %v", name, hung)
	n := c.byName[name]
	n.hung = hung
	c.setPaused(n, hung)
}

// SetKubeProxyHung sets whether kube-proxy hangs on a node. Its rules keep working.
func (c *Cluster) SetKubeProxyHung(name model.NodeName, hung bool) {
	c.trace("kube-proxy of %s hangs: %v", name, hung)
	n := c.byName[name]
	n.kubeProxyHung = hung
	c.step(n, func(m *election.Machine) { m.SetReadiness(n.readiness()) })
}

// SetRulesFlushed sets whether a node has lost kube-proxy's rules. It then routes packets for a VIP on to its owner.
func (c *Cluster) SetRulesFlushed(name model.NodeName, flushed bool) {
	c.trace("rules of %s are flushed: %v", name, flushed)
	c.byName[name].rulesFlushed = flushed
}

// SetRejecting sets whether a firewall on a node rejects all connections to the node itself, with a TCP reset. It drops
// the messages of the speakers too. Forwarded traffic, ARP and NDP still pass.
func (c *Cluster) SetRejecting(name model.NodeName, rejecting bool) {
	c.byName[name].rejecting = rejecting
	c.SetFirewalled(name, rejecting)
}

// readiness returns the state of the node's readiness gate, which holds back no VIP.
func (n *node) readiness() readiness.State {
	state := readiness.State{Node: readiness.Node{HasRules: true, ProxyMode: "nftables"}}
	if n.kubeProxyHung {
		state.Fault = readiness.KubeProxyHung
	}
	return state
}

// sendHealthChecks carries out the health checks of a step.
func (c *Cluster) sendHealthChecks(n *node, ready *election.Ready) {
	for _, name := range ready.UserSpaceChecks {
		result, took := c.checkUserSpace(n, c.byName[name])
		c.inputAfter(took, n, func(m *election.Machine) { m.ReceiveUserSpaceResult(name, result) })
	}
	if ready.Watch != nil {
		n.speaker.watch = *ready.Watch
	}
	for _, syn := range ready.SYNs {
		outcome := health.Outcome{Result: c.probeDataPath(n, &syn), Requester: syn.Requester}
		took := health.ProbeTimeout
		if outcome.Passed {
			took = checkLatency
		}
		c.inputAfter(took, n, func(m *election.Machine) { m.ReceiveOutcome(outcome) })
	}
	for _, e := range ready.HealthMessages {
		if to := c.byName[e.To]; c.canGossip(n, to) && !c.dropsPacket(LAN, n, to.name) {
			c.inputAfter(checkLatency, to, func(m *election.Machine) { m.ReceiveHealthMessage(&e.Message) })
		}
	}
}

// inputAfter gives an input to the speaker that runs on a node now, unless that has ended by then.
func (c *Cluster) inputAfter(d time.Duration, n *node, in input) {
	s := n.speaker
	c.After(d, func() {
		if n.speaker == s {
			c.step(n, in)
		}
	})
}

// connects reports whether a packet gets from one node to another on a segment, and a reply gets back.
func (c *Cluster) connects(from, to *node, seg Segment) bool {
	if !c.passes(from, to, seg) || !c.passes(to, from, seg) {
		return false
	}
	return !c.dropsPacket(seg, from, to.name) && !c.dropsPacket(seg, to, from.name)
}

// checkUserSpace returns the result of a user space check, and how long that takes.
func (c *Cluster) checkUserSpace(from, to *node) (liveness.UserSpaceResult, time.Duration) {
	switch {
	case !c.connects(from, to, LAN):
		return liveness.UserSpaceUnreachable, liveness.UserSpaceTimeout
	case to.rejecting:
		return liveness.UserSpaceSilent, checkLatency
	case to.hung:
		return liveness.UserSpaceSilent, liveness.UserSpaceTimeout
	}
	return liveness.UserSpaceResponds, checkLatency
}

// probeDataPath returns the result of a data path probe.
func (c *Cluster) probeDataPath(from *node, syn *health.SYN) health.Result {
	if c.OnSYN != nil {
		c.OnSYN(from.name)
	}
	failed := health.Result{ID: syn.ID}
	seg := segmentOf(syn.Interface)
	vip := syn.Target.Addr()
	through := c.byName[c.nodeWithMAC(syn.MAC)]
	if c.cfg.PrivateVLAN || !c.connects(from, through, seg) {
		return failed
	}
	if through.rulesFlushed {
		through = c.byName[c.Owner(vip)]
		if through == nil || through == from || !c.connects(from, through, seg) {
			return failed
		}
	}
	if !c.Forwards(through.name, vip) {
		return failed
	}
	through.answer(syn.Target, health.ProbeMark<<16)
	return health.Result{ID: syn.ID, Passed: true, From: interfaceOn(seg, through.host).MAC}
}

// Forwards reports whether a connection to a VIP that enters through a node gets an answer from a Pod.
func (c *Cluster) Forwards(name model.NodeName, vip netip.Addr) bool {
	return !c.byName[name].rulesFlushed && (c.DropConnection == nil || !c.DropConnection(name, vip))
}

// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
)

// checkLatency is the duration of a user space check that does not time out.
const checkLatency = time.Millisecond

// HangNode hangs or resumes all processes of a node, as a dead disk does. Its kernel keeps running.
func (c *Cluster) HangNode(name model.NodeName, hung bool) {
	c.noteChange("user space of %s hangs: %v", name, hung)
	n := c.byName[name]
	n.hung = hung
	c.setPaused(n, hung)
}

// SetRejecting sets whether a firewall on a node rejects all connections to the node itself, with a TCP reset. It drops
// the messages of the speakers too. Forwarded traffic, ARP and NDP still pass.
func (c *Cluster) SetRejecting(name model.NodeName, rejecting bool) {
	c.byName[name].rejecting = rejecting
	c.SetFirewalled(name, rejecting)
}

// sendUserSpaceChecks carries out the user space checks of a step.
func (c *Cluster) sendUserSpaceChecks(n *node, ready *election.Ready) {
	for _, name := range ready.UserSpaceChecks {
		if !n.speaker.election.NodeAddr(name).IsValid() {
			continue
		}
		result, took := c.checkUserSpace(n, c.byName[name])
		c.inputAfter(took, n, func(m *election.Machine) { m.ReceiveUserSpaceResult(name, result) })
	}
}

// inputAfter delivers an input to a node's current speaker after a delay. It is discarded if that speaker has exited.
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
	var result liveness.UserSpaceResult
	var took time.Duration
	for _, daemon := range []Component{KubeProxy, Kubelet} {
		answer, latency := c.askDaemon(from, to, daemon)
		if answer == liveness.UserSpaceServes {
			return answer, latency
		}
		result = max(result, answer)
		took = max(took, latency)
	}
	return result, took
}

// askDaemon returns the result and duration of a health check from one node to a daemon on another.
func (c *Cluster) askDaemon(from, to *node, daemon Component) (liveness.UserSpaceResult, time.Duration) {
	haveIPs := from.runs(IP) && to.runs(IP)
	switch {
	case !haveIPs || !c.connects(from, to, LAN) || slices.Contains(c.cfg.ClosedPorts, daemon):
		return liveness.UserSpaceUnreachable, liveness.UserSpaceTimeout
	case to.rejecting || !to.runs(daemon):
		return liveness.UserSpaceRefused, checkLatency
	case to.hung:
		return liveness.UserSpaceSilent, liveness.UserSpaceTimeout
	case daemon == KubeProxy: // it reports that it is healthy before it has written any rule
		return liveness.UserSpaceServes, checkLatency
	}
	return liveness.UserSpaceResponds, checkLatency
}

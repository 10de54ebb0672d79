// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

// UserSpaceResult is the result of a user space check: an HTTP request to a daemon that runs on every node, such as
// kube-proxy (docs/development/protocol.md, section 4.5).
type UserSpaceResult uint8

// The results, ordered from the weakest to the strongest sign of life.
const (
	// UserSpaceUnreachable means that not even the node's kernel has answered: the node is down, or behind a firewall.
	UserSpaceUnreachable UserSpaceResult = iota
	// UserSpaceRefused means that the kernel has refused the connection: no daemon is listening.
	UserSpaceRefused
	// UserSpaceSilent means that the kernel has accepted the connection, but no process has responded within
	// UserSpaceTimeout.
	UserSpaceSilent
	// UserSpaceResponds means that a process has responded, with any status.
	UserSpaceResponds
	// UserSpaceServes means that kube-proxy is healthy. That is the best evidence that another node can get, but no
	// proof: after a boot, kube-proxy is healthy before it has written any rule. The kubelet is no evidence at all: it
	// starts before the containers, and outlives them.
	UserSpaceServes
)

const (
	// blockedAfterChecks is how many checks in a row must fail, while a peer's speaker runs, to count as blocked.
	blockedAfterChecks = 3
	// rememberedChecks is the number of routine intervals for which a passed check proves that checks reach the peer;
	// see userSpaceVerified.
	rememberedChecks = 6
	// checksPerTimeout is the number of checks in each UserSpaceTimeout while a peer's speaker is silent.
	checksPerTimeout = 4
)

// userSpace is what the user space checks of a peer have shown.
type userSpace struct {
	// lastCheck is when the last check was asked for.
	lastCheck time.Time
	// lastResult is the result that has arrived last.
	lastResult UserSpaceResult
	// lastResponse is when a process last responded. It is zero if none has, or if the checks have proved wrong.
	lastResponse time.Time
	// lastServed is when the result was last UserSpaceServes. It is zero if it never was.
	lastServed time.Time
	// failuresWhileUp counts the checks in a row that have failed although the peer's speaker was running.
	failuresWhileUp int
	// booting means that a check was refused, and that no process has responded since. The daemons of a hung node
	// keep their sockets, so this node is starting up or shutting down.
	booting bool
	// blocked is whether Detector.BlockedPeers has the peer.
	blocked bool
	// hung and hungSince are the results of Detector.Hung and Detector.HungSince.
	hung      bool
	hungSince time.Time
}

// hangChecker schedules user space checks, and decides which peers hang.
type hangChecker struct{ *step }

// checkUserSpace asks for a user space check of a monitored peer if one is due, and decides whether the peer hangs.
func (c *hangChecker) checkUserSpace(p *peer) {
	if !c.cfg.CheckUserSpace || !p.monitored || p.lowPriority {
		c.setHung(p, false)
		c.setBlocked(p, false)
		return
	}
	c.setBlocked(p, p.state == Up && p.userSpace.failuresWhileUp >= blockedAfterChecks)
	// While the speaker runs, so does user space. The checks then only show that they work on this path.
	// And a hung node accepts no connections, so fast checks would fill its listen queues.
	interval := routineUserSpaceInterval
	undecided := p.state != Up && !p.userSpace.hung
	if undecided && p.userSpaceVerified() {
		interval = UserSpaceTimeout / checksPerTimeout
	}
	if c.now.Sub(p.userSpace.lastCheck) >= interval {
		p.userSpace.lastCheck = c.now
		c.ready.UserSpaceChecks = append(c.ready.UserSpaceChecks, p.name)
	}

	silence := min(c.now.Sub(p.lastHeartbeat), c.now.Sub(p.userSpace.lastResponse))
	onlyKernelAnswers := p.userSpace.lastResult == UserSpaceSilent || p.userSpace.lastResult == UserSpaceRefused
	silent := onlyKernelAnswers && silence >= c.stallLimit(p)
	c.setHung(p, silent && p.userSpaceVerified())
}

// stallLimit is how long after the last heartbeat of a peer its processes may merely be stalled: until a check that
// began when it became Suspect has timed out, and at least until it is Down.
func (s *step) stallLimit(p *peer) time.Duration {
	return max(s.timing.SuspectAfter()+UserSpaceTimeout, s.downAfter(p))
}

// userSpaceVerified reports whether the checks of a peer still passed shortly before its last heartbeat, or have since.
// Only then does a failed check prove anything.
func (p *peer) userSpaceVerified() bool {
	last := p.userSpace.lastResponse
	return !last.IsZero() && p.lastHeartbeat.Sub(last) < rememberedChecks*routineUserSpaceInterval
}

func (c *hangChecker) setHung(p *peer, hung bool) {
	if p.userSpace.hung != hung {
		p.userSpace.hung = hung
		p.userSpace.hungSince = c.now
		c.ready.Changed = true
	}
}

func (c *hangChecker) setBlocked(p *peer, blocked bool) {
	if p.userSpace.blocked != blocked {
		p.userSpace.blocked = blocked
		c.ready.Changed = true
	}
}

// ReceiveUserSpaceResult takes the result of a check in Ready.UserSpaceChecks.
func (d *Detector) ReceiveUserSpaceResult(node model.NodeName, result UserSpaceResult) {
	p := d.peers.byName[node]
	if p == nil {
		return
	}
	p.userSpace.lastResult = result
	if result == UserSpaceServes {
		p.userSpace.lastServed = d.now
	}
	if result == UserSpaceRefused && !p.userSpace.hung {
		p.userSpace.booting = true
	}
	if result >= UserSpaceResponds {
		p.userSpace.booting = false
		p.userSpace.lastResponse = d.now
		p.userSpace.failuresWhileUp = 0
	} else if p.state == Up {
		p.userSpace.failuresWhileUp++
	}
}

// LastServed returns when a check of a monitored peer last had the result UserSpaceServes. It is zero if none has.
func (d *Detector) LastServed(node model.NodeName) time.Time {
	if p := d.peers.byName[node]; p != nil {
		return p.userSpace.lastServed
	}
	return time.Time{}
}

// DistrustUserSpaceChecks clears a peer's hung state. Call it when the peer's speaker is known to be running even
// though this node cannot reach it. A firewall that rejects connections looks like a node without processes, so the
// peer is not considered hung again until one of its checks has passed.
func (d *Detector) DistrustUserSpaceChecks(node model.NodeName) {
	if p := d.peers.byName[node]; p != nil && p.userSpace.hung {
		p.userSpace.lastResponse = time.Time{}
		d.hangs.setHung(p, false)
	}
}

// Hung reports whether the kernel of a monitored peer runs, while neither its speaker nor any other process responds.
func (d *Detector) Hung(node model.NodeName) bool {
	p := d.peers.byName[node]
	return p != nil && p.userSpace.hung
}

// HungSince returns when a peer was found to be hung. Call it only if Hung reports true.
func (d *Detector) HungSince(node model.NodeName) time.Time {
	return d.peers.byName[node].userSpace.hungSince
}

// HungPeers returns the peers to report as hung, sorted. A booting node loses its VIPs in the same way, but needs no
// attention.
func (d *Detector) HungPeers() (nodes []model.NodeName) {
	for _, p := range d.peers.active {
		if p.userSpace.hung && !p.userSpace.booting {
			nodes = append(nodes, p.name)
		}
	}
	return nodes
}

// BlockedPeers returns the peers whose speakers run while all checks of their user space fail, sorted. A firewall
// probably blocks the checks, so these peers would never be found Hung.
func (d *Detector) BlockedPeers() (nodes []model.NodeName) {
	for _, p := range d.peers.active {
		if p.userSpace.blocked {
			nodes = append(nodes, p.name)
		}
	}
	return nodes
}

// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
)

// memberlistInterval is how often the model of memberlist looks for changes.
const memberlistInterval = 250 * time.Millisecond

// member is what the memberlist of one speaker knows of another node.
type member struct {
	alive bool
	// deadline is when the node is declared dead unless it is reachable before. It is 0 until the first run.
	deadline time.Duration
}

// runMemberlist models memberlist on all speakers that run.
func (c *Cluster) runMemberlist() {
	for _, n := range c.nodes {
		if n.speaker == nil || n.paused {
			continue
		}
		changes := c.updateMembers(n)
		if len(changes) == 0 {
			continue
		}
		c.step(n, func(m *election.Machine) {
			for name, alive := range changes { // the order makes no difference
				m.SetMember(name, alive)
			}
		})
	}
}

// updateMembers returns the nodes that have joined (true) or failed (false) in one speaker's view. A reachable speaker
// joins immediately. An unreachable one is marked as failed after one to two times minSuspicionTime.
func (c *Cluster) updateMembers(n *node) map[model.NodeName]bool {
	suspicion := c.minSuspicionTime()
	changes := map[model.NodeName]bool{}
	for i, peer := range c.nodes {
		m := &n.speaker.members[i]
		peerRuns := peer != n && peer.speaker != nil && !peer.paused
		reachable := peerRuns && c.canGossip(n, peer) && c.canGossip(peer, n)
		if reachable || m.deadline == 0 {
			m.deadline = c.now + suspicion + c.upTo(suspicion)
		}
		alive := reachable || (m.alive && c.now < m.deadline)
		if alive != m.alive {
			m.alive = alive
			changes[peer.name] = alive
		}
	}
	return changes
}

// MemberlistDelay returns the longest time that memberlist needs to declare a speaker dead.
func (c *Cluster) MemberlistDelay() time.Duration { return 2*c.minSuspicionTime() + memberlistInterval }

// minSuspicionTime is the least time that memberlist needs to declare a speaker dead: 2 s, and up to four times as much
// in a large cluster or with a long dead interval, as driver/gossip configures it.
func (c *Cluster) minSuspicionTime() time.Duration {
	unit := time.Duration(1+(len(c.nodes)-1)/24) * time.Second
	unit = max(unit, c.cfg.DeadInterval)
	return 2 * min(unit, 4*time.Second)
}

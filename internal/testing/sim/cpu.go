// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
)

// The CPU time of a step, as measured in a speaker with 4,000 VIPs.
const (
	costPerStep   = 50 * time.Microsecond
	costPerWork   = 800 * time.Nanosecond // for each unit of election.Machine.Work
	costPerClaim  = 3 * time.Microsecond  // to decode or encode it
	costPerAnswer = 2 * time.Microsecond  // for each VIP in a new l2.Desired
)

// SetCPU limits the election on a node to so many millicores, so that each step takes time in proportion to its work.
// With 0, which is the default, steps take no time. The responder is not limited.
//
// In a real speaker, the election competes with planning, status writes and garbage collection. During a failover, it
// gets as little as a quarter of the container's CPU.
func (c *Cluster) SetCPU(name model.NodeName, millicores float64) {
	c.trace("election of %s has %v millicores", name, millicores)
	c.byName[name].millicores = millicores
}

// finishStepLater keeps a speaker busy for as long as its step takes. Only then does the output take effect, and the
// next step gets all inputs that have arrived meanwhile.
func (c *Cluster) finishStepLater(n *node, ready election.Ready) {
	s := n.speaker
	duration := time.Duration(float64(s.stepCost(&ready)) * 1000 / n.millicores)
	s.busy = true
	c.sendKeepalivesUntil(n, c.now+duration)
	c.After(duration, func() {
		if n.speaker != s {
			return
		}
		s.busy = false
		c.finishStep(n, &ready)
		queued := s.queued
		if n.speaker != s || len(queued) == 0 {
			return
		}
		s.queued = nil
		c.step(n, func(m *election.Machine) {
			for _, in := range queued {
				in(m)
			}
		})
	})
}

// sendKeepalivesUntil schedules the keepalives of a step that ends at the given time, as speaker/failover sends them.
func (c *Cluster) sendKeepalivesUntil(n *node, end time.Duration) {
	s := n.speaker
	keepalive := s.election.Keepalive()
	untilNextStep := max(0, s.nextStep.Sub(c.clock(n)))
	for at := c.now + untilNextStep + keepalive.Interval(); at < end; at += keepalive.Interval() {
		c.After(at-c.now, func() {
			if n.speaker != s || n.paused {
				return
			}
			send, _ := keepalive.Beat(c.clock(n))
			for i := range send {
				c.send(n, &send[i])
			}
			s.lease = pace.Later(s.lease, keepalive.Lease())
		})
	}
}

// stepCost returns the CPU time of the step that has produced ready.
func (s *speaker) stepCost(ready *election.Ready) time.Duration {
	claims := s.claimsReceived
	for i := range ready.Send {
		claims += len(ready.Send[i].Claims)
	}
	cost := costPerStep + time.Duration(s.election.Work())*costPerWork + time.Duration(claims)*costPerClaim
	if ready.Responder != nil {
		cost += time.Duration(ready.Responder.VIPs.Len()) * costPerAnswer
	}
	return cost
}

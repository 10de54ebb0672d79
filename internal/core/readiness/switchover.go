// SPDX-License-Identifier: Apache-2.0

package readiness

import (
	"net/netip"
	"time"

	"github.com/heraldlb/herald/internal/core/pace"
)

// Switchover keeps the BGP route of a node whose endpoints are all terminating until a successor can take the traffic.
// A successor is another node with a ready endpoint. It advertises the VIP only when its Gate opens, normally once its
// kube-proxy reports an endpoint at the Service's health check node port. So Switchover waits for the same port, for a
// limited time. It is not safe for concurrent use.
type Switchover struct {
	// Port returns the best of the successors' last answers at a health check node port.
	Port func(port uint16) PortState

	// since maps each VIP that the last Step kept to the time when it started waiting.
	since map[netip.Addr]time.Time
}

// Step takes the VIPs that the node still advertises although its endpoints are terminating, each with its health check
// node port. It returns those to keep, and when the first of them times out, or the zero time.
func (s *Switchover) Step(now time.Time, vips map[netip.Addr]uint16) (keep map[netip.Addr]bool, next time.Time) {
	before := s.since
	s.since = map[netip.Addr]time.Time{}
	keep = map[netip.Addr]bool{}
	for vip, port := range vips { // in any order
		since, known := before[vip]
		if !known {
			since = now
		}
		if until := since.Add(switchoverTimeout(s.Port(port))); now.Before(until) {
			s.since[vip] = since
			keep[vip] = true
			next = pace.Earlier(next, until)
		}
	}
	return keep, next
}

// switchoverTimeout returns how long a route stays while the successors give this answer.
func switchoverTimeout(answer PortState) time.Duration {
	switch answer {
	case NoAnswer:
		return noAnswerTimeout
	case Unresponsive, NotServing:
		return notServingTimeout
	case Serving:
	}
	return 0
}

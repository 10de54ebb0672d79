// SPDX-License-Identifier: Apache-2.0

package election

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
)

// terminatingPenalty exceeds any score, which is a sum of weights up to 100. So it makes a score negative.
const terminatingPenalty = 1 << 24

// TerminatingEndpoints adjusts the candidates of groups with externalTrafficPolicy Local before a Machine gets them
// (section 6.3).
//
// Such a group follows its endpoints. When a Pod is replaced on another node, the node of the old Pod still has the
// established connections, and the Pod serves them while it terminates. So that node stays a candidate for a while,
// with a negative score, which ranks it last.
//
// An owner keeps the group nevertheless, but only while its Pods accept new connections: many servers close their ports
// as soon as they start terminating. The caller probes PortsToProbe, and calls ProbeFailed. After a failure, Apply
// removes the TerminatingPorts of the group, and an owner without any hands the group over (see ranker.rankAsOwner).
//
// Each speaker does this by its own clock. They may disagree for a moment, as they do whenever they get a change from
// the API server at different times. The zero value is ready to use. It is not safe for concurrent use.
type TerminatingEndpoints struct {
	// Limit is how long a node stays a candidate after its last ready endpoint began to terminate.
	Limit time.Duration

	// since has the time at which each node was first seen with only terminating endpoints.
	since map[terminatingNode]time.Time
	// held are the groups of the last Apply that have TerminatingPorts.
	held []*announce.Group
	// failed has the ports that have failed a probe, for as long as a group lists them.
	failed map[netip.AddrPort]bool
}

// terminatingNode is a node that has only terminating endpoints for a group.
type terminatingNode struct {
	group netip.Addr // the key
	node  model.NodeName
}

// Apply returns the groups with the candidates that count now. It does not change its argument. next is when to call it
// again even if the groups stay the same, or zero if there is no need.
func (t *TerminatingEndpoints) Apply(
	now time.Time, groups []announce.Group,
) (adjusted []announce.Group, next time.Time) {
	earlier := t.since
	t.since = map[terminatingNode]time.Time{}
	failedEarlier := t.failed
	t.failed = map[netip.AddrPort]bool{}
	t.held = nil
	if !slices.ContainsFunc(groups, func(g announce.Group) bool { return len(g.Terminating) > 0 }) {
		return groups, next
	}
	adjusted = slices.Clone(groups)
	for i := range adjusted {
		g := &adjusted[i]
		t.checkPorts(g, failedEarlier)
		for _, c := range g.Terminating {
			key := terminatingNode{group: g.Key, node: c.Node}
			t.since[key] = cmp.Or(earlier[key], now)
			end := t.since[key].Add(t.Limit)
			if !now.Before(end) {
				continue
			}
			next = pace.Earlier(next, end)
			c.Score -= terminatingPenalty
			g.Candidates = append(slices.Clone(g.Candidates), c)
			slices.SortFunc(g.Candidates, func(a, b announce.Candidate) int { return cmp.Compare(a.Node, b.Node) })
		}
	}
	return adjusted, next
}

// checkPorts clears the TerminatingPorts of a group if one of them has failed. A group that keeps them joins held.
func (t *TerminatingEndpoints) checkPorts(g *announce.Group, failed map[netip.AddrPort]bool) {
	holds := len(g.TerminatingPorts) > 0
	for _, port := range g.TerminatingPorts {
		if failed[port] {
			t.failed[port] = true
			holds = false
		}
	}
	if holds {
		t.held = append(t.held, g)
	} else {
		g.TerminatingPorts = nil
	}
}

// PortsToProbe returns the ports of the terminating Pods for which this node keeps a group. state is Machine.State.
func (t *TerminatingEndpoints) PortsToProbe(state func(vip netip.Addr) State) (ports []netip.AddrPort) {
	for _, g := range t.held {
		if state(g.Key).owns() {
			ports = append(ports, g.TerminatingPorts...)
		}
	}
	return ports
}

// ProbeFailed records that a port of PortsToProbe has not accepted a connection. It takes effect with the next Apply.
func (t *TerminatingEndpoints) ProbeFailed(port netip.AddrPort) { t.failed[port] = true }

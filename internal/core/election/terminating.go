// SPDX-License-Identifier: Apache-2.0

package election

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
)

// terminatingPenalty is subtracted from a score to make it negative. It exceeds any announce.Candidate.Score.
const terminatingPenalty = 1 << 24

// TerminatingEndpoints adjusts the candidates of groups with externalTrafficPolicy Local before a Machine gets them
// (section 6.3).
//
// Such a group follows its endpoints. When a Pod is replaced on another node, the node of the old Pod still has the
// established connections, and the Pod serves them while it terminates. So that node stays a candidate, with a negative
// score, which ranks it last. Only the Pod's termination grace period limits how long this lasts.
//
// Despite that score, an owner keeps the group for as long as its Pods accept new connections. This has to be tested,
// because many servers close their ports as soon as they start terminating. The caller connects to PortsToProbe, and
// reports failures to ProbeFailed. The next Apply then clears the group's KeepsTerminating, which makes the owner start
// a switchover (see ranker.rankAsOwner). Without a TCP port to test, the owner keeps the group for as long as the
// endpoints are serving, as with MetalLB.
//
// The zero value is ready to use. It is not safe for concurrent use.
type TerminatingEndpoints struct {
	// last is the argument of the last Apply, and affected has those of its groups that have terminating endpoints.
	last, affected Groups
	// held are the groups of the last Apply that still have KeepsTerminating.
	held []*announce.Group
	// failed has the ports that have failed a probe, for as long as a group lists them.
	failed map[netip.AddrPort]bool
}

// Apply returns the groups with their Terminating nodes added as candidates. It does not modify its argument.
func (t *TerminatingEndpoints) Apply(groups Groups) Groups {
	for c := range groups.Since(t.last) {
		g := c.After
		if g != nil && len(g.Terminating) == 0 && !g.KeepsTerminating {
			g = nil
		}
		t.affected = t.affected.With(c.Key, g)
	}
	t.last = groups

	failedEarlier := t.failed
	t.failed = map[netip.AddrPort]bool{}
	t.held = nil
	for key, original := range t.affected.All() {
		g := new(*original)
		t.checkPorts(g, failedEarlier)
		for _, c := range g.Terminating {
			c.Score -= terminatingPenalty
			g.Candidates = append(slices.Clone(g.Candidates), c)
			slices.SortFunc(g.Candidates, func(a, b announce.Candidate) int { return cmp.Compare(a.Node, b.Node) })
		}
		groups = groups.With(key, g)
	}
	return groups
}

// checkPorts clears a group's KeepsTerminating if any of its ports has failed. Otherwise it adds the group to t.held.
func (t *TerminatingEndpoints) checkPorts(g *announce.Group, failed map[netip.AddrPort]bool) {
	for _, port := range g.TerminatingPorts {
		if failed[port] {
			t.failed[port] = true
			g.KeepsTerminating = false
		}
	}
	if g.KeepsTerminating {
		t.held = append(t.held, g)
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

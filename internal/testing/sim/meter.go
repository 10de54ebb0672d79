// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
)

// meterInterval is how often a Meter looks at its VIP.
const meterInterval = 50 * time.Millisecond

// Meter measures what the clients of one VIP see. It sends no packets and draws no random numbers, so it does not
// change the history that it measures.
type Meter struct {
	VIP netip.Addr
	// Subnet is the subnet that the VIP is in: LAN, Second or OffSubnet.
	Subnet Segment
	// Unanswered are the periods in which a new client gets no reply to its ARP or NDP request, or one that leads to a
	// node that it cannot reach. They count only while the switch and one of the VIP's candidates have no fault.
	Unanswered Periods
	// TwoOwners are the periods in which such a request is answered with the MAC addresses of several nodes.
	TwoOwners Periods
	// Recovery is the longest time from the end of all faults until the VIP had one owner, was served, and stayed.
	Recovery time.Duration
	// OwnerLackedIP means that the client was at some time sent to a node that was up without its IP.
	OwnerLackedIP bool

	cluster *Cluster
	owner   *node // in the client's cache, at the last sample
}

// Periods summarizes the periods in which a condition held.
type Periods struct {
	// Longest is the length of the longest period.
	Longest time.Duration
	// LongestSinceChange is the same, but a period starts over whenever any fault begins or ends.
	LongestSinceChange time.Duration

	current time.Duration
}

// sample records whether the condition holds now.
func (p *Periods) sample(holds bool, sinceChange time.Duration) {
	if !holds {
		p.current = 0
		return
	}
	p.current += meterInterval
	p.Longest = max(p.Longest, p.current)
	p.LongestSinceChange = max(p.LongestSinceChange, min(p.current, sinceChange))
}

// StartMeters starts a Meter for each VIP group. The VIPs must already be served, and no group may be added or removed.
func (c *Cluster) StartMeters() (meters []*Meter) {
	for _, g := range c.groups {
		m := &Meter{VIP: g.Key, Subnet: c.clientSegment(g.Key), cluster: c, owner: c.byName[c.Owner(g.Key)]}
		if g.Key == c.address(OffSubnet, hostOfIP(g.Key)) {
			m.Subnet = OffSubnet
		}
		meters = append(meters, m)
	}
	c.every(meterInterval, func() {
		for i, m := range meters {
			m.sample(&c.groups[i])
		}
	})
	return meters
}

func (m *Meter) sample(g *announce.Group) {
	c := m.cluster
	sinceChange := c.now - c.changedAt
	seg := c.clientSegment(m.VIP)
	named, owners := c.replies(m.VIP, seg)

	unreachable := func(n *node) bool { return !c.reachesClient(n, seg) || !n.runs(IP) }
	unanswered := len(named) == 0 || slices.ContainsFunc(named, unreachable)
	m.Unanswered.sample(unanswered && c.canBeServed(g, seg), sinceChange)
	m.TwoOwners.sample(len(named) > 1, sinceChange)

	owner := c.byName[c.Owner(m.VIP)]
	settled := owners == 1 && len(named) == 1 && owner == m.owner
	m.owner = owner
	if !owner.kernelDown && !owner.runs(IP) {
		m.OwnerLackedIP = true
	}
	if !settled && c.hasNoFault() {
		m.Recovery = max(m.Recovery, sinceChange)
	}
}

// replies returns the nodes whose MAC addresses a client would get if it resolved a VIP now, and how many speakers
// would reply with their own.
func (c *Cluster) replies(vip netip.Addr, seg Segment) (named []*node, owners int) {
	for _, n := range c.nodes {
		if n.speaker == nil || n.paused || !c.reachesClient(n, seg) {
			continue
		}
		mac, answers := n.speaker.responder.AnswersWith(vip, interfaceOn(seg, n.host).Index)
		if !answers || !n.speaker.hasLease(c.clock(n)) {
			continue
		}
		to := c.byName[c.nodeWithMAC(mac)]
		if to == n {
			owners++
		}
		if !slices.Contains(named, to) {
			named = append(named, to)
		}
	}
	return named, owners
}

// canBeServed reports whether the switch of a segment works, and some candidate of a group has no fault.
func (c *Cluster) canBeServed(g *announce.Group, seg Segment) bool {
	healthy := func(candidate announce.Candidate) bool { return c.byName[candidate.Node].healthy() }
	return !c.segments[seg].switchStopped && slices.ContainsFunc(g.Candidates, healthy)
}

// hasNoFault reports whether the switch and all nodes work, and every node is a candidate of every group.
func (c *Cluster) hasNoFault() bool {
	faulty := func(n *node) bool { return !n.healthy() || n.apiBlocked }
	lacksCandidate := func(g announce.Group) bool { return len(g.Candidates) < len(c.nodes) }
	return !c.segments[LAN].switchStopped &&
		!slices.ContainsFunc(c.nodes, faulty) &&
		!slices.ContainsFunc(c.groups, lacksCandidate)
}

// healthy reports whether a node has no fault. Too little CPU and random packet loss do not count, as they never end.
// Neither does the loss of the API server, which a failover does not need.
func (n *node) healthy() bool {
	speakerRuns := n.speaker != nil && !n.speaker.stopping && !n.paused && !n.hung
	connected := n.ports == [2]Port{Forwarding, Forwarding} && !n.firewalled
	return speakerRuns && connected && n.runs(Kernel, IP, Kubelet, Runtime, KubeProxy, Rules, Speaker, Pod)
}

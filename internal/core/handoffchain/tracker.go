// SPDX-License-Identifier: Apache-2.0

package handoffchain

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/core/ring"
)

// Tracker keeps the handoff chains of one node. A VIP's chain consists of the nodes that pass a packet along until it
// reaches the one that tracks its connection. Call Step after each input, and at Next. It is not safe for concurrent
// use.
type Tracker struct {
	cfg  Config
	self ring.Position

	started time.Time // of the first Step
	now     time.Time // of the current one
	next    time.Time // see Next

	vips   []*localVIP              // sorted
	byAddr map[netip.Addr]*localVIP // also contains recently removed VIPs
	peers  []*peer                  // in the order of the ring
	byName map[model.NodeName]*peer
	// monitored is Ready.Monitor of the last step.
	monitored []model.NodeName
}

// NewTracker returns a Tracker that knows no VIP and no other speaker.
func NewTracker(cfg Config) *Tracker { return &Tracker{cfg: cfg, self: ring.PositionOf(cfg.Self)} }

// Step returns the chains as of a time, and the work that is due. After a start, it returns no chains while any VIP is
// unchecked, that is, until conntrack has been searched for connections that predate this speaker.
func (t *Tracker) Step(now time.Time) Ready {
	t.now = now
	t.next = time.Time{}
	if t.started.IsZero() {
		t.started = now
	}
	t.leaveAcrossSubnets()
	ready := Ready{TimedOut: t.expireWithdrawn()}
	watched, anyUnchecked := t.watched()
	ready.Watched = watched
	if anyUnchecked {
		return ready
	}
	ready.Known = true
	ready.Membership = Membership{Forwarding: true, VIPs: t.updateMembership(), Addr: t.cfg.Addr}
	ready.Announceable = t.announceable()
	ready.Active = slices.ContainsFunc(t.vips, (*localVIP).mayHaveConnections)
	t.stepChains(&ready)
	return ready
}

// Next returns when a step is due without any input. It is zero if none is.
func (t *Tracker) Next() time.Time { return t.next }

// passed reports whether a deadline has passed. If it has not, passed schedules a step for the deadline.
func (t *Tracker) passed(deadline time.Time) bool {
	if t.now.Before(deadline) {
		t.wakeAt(deadline)
		return false
	}
	return true
}

// wakeAt makes Next return this time at the latest.
func (t *Tracker) wakeAt(at time.Time) { t.next = pace.Earlier(t.next, at) }

// members describes the nodes of a chain. Consecutive VIPs of one IP family share it, up to the next of peerBounds.
type members struct {
	family model.Family
	// inOtherSubnet is a member that this node cannot forward to, or empty. The lists below leave out such members.
	inOtherSubnet model.NodeName
	// all lists the members, including this node. reachable omits those for which Config.Unreachable is true.
	all, reachable []Node
	// inDoubt means that the nodes may disagree about the members: the speaker of a reachable member is not updating
	// its rules, or this speaker has just started and has not heard from all others.
	inDoubt bool
}

func (m *members) spansSubnets() bool { return m.inOtherSubnet != "" }

// stepChains fills in the parts of Ready that depend on the members of the chains.
func (t *Tracker) stepChains(ready *Ready) {
	monitored := t.failedMonitored()
	bounds := t.peerBounds()
	var current *members
	for _, v := range t.vips {
		for len(bounds) > 0 && !v.addr.Less(bounds[0]) {
			bounds = bounds[1:]
			current = nil
		}
		if !v.member && t.passed(v.forwardUntil) {
			v.nodes = nil
			continue
		}
		if current == nil || current.family != model.FamilyOf(v.addr) {
			current = t.membersOf(v.addr)
			t.addMonitored(monitored, current)
		}
		t.addChain(ready, v, current)
	}
	t.monitored = slices.Sorted(maps.Keys(monitored))
	ready.Monitor = t.monitored
}

// failedMonitored returns the monitored nodes that are unreachable. They must stay monitored, or they would appear to
// be alive again: an unmonitored speaker counts as alive until memberlist notices its failure, which takes many seconds
// in a large cluster.
func (t *Tracker) failedMonitored() map[model.NodeName]bool {
	nodes := map[model.NodeName]bool{}
	for _, name := range t.monitored {
		if t.cfg.Unreachable(name) {
			nodes[name] = true
		}
	}
	return nodes
}

// addChain adds the chain of a VIP to Ready, unless it is too long or spans subnets. In a settled chain, the last node
// returns a packet that no member tracks to the node where it entered, which usually resets the connection. In an
// unsettled one, it drops the packet.
func (t *Tracker) addChain(ready *Ready, v *localVIP, m *members) {
	nodes := m.reachable
	// v.inDoubt is from the previous step, so SettleTime counts from the first step at which there is no doubt.
	if v.inDoubt || !slices.Equal(v.nodes, nodes) {
		v.unsettledUntil = t.now.Add(SettleTime)
	}
	v.nodes = nodes
	v.inDoubt = m.inDoubt
	v.acrossSubnets = m.spansSubnets()
	if v.acrossSubnets {
		if v.mayHaveConnections() {
			ready.addAcrossSubnets(v.addr, m.inOtherSubnet)
		}
		return
	}
	if len(nodes) > MaxLength {
		if v.mayHaveConnections() {
			ready.TooLong = append(ready.TooLong, v.addr)
		}
		return
	}
	settled := v.member && !m.inDoubt && t.passed(v.unsettledUntil)
	ready.Chains = append(ready.Chains, Chain{VIP: v.addr, Nodes: m.all, RelayOnly: !v.member, Settled: settled})
	if v.mayHaveConnections() {
		ready.Longest = max(ready.Longest, len(nodes))
	}
}

// addAcrossSubnets records a VIP that has no chain, and a member of it in another subnet.
func (r *Ready) addAcrossSubnets(vip netip.Addr, member model.NodeName) {
	r.AcrossSubnets = append(r.AcrossSubnets, vip)
	if i, found := slices.BinarySearch(r.InOtherSubnets, member); !found {
		r.InOtherSubnets = slices.Insert(r.InOtherSubnets, i, member)
	}
}

// awaitsSpeakers reports whether this speaker has just started, and has not seen all other memberships yet. If all
// speakers restart together, the first one back sees a chain with only itself in it. If it trusted that chain, it would
// reset connections that belong to the other nodes.
func (t *Tracker) awaitsSpeakers() bool {
	anyUnseen := slices.ContainsFunc(t.peers, func(p *peer) bool { return !p.membership.Forwarding })
	return anyUnseen && !t.passed(t.started.Add(startSettleTime))
}

// peerBounds returns the IPs at which the members of the chains can change, sorted: the bounds of the IP ranges in the
// peers' memberships. Thousands of VIPs usually lie between the same two.
func (t *Tracker) peerBounds() (bounds []netip.Addr) {
	for _, p := range t.peers {
		bounds = append(bounds, p.membership.VIPs...)
	}
	slices.SortFunc(bounds, netip.Addr.Compare)
	return bounds
}

// membersOf returns the chain of a VIP.
func (t *Tracker) membersOf(vip netip.Addr) *members {
	m := &members{family: model.FamilyOf(vip), inDoubt: t.awaitsSpeakers()}
	before := 0 // how many come before this node
	for _, p := range t.peers {
		if !p.membership.VIPs.Contains(vip) {
			continue
		}
		node := Node{Name: p.position.Node, Addr: p.membership.Addr}
		if !t.cfg.SharesSubnet(node, m.family) {
			if p.current { // other subnets are not probed, so a dead node there would block the chain forever
				m.inOtherSubnet = node.Name
			}
			continue
		}
		m.all = append(m.all, node)
		if !p.current && !t.cfg.Unreachable(p.position.Node) {
			m.inDoubt = true
		}
		if p.position.Hash < t.self.Hash {
			before++
		}
	}
	m.all = slices.Insert(m.all, before, Node{Name: t.cfg.Self})
	if len(m.all) > MaxLength { // overlong chains are not probed, so dead nodes would count forever
		m.all = slices.DeleteFunc(m.all, func(n Node) bool { return n.Name != t.cfg.Self && !t.byName[n.Name].current })
	}
	m.reachable = slices.DeleteFunc(slices.Clone(m.all), func(n Node) bool { return t.cfg.Unreachable(n.Name) })
	return m
}

// addMonitored adds the nodes that this node forwards to: the first and the next one. The last node monitors all
// members. When one of them goes silent, it must stop returning packets before another node starts to skip that member,
// or the member's connections would be reset.
func (t *Tracker) addMonitored(monitored map[model.NodeName]bool, m *members) {
	nodes := m.reachable
	if len(nodes) > MaxLength || m.spansSubnets() {
		return
	}
	self := slices.Index(nodes, Node{Name: t.cfg.Self})
	isLast := self == len(nodes)-1
	for i, node := range nodes {
		isNextHop := i == 0 || i == self+1
		if i != self && (isNextHop || isLast) {
			monitored[node.Name] = true
		}
	}
}

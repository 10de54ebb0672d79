// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/connreset"
	"github.com/heraldlb/herald/internal/core/model"
)

// Hello is the message that nodes use to discover each other and report their state (rule 1 in the package comment).
type Hello struct {
	Node
	// Addresses are the sender's VIPs, sorted. Only nodes with the same VIPs are peers.
	Addresses []netip.Addr
	// Clock is the sender's time in nanoseconds. Echo is the last Clock that the sender received from the recipient, or
	// 0. To prevent replay attacks, the recipient only accepts a hello that echoes a recent value of its own clock.
	Clock, Echo int64
	// Page carries a subset of the sender's connections while the sender serves the VIP, so that the recipient can
	// reset them after a failover (rule 4).
	Page connreset.Page
}

// Envelope is a Hello and its destination, which may be a broadcast or multicast address.
type Envelope struct {
	To netip.Addr
	Hello
}

// peer is another node that has the same key and VIPs.
type peer struct {
	Node // from its last hello

	id        model.NodeName // its name in the election
	clock     int64          // Hello.Clock of its last hello
	lastHello time.Time
	// blockedSince is when the failover engine lost contact with the peer even though its hellos kept arriving, which
	// suggests that a firewall blocks Config.Port. It is zero if that is not the case.
	blockedSince time.Time
	// lastAPIFailure is when it was last unreachable, or reported that its API server does not respond.
	lastAPIFailure time.Time
}

func isServing(p *peer) bool { return p.Serving }

// helloSender is the state that decides which hellos are due.
type helloSender struct {
	lastState     Node // of this node, as last sent to the reachable peers
	lastSent      time.Time
	lastDiscovery time.Time
	// replies maps each node whose hello lacked a recent Echo to that hello's Clock. The node is sent a reply that
	// echoes it. Only the highest Clock is kept, so that a replayed hello cannot displace a fresh one.
	replies     map[netip.Addr]int64
	lastReplies time.Time
}

// Receive handles a hello. authenticated reports whether the sender used the same key as this node. A hello with
// another key or other VIPs never makes its sender a peer, but can keep this node from taking a VIP that the sender
// serves.
func (m *Machine) Receive(now time.Time, hello *Hello, authenticated bool) {
	if !hello.Addr.IsValid() || hello.Addr == m.self.Addr {
		return
	}
	if !authenticated || !slices.Equal(hello.Addresses, m.vips) {
		m.receiveForeign(now, hello)
		return
	}
	if echoAge := time.Duration(m.clock(now) - hello.Echo); echoAge < 0 || echoAge >= DeadInterval {
		m.hellos.replies[hello.Addr] = max(m.hellos.replies[hello.Addr], hello.Clock)
		return
	}
	p := m.peers[hello.Addr]
	reachable := p != nil && now.Sub(p.lastHello) < DeadInterval
	if reachable && p.isReordered(hello) {
		return
	}
	if p == nil {
		p = &peer{id: Name(hello.Addr)}
		m.peers[hello.Addr] = p
	}
	if !reachable {
		m.hellos.lastSent = time.Time{} // it gets a hello immediately
	}
	p.Node = hello.Node
	p.clock = hello.Clock
	p.lastHello = now
	m.resets.tracker.Receive(now, p.id, hello.Page)
}

// isReordered reports whether a hello was sent shortly before the last one received. A clock that is further behind
// means that the peer has restarted.
func (p *peer) isReordered(hello *Hello) bool {
	return hello.Clock < p.clock && time.Duration(p.clock-hello.Clock) < DeadInterval
}

// clock returns the value for Hello.Clock. It does not jump when the wall clock of the node is set.
func (m *Machine) clock(now time.Time) int64 { return m.started.UnixNano() + int64(now.Sub(m.started)) }

// dueHellos returns the hellos to send now (rule 1).
func (m *Machine) dueHellos(now time.Time, peers, reachable []*peer) (out []Envelope) {
	add := func(to netip.Addr, echo int64, page connreset.Page) {
		hello := Hello{Node: m.self, Addresses: m.vips, Clock: m.clock(now), Echo: echo, Page: page}
		out = append(out, Envelope{To: to, Hello: hello})
	}
	h := &m.hellos
	// Replies are rate-limited, because anybody can replay a hello that asks for one.
	if len(h.replies) > 0 && now.Sub(h.lastReplies) >= Interval {
		h.lastReplies = now
		for _, to := range slices.SortedFunc(maps.Keys(h.replies), netip.Addr.Compare) {
			add(to, h.replies[to], connreset.Page{})
		}
		clear(h.replies)
	}

	if now.Sub(h.lastDiscovery) >= DiscoveryInterval {
		h.lastDiscovery = now
		for _, to := range m.discoveryTargets(peers) {
			add(to, 0, connreset.Page{})
		}
	}

	changed := m.self != h.lastState
	if !changed && now.Sub(h.lastSent) < HelloInterval {
		return out
	}
	h.lastState = m.self
	h.lastSent = now
	pages := []connreset.Page{{}} // one hello, without connections
	if m.self.Serving && !changed {
		pages = m.resets.tracker.NextPages(pagesPerPeer)
	}
	for _, p := range reachable {
		for _, page := range pages {
			add(p.Addr, p.clock, page)
		}
	}
	return out
}

// discoveryTargets returns where to look for peers: the L2 segment, the configured peers, and the unreachable ones.
func (m *Machine) discoveryTargets(peers []*peer) []netip.Addr {
	targets := slices.Concat([]netip.Addr{m.attachment.allNodes()}, m.cfg.Peers)
	for _, p := range peers {
		if p.Unreachable && !slices.Contains(targets, p.Addr) {
			targets = append(targets, p.Addr)
		}
	}
	return targets
}

// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/connreset"
	"github.com/heraldlb/herald/internal/core/model"
)

const (
	// MaxClients is the maximum number of connections that a node records per IP family. Connections beyond this limit
	// are not reset after a failover.
	MaxClients = 4096
	// pagesPerPeer is how many pages of connections a serving node sends to each peer in a HelloInterval. A page is as
	// many as fit into one hello.
	pagesPerPeer = 12
)

// connectionResets is the state for resetting the TCP connections that a move of the VIP has broken (rule 4 in the
// package comment). Each client is sent a tickle ACK and replies with an ACK of its own, which the new owner resets.
// Otherwise a client that only reads, such as a watch, would not notice the move.
type connectionResets struct {
	tracker *connreset.Tracker
	// servers are the reachable nodes that serve, including this one. changed is when that list last changed.
	servers []netip.Addr
	changed time.Time
}

// dueTickles returns the connections whose clients should get a tickle ACK now. The series of tickle ACKs restarts
// whenever the set of serving nodes changes.
func (m *Machine) dueTickles(now time.Time, reachable []*peer) []model.Connection {
	var servers []netip.Addr
	for _, p := range reachable {
		if p.Serving {
			servers = append(servers, p.Addr)
		}
	}
	if m.self.Serving {
		servers = append(servers, m.self.Addr)
	}
	if !slices.Equal(servers, m.resets.servers) {
		m.resets.servers = servers
		m.resets.changed = now
		m.resets.tracker.RestartSeries()
	}
	return m.resets.tracker.Step(now, func(node model.NodeName, server netip.Addr) connreset.Action {
		if !m.isVIP(server) { // the IP comes from a peer, and would be the source IP of the tickle ACK
			return connreset.Action{Forget: true}
		}
		return m.resetAction(now, node)
	})
}

// resetAction decides what to do with the connections that go through the given node. When in doubt, it tickles them:
// if a connection still works, a tickle ACK only costs its client one packet.
func (m *Machine) resetAction(now time.Time, node model.NodeName) connreset.Action {
	servers := m.resets.servers
	justChanged := now.Sub(m.resets.changed) <= connreset.SeriesDuration
	serves := slices.ContainsFunc(servers, func(ip netip.Addr) bool { return Name(ip) == node })
	switch {
	case len(servers) == 0: // no node could reset a connection
		return connreset.Action{}
	case node == Name(m.self.Addr):
		// This node may have just lost the VIP, so that its clients' packets now reach another node.
		return connreset.Action{Tickle: justChanged}
	case !serves:
		// Forget takes effect only after the series of tickle ACKs has ended.
		return connreset.Action{Tickle: m.self.Serving, Forget: true}
	case m.cfg.usesBGP(): // several nodes serve at once
		return connreset.Action{}
	default:
		// With ARP and NDP, this node takes over before the previous owner's hellos time out, so that node may still be
		// listed as serving.
		return connreset.Action{Tickle: m.self.Serving && justChanged}
	}
}

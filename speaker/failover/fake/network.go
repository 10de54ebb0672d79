// SPDX-License-Identifier: Apache-2.0

// Package fake has what a failover.Engine needs, in memory, for tests. It keeps the time of package time, so a cluster of
// engines runs in a synctest bubble. Package sim has a much better network, without engines.
package fake

import (
	"net/netip"
	"sync"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/gossip"
)

// delay is how long a message takes.
const delay = time.Millisecond

// Network connects Members. Its memberlist knows at once who lives.
type Network struct {
	mu      sync.Mutex // guards members
	members map[model.NodeName]*Member
}

// Member is a failover.Gossip.
type Member struct {
	network *Network
	node    model.NodeName
	events  chan gossip.Event
}

// Join adds a member, in place of a former one with its name.
func (n *Network) Join(node model.NodeName) *Member {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.members == nil {
		n.members = map[model.NodeName]*Member{}
	}
	m := &Member{n, node, make(chan gossip.Event, 10_000)}
	delete(n.members, node)
	for _, other := range n.members {
		other.tell(gossip.Event{Node: node, Alive: true})
		m.tell(gossip.Event{Node: other.node, Alive: true})
	}
	n.members[node] = m
	return m
}

// Cut removes a member.
func (n *Network) Cut(node model.NodeName) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.members, node)
	for _, other := range n.members {
		other.tell(gossip.Event{Node: node})
	}
}

func (m *Member) tell(e gossip.Event) {
	select {
	case m.events <- e:
	default: // the engine has ended
	}
}

// Send implements failover.Gossip.
func (m *Member) Send(node model.NodeName, message []byte) {
	m.network.mu.Lock()
	defer m.network.mu.Unlock()
	if to := m.network.members[node]; to != nil && m.network.members[m.node] == m {
		time.AfterFunc(delay, func() { to.tell(gossip.Event{Data: message}) })
	}
}

// SetPeers implements failover.Gossip. Members need no addresses.
func (*Member) SetPeers(map[model.NodeName]netip.AddrPort) {}

// Events implements failover.Gossip.
func (m *Member) Events() <-chan gossip.Event { return m.events }

// Proxy is a failover.Proxy. A test sends what it is to say.
type Proxy chan bool

// Check implements failover.Proxy.
func (Proxy) Check() {}

// Unhealthy implements failover.Proxy.
func (p Proxy) Unhealthy() <-chan bool { return p }

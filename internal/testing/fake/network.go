// SPDX-License-Identifier: Apache-2.0

// Package fake has in-memory drivers for a failover.Engine, for tests. They use the clock of package time, so a
// cluster of engines runs in a synctest bubble. internal/testing/sim has a much more realistic network, without
// engines.
package fake

import (
	"errors"
	"net/netip"
	"sync"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/driver/gossip"
)

// latency is how long a message takes.
const latency = time.Millisecond

// Network connects Members. Messages pass it in the real wire format, and a change of membership is known to all at
// once. The zero value is ready to use.
type Network struct {
	mu      sync.Mutex // guards members
	members map[model.NodeName]*Member
}

// Member is a failover.Gossip.
type Member struct {
	// Newer makes the member send what a later version of Herald might: unknown fields in every message, and messages
	// of unknown types. Set it before the first Send.
	Newer bool

	network *Network
	node    model.NodeName
	decoder *gossip.Decoder
	events  chan gossip.Event
}

// Join adds a member. It replaces an earlier one with the same name.
func (n *Network) Join(node model.NodeName) *Member {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.members == nil {
		n.members = map[model.NodeName]*Member{}
	}
	m := &Member{network: n, node: node, decoder: gossip.NewDecoder(), events: make(chan gossip.Event, 10_000)}
	delete(n.members, node)
	for _, other := range n.members {
		other.emit(gossip.Event{Node: node, Alive: true})
		m.emit(gossip.Event{Node: other.node, Alive: true})
	}
	n.members[node] = m
	return m
}

// Cut removes a member: it neither sends nor receives any more.
func (n *Network) Cut(node model.NodeName) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.members, node)
	for _, other := range n.members {
		other.emit(gossip.Event{Node: node})
	}
}

func (m *Member) emit(e gossip.Event) {
	select {
	case m.events <- e:
	default: // the engine has ended
	}
}

// Send implements failover.Gossip.
func (m *Member) Send(to []model.NodeName, msg *replication.Message) {
	m.send(to, gossip.EncodeMessage(msg))
}

func (m *Member) send(to []model.NodeName, payloads [][]byte) {
	if m.Newer {
		payloads = fromNewerVersion(payloads)
	}
	m.network.mu.Lock()
	defer m.network.mu.Unlock()
	if m.network.members[m.node] != m {
		return
	}
	for _, payload := range payloads {
		for _, node := range to {
			if receiver := m.network.members[node]; receiver != nil {
				time.AfterFunc(latency, func() { receiver.receive(payload) })
			}
		}
	}
}

// receive decodes a payload as the real driver does. No engine may send one that is not valid.
func (m *Member) receive(payload []byte) {
	event, err := m.decoder.Decode(payload)
	switch {
	case err == nil:
		m.emit(event)
	case !errors.Is(err, gossip.ErrUnknownType):
		panic("fake: decode a message: " + err.Error())
	}
}

// SetPeers implements failover.Gossip. Members need no addresses.
func (*Member) SetPeers(map[model.NodeName]netip.AddrPort) {}

// Events implements failover.Gossip.
func (m *Member) Events() <-chan gossip.Event { return m.events }

// RoutineHeartbeats implements failover.Gossip. A Member delivers all messages as events.
func (*Member) RoutineHeartbeats() []*replication.Message { return nil }

// SPDX-License-Identifier: Apache-2.0

package fake

import (
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/members"
	"github.com/heraldlb/herald/internal/driver/gossip"
)

// backlog is how many events may wait for an engine. More are dropped: the engine has ended.
const backlog = 10_000

// Member is a failover.Gossip. It runs a members.Machine, as driver/gossip does.
type Member struct {
	network *Network
	node    lb.NodeName
	events  chan gossip.Event

	// Network.mu guards the rest.
	table   func() []byte
	machine *members.Machine
	timer   *time.Timer          // for the next Tick
	left    map[lb.NodeName]bool // nodes that said goodbye
	cut     bool
	resumed chan struct{} // closed when the pause ends; nil: there is no pause
	waiting []func()      // packets that arrived during the pause
}

// Join starts the member, and ends a former one with its name. It meets all members that it reaches, and exchanges
// tables with them. The function returns the table of m; it may block until the engine runs.
func (m *Member) Join(table func() []byte) {
	n := m.network
	n.mu.Lock()
	defer n.mu.Unlock()
	n.remove(m.node)
	n.members = append(n.members, m)
	m.table = table
	m.timer = time.AfterFunc(0, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		m.step(func() {})
	})
	for _, other := range n.reachable(m) {
		n.send(m, other.node, func(*Member) { other.meet(m.node) })
		n.send(other, m.node, func(*Member) { m.meet(other.node) })
		n.exchange(m, other)
	}
}

func (m *Member) meet(node lb.NodeName) {
	delete(m.left, node)
	m.machine.Join(node)
}

// Leave says goodbye, and ends the member.
func (m *Member) Leave() {
	n := m.network
	n.mu.Lock()
	defer n.mu.Unlock()
	n.send(m, "", func(to *Member) {
		to.left[m.node] = true
		to.machine.Leave(m.node, true)
	})
	n.remove(m.node)
}

// step gives the machine an input and the time, and does the work that is due. The caller holds Network.mu.
func (m *Member) step(input func()) {
	if m.resumed != nil || m.network.member(m.node) != m {
		return
	}
	m.machine.Advance(time.Now())
	input()
	m.machine.Tick(time.Now())
	r := m.machine.Ready()
	for _, p := range r.Send {
		m.network.send(m, p.To, func(to *Member) { to.machine.Receive(p) })
	}
	for _, node := range r.Down {
		m.tell(gossip.Event{Kind: gossip.Down, Node: node, Left: m.left[node]})
	}
	for _, node := range r.Up {
		m.tell(gossip.Event{Kind: gossip.Up, Node: node})
	}
	for _, t := range r.Differ {
		m.tell(gossip.Event{Kind: gossip.Differ, Node: t.Node, Digest: t.Digest, Data: t.News})
	}
	m.timer.Reset(time.Until(m.machine.Next()))
}

func (m *Member) tell(e gossip.Event) {
	select {
	case m.events <- e:
	default:
	}
}

// Send implements failover.Gossip.
func (m *Member) Send(to lb.NodeName, data []byte) {
	n := m.network
	n.mu.Lock()
	defer n.mu.Unlock()
	n.send(m, to, func(to *Member) { to.tell(gossip.Event{Kind: gossip.Message, Data: slices.Clone(data)}) })
}

// Sync implements failover.Gossip.
func (m *Member) Sync(nodes ...lb.NodeName) {
	n := m.network
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, other := range n.reachable(m) {
		if slices.Contains(nodes, other.node) {
			n.exchange(m, other)
		}
	}
}

// SetPeers implements failover.Gossip. Members meet in Join, so they need no addresses.
func (*Member) SetPeers([]netip.AddrPort) {}

// SetTable implements failover.Gossip. It blocks during Network.Pause.
func (m *Member) SetTable(digest uint64, news []byte, able bool) {
	n := m.network
	n.mu.Lock()
	m.machine.SetTable(digest, news, able)
	resumed := m.resumed
	n.mu.Unlock()
	if resumed != nil {
		<-resumed
	}
}

// Beat implements failover.Gossip.
func (m *Member) Beat() time.Time {
	n := m.network
	n.mu.Lock()
	defer n.mu.Unlock()
	return m.machine.Next()
}

// Events implements failover.Gossip.
func (m *Member) Events() <-chan gossip.Event { return m.events }

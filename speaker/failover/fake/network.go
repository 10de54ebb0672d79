// SPDX-License-Identifier: Apache-2.0

// Package fake has what a failover.Engine needs, in memory, for tests. It keeps
// the time of package time, so a cluster of engines runs in a synctest bubble.
//
//	Network, Member    connects the engines; the real core/members finds out who is dead
//	Responder          keeps what it was told
//	Links              has the links that a test sets
package fake

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/members"
	"github.com/heraldlb/herald/internal/driver/gossip"
)

// DefaultDelay is Network.Delay by default.
const DefaultDelay = time.Millisecond

// Network connects Members. It stands for the sockets and for memberlist. Its memberlist loses a node only when the
// node says goodbye. Set the fields before the first call.
type Network struct {
	// Delay is how long a packet takes. Default DefaultDelay.
	Delay time.Duration
	// Patience is gossip.Config.Patience of all members.
	Patience time.Duration

	mu      sync.Mutex // guards members, and the state of each Member
	members []*Member
}

// Cut loses all packets from and to a node, until Mend or until a new Member with its name joins.
func (n *Network) Cut(node lb.NodeName) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.member(node).cut = true
}

// Mend ends Cut.
func (n *Network) Mend(node lb.NodeName) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.member(node).cut = false
}

// Pause lets the process of a node stand still until Resume. It sends no heartbeats, and packets wait in its
// sockets. Its engine stands still in its next call of SetTable, in the middle of its work.
func (n *Network) Pause(node lb.NodeName) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.member(node).resumed = make(chan struct{})
}

// Resume ends Pause.
func (n *Network) Resume(node lb.NodeName) {
	n.mu.Lock()
	defer n.mu.Unlock()
	m := n.member(node)
	close(m.resumed)
	waiting := m.waiting
	m.resumed, m.waiting = nil, nil
	m.step(func() {
		for _, do := range waiting {
			do()
		}
	})
}

// The caller of the following methods holds mu.

// member returns the running member with a name, or nil.
func (n *Network) member(node lb.NodeName) *Member {
	if i := slices.IndexFunc(n.members, func(m *Member) bool { return m.node == node }); i >= 0 {
		return n.members[i]
	}
	return nil
}

// remove ends the member with a name, if there is one.
func (n *Network) remove(node lb.NodeName) {
	n.members = slices.DeleteFunc(n.members, func(m *Member) bool { return m.node == node })
}

// reachable returns the other members that get the packets of a member.
func (n *Network) reachable(from *Member) []*Member {
	if from.cut || n.member(from.node) != from {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(n.members), func(to *Member) bool { return to == from || to.cut })
}

// send carries a packet to one member, or to all if the name is empty. It calls arrive with mu held.
func (n *Network) send(from *Member, name lb.NodeName, arrive func(to *Member)) {
	for _, to := range n.reachable(from) {
		if name != "" && name != to.node {
			continue
		}
		time.AfterFunc(cmp.Or(n.Delay, DefaultDelay), func() {
			n.mu.Lock()
			defer n.mu.Unlock()
			if to.resumed != nil {
				to.waiting = append(to.waiting, func() { arrive(to) })
			} else {
				to.step(func() { arrive(to) })
			}
		})
	}
}

// exchange gives each of two members the table of the other.
func (n *Network) exchange(a, b *Member) {
	give := func(from, to *Member) {
		table := from.table() // waits for the engine, so mu must be free
		n.mu.Lock()
		defer n.mu.Unlock()
		if len(table) > 0 {
			n.send(from, to.node, func(to *Member) { to.tell(gossip.Event{Kind: gossip.Message, Data: table}) })
		}
	}
	go give(a, b)
	go give(b, a)
}

// NewMember makes a Member that hears nothing until Join.
func (n *Network) NewMember(node lb.NodeName) *Member {
	return &Member{
		network: n, node: node, events: make(chan gossip.Event, backlog), left: map[lb.NodeName]bool{},
		machine: members.New(members.Config{Self: node, Life: uint64(time.Now().UnixNano()), Patience: n.Patience}),
	}
}

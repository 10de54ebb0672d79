// SPDX-License-Identifier: Apache-2.0

package ownership

import (
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/lb"
)

const (
	// syncInterval is the shortest time between two requests for whole tables.
	syncInterval = 250 * time.Millisecond
	// syncPeers is how many nodes are asked at once: one may not be reached.
	syncPeers = 3
)

// trySettle decides whether this node knows enough to claim and answer:
//
//   - it has the table of a settled node; or
//   - the whole cluster starts, and all its nodes are ready, so that the
//     addresses are dealt out among all and not to the quickest; or
//   - there is nobody else; or
//   - it has waited long enough: what cannot be heard is not there.
func (m *Machine) trySettle() {
	if m.settled || m.peers == nil {
		return
	}
	expired := !m.deadline.IsZero() && !m.now.Before(m.deadline)
	if !expired && !m.informed && !m.allStart() {
		if m.now.Sub(m.asked) >= syncInterval {
			m.sync()
		}
		return
	}
	m.settled, m.informed = true, false
	m.publish() // other nodes may be waiting for a settled node
}

// allStart reports whether every node that should be there, or is, is ready and
// has not settled: then there are no claims yet that this node does not know.
func (m *Machine) allStart() bool {
	for _, p := range m.peers {
		if n := m.nodes[p]; n == nil || !n.alive {
			return false
		}
	}
	for name, n := range m.nodes {
		if r := m.table.Record(name); n.alive && (!r.Ready || r.Settled) {
			return false
		}
	}
	return true
}

// unsettle stops all answers: other nodes may answer instead by now, and this
// node has not read their claims yet.
func (m *Machine) unsettle(limit time.Duration) {
	m.settled, m.informed = false, false
	for _, n := range m.nodes {
		n.dead = false // this node may be the one that was not heard
	}
	m.deadline = m.now.Add(limit)
	m.sync()
	m.publish()
}

// sync asks living nodes for their tables: those that have settled, as far as is known,
// and of these the next ones by name, so that not all ask the same.
func (m *Machine) sync() {
	var settled, others []lb.NodeName
	for name, n := range m.nodes { // sorted below
		switch {
		case !n.alive:
		case m.table.Record(name).Settled:
			settled = append(settled, name)
		default:
			others = append(others, name)
		}
	}
	all := append(m.fromSelf(settled), m.fromSelf(others)...)
	if len(all) > 0 {
		m.asked, m.ready.Sync = m.now, all[:min(syncPeers, len(all))]
	}
}

// fromSelf sorts names so that the one after this node comes first.
func (m *Machine) fromSelf(names []lb.NodeName) []lb.NodeName {
	slices.Sort(names)
	after, _ := slices.BinarySearch(names, m.cfg.Self)
	return append(names[after:len(names):len(names)], names[:after]...)
}

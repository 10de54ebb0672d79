// SPDX-License-Identifier: Apache-2.0

package ownership

import (
	"bytes"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/claims"
	"github.com/heraldlb/herald/internal/core/lb"
)

// SetGroups gives the groups of the newest plan. Until it is called the first
// time, the node can own nothing.
func (m *Machine) SetGroups(groups []announce.Group) {
	first := m.groups == nil
	if first {
		m.groups = make(map[netip.Addr]*group, len(groups))
	}
	before := m.sorted
	m.sorted = make([]*group, 0, len(groups))
	for _, a := range m.addresses {
		a.group = nil
	}
	for i := range groups {
		g := m.groups[groups[i].Key]
		if g == nil {
			g = &group{}
			m.groups[groups[i].Key] = g
		}
		g.Group, g.ranked, g.listed = groups[i], nil, true
		m.noteMove(g)
		m.sorted = append(m.sorted, g)
		for _, ip := range g.all() {
			a := m.addresses[ip]
			if a == nil {
				a = &address{}
				m.addresses[ip] = a
				m.table.CountClaim(ip, true)
				delete(m.unused, ip)
			}
			a.group = g
		}
	}
	slices.SortFunc(m.sorted, func(a, b *group) int { return a.Key.Compare(b.Key) })
	for _, g := range before {
		if !g.listed {
			delete(m.groups, g.Key)
			delete(m.moving, g.Key)
		}
	}
	for _, g := range m.sorted {
		g.listed = false
	}
	m.dropAddresses()
	m.allChanged = true
	if first {
		m.publish()
	}
}

// dropAddresses stops answering for addresses that are in no group any more.
func (m *Machine) dropAddresses() {
	var gone []netip.Addr
	for ip, a := range m.addresses {
		if a.group == nil {
			gone = append(gone, ip)
		}
	}
	slices.SortFunc(gone, netip.Addr.Compare)
	for _, ip := range gone {
		m.answer(ip, nil, false)
		delete(m.addresses, ip)
		m.table.CountClaim(ip, false)
		m.unused[ip] = m.now
	}
}

// forgetUnused drops claims that nobody needs any more.
func (m *Machine) forgetUnused() {
	if m.groups == nil {
		return // before the first plan no address is in a group
	}
	for ip, since := range m.unused {
		if m.now.Sub(since) >= forgetAfter {
			delete(m.unused, ip)
			m.table.Forget(ip)
		}
	}
}

// all lists the addresses of a group, and its key, which no advertisement may cover.
func (g *group) all() []netip.Addr {
	if g.Has(g.Key) {
		return g.Addresses
	}
	return append([]netip.Addr{g.Key}, g.Addresses...)
}

// SetInterfaces gives the names of this node's usable interfaces: those that
// are up and not excluded.
func (m *Machine) SetInterfaces(up []string) {
	up = slices.Clone(up)
	slices.Sort(up)
	up = slices.Compact(up)
	if up == nil {
		up = []string{}
	}
	if m.self.Interfaces != nil && slices.Equal(up, m.self.Interfaces) {
		return
	}
	back := m.self.Interfaces != nil && len(m.self.Interfaces) == 0
	m.self.Interfaces = up
	if back && m.settled && len(m.peers) > 0 {
		// The cable was out and is back. Nothing was heard meanwhile, and the
		// others may have owners that this node does not know, or believe it
		// dead. It hears them first, before it claims anything.
		m.unsettle(m.cfg.JoinTimeout)
		return
	}
	m.publish()
}

// SetHardware gives the MAC addresses of this node, so that the others can tell
// it from a foreign machine. Only the first claims.MaxHardware of them are published.
func (m *Machine) SetHardware(macs []MAC) {
	macs = slices.Clone(macs)
	slices.SortFunc(macs, compareMACs)
	macs = slices.Compact(macs)
	macs = macs[:min(len(macs), claims.MaxHardware)]
	if !slices.Equal(macs, m.self.Hardware) {
		m.self.Hardware = macs
		m.publish()
	}
}

func compareMACs(a, b MAC) int { return bytes.Compare(a[:], b[:]) }

// Checked tells that addresses this node answers for are announced: nobody else
// on the network had them. Their next owners need not ask again.
func (m *Machine) Checked(addresses ...netip.Addr) {
	for _, ip := range addresses {
		c := m.table.Claim(ip)
		if c.Node == m.cfg.Self && !c.Checked {
			c.Checked = true
			m.table.Merge(c)
			m.note(change{address: ip})
			m.news[ip] = true
		}
	}
}

// SetPeers gives the other nodes that should have a speaker, whether or not
// they can be reached yet (a Pod without an address counts, a failed or
// terminating one does not). The first call starts the JoinTimeout; with no
// peers this node is alone, and may claim.
func (m *Machine) SetPeers(nodes []lb.NodeName) {
	peers := make([]lb.NodeName, 0, len(nodes))
	for _, n := range nodes {
		if n != m.cfg.Self {
			peers = append(peers, n)
		}
	}
	slices.Sort(peers)
	m.peers = slices.Compact(peers)
	if m.deadline.IsZero() && !m.now.IsZero() {
		m.deadline = m.now.Add(m.cfg.JoinTimeout)
	}
	for name := range m.nodes {
		if !m.belongs(name) && !m.lives(name) {
			delete(m.nodes, name)
			m.table.ForgetRecord(name)
		}
	}
	m.trySettle()
}

// belongs reports whether a node lives or should have a speaker. The records of
// others are forgotten.
func (m *Machine) belongs(name lb.NodeName) bool {
	_, wanted := slices.BinarySearch(m.peers, name)
	n := m.nodes[name]
	return wanted || m.peers == nil || n != nil && n.alive
}

// Up tells that a node is alive.
func (m *Machine) Up(name lb.NodeName) { m.setAlive(name, true) }

// Down tells that a node is dead.
func (m *Machine) Down(name lb.NodeName) { m.setAlive(name, false) }

func (m *Machine) setAlive(name lb.NodeName, alive bool) {
	n := m.node(name)
	if name == m.cfg.Self || n.alive == alive {
		return
	}
	n.alive, n.dead, n.graceUntil = alive, !alive, m.now
	if !m.belongs(name) {
		m.table.ForgetRecord(name)
	}
	if alive {
		m.spreading = true
		m.postpone(preemptDelay)
	}
	m.spreadAt = m.now.Add(m.cfg.SpreadDelay)
	m.allChanged = true
	m.trySettle()
}

// node finds or makes the entry of another node.
func (m *Machine) node(name lb.NodeName) *node {
	n, ok := m.nodes[name]
	if !ok {
		n = &node{}
		m.nodes[name] = n
	}
	return n
}

// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
)

// blockedAfter is how long the engine must miss a node whose beacons arrive, until that is a problem.
const blockedAfter = 10 * time.Second

// obstacles keep a node from serving. The texts are empty while all is well.
type obstacles struct {
	conflict string // another machine answers for the address
	taken    string // another program has put it on an interface of this node, so no probe finds that
	broken   string // the rules cannot be set

	lost        []netip.Prefix   // own addresses of the node that are gone
	unreachable []model.NodeName // for the engine

	// Strangers are nodes with another key, or with other addresses beside this one. They may have been there first, and must be
	// left alone also while their owner restarts. Everybody can pose as one, so they count only until a node with the key has served.
	stranger      netip.Addr // one that has served
	strangerHeard time.Time  // any of them
	served        bool
}

// SetL2 tells what this node answers for.
func (m *Machine) SetL2(s l2.State) {
	m.self.Serving = slices.ContainsFunc(s.Addresses, func(a l2.VIPState) bool { return len(a.Interfaces) > 0 })
	if m.conflict = ""; len(s.Conflicts) > 0 {
		c := s.Conflicts[0]
		m.conflict = fmt.Sprintf("another machine (%s) answers for %s on %s. If it is a node with kube-vip or keepalived, stop that; "+
			"if it is a node with Herald, open the ports %d and %d; otherwise take another address",
			c.MAC, c.Address, c.Interface, m.cfg.Port, m.cfg.Port+1)
	}
}

// SetInterfaces tells the interfaces of this node.
func (m *Machine) SetInterfaces(links []Interface) {
	m.taken, m.lost = "", m.place.missing(links)
	for _, l := range links {
		if l.Name == m.place.Interface {
			m.mac = l.MAC
		}
		if i := slices.IndexFunc(l.Addrs, func(p netip.Prefix) bool { return slices.Contains(m.addresses, p.Addr()) }); i >= 0 && !m.cfg.bgp() {
			m.taken = fmt.Sprintf("%s is on the interface %s of this node: stop kube-vip or keepalived, on this node last", l.Addrs[i].Addr(), l.Name)
		}
	}
}

// SetUnreachable tells the nodes that the engine does not hear.
func (m *Machine) SetUnreachable(nodes []model.NodeName) { m.unreachable = nodes }

// SetKernel tells the open connections to the address that pass this node, or why the rules cannot be set.
func (m *Machine) SetKernel(clients []Client, err error) {
	if m.waker.own, m.broken = clients, ""; err != nil {
		m.broken = err.Error()
	}
}

func (m *Machine) hearStranger(now time.Time, b *Hello) {
	if slices.ContainsFunc(b.Addresses, func(a netip.Addr) bool { return slices.Contains(m.addresses, a) }) && !m.cfg.bgp() {
		if m.strangerHeard = now; b.Serving {
			m.stranger = b.Addr
		}
	}
}

// weigh puts the obstacles into what this node says of itself.
func (m *Machine) weigh(now time.Time, heard []*peer) {
	var stranger string
	// Without an API server, it has nothing to offer in their place.
	gone := now.Sub(m.strangerHeard) >= 2*silence && m.self.Best > NotListening
	if m.served = m.served || m.self.Serving || slices.ContainsFunc(heard, serves); m.served || gone {
		m.stranger = netip.Addr{}
	} else if m.stranger.IsValid() {
		stranger = fmt.Sprintf("the node %s serves the address with another key, or with other addresses: copy its %s, and give the same --address", m.stranger, m.cfg.KeyFile)
	}
	// Without its first address, it hears no other node, so it cannot hand over. Without the second one, it is better than nothing.
	lost, most, cutOff := "", Ready, slices.Contains(m.lost, m.place.Own[0])
	if len(m.lost) > 0 {
		lost, most = fmt.Sprintf("interface %s no longer has its own addresses %v", m.place.Interface, m.lost), Silent
	}
	if m.broken != "" || cutOff {
		most = NotListening
	}
	m.self.Best, m.self.Worst = min(m.self.Best, most), min(m.self.Worst, most)
	m.self.Problem = cmp.Or(m.broken, lost, m.taken, stranger, m.conflict, m.blocked(now))
	m.self.Ineligible = cutOff || !m.self.Serving && m.taken+stranger != ""
}

// blocked names a node that a firewall hides from the engine. The address would not follow the health of the two.
func (m *Machine) blocked(now time.Time) (problem string) {
	for _, p := range m.sorted() {
		if p.Unreachable || !slices.Contains(m.unreachable, Name(p.Addr)) {
			p.missed = time.Time{}
		} else if p.missed = cmp.Or(p.missed, now); now.Sub(p.missed) >= blockedAfter {
			problem = fmt.Sprintf("the node %s is heard on port %d, but not on port %d: open that one for TCP and UDP", p.Addr, m.cfg.Port+1, m.cfg.Port)
		}
	}
	return problem
}

// SPDX-License-Identifier: Apache-2.0

package l2

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/table"
)

// Status is the State without its packet counters. It is immutable.
type Status struct {
	// VIPs lacks those that the node only proxies. An entry keeps its pointer until it changes.
	VIPs      table.Map[netip.Addr, *VIPStatus]
	Conflicts []Conflict // sorted by VIP
}

// VIPStatus is the status of one VIP on all its interfaces.
type VIPStatus struct {
	IP         netip.Addr
	Interfaces []string // where the node answers for it; empty while it is probed or Contested
	Contested  bool     // probing found another host with the VIP on at least one interface
}

func (s *VIPStatus) equal(other *VIPStatus) bool {
	return s.Contested == other.Contested && slices.Equal(s.Interfaces, other.Interfaces)
}

// Status returns the status of all VIPs, and the confirmed conflicts. It visits only the VIPs that have changed since
// the last call, or are active.
func (m *Machine) Status() Status {
	changes := map[netip.Addr]*VIPStatus{}
	for ip := range m.outdated { // in any order
		before := m.statuses.Get(ip)
		after := m.statusOf(ip)
		if before == nil || after == nil || !before.equal(after) {
			changes[ip] = after
		}
	}
	m.outdated = nil
	m.statuses = m.statuses.WithAll(changes)
	return Status{VIPs: m.statuses, Conflicts: m.conflicts()}
}

// State returns the Status with the packet counters. It visits all VIPs.
func (m *Machine) State() State {
	status := m.Status()
	s := State{Addresses: make([]VIPState, 0, status.VIPs.Len()), Conflicts: status.Conflicts}
	for ip, vip := range status.VIPs.All() {
		state := VIPState{IP: ip, Interfaces: vip.Interfaces, Contested: vip.Contested}
		for t := range m.targetsOf(ip) {
			state.RequestsReceived += t.requests
			state.ResponsesSent += t.responses
			state.GratuitousSent += t.gratuitous
		}
		s.Addresses = append(s.Addresses, state)
	}
	return s
}

// outdateStatus makes the next Status look at an IP.
func (m *Machine) outdateStatus(ip netip.Addr) {
	if m.outdated == nil {
		m.outdated = map[netip.Addr]bool{}
	}
	m.outdated[ip] = true
}

// statusOf returns the status of an IP, or nil if the node does not have it, or only proxies it.
func (m *Machine) statusOf(ip netip.Addr) (status *VIPStatus) {
	for t := range m.targetsOf(ip) {
		if t.isProxy() {
			continue
		}
		if status == nil {
			status = &VIPStatus{IP: ip}
		}
		if t.state == announcing {
			status.Interfaces = append(status.Interfaces, t.Interface.Name)
		}
		status.Contested = status.Contested || t.failedProbes > 0
	}
	return status
}

// conflicts returns the confirmed conflicts, sorted by VIP and interface.
func (m *Machine) conflicts() []Conflict {
	conflicts := []Conflict{}
	for t := range m.activeTargets {
		if t.rival.confirmed {
			conflicts = append(conflicts, Conflict{
				Address:   t.IP,
				Interface: t.Interface.Name,
				MAC:       t.rival.mac,
				LastSeen:  t.rival.lastSeen,
			})
		}
	}
	slices.SortFunc(conflicts, func(a, b Conflict) int {
		return cmp.Or(a.Address.Compare(b.Address), cmp.Compare(a.Interface, b.Interface))
	})
	return conflicts
}

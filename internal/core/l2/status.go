// SPDX-License-Identifier: Apache-2.0

package l2

import (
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

// Status returns the status of all VIPs, and the confirmed conflicts.
func (m *Machine) Status() Status {
	state := m.State()
	vips := map[netip.Addr]*VIPStatus{}
	for _, vip := range state.Addresses {
		vips[vip.IP] = &VIPStatus{IP: vip.IP, Interfaces: vip.Interfaces, Contested: vip.Contested}
	}
	m.statuses = m.statuses.Like(table.Of(vips), (*VIPStatus).equal)
	return Status{VIPs: m.statuses, Conflicts: state.Conflicts}
}

// SPDX-License-Identifier: Apache-2.0

package election

import (
	"net/netip"
	"slices"
)

// gate holds back the groups that this node is not ready to announce (section 6.12).
type gate struct {
	*view

	// open has the VIPs for which the readiness gate is open.
	open map[netip.Addr]bool
}

// SetOpenVIPs sets the VIPs for which the readiness gate is open; see readiness.State.
func (m *Machine) SetOpenVIPs(vips map[netip.Addr]bool) {
	m.gate.open = vips
	for _, g := range m.plan.groups {
		if g.gated {
			g.gated = false
			m.scheduler.schedule(g, m.now)
		}
	}
}

// admits reports whether this node is ready to begin announcing a group. If it is not, the group is reconciled again
// when the gate changes. One open VIP is enough: a VIP that has just joined must not delay a failover.
func (ga *gate) admits(g *group) bool {
	isOpen := func(vip netip.Addr) bool { return ga.open[vip] }
	g.gated = ga.cfg.Gated && !slices.ContainsFunc(g.Addresses, isOpen)
	return !g.gated
}

// SPDX-License-Identifier: Apache-2.0

package election

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/readiness"
)

// gate holds back the groups that this node is not ready to announce (section 6.12). A group that it has held back is
// reconciled again when the gate changes.
type gate struct {
	*view

	state readiness.State
}

// SetGate sets the state of the readiness gate.
func (m *Machine) SetGate(state readiness.State) {
	m.gate.state = state
	for _, g := range m.plan.groups {
		if g.gated {
			g.gated = false
			m.scheduler.schedule(g, m.now)
		}
	}
}

// admits reports whether this node is ready to begin announcing a group. One open VIP is enough: a VIP that has just
// joined must not delay a failover.
func (ga *gate) admits(g *group) bool {
	g.gated = !slices.ContainsFunc(g.Addresses, ga.isOpen)
	return !g.gated
}

// admitsClaim reports whether this node may claim an unowned group. It may claim a new group while the gate is closed,
// so that probing overlaps with the wait, unless the node has no Service rules at all. The method holds then delays the
// announcement.
func (ga *gate) admitsClaim(g *group) bool {
	mustWait := func(vip netip.Addr) bool {
		condition, known := ga.state.Waiting[vip]
		return !known || condition == readiness.ServiceRules || !ga.isNew(g, vip)
	}
	return ga.admits(g) || !slices.ContainsFunc(g.Addresses, mustWait)
}

// delaysAnnouncement reports whether the owner of a group must not announce one of its VIPs yet.
func (ga *gate) delaysAnnouncement(g *group, vip netip.Addr) bool {
	held := !ga.isOpen(vip) && ga.isNew(g, vip)
	g.gated = g.gated || held
	return held
}

func (ga *gate) isOpen(vip netip.Addr) bool { return !ga.cfg.Gated || ga.state.Open[vip] }

// isNew reports whether a VIP has never been announced for the Services of its group.
func (ga *gate) isNew(g *group, vip netip.Addr) bool {
	return slices.Contains(g.Tentative, vip) && !ga.wasAnnounced(g, vip)
}

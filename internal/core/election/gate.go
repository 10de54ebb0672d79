// SPDX-License-Identifier: Apache-2.0

package election

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/readiness"
)

// gate applies the readiness gate (section 6.12), which keeps this node from attracting traffic that it cannot forward
// yet, for example before kube-proxy has written its rules. Its methods set group.gated on a group that has to wait, so
// that SetGate reconciles it again.
type gate struct {
	*view

	state readiness.State
	// waiting has the groups that have been gated since the last SetGate.
	waiting map[netip.Addr]*group
}

// SetGate sets the state of the readiness gate.
func (m *Machine) SetGate(state readiness.State) {
	m.gate.state = state
	waiting := m.gate.waiting
	m.gate.waiting = nil
	for _, key := range slices.SortedFunc(maps.Keys(waiting), netip.Addr.Compare) {
		if g := waiting[key]; g.gated {
			g.gated = false
			m.scheduler.schedule(g, m.now)
		}
	}
}

// setGated records whether a group waits for the gate.
func (ga *gate) setGated(g *group, gated bool) {
	g.gated = gated
	if !gated {
		return
	}
	if ga.waiting == nil {
		ga.waiting = map[netip.Addr]*group{}
	}
	ga.waiting[g.Key] = g
}

// admits reports whether this node is ready to start announcing a group. The gate only has to be open for one VIP, so
// that adding a VIP to a group does not delay the failover of the others.
func (ga *gate) admits(g *group) bool {
	ga.setGated(g, !slices.ContainsFunc(g.Addresses, ga.isOpen))
	return !g.gated
}

// admitsClaim reports whether this node may claim an unowned group. If all its VIPs are new, the node may claim it
// while the gate is still closed, so that the VIP probes run during the wait; delaysAnnouncement then holds back the
// announcement. The node must wait in any case if it has no Service rules at all (readiness.ServiceRules), or if the
// gate has not evaluated a VIP yet.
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
	ga.setGated(g, g.gated || held)
	return held
}

func (ga *gate) isOpen(vip netip.Addr) bool { return !ga.cfg.Gated || ga.state.Open.Get(vip) }

// isNew reports whether a VIP has never been announced for the Services of its group, according to both their status
// (Tentative) and the speakers' claims.
func (ga *gate) isNew(g *group, vip netip.Addr) bool {
	return slices.Contains(g.Tentative, vip) && !ga.wasAnnounced(g, vip)
}

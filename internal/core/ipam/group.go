// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"github.com/heraldlb/herald/internal/core/model"
)

// group is Services that share addresses, with all their addresses: what one node
// answers for (announce.Group). A Service may join a group only if that does not
// change which nodes can answer for it. It never joins two.
type group struct {
	into     *group // the group that this one has become a part of
	slots    []*slot
	services []*work

	// local: a Service has externalTrafficPolicy Local, so only nodes with Pods of
	// it can answer.
	local bool
	mixed bool // not all Services have the same Pods
}

func (g *group) root() *group {
	for g.into != nil {
		g = g.into
	}
	return g
}

// add adds a Service, with the group that it is in already. It returns the group
// that has both then.
func (g *group) add(w *work) *group {
	o := &group{services: []*work{w}, local: w.svc.Local}
	if w.group != nil {
		o = w.group.root()
	}
	if o == g {
		return g
	}
	o.into = g
	g.mixed = g.mixed || o.mixed || !g.samePodsAs(o.services[0])
	g.local = g.local || o.local
	g.slots = append(g.slots, o.slots...)
	g.services = append(g.services, o.services...)
	return g
}

// samePods reports whether w may be in the group as far as its Pods matter. Only a
// selector says for certain which these are.
func (g *group) samePods(w *work) bool {
	return !(g.local || w.svc.Local) || g.isOnly(w) || (!g.mixed && g.samePodsAs(w))
}

// samePodsAs compares w with the first Service of the group.
func (g *group) samePodsAs(w *work) bool {
	if len(g.services) == 0 || g.services[0] == w {
		return true
	}
	a, b := g.services[0], w
	return a.ns == b.ns && a.svc.BackendKey != "" && a.svc.BackendKey == b.svc.BackendKey
}

// isOnly reports whether the group has no Service but w.
func (g *group) isOnly(w *work) bool { return len(g.services) == 1 && g.services[0] == w }

// tied reports whether w cannot have a slot of others beside its other address. If w
// has that one already, some node answers for it: when w joins the others, they would
// have to go there, or w to their node. One that w keeps has been with them before.
func (w *work) tied(s *slot, joins bool) bool {
	other := &w.have[1-model.FamilyOf(s.addr)]
	switch {
	case !other.addr.IsValid():
		return false
	case w.group == nil || (!joins && w.group.root().isOnly(w)):
		return !w.alike(other.home, s.home)
	}
	return w.group.root() != s.group.root()
}

// fits reports whether w can have a free address of the pool: this must not change
// how those are announced that share the other address of w.
func (w *work) fits(x *pool, f model.Family) bool {
	return w.group == nil || w.group.root().isOnly(w) || w.alike(x, w.have[1-f].home)
}

// alike reports whether w is announced from the same nodes with an address of pool
// x as with one of pool y, or not at all.
func (w *work) alike(x, y *pool) bool {
	way := x.way(w)
	return x == y || way == "" || way == y.way(w)
}

// SPDX-License-Identifier: Apache-2.0

package ipam

import "github.com/heraldlb/herald/internal/core/model"

// group is a set of Services that share IPs, with all their IPs. One node announces all of
// them (announce.Group). A Service may join a group only if that does not change which nodes
// are eligible to announce it. A Service never joins two groups.
//
// Groups form a union-find structure: only the fields of a root are up to date.
type group struct {
	parent   *group // the group that this one was merged into; nil for a root
	slots    []*slot
	services []*service

	// local says that a Service has externalTrafficPolicy Local, so that only nodes with its Pods are eligible.
	local bool
	// mixed says that the Services do not all have the same Pods.
	mixed bool
}

// root returns the group that g is now a part of.
func (g *group) root() *group {
	for g.parent != nil {
		g = g.parent
	}
	return g
}

// add merges svc, and the group that it is in already, into the root g. It returns g.
func (g *group) add(svc *service) *group {
	other := &group{services: []*service{svc}, local: svc.spec.Local}
	if svc.group != nil {
		other = svc.group.root()
	}
	if other == g {
		return g
	}
	other.parent = g
	g.mixed = g.mixed || other.mixed || !g.samePodsAs(other.services[0])
	g.local = g.local || other.local
	g.slots = append(g.slots, other.slots...)
	g.services = append(g.services, other.services...)
	return g
}

// podsCompatible reports whether the Pods of svc allow it to be in the group. If any member has
// externalTrafficPolicy Local, all need the same Pods.
func (g *group) podsCompatible(svc *service) bool {
	anyLocal := g.local || svc.spec.Local
	if !anyLocal || g.hasOnly(svc) {
		return true
	}
	return !g.mixed && g.samePodsAs(svc)
}

// samePodsAs reports whether svc has the same Pods as the group's first Service. Only equal
// selectors in one namespace prove that.
func (g *group) samePodsAs(svc *service) bool {
	if len(g.services) == 0 || g.services[0] == svc {
		return true
	}
	first := g.services[0]
	return first.ns == svc.ns && first.spec.BackendKey != "" && first.spec.BackendKey == svc.spec.BackendKey
}

// hasOnly reports whether svc is the group's only Service.
func (g *group) hasOnly(svc *service) bool { return len(g.services) == 1 && g.services[0] == svc }

// boundElsewhere reports whether the IP that svc has in the other family keeps it from sharing s.
//
// Some node announces that IP already. If svc joined the users of s, either their VIP or its own
// would have to move. A Service that stays in s has been on their node before.
func (svc *service) boundElsewhere(s *slot, m membership) bool {
	other := &svc.has[otherFamily(s.family())]
	switch {
	case !other.valid():
		return false
	case svc.group == nil || (m == staying && svc.group.root().hasOnly(svc)):
		return !svc.announcedLike(other.pool, s.pool)
	}
	return svc.group.root() != s.group.root()
}

// groupAllows reports whether svc can have an unshared IP of the pool in family f. That must not
// change how the Services are announced that share its IP of the other family.
func (svc *service) groupAllows(p *pool, f model.Family) bool {
	return svc.group == nil || svc.group.root().hasOnly(svc) || svc.announcedLike(p, svc.has[otherFamily(f)].pool)
}

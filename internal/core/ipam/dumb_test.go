// SPDX-License-Identifier: Apache-2.0

package ipam_test

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// dumb is a second implementation of the rules. It walks whole pools, looks at
// every other Service for each question, remembers nothing and explains
// nothing. It shares no code with the first one.
type dumb struct {
	snap model.Snapshot
	svcs []*dumbService // oldest first
	turn []*dumbService // in the order in which they may keep what they have
	// given are the addresses that somebody has, in the order in which that became clear.
	given []netip.Addr

	reservations []*dumbReservation // oldest first
}

type dumbService struct {
	*model.Service
	families []model.Family
	has      map[model.Family]dumbAddress
	cleared  []netip.Addr
	code     reason.Code
	changed  bool        // its sharing properties differ from the recorded ones
	expects  dumbAddress // of the other family, while it is chosen
	others   bool        // another load balancer serves it
}

type dumbAddress struct {
	addr   netip.Addr
	pool   string // "": unknown
	frozen bool
}

func dumbPlan(snap model.Snapshot) *dumb {
	d := &dumb{snap: snap}
	for i := range snap.Services {
		s := &dumbService{Service: &snap.Services[i], has: map[model.Family]dumbAddress{}}
		s.others = d.ofOthers(s)
		s.families = s.Families
		if s.FamilyPolicy == model.SingleStack && len(s.families) > 1 {
			s.families = s.families[:1]
		}
		d.svcs = append(d.svcs, s)
	}
	slices.SortFunc(d.svcs, func(a, b *dumbService) int {
		return cmp.Or(a.Created.Compare(b.Created), a.Key.Compare(b.Key))
	})
	for _, s := range d.svcs {
		s.changed = s.SharingProperties.ChangedTo(snap.SharingProperties(s.Service))
	}
	d.turn = slices.Clone(d.svcs)
	slices.SortStableFunc(d.turn, func(a, b *dumbService) int {
		switch {
		case a.changed == b.changed && a.Foreign == b.Foreign:
			return 0
		case a.changed == b.changed && a.Foreign, a.changed && !b.changed:
			return 1
		}
		return -1
	})
	for _, s := range d.turn {
		if !s.others {
			d.keep(s)
		}
	}
	d.reserve()
	for _, s := range d.svcs {
		if !s.Deleting && !s.others {
			d.give(s)
		}
	}
	for _, r := range d.reservations {
		d.fill(r)
	}
	for _, s := range d.svcs {
		s.code = d.code(s)
	}
	return d
}

func (d *dumb) pool(name string) *model.Pool {
	for i := range d.snap.Pools {
		if d.snap.Pools[i].Name == name {
			return &d.snap.Pools[i]
		}
	}
	return nil
}

// addresses lists what a pool may hand out of a family.
func addresses(p *model.Pool, f model.Family) []netip.Addr {
	var out []netip.Addr
	for _, r := range p.Ranges {
		for a := r.From; a.IsValid() && a.Compare(r.To) <= 0; a = a.Next() {
			ends := a.AsSlice()[len(a.AsSlice())-1]
			buggy := a.Is4() && (ends == 0 || ends == 255)
			if model.FamilyOf(a) == f && !(p.AvoidBuggyIPs && buggy) {
				out = append(out, a)
			}
		}
	}
	return out
}

func (d *dumb) admits(p *model.Pool, s *dumbService) bool {
	for _, ns := range d.snap.Namespaces {
		if ns.Name == s.Key.Namespace {
			return p.Pin == nil || p.Pin.Allows(ns, s.Labels)
		}
	}
	panic("the random clusters know all namespaces")
}

// home is the valid pool that hands out a.
func (d *dumb) home(a netip.Addr) *model.Pool {
	for i := range d.snap.Pools {
		p := &d.snap.Pools[i]
		if !p.Frozen && slices.Contains(d.addresses(p, model.FamilyOf(a)), a) {
			return p
		}
	}
	return nil
}

// hopeless returns why a request can never be granted.
func (d *dumb) hopeless(s *dumbService) reason.Code {
	r := s.Request
	if r.Invalid != "" {
		return reason.InvalidRequest
	}
	var asked *model.Pool
	if r.Pool != "" {
		asked = d.pool(r.Pool)
		if asked == nil {
			return reason.UnknownPool
		}
		if asked.Frozen {
			return reason.PoolInvalid
		}
		if !d.serves(asked, s) {
			return reason.PoolNotAllowed
		}
	}
	if len(r.Addresses) > 0 {
		return d.hopelessAddress(s, asked)
	}
	if asked == nil {
		return ""
	}
	empty := 0
	for _, f := range s.families {
		if len(d.addresses(asked, f)) == 0 {
			empty++
		}
	}
	if s.FamilyPolicy == model.RequireDualStack && len(s.families) == 2 && empty > 0 {
		return reason.DualStackUnavailable
	}
	if empty == len(s.families) {
		return reason.NoEligiblePool
	}
	return ""
}

func (d *dumb) hopelessAddress(s *dumbService, asked *model.Pool) reason.Code {
	families := slices.DeleteFunc(slices.Clone(s.families), func(f model.Family) bool { return !s.asks(f).IsValid() })
	if len(families) != len(s.Request.Addresses) ||
		(len(families) != len(s.families) && s.FamilyPolicy != model.PreferDualStack) {
		return reason.FamilyMismatch
	}
	for _, f := range families {
		a := s.asks(f)
		p := d.grants(a)
		if asked != nil && (p == nil || p.Name != asked.Name) {
			return reason.AddressNotInPool
		}
		if p == nil {
			for i := range d.snap.Pools {
				if d.snap.Pools[i].Frozen && d.snap.Pools[i].Contains(a) {
					return reason.PoolInvalid
				}
			}
			return reason.AddressNotInPool
		}
		if !d.serves(p, s) {
			return reason.PoolNotAllowed
		}
	}
	return ""
}

func (s *dumbService) asks(f model.Family) netip.Addr {
	for _, a := range s.Request.Addresses {
		if model.FamilyOf(a) == f {
			return a
		}
	}
	return netip.Addr{}
}

func (d *dumb) keep(s *dumbService) {
	for i, a := range s.Assigned {
		if slices.Contains(s.Assigned[:i], a) {
			continue
		}
		h := d.origin(s, i)
		f := model.FamilyOf(a)
		ok := h.addr.IsValid() && slices.Contains(s.families, f) && !s.has[f].addr.IsValid()
		if d.hopeless(s) == "" {
			ok = ok && (!s.asks(f).IsValid() || s.asks(f) == a)
			ok = ok && (s.Request.Pool == "" || s.Request.Pool == h.pool)
		}
		if ok && d.mayJoin(s, a, false) {
			s.has[f] = h
			d.note(a)
		} else {
			s.cleared = append(s.cleared, a)
		}
	}
}

func (d *dumb) origin(s *dumbService, i int) dumbAddress {
	a := s.Assigned[i]
	if p := d.container(a); p != nil {
		if slices.Contains(addresses(p, model.FamilyOf(a)), a) && d.admits(p, s) && !d.loses(p, s, a) {
			return dumbAddress{a, p.Name, false}
		}
		return dumbAddress{}
	}
	names := s.AssignedPools
	if len(names) == len(s.Assigned) {
		names = names[i : i+1]
	}
	for _, contains := range []bool{true, false} { // a frozen pool may have no readable ranges
		for _, n := range names {
			if p := d.pool(n); p != nil && p.Frozen && p.Contains(a) == contains {
				return dumbAddress{a, n, true}
			}
		}
	}
	for _, p := range d.snap.Pools {
		if p.Frozen && p.Contains(a) {
			return dumbAddress{a, p.Name, true}
		}
	}
	return dumbAddress{}
}

// choice lists the pools that may serve s, in order.
func (d *dumb) choice(s *dumbService) []*model.Pool {
	var out []*model.Pool
	for i := range d.snap.Pools {
		p := &d.snap.Pools[i]
		switch {
		case p.Frozen || !d.serves(p, s):
		case s.Request.Pool == p.Name || (s.Request.Pool == "" && p.AutoAssign):
			out = append(out, p)
		}
	}
	order := func(p *model.Pool) (int, int) {
		switch {
		case p.Pin == nil:
			return 2, 0
		case p.Pin.Priority == 0:
			return 1, 0
		}
		return 0, p.Pin.Priority
	}
	slices.SortFunc(out, func(a, b *model.Pool) int {
		a1, a2 := order(a)
		b1, b2 := order(b)
		return cmp.Or(cmp.Compare(a1, b1), cmp.Compare(a2, b2), cmp.Compare(a.Name, b.Name))
	})
	return out
}

// lowest is the lowest free address, if the quota allows another one.
func (d *dumb) lowest(s *dumbService, p *model.Pool, f model.Family) netip.Addr {
	best := d.lowestFree(p, f)
	if best.IsValid() && !d.quotaAllows(s.Key.Namespace, p, best) {
		return netip.Addr{}
	}
	return best
}

func (s *dumbService) lacks() []model.Family {
	return slices.DeleteFunc(slices.Clone(s.families), func(f model.Family) bool { return s.has[f].addr.IsValid() })
}

// give gives s the best address that it can have, with one of the other family beside it.
func (d *dumb) give(s *dumbService) {
	lacks := s.lacks()
	if len(lacks) == 0 || d.hopeless(s) != "" {
		return
	}
	take := func(list ...dumbAddress) {
		for _, o := range list {
			s.has[model.FamilyOf(o.addr)] = o
			d.note(o.addr)
		}
	}
	offers := d.offers(s, lacks...)
	for _, o := range offers {
		if len(lacks) == 1 {
			take(o)
			return
		}
		s.expects = o
		others := d.offers(s, 1-model.FamilyOf(o.addr))
		s.expects = dumbAddress{}
		if len(others) > 0 {
			take(o, others[0])
			return
		}
	}
	if len(offers) > 0 && s.FamilyPolicy != model.RequireDualStack {
		take(offers[0])
	}
}

// offers lists what s could have of these families, the best first.
func (d *dumb) offers(s *dumbService, families ...model.Family) (out []dumbAddress) {
	sources := []func(*dumbService, model.Family) dumbAddress{d.reserved, d.remembered, d.join, d.free}
	if slices.ContainsFunc(families, func(f model.Family) bool { return s.asks(f).IsValid() }) {
		sources = []func(*dumbService, model.Family) dumbAddress{d.asked}
	}
	for _, find := range sources {
		for _, f := range families {
			if o := find(s, f); o.addr.IsValid() {
				out = append(out, o)
			}
		}
	}
	return out
}

func (d *dumb) asked(s *dumbService, f model.Family) dumbAddress {
	a := s.asks(f)
	r := d.holder(a)
	if !a.IsValid() || (r != nil && !r.admits(s)) {
		return dumbAddress{}
	}
	if d.mayJoin(s, a, true) && d.quotaAllows(s.Key.Namespace, d.grants(a), a) {
		return dumbAddress{a, d.grants(a).Name, false}
	}
	return dumbAddress{}
}

// free is the lowest free address: best of the pool of the other one, or of a pool that has both.
func (d *dumb) free(s *dumbService, f model.Family) (first dumbAddress) {
	other := cmp.Or(s.expects, s.has[1-f])
	for _, p := range d.choice(s) {
		o := dumbAddress{d.lowest(s, p, f), p.Name, false}
		if !o.addr.IsValid() {
			continue
		}
		if len(s.families) == 1 || other.pool == p.Name {
			return o
		}
		if !other.addr.IsValid() && d.lowest(s, p, 1-f).IsValid() {
			return o
		}
		first = cmp.Or(first, o)
	}
	return first
}

// code is the reason of a Service that has all it wants.
func (d *dumb) code(s *dumbService) reason.Code {
	if s.others {
		return reason.OtherLoadBalancer
	}
	if s.Deleting && len(s.lacks()) > 0 {
		return reason.ServiceDeleting
	}
	if len(s.families) == 0 || len(s.lacks()) > 0 {
		return ""
	}
	if why := d.hopeless(s); why != "" {
		// It may still be content: what it asked for is what it has.
		for _, h := range s.has {
			malformed := s.Request.Invalid != "" || why == reason.FamilyMismatch
			otherPool := s.Request.Pool != "" && s.Request.Pool != h.pool
			otherIP := s.asks(model.FamilyOf(h.addr)).IsValid() && !slices.Contains(s.Request.Addresses, h.addr)
			if malformed || otherPool || otherIP {
				return ""
			}
		}
	}
	for _, h := range s.has {
		if h.frozen {
			return reason.AddressKept
		}
	}
	return reason.AddressAssigned
}

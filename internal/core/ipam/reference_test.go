// SPDX-License-Identifier: Apache-2.0

package ipam_test

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// reference is a naive implementation of the allocation rules that shares no code with the planner. It scans whole
// pools and all Services for every question, and has no indexes or messages.
type reference struct {
	snap model.Snapshot
	svcs []*referenceService // oldest first
	turn []*referenceService // in the order in which they may keep what they have
	// assignmentOrder lists the assigned IPs, earliest first.
	assignmentOrder []netip.Addr

	reservations []*referenceReservation // oldest first
}

type referenceService struct {
	*model.Service
	families []model.Family
	has      map[model.Family]referenceAddress
	cleared  []netip.Addr
	code     reason.Code
	changed  bool             // its sharing properties differ from the recorded ones
	expects  referenceAddress // of the other family, while it is chosen
	others   bool             // another load balancer serves it
}

type referenceAddress struct {
	addr   netip.Addr
	pool   string // "": unknown
	frozen bool
}

func referencePlan(snap model.Snapshot) *reference {
	d := &reference{snap: snap}
	for i := range snap.Services {
		s := &referenceService{Service: &snap.Services[i], has: map[model.Family]referenceAddress{}}
		s.others = d.hasForeignIP(s)
		s.families = s.Families
		if s.FamilyPolicy == model.SingleStack && len(s.families) > 1 {
			s.families = s.families[:1]
		}
		d.svcs = append(d.svcs, s)
	}
	slices.SortFunc(d.svcs, func(a, b *referenceService) int {
		return cmp.Or(a.Created.Compare(b.Created), a.Key.Compare(b.Key))
	})
	for _, s := range d.svcs {
		s.changed = s.SharingProperties.ChangedTo(snap.SharingProperties(s.Service))
	}
	d.turn = slices.Clone(d.svcs)
	slices.SortStableFunc(d.turn, func(a, b *referenceService) int {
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
	d.rememberCleared()
	d.reserve()
	d.returnFormerIPs()
	for _, s := range d.svcs {
		if !s.Deleting && !s.others {
			d.assign(s)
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

// rememberCleared adds a memo for each Service that has lost IPs in this plan, later than all others.
func (d *reference) rememberCleared() {
	d.snap.Remembered = slices.Clone(d.snap.Remembered)
	for _, s := range d.svcs {
		if len(s.cleared) > 0 && !s.Foreign && !s.Deleting {
			d.snap.Remembered = append(d.snap.Remembered, model.Remembered{Key: s.Key, Addresses: s.cleared, Freed: latest()})
		}
	}
}

// latest is later than the memos of all tests.
func latest() time.Time { return time.Unix(1<<36, 0) }

// returnFormerIPs serves the Services first that would get a former IP, and no other Service's. The one that has given
// up an IP last goes first.
func (d *reference) returnFormerIPs() {
	freed := func(s *referenceService) (last time.Time) {
		for _, m := range d.snap.Remembered {
			if m.Key == s.Key && m.Freed.After(last) {
				last = m.Freed
			}
		}
		return last
	}
	queue := slices.Clone(d.svcs)
	slices.SortStableFunc(queue, func(a, b *referenceService) int { return freed(b).Compare(freed(a)) })
	for _, s := range queue {
		isOwn := func(o referenceAddress) bool { return slices.Contains(d.formerIPs(s), o.addr) }
		isOthers := func(o referenceAddress) bool { return !isOwn(o) && d.isRemembered(o.addr) }
		offer := d.offer(s)
		if !s.Deleting && !s.others && slices.ContainsFunc(offer, isOwn) && !slices.ContainsFunc(offer, isOthers) {
			d.assign(s)
		}
	}
}

func (d *reference) pool(name string) *model.Pool {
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

func (d *reference) admits(p *model.Pool, s *referenceService) bool {
	for _, ns := range d.snap.Namespaces {
		if ns.Name == s.Key.Namespace {
			return p.Pin == nil || p.Pin.Allows(ns, s.Labels)
		}
	}
	panic("the random clusters know all namespaces")
}

// poolOf is the valid pool that hands out a.
func (d *reference) poolOf(a netip.Addr) *model.Pool {
	for i := range d.snap.Pools {
		p := &d.snap.Pools[i]
		if !p.Frozen && slices.Contains(d.addresses(p, model.FamilyOf(a)), a) {
			return p
		}
	}
	return nil
}

// refusal returns why a request can never be granted.
func (d *reference) refusal(s *referenceService) reason.Code {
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
		return d.addressRefusal(s, asked)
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

func (d *reference) addressRefusal(s *referenceService, asked *model.Pool) reason.Code {
	families := slices.DeleteFunc(slices.Clone(s.families), func(f model.Family) bool {
		return !s.requestedIP(f).IsValid()
	})
	if len(families) != len(s.Request.Addresses) ||
		(len(families) != len(s.families) && s.FamilyPolicy != model.PreferDualStack) {
		return reason.FamilyMismatch
	}
	for _, f := range families {
		a := s.requestedIP(f)
		p := d.poolForRequest(a)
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

func (s *referenceService) requestedIP(f model.Family) netip.Addr {
	for _, a := range s.Request.Addresses {
		if model.FamilyOf(a) == f {
			return a
		}
	}
	return netip.Addr{}
}

func (d *reference) keep(s *referenceService) {
	for i, a := range s.Assigned {
		if slices.Contains(s.Assigned[:i], a) {
			continue
		}
		h := d.origin(s, i)
		f := model.FamilyOf(a)
		ok := h.addr.IsValid() && slices.Contains(s.families, f) && !s.has[f].addr.IsValid()
		if d.refusal(s) == "" {
			ok = ok && (!s.requestedIP(f).IsValid() || s.requestedIP(f) == a)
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

func (d *reference) origin(s *referenceService, i int) referenceAddress {
	a := s.Assigned[i]
	frozen := d.frozenOrigin(s, i)
	p := d.containingPool(a)
	switch {
	case p == nil:
		return frozen
	case !slices.Contains(addresses(p, model.FamilyOf(a)), a) || d.loses(p, s, a):
		return referenceAddress{}
	case d.admits(p, s):
		return referenceAddress{a, p.Name, false}
	}
	if own := d.pool(frozen.pool); own != nil && own.Contains(a) && d.admits(own, s) {
		return frozen
	}
	return referenceAddress{}
}

func (d *reference) frozenOrigin(s *referenceService, i int) referenceAddress {
	a := s.Assigned[i]
	names := s.AssignedPools
	if len(names) == len(s.Assigned) {
		names = names[i : i+1]
	}
	for _, contains := range []bool{true, false} { // a frozen pool may have no readable ranges
		for _, n := range names {
			if p := d.pool(n); p != nil && p.Frozen && p.Contains(a) == contains {
				return referenceAddress{a, n, true}
			}
		}
	}
	for _, p := range d.snap.Pools {
		if p.Frozen && p.Contains(a) {
			return referenceAddress{a, p.Name, true}
		}
	}
	return referenceAddress{}
}

// eligiblePools lists the pools that may serve s, in order.
func (d *reference) eligiblePools(s *referenceService) []*model.Pool {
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
func (d *reference) lowest(s *referenceService, p *model.Pool, f model.Family) netip.Addr {
	best := d.lowestFree(p, f)
	if best.IsValid() && !d.quotaAllows(s.Key.Namespace, p, best) {
		return netip.Addr{}
	}
	return best
}

func (s *referenceService) lacks() []model.Family {
	return slices.DeleteFunc(slices.Clone(s.families), func(f model.Family) bool { return s.has[f].addr.IsValid() })
}

func (d *reference) assign(s *referenceService) {
	for _, o := range d.offer(s) {
		s.has[model.FamilyOf(o.addr)] = o
		d.note(o.addr)
	}
}

// offer returns the best available IP for s, together with one of the other family.
func (d *reference) offer(s *referenceService) []referenceAddress {
	lacks := s.lacks()
	if len(lacks) == 0 || d.refusal(s) != "" {
		return nil
	}
	offers := d.candidates(s, lacks...)
	for _, o := range offers {
		if len(lacks) == 1 {
			return []referenceAddress{o}
		}
		s.expects = o
		others := d.candidates(s, 1-model.FamilyOf(o.addr))
		s.expects = referenceAddress{}
		if len(others) > 0 {
			return []referenceAddress{o, others[0]}
		}
	}
	if len(offers) > 0 && s.FamilyPolicy != model.RequireDualStack {
		return offers[:1]
	}
	return nil
}

// candidates lists what s could have of these families, the best first.
func (d *reference) candidates(s *referenceService, families ...model.Family) (out []referenceAddress) {
	sources := []func(*referenceService, model.Family) referenceAddress{d.reserved, d.remembered, d.join, d.free}
	if slices.ContainsFunc(families, func(f model.Family) bool { return s.requestedIP(f).IsValid() }) {
		sources = []func(*referenceService, model.Family) referenceAddress{d.requested}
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

func (d *reference) requested(s *referenceService, f model.Family) referenceAddress {
	a := s.requestedIP(f)
	r := d.holder(a)
	if !a.IsValid() || (r != nil && !r.admits(s)) {
		return referenceAddress{}
	}
	if d.mayJoin(s, a, true) && d.quotaAllows(s.Key.Namespace, d.poolForRequest(a), a) {
		return referenceAddress{a, d.poolForRequest(a).Name, false}
	}
	return referenceAddress{}
}

// free returns the lowest free IP. It prefers the pool of the Service's other IP, or a dual-stack pool.
func (d *reference) free(s *referenceService, f model.Family) (first referenceAddress) {
	other := cmp.Or(s.expects, s.has[1-f])
	for _, p := range d.eligiblePools(s) {
		o := referenceAddress{d.lowest(s, p, f), p.Name, false}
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

// code returns the expected reason for a fully allocated Service.
func (d *reference) code(s *referenceService) reason.Code {
	if s.others {
		return reason.OtherLoadBalancer
	}
	if s.Deleting && len(s.lacks()) > 0 {
		return reason.ServiceDeleting
	}
	if len(s.families) == 0 || len(s.lacks()) > 0 {
		return ""
	}
	if why := d.refusal(s); why != "" {
		// The Service may already have what it requests.
		for _, h := range s.has {
			malformed := s.Request.Invalid != "" || why == reason.FamilyMismatch
			otherPool := s.Request.Pool != "" && s.Request.Pool != h.pool
			otherIP := s.requestedIP(model.FamilyOf(h.addr)).IsValid() && !slices.Contains(s.Request.Addresses, h.addr)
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

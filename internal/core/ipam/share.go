// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// slot is an address in use.
type slot struct {
	addr  netip.Addr
	home  *pool                // where it was given from; nil: a frozen pool, unknown which
	key   string               // the sharing key of all Services of the slot
	users []*work              // in the order in which they kept or got it
	first *work                // the oldest of them
	ports map[model.Port]*work // the Service that uses each port; nil if key is empty
	group *group               // nil if key is empty
}

// ledger knows who has which address.
type ledger struct {
	pools *poolIndex
	slots map[netip.Addr]*slot
	// shared are the addresses that Services with the same key may join.
	shared map[sharing]*shared

	holds map[netip.Addr]*hold              // what reservations keep
	had   map[netip.Addr][]model.ServiceKey // deleted Services that had the address and may come back
	last  map[netip.Addr]bool               // given last: see model.Service.RestoredIPs, and lastResort
}

// sharing is what leads Services to the same addresses.
type sharing struct {
	key    string
	family model.Family
}

// shared are the addresses of one family that Services with the same key have, in
// the order in which they got them.
type shared struct {
	slots []*slot
	// used is how many of the first slots have a port in use. Once given, a port is
	// not given back during a plan. So ten thousand Services with the same key and the
	// same port do not look at each other's addresses again and again.
	used map[model.Port]int
}

// taken reports whether a Service has the address or a reservation keeps it.
func (l *ledger) taken(a netip.Addr) bool { return l.slots[a] != nil || l.holds[a] != nil }

// claimed reports whether a is taken, or is to be given last.
func (l *ledger) claimed(a netip.Addr) bool { return l.taken(a) || l.had[a] != nil || l.last[a] }

// users returns the Services that have the address.
func (l *ledger) users(a netip.Addr) []*work {
	if s := l.slots[a]; s != nil {
		return s.users
	}
	return nil
}

// refusal is why a Service cannot share an address; zero: it can.
type refusal struct {
	code reason.Code
	by   *work
	why  string
}

func refused(by *work, format string, args ...any) refusal {
	return refusal{reason.SharingRefused, by, fmt.Sprintf(format, args...)}
}

// clashes says why w cannot share an address with the users of the slot. It does not matter which Service
// had the address first.
func (s *slot) clashes(w *work) refusal {
	switch {
	case s.key == "":
		return refusal{reason.AddressInUse, s.first, "does not share it"}
	case w.svc.SharingKey == "":
		return refused(s.first, "shares it by key %q only", s.key)
	case w.svc.SharingKey != s.key:
		return refused(s.first, "shares it by key %q, not %q", s.key, w.svc.SharingKey)
	}
	for _, p := range w.svc.Ports {
		if by := s.ports[p]; by != nil && by != w {
			return refused(by, "uses %s/%d on it", p.Protocol, p.Number)
		}
	}
	return refusal{}
}

// refuses says why w cannot have the slot, which it joins, or has changed since it did:
// w clashes with the users of the slot, or changes how they are announced.
func (s *slot) refuses(w *work, joins bool) refusal {
	if r := s.clashes(w); r.code != "" {
		return r
	}
	other := w.have[1-model.FamilyOf(s.addr)].addr
	switch {
	case !s.group.root().samePods(w):
		return refused(s.first, "shares it, but with externalTrafficPolicy Local both need the same Pods: the same namespace and the same selector")
	case s.home.way(w) != s.home.way(s.first):
		return refused(s.first, "shares it, but is announced differently: the same advertisements must select both")
	case joins && s.home.keepsOnly():
		return refusal{reason.AddressInUse, s.first, "has it from an invalid pool"}
	case w.tied(s, joins):
		return refused(s.first, "shares it, but is not announced together with %s, which this Service has", other)
	case joins && s.home.NamespaceSharing && slices.ContainsFunc(s.users, func(o *work) bool { return o.ns != w.ns }):
		return refused(s.first, "shares it, but pool %q allows that within one namespace only (sharing: Namespace)", s.home.Name)
	}
	return refusal{}
}

// take notes that w has a, which is free or which it may share.
func (l *ledger) take(w *work, a netip.Addr, home *pool) {
	s := l.slots[a]
	if s == nil {
		s = &slot{addr: a, first: w, home: home, key: w.svc.SharingKey}
		l.slots[a] = s
		l.count(a, home)
		if s.key != "" {
			s.ports, s.group = make(map[model.Port]*work, len(w.svc.Ports)), &group{slots: []*slot{s}}
			l.share(s)
		}
	}
	if s.home == nil && home != nil { // the first Service does not say which pool it is
		s.home = home
		home.assigned[model.FamilyOf(a)]++
	}
	home.charge(w.ns, a)
	s.users = append(s.users, w)
	if w.age < s.first.age {
		s.first = w
	}
	if s.key == "" {
		return
	}
	for _, p := range w.svc.Ports {
		s.ports[p] = w
	}
	w.group = s.group.root().add(w)
}

func (l *ledger) count(a netip.Addr, home *pool) {
	f := model.FamilyOf(a)
	if home != nil {
		home.assigned[f]++
	}
	if p := l.pools.poolOf(a); p != nil && p.occupant(a) != nil {
		p.space[f].total++ // one more than it gives out
		p.space[f].used++
	} else if p != nil && !p.leavesOut(a) {
		p.space[f].used++
		if l.holds[a] != nil {
			p.space[f].held--
		}
	}
}

// share lets others with the same key find the slot.
func (l *ledger) share(s *slot) {
	k := sharing{s.key, model.FamilyOf(s.addr)}
	if l.shared[k] == nil {
		l.shared[k] = &shared{used: map[model.Port]int{}}
	}
	l.shared[k].slots = append(l.shared[k].slots, s)
}

// sharers returns the addresses of other Services that w may be able to share. If w has an address of the
// other family, only Services that share that address count.
func (l *ledger) sharers(w *work, f model.Family) []*slot {
	all := l.shared[sharing{w.svc.SharingKey, f}]
	switch {
	case all == nil:
		return nil
	case w.group != nil:
		return slices.SortedFunc(slices.Values(w.group.root().slots), func(a, b *slot) int { return a.addr.Compare(b.addr) })
	}
	first := 0
	for _, port := range w.svc.Ports {
		n := all.used[port]
		for n < len(all.slots) && all.slots[n].ports[port] != nil {
			n++
		}
		all.used[port] = n
		first = max(first, n)
	}
	return all.slots[first:]
}

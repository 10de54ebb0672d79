// SPDX-License-Identifier: Apache-2.0

package dynamic

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
)

// prefixPools are all pools, with the ranges of old prefixes.
type prefixPools []model.Pool

// renumber makes a snapshot look as if the current prefixes had always been the only ones.
func renumber(s *model.Snapshot, pools prefixPools) prefixPools {
	for i := range s.Pools {
		if p := &s.Pools[i]; p.Prefix != nil {
			p.Ranges = slices.DeleteFunc(slices.Clone(p.Ranges), func(r model.Range) bool { return !p.Prefix.Current.Contains(r.From) })
		}
	}
	for i := range s.Services {
		svc := &s.Services[i]
		if len(pools.all(svc.Assigned, svc)) < len(svc.Assigned) { // its suffix is its own, whoever has that in the new prefix
			svc.Tentative = nil
		}
		svc.Assigned, svc.RestoredIPs, svc.Request.Addresses = pools.all(svc.Assigned, svc), pools.all(svc.RestoredIPs, svc), pools.all(svc.Request.Addresses, svc)
	}
	s.Remembered = slices.Clone(s.Remembered)
	for i := range s.Remembered {
		s.Remembered[i].Addresses = pools.all(s.Remembered[i].Addresses, nil)
	}
	for i := range s.Reservations {
		r := &s.Reservations[i]
		r.Addresses, r.Held = pools.all(r.Addresses, nil), slices.Clone(r.Held)
		for j := range r.Held {
			r.Held[j].Address = pools.current(r.Held[j].Address, nil)
		}
	}
	return pools
}

// all is current for a list. Each address of the result is there once.
func (pools prefixPools) all(in []netip.Addr, svc *model.Service) (out []netip.Addr) {
	for _, a := range in {
		if a = pools.current(a, svc); !slices.Contains(out, a) {
			out = append(out, a)
		}
	}
	return out
}

// current moves a suffix of a pool into its current prefix. It leaves other addresses as they are. svc may be nil.
func (pools prefixPools) current(a netip.Addr, svc *model.Service) netip.Addr {
	if a.Is4() {
		return a
	}
	out, suffix := a, model.InPrefix(netip.PrefixFrom(netip.IPv6Unspecified(), 0), a)
	for i := range pools {
		p := pools[i].Prefix
		fits := p != nil && p.Current.IsValid() && (a == suffix || p.Within.Contains(a)) && p.Suffixes.Contains(suffix)
		switch {
		case pools[i].Contains(a) && fits:
			return model.InPrefix(p.Current, a)
		case pools[i].Contains(a):
			return a
		case fits && out == a && (svc == nil || means(svc, a, pools[i].Name)):
			out = model.InPrefix(p.Current, a)
		}
	}
	return out
}

// means reports whether an address of a Service, which no pool contains, may stand for a suffix of the named pool.
func means(svc *model.Service, a netip.Addr, pool string) bool {
	if slices.Contains(svc.Assigned, a) {
		return slices.Contains(svc.AssignedPools, pool)
	}
	return svc.Request.Pool == "" || svc.Request.Pool == pool
}

// keepOld lets a Service keep its address in the old prefix, as long as it has that suffix.
func (pools prefixPools) keepOld(d *ipam.Decision, svc *model.Service) {
	for _, a := range svc.Assigned {
		old := slices.ContainsFunc(pools, func(p model.Pool) bool { return p.Prefix != nil && p.Prefix.Old.Contains(a) && p.Contains(a) })
		if old && !slices.Contains(d.Addresses, a) && slices.Contains(d.Addresses, pools.current(a, svc)) {
			d.Addresses = append(d.Addresses, a)
			d.Reason.Text += fmt.Sprintf("; %s stays while the old prefix lasts", a)
		}
	}
}

// voters are the nodes that have any prefix that counts.
type voters struct {
	list []NodeReport
	// least is 2, unless there is only one speaker.
	least int
}

func (v voters) most(say func(w NodeReport) bool) bool {
	n := 0
	for _, w := range v.list {
		if say(w) {
			n++
		}
	}
	return n >= v.least && 2*n > len(v.list)
}

// nextPrefix follows what most nodes say. If they say nothing, or disagree, all stays as it is.
func nextPrefix(p model.PrefixSource, witnesses []NodeReport, now time.Time) *model.PrefixSource {
	counts := func(x netip.Prefix) bool { return x.Bits() == model.PrefixBits && p.Within.Contains(x.Addr()) }
	v := voters{least: min(2, len(witnesses))}
	var preferred []netip.Prefix
	for _, w := range witnesses {
		if slices.ContainsFunc(w.Subnets, counts) {
			v.list, preferred = append(v.list, w), append(preferred, w.Preferred...)
		}
	}
	preferred = slices.DeleteFunc(set(preferred), func(x netip.Prefix) bool {
		return !counts(x) || !v.most(func(w NodeReport) bool { return slices.Contains(w.Preferred, x) })
	})
	known := slices.Concat([]netip.Prefix{p.Current, p.Old}, p.Unused)
	// Best is a new one: after a change, a router may go on preferring the old one for hours.
	choice := slices.Concat(slices.DeleteFunc(slices.Clone(preferred), func(x netip.Prefix) bool { return slices.Contains(known, x) }), known)
	if i := slices.IndexFunc(choice, func(x netip.Prefix) bool { return slices.Contains(preferred, x) }); i >= 0 && choice[i] != p.Current {
		if choice[i] == p.Old || !slices.Contains(preferred, p.Old) { // else two forged prefixes would push out the real one
			p.Old, p.OldUntil = p.Current, now.Add(p.KeepOld)
		}
		p.Current = choice[i]
	}
	if !p.Old.IsValid() || !now.Before(p.OldUntil) || v.most(func(w NodeReport) bool { return !slices.Contains(w.Subnets, p.Old) }) {
		p.Old, p.OldUntil = netip.Prefix{}, time.Time{}
	}
	p.Unused = slices.DeleteFunc(set(choice), func(x netip.Prefix) bool {
		return !counts(x) || x == p.Current || x == p.Old || v.most(func(w NodeReport) bool { return !slices.Contains(w.Subnets, x) })
	})
	return &p
}

// set returns a sorted copy without duplicates.
func set(in []netip.Prefix) []netip.Prefix {
	return slices.Compact(slices.SortedFunc(slices.Values(in), netip.Prefix.Compare))
}

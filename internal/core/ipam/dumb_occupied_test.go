// SPDX-License-Identifier: Apache-2.0

package ipam_test

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
)

// occupant says who uses an address of the pool, unless that is a Service, or a node whose
// address the pool lists by itself.
func (d *dumb) occupant(p *model.Pool, a netip.Addr) (by model.Occupied, found bool) {
	for _, o := range d.snap.Occupied {
		if o.IP == a && !(o.Node && slices.Contains(p.Ranges, model.Range{From: a, To: a})) {
			return o, true
		}
	}
	return model.Occupied{}, false
}

// addresses lists what the pool hands out by itself.
func (d *dumb) addresses(p *model.Pool, f model.Family) []netip.Addr {
	return slices.DeleteFunc(addresses(p, f), func(a netip.Addr) bool { _, found := d.occupant(p, a); return found })
}

// total counts the IPv4 addresses that the pool hands out by itself, and others of it that
// Services have.
func (d *dumb) total(p *model.Pool, r ipam.Result) int64 {
	all := map[netip.Addr]bool{}
	for _, a := range d.addresses(p, model.IPv4) {
		all[a] = true
	}
	for _, dec := range r.Services {
		for _, a := range dec.Addresses {
			if _, occupied := d.occupant(p, a); occupied && a.Is4() && p.Contains(a) {
				all[a] = true
			}
		}
	}
	return int64(len(all))
}

// grants returns the valid pool that hands out a to who asks for it.
func (d *dumb) grants(a netip.Addr) *model.Pool {
	p := d.container(a)
	if p == nil || !slices.Contains(addresses(p, model.FamilyOf(a)), a) {
		return nil
	}
	if _, found := d.occupant(p, a); found {
		return nil
	}
	return p
}

// loses: s has an address of the pool, and cannot keep it because of who uses it.
func (d *dumb) loses(p *model.Pool, s *dumbService, a netip.Addr) bool {
	o, found := d.occupant(p, a)
	return (found && o.Kind == model.APIAddress) || slices.ContainsFunc(d.snap.Occupied, func(o model.Occupied) bool {
		listedNode := o.Node && slices.Contains(p.Ranges, model.Range{From: a, To: a})
		return o.IP == a && listedNode && common(o.Ports, s.Ports)
	})
}

// ofOthers: no pool is for s, which has an address that no pool has.
func (d *dumb) ofOthers(s *dumbService) bool {
	for i := range d.snap.Pools {
		p := &d.snap.Pools[i]
		mayServe := p.Frozen && len(p.Ranges) > 0
		serves := p.AutoAssign && d.serves(p, s)
		if mayServe || serves || slices.ContainsFunc(s.Assigned, p.Contains) {
			return false
		}
	}
	asks := s.Request.Pool != "" ||
		(!s.Request.FromOtherLB && (s.Request.Invalid != "" || len(s.Request.Addresses) > 0))
	return len(s.Assigned) > 0 && len(s.AssignedPools) == 0 && !asks
}

// serves: the pool is for s, which uses no port that nodes need whose addresses it lists.
func (d *dumb) serves(p *model.Pool, s *dumbService) bool {
	return d.admits(p, s) && !slices.ContainsFunc(d.snap.Occupied, func(o model.Occupied) bool {
		return o.Node && slices.Contains(p.Ranges, model.Range{From: o.IP, To: o.IP}) && common(o.Ports, s.Ports)
	})
}

func common(a, b []model.Port) bool {
	return slices.ContainsFunc(a, func(p model.Port) bool { return slices.Contains(b, p) })
}

// editOccupied lets others than Services use an address, or no longer. Some pools list one
// of them by itself.
func (w *world) editOccupied() {
	a := w.four()
	if w.IntN(3) == 0 {
		must(w.cluster.edit("free " + a))
		return
	}
	options := w.maybe(1, "", "api", "api node ports=80,82", "node ports=81")
	must(w.cluster.edit("occupied " + a + " it" + options))
}

// editListed replaces the IPs that other Services have in spec.externalIPs.
func (w *world) editListed() {
	w.listed = nil
	for range w.IntN(30) {
		w.listed = append(w.listed, netip.MustParseAddr(w.four()), netip.MustParseAddr(w.six()))
	}
}

// SPDX-License-Identifier: Apache-2.0

package ipam_test

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
)

// occupant returns the non-Service user of an IP, except for a node whose IP the pool lists individually.
func (d *reference) occupant(p *model.Pool, a netip.Addr) (by model.Occupied, found bool) {
	for _, o := range d.snap.Occupied {
		if o.IP == a && !(o.Node && slices.Contains(p.Ranges, model.Range{From: a, To: a})) {
			return o, true
		}
	}
	return model.Occupied{}, false
}

// addresses lists the IPs that the pool assigns automatically.
func (d *reference) addresses(p *model.Pool, f model.Family) []netip.Addr {
	return slices.DeleteFunc(addresses(p, f), func(a netip.Addr) bool { _, found := d.occupant(p, a); return found })
}

// total counts the IPv4 addresses that the pool assigns automatically, plus any others that Services have from it.
func (d *reference) total(p *model.Pool, r ipam.Result) int64 {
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

// poolForRequest returns the valid pool that assigns a on request.
func (d *reference) poolForRequest(a netip.Addr) *model.Pool {
	p := d.containingPool(a)
	if p == nil || !slices.Contains(addresses(p, model.FamilyOf(a)), a) {
		return nil
	}
	if _, found := d.occupant(p, a); found {
		return nil
	}
	return p
}

// loses reports whether s must give up an IP of the pool because of its occupant.
func (d *reference) loses(p *model.Pool, s *referenceService, a netip.Addr) bool {
	o, found := d.occupant(p, a)
	return (found && o.Kind == model.APIAddress) || slices.ContainsFunc(d.snap.Occupied, func(o model.Occupied) bool {
		listedNode := o.Node && slices.Contains(p.Ranges, model.Range{From: a, To: a})
		return o.IP == a && listedNode && portsOverlap(o.Ports, s.Ports)
	})
}

// hasForeignIP reports whether s matches no pool, and has an IP outside all pools.
func (d *reference) hasForeignIP(s *referenceService) bool {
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

// serves reports whether the pool admits s, and s uses no port that is needed on the node IPs in the pool.
func (d *reference) serves(p *model.Pool, s *referenceService) bool {
	return d.admits(p, s) && !slices.ContainsFunc(d.snap.Occupied, func(o model.Occupied) bool {
		return o.Node && slices.Contains(p.Ranges, model.Range{From: o.IP, To: o.IP}) && portsOverlap(o.Ports, s.Ports)
	})
}

func portsOverlap(a, b []model.Port) bool {
	return slices.ContainsFunc(a, func(p model.Port) bool { return slices.Contains(b, p) })
}

// editOccupied adds or removes a non-Service user of an IP. Some pools list such an IP individually.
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

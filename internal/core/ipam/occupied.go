// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// leaveOut finds out which addresses of the pool are in use by others than Services, and returns them.
func (p *pool) leaveOut(all []model.Occupied) (holes []model.Range) {
	for _, o := range all {
		if !slices.ContainsFunc(p.Ranges, func(r model.Range) bool { return r.Contains(o.From) || o.Contains(r.From) }) {
			continue
		}
		if o.Node && slices.Contains(p.Ranges, o.Range) && !slices.ContainsFunc(p.LeasedElsewhere, func(r model.Range) bool { return r.Contains(o.From) }) {
			p.listed = append(p.listed, o) // the pool lists exactly this address, so it is intended
			continue
		}
		p.occupied, holes = append(p.occupied, o), append(holes, o.Range)
		if s := &p.space[model.FamilyOf(o.From)]; s.occupied == "" {
			s.occupied = fmt.Sprintf("%s belongs to %s", o.Range, o.By)
		}
	}
	return holes
}

// occupant returns the user of an address of the pool, other than a Service; nil if there is none.
func (p *pool) occupant(a netip.Addr) *model.Occupied {
	i, found := slices.BinarySearchFunc(p.occupied, a, func(o model.Occupied, a netip.Addr) int { return o.From.Compare(a) })
	if !found {
		i--
	}
	if i >= 0 && p.occupied[i].Contains(a) {
		return &p.occupied[i]
	}
	return nil
}

// leavesOut reports whether the pool does not hand out a, which is in its ranges, by
// itself.
func (p *pool) leavesOut(a netip.Addr) bool {
	return p.AvoidBuggyIPs && buggy(a) || p.occupant(a) != nil
}

// refuses reports whether the pool withholds a even from a Service that requests it. A Service may request
// the address of another machine: the address may be about to move to the cluster.
func (p *pool) refuses(a netip.Addr) bool {
	o := p.occupant(a)
	return p.AvoidBuggyIPs && buggy(a) || o != nil && o.Kind != model.ForeignAddress
}

// takesBack says why w loses a, which is in the ranges of the pool, although the pool is
// for it; empty: it does not.
func (p *pool) takesBack(w *work, a netip.Addr) string {
	switch o := p.occupant(a); {
	case p.AvoidBuggyIPs && buggy(a): // with or without an occupant
	case o == nil:
		return p.busy(w, a)
	case o.Kind == model.ClusterAddress, o.Kind == model.ControlPlaneAddress && !slices.Contains(w.svc.Tentative, a),
		o.Kind == model.ForeignAddress && (slices.Contains(w.svc.Request.Addresses, a) || !slices.Contains(w.svc.Tentative, a)):
		return ""
	}
	return p.skips(a)
}

// lastResort returns addresses of other machines that Services get nevertheless, because the plan has no others for them: one
// for each address that is missing, best the one that the Service has. Anybody on the network can pretend to have an address.
// If it returns any, it has changed the plan, and another one must be made.
func (p *planner) lastResort() map[netip.Addr]bool {
	out := map[netip.Addr]bool{}
	pools := slices.DeleteFunc(slices.Clone(p.pools.order), func(x *pool) bool { return len(x.occupied) == 0 })
	find := func(w *work, f model.Family, own bool) {
		for _, x := range pools {
			if x.count(f).Available > 0 { // something else is the matter
				continue
			}
			for _, o := range x.occupied {
				has := slices.Contains(w.svc.Assigned, o.From)
				if o.Kind != model.ForeignAddress || model.FamilyOf(o.From) != f || !has && (own || out[o.From] || p.ledger.taken(o.From) || !w.mayUse(x)) {
					continue
				}
				out[o.From], w.have[f].addr = true, o.From
				return
			}
		}
	}
	for _, own := range []bool{true, false} {
		for i := 0; i < len(p.work) && len(pools) > 0; i++ {
			w := &p.work[i]
			if x := p.pools.byName[w.svc.Request.Pool]; w.ask.refused() && x != nil && x.emptied(w) {
				w.ask = ask{pool: x}
			}
			if !w.left && !w.ask.refused() && w.ask.addrs == [2]netip.Addr{} {
				for _, f := range w.missing() {
					find(w, f, own)
				}
			}
		}
	}
	return out
}

// emptied reports whether w, whose request for the pool was refused, could be served with the addresses that other machines have.
func (p *pool) emptied(w *work) bool {
	lacks := func(f model.Family) bool {
		return p.space[f].total == 0 && !slices.ContainsFunc(p.occupied, func(o model.Occupied) bool { return o.Kind == model.ForeignAddress && model.FamilyOf(o.From) == f })
	}
	asks := &w.svc.Request
	return asks.Invalid == "" && len(asks.Addresses) == 0 && p.passedOver(w).Code == "" && !(w.bothOrNothing() && slices.ContainsFunc(w.want, lacks))
}

// serves reports whether the pool is for w. One that lists the address of a node is not
// for a Service with a port on which that node serves the cluster.
func (p *pool) serves(w *work) bool {
	return p.admits(w.ns, w.svc.Labels) && (len(p.listed) == 0 || p.busy(w, netip.Addr{}) == "")
}

// busy says that a node, whose address a the pool lists, needs a port of w itself; empty: it
// does not. The zero address stands for all that the pool lists.
func (p *pool) busy(w *work, a netip.Addr) string {
	for _, o := range p.listed {
		for _, port := range w.svc.Ports {
			if slices.Contains(o.Ports, port) && (a == o.From || !a.IsValid()) {
				return fmt.Sprintf("pool %q has the address %s of %s, which uses port %d/%s itself", p.Name, o.From, o.By, port.Number, port.Protocol)
			}
		}
	}
	return ""
}

// skips says that the pool leaves out a, which is in its ranges.
func (p *pool) skips(a netip.Addr) string {
	if o := p.occupant(a); o != nil {
		return fmt.Sprintf("pool %q does not give out %s, because it belongs to %s", p.Name, a, o.By)
	}
	return fmt.Sprintf("pool %q leaves out %s (avoidBuggyIPs)", p.Name, a)
}

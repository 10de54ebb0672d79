// SPDX-License-Identifier: Apache-2.0

package announce

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// noGroup is the group of a part that is not announced with ARP and NDP.
const noGroup = -1

// part is the plan for one model.Part: the IPs of a Service that are announced together. Most Services have one part.
// Some, such as those with several IPs of one family, have one for each IP, so that different nodes can announce them.
// A part is planned like a Service that has only the part's IPs.
type part struct {
	// Service is the same as the field whole, or a copy of it that is limited to one IP.
	*model.Service
	// whole is the Service in the snapshot.
	whole *model.Service
	// separate means that each IP of the Service is announced on its own, and this part covers one of them.
	separate bool
	// group is an index in Result.Groups, or noGroup.
	group int
	// sets holds, for each assigned IP, the L2Advertisements that cover it.
	sets []adSet
	// selected are the nodes that the advertisements of the part's group select, with or without endpoints.
	selected []Candidate
	// changed means that the Service shares an IP, and that its model.SharingProperties, such as its selector or
	// traffic policy, were edited after the IP was assigned. Until the controller decides whether it may keep the IP,
	// the edit must not affect the other Services.
	changed bool
}

func (p *part) id() model.Part {
	if p.separate {
		return model.Part{Service: p.Key, IP: p.Assigned[0]}
	}
	return p.Key.Whole()
}

// addParts appends the parts of a Service to r.parts.
func (r *Result) addParts(whole *model.Service) {
	r.byKey[whole.Key] = len(r.parts)
	if !r.snapshot.HasSeparateIPs(whole) {
		r.parts = append(r.parts, part{Service: whole, whole: whole, group: noGroup, sets: r.selection.setsOf(whole)})
		return
	}
	for _, ip := range whole.Assigned {
		limited := *whole
		limited.Assigned = []netip.Addr{ip}
		limited.Owner = whole.RecordOf(ip).Owner
		sets := r.selection.setsOf(&limited)
		r.parts = append(r.parts, part{Service: &limited, whole: whole, separate: true, group: noGroup, sets: sets})
	}
}

// partsOf returns the parts of a Service, or nil if it is not in the snapshot.
func (r *Result) partsOf(key model.ServiceKey) []part {
	first, ok := r.byKey[key]
	if !ok {
		return nil
	}
	count := 1
	if r.parts[first].separate {
		count = len(r.parts[first].whole.Assigned)
	}
	return r.parts[first : first+count]
}

// part finds a part, or returns nil.
func (r *Result) part(id model.Part) *part {
	parts := r.partsOf(id.Service)
	for i := range parts {
		if parts[i].id() == id {
			return &parts[i]
		}
	}
	return nil
}

// Parts returns the parts of a Service, in the order of its IPs. A Service that is not in the snapshot has none, and
// any other has at least one.
func (r *Result) Parts(key model.ServiceKey) []model.Part {
	parts := r.partsOf(key)
	ids := make([]model.Part, len(parts))
	for i := range parts {
		ids[i] = parts[i].id()
	}
	return ids
}

// PartWith returns the part of a Service that has one of its IPs.
func (r *Result) PartWith(key model.ServiceKey, ip netip.Addr) model.Part {
	if parts := r.partsOf(key); len(parts) > 1 {
		return model.Part{Service: key, IP: ip}
	}
	return key.Whole()
}

// Service returns the Service of a part, limited to the part's IPs and their owner. It reports false if there is no
// such part. Callers must not change the result.
func (r *Result) Service(id model.Part) (*model.Service, bool) {
	p := r.part(id)
	if p == nil {
		return nil, false
	}
	return p.Service, true
}

// siblingsOf returns the other IPs of the part's Service that have the same family, sorted. It is nil unless the part
// is separate.
func (r *Result) siblingsOf(p *part) (siblings []Sibling) {
	if !p.separate {
		return nil
	}
	own := p.Assigned[0]
	ownPools := r.selection.poolsOf(own, p.whole)
	for _, ip := range slices.SortedFunc(slices.Values(p.whole.Assigned), netip.Addr.Compare) {
		if ip != own && model.FamilyOf(ip) == model.FamilyOf(own) {
			samePool := slices.Equal(r.selection.poolsOf(ip, p.whole), ownPools)
			siblings = append(siblings, Sibling{IP: ip, SamePool: samePool})
		}
	}
	return siblings
}

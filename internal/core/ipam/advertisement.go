// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// advertisement is an L2Advertisement or BGPAdvertisement, reduced to what matters for sharing an IP. A Service that
// joins an IP must not change how it is announced for the others.
type advertisement struct {
	*model.Scope
	// class is the same for advertisements that announce an IP identically: they differ only in
	// their name, and in the pools and Services that they select.
	class int
}

// addAdvertisements gives each pool the advertisements that select it. They matter only
// if Services can share IPs.
func (x *poolIndex) addAdvertisements(s *model.Snapshot) {
	if !slices.ContainsFunc(s.Services, func(svc model.Service) bool { return svc.SharingKey != "" }) {
		return
	}
	l2Scope := func(ad *model.L2Advertisement) *model.Scope { return &ad.Scope }
	bgpScope := func(ad *model.BGPAdvertisement) *model.Scope { return &ad.Scope }
	ads := appendClassified(nil, s.L2Advertisements, l2Scope, (*model.L2Advertisement).CompareAnnouncement)
	ads = appendClassified(ads, s.BGPAdvertisements, bgpScope, (*model.BGPAdvertisement).CompareAnnouncement)
	for _, p := range x.all {
		for _, ad := range ads {
			if ad.SelectsPool(p.Name) {
				p.ads = append(p.ads, ad)
			}
		}
	}
}

// appendClassified appends advertisements of one kind to out, sorted by class. Those that compare
// as equal get the same class: the index of the first of them in out.
func appendClassified[T any](
	out []advertisement, ads []T, scope func(*T) *model.Scope, compare func(a, b *T) int,
) []advertisement {
	sorted := make([]*T, len(ads))
	for i := range ads {
		sorted[i] = &ads[i]
	}
	slices.SortFunc(sorted, compare)
	class := len(out)
	for i, ad := range sorted {
		if i > 0 && compare(sorted[i-1], ad) != 0 {
			class = len(out)
		}
		out = append(out, advertisement{Scope: scope(ad), class: class})
	}
	return out
}

// announcement describes how an IP is announced: from which nodes, on which interfaces and to which routers. It is the
// sorted set of the classes of all advertisements that apply.
type announcement []int

// usualClasses is how many classes an announcement can have without a heap allocation.
const usualClasses = 8

// announcementOf returns how svc is announced with an IP of the pool, which may be nil. The result
// is empty if no advertisement selects both. It uses buf for storage.
func (p *pool) announcementOf(svc *service, buf *[usualClasses]int) announcement {
	if p == nil {
		return nil
	}
	classes := buf[:0]
	for _, ad := range p.ads {
		listed := len(classes) > 0 && classes[len(classes)-1] == ad.class
		if !listed && ad.SelectsService(svc.spec.Labels) {
			classes = append(classes, ad.class)
		}
	}
	return classes
}

// announcesAlike reports whether two Services are announced identically with an IP of the pool.
func (p *pool) announcesAlike(a, b *service) bool {
	var bufA, bufB [usualClasses]int
	return slices.Equal(p.announcementOf(a, &bufA), p.announcementOf(b, &bufB))
}

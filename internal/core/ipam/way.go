// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"fmt"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
)

// advertisement is an L2Advertisement or BGPAdvertisement, as far as it matters for
// Services that share an address.
type advertisement struct {
	*model.Scope
	// way is the same for two advertisements that differ only in what they select.
	way string
}

// advertisements returns those of the snapshot, sorted by way.
func advertisements(s *model.Snapshot) []advertisement {
	var out []advertisement
	for i, ad := range s.L2Advertisements {
		ad.Name, ad.Scope = "", withoutCover(ad.Scope)
		out = append(out, advertisement{&s.L2Advertisements[i].Scope, fmt.Sprint("L2", ad)})
	}
	for i, ad := range s.BGPAdvertisements {
		ad.Name, ad.Scope = "", withoutCover(ad.Scope)
		out = append(out, advertisement{&s.BGPAdvertisements[i].Scope, fmt.Sprint("BGP", ad)})
	}
	slices.SortStableFunc(out, func(a, b advertisement) int { return strings.Compare(a.way, b.way) })
	return out
}

// withoutCover returns the scope without the pools and Services that it covers. All other
// fields of an advertisement are part of its way, also those that are added later.
func withoutCover(s model.Scope) model.Scope {
	s.AllPools, s.Pools, s.ServiceSelectors = false, nil, nil
	return s
}

// advertisements gives each pool its advertisements. They matter only if Services
// share addresses.
func (p *planner) advertisements(s *model.Snapshot) {
	if !slices.ContainsFunc(s.Services, func(svc model.Service) bool { return svc.SharingKey != "" }) {
		return
	}
	ads := advertisements(s)
	for _, x := range p.pools.all {
		for i := range ads {
			if ads[i].SelectsPool(x.Name) {
				x.ads = append(x.ads, ads[i])
			}
		}
	}
}

// way says how w is announced with an address of the pool: from which nodes, on which
// interfaces, to which routers. It is empty if no advertisement covers both.
func (p *pool) way(w *work) string {
	if p == nil {
		return ""
	}
	way, last := "", ""
	for i := range p.ads {
		if ad := &p.ads[i]; ad.way != last && ad.SelectsService(w.svc.Labels) {
			way, last = way+ad.way, ad.way
		}
	}
	return way
}

// SPDX-License-Identifier: Apache-2.0

package ipam_test

import (
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
)

// TestCostIsIndependentOfPoolSize checks that any pool costs about as much as a /28. It compares the fastest of many
// plans, to tolerate a busy machine. A planner that iterated over the IPs would be a thousand times slower for a /8,
// and never finish a /64.
func TestCostIsIndependentOfPoolSize(t *testing.T) { //nolint:paralleltest // it counts allocations
	measure := func(family model.Family, addresses string) (allocs float64, quickest time.Duration) {
		snap := model.Snapshot{
			Pools:      genericPool(addresses),
			Namespaces: namespaces(),
			Services: services(14, func(_ int, svc *model.Service) {
				svc.Families = []model.Family{family}
			}),
		}
		snap = after(snap, ipam.Plan(snap))
		snap.Services[3].Assigned = nil // so that the plan both keeps and allocates
		snap.Services[9].Assigned = nil
		quickest = time.Hour
		for range 200 {
			begun := time.Now()
			ipam.Plan(snap)
			quickest = min(quickest, time.Since(begun))
		}
		return testing.AllocsPerRun(20, func() { ipam.Plan(snap) }), quickest
	}
	want, limit := measure(model.IPv4, "192.0.2.0/28")
	want *= 1.1 // with the race detector, sync.Pool drops values at random
	limit *= 10
	for _, tt := range []struct {
		family    model.Family
		addresses string
	}{
		{model.IPv4, "10.0.0.0/8"},
		{model.IPv6, "2001:db8::/124"},
		{model.IPv6, "2001:db8::/64"},
		{model.IPv6, "2000::/3"},
	} {
		if allocs, took := measure(tt.family, tt.addresses); allocs > want || took > limit {
			t.Errorf("a plan for %s makes %v allocations and takes %v, more than %v and %v", tt.addresses, allocs, took,
				want, limit)
		}
	}
}

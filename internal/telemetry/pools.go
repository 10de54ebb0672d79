// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"slices"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
)

// addPools adds MetalLB's pool metrics. They do not count reserved IPs, which MetalLB does not have.
func addPools(m *Metrics) {
	type pool = ipam.Usage
	addGroup(m, &group[pool]{
		state:  m.Pools.Get,
		labels: []string{"pool"},
		values: func(p *pool) []string { return []string{p.Name} },
		metrics: []metric[pool]{
			{
				name: "metallb_allocator_addresses_total", kind: gauge,
				help:  "Pool size.",
				value: func(p *pool) float64 { return float64(p.IPv4.Total) + float64(p.IPv6.Total) },
			},
			{
				name: "metallb_allocator_ipv4_addresses_total", kind: gauge,
				help:  "IPv4 pool size.",
				value: func(p *pool) float64 { return float64(p.IPv4.Total) },
			},
			{
				name: "metallb_allocator_ipv6_addresses_total", kind: gauge,
				help:  "IPv6 pool size.",
				value: func(p *pool) float64 { return float64(p.IPv6.Total) },
			},
			{
				name: "metallb_allocator_addresses_in_use_total", kind: gauge,
				help:  "Addresses in use.",
				value: func(p *pool) float64 { return float64(p.IPv4.Assigned) + float64(p.IPv6.Assigned) },
			},
			{
				name: "metallb_allocator_ipv4_addresses_in_use_total", kind: gauge,
				help:  "IPv4 addresses in use.",
				value: func(p *pool) float64 { return float64(p.IPv4.Assigned) },
			},
			{
				name: "metallb_allocator_ipv6_addresses_in_use_total", kind: gauge,
				help:  "IPv6 addresses in use.",
				value: func(p *pool) float64 { return float64(p.IPv6.Assigned) },
			},
			{
				name: "metallb_allocator_services_allocated_total", kind: gauge,
				help:  "Services using the pool.",
				value: func(p *pool) float64 { return float64(p.Services) },
			},
		},
	})
}

// poolFamily is the usage of one pool in one IP family.
type poolFamily struct {
	pool, family string
	ipam.Count
}

// addPoolFamilies adds the metrics for the alerts and the dashboard. A pool runs out of each family separately.
func addPoolFamilies(m *Metrics) {
	addGroup(m, &group[poolFamily]{
		state: func() (families []poolFamily) {
			for _, p := range m.Pools.Get() {
				families = append(families,
					poolFamily{pool: p.Name, family: model.IPv4.String(), Count: p.IPv4},
					poolFamily{pool: p.Name, family: model.IPv6.String(), Count: p.IPv6})
			}
			return slices.DeleteFunc(families, func(f poolFamily) bool { return f.Total == 0 })
		},
		labels: []string{"pool", "family"},
		values: func(f *poolFamily) []string { return []string{f.pool, f.family} },
		metrics: []metric[poolFamily]{
			{
				name: "herald_pool_addresses", kind: gauge,
				help:  "Pool size, for each IP family that the pool has.",
				value: func(f *poolFamily) float64 { return float64(f.Total) },
			},
			{
				name: "herald_pool_used_addresses", kind: gauge,
				help:  "Addresses that are assigned or reserved.",
				value: func(f *poolFamily) float64 { return float64(f.Assigned + f.Reserved) },
			},
		},
	})
}

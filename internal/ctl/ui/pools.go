// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
)

// pool is a row in the list of pools. A dual-stack pool has one for each family.
type pool struct {
	row
	Name  string `json:"name"`
	Usage string `json:"usage"`
	// Fill is the share of the IPs that are in use or reserved, from 0 to 1.
	Fill float64 `json:"fill"`
}

// maxPoolSize is the largest size that is worth showing. An IPv6 prefix is practically endless.
const maxPoolSize = 1 << 24

// listPools returns the rows of all pools, the fullest first.
func listPools(v *ctl.View) []*pool {
	var rows []*pool
	add := func(name string, family model.Family, ips ipam.Count) {
		if ips.Total > 0 {
			fill := float64(ips.Assigned+ips.Reserved) / float64(ips.Total)
			key := name + " " + family.String()
			rows = append(rows, &pool{row: row{Key: key}, Name: name, Usage: describeUsage(family, ips), Fill: fill})
		}
	}
	for _, p := range v.IPAM.Pools {
		add(p.Name, model.IPv4, p.IPv4)
		add(p.Name, model.IPv6, p.IPv6)
	}
	slices.SortStableFunc(rows, func(a, b *pool) int { return cmp.Compare(b.Fill, a.Fill) })
	return rows
}

func describeUsage(family model.Family, ips ipam.Count) string {
	used := number(int(ips.Assigned))
	if ips.Total <= maxPoolSize {
		used += " of " + number(int(ips.Total))
	}
	text := fmt.Sprintf("%s: %s in use", family, used)
	if ips.Reserved > 0 {
		text += ", " + number(int(ips.Reserved)) + " reserved"
	}
	return text
}

func (p *pool) matches(q *search) bool { return q.matches(p.Name) }

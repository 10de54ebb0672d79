// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"net/netip"
	"slices"
	"strconv"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// limitAggregates rejects an advertisement whose aggregate is wider than the smallest prefix that covers a range of one
// of its pools.
//
// An edit of a pool can do that to the accepted version too. That version continues to aggregate within the prefixes
// that were accepted with it, and advertises host routes for any other range that is too small.
func (v *validator) limitAggregates(ad *model.BGPAdvertisement, pools []model.Pool, accepted []netip.Prefix) {
	for i := range pools {
		p := &pools[i]
		if p.Frozen || !ad.SelectsPool(p.Name) {
			continue
		}
		for _, r := range p.Ranges {
			fits := v.acceptAggregate(ad, p.Name, entryOf(p, r))
			coversRange := func(prefix netip.Prefix) bool { return prefix.Contains(r.From) && prefix.Contains(r.To) }
			if !fits && !slices.ContainsFunc(accepted, coversRange) {
				ad.Unaggregated = append(ad.Unaggregated, r)
			}
		}
	}
}

// acceptAggregate reports whether the aggregation length of an advertisement fits one range.
func (v *validator) acceptAggregate(ad *model.BGPAdvertisement, pool string, r model.Range) bool {
	field, length := "spec.aggregationLength", ad.AggregationLength
	if r.From.Is6() {
		field, length = "spec.aggregationLengthV6", ad.AggregationLengthV6
	}
	if length >= r.From.BitLen() {
		return true
	}
	covering := coveringPrefix(r)
	if length < covering.Bits() {
		v.fail(reason.AggregateTooWide, field, strconv.Itoa(length),
			"%s is wider than the range %s of pool %q: use at least %d",
			netip.PrefixFrom(r.From, length).Masked(), r, pool, covering.Bits())
		return false
	}
	v.aggregates = append(v.aggregates, covering.String())
	return true
}

// entryOf returns a range of a pool as it was before DHCP leases were excluded from it.
func entryOf(p *model.Pool, r model.Range) model.Range {
	for _, entry := range p.LeasedElsewhere {
		if entry.Contains(r.From) {
			return entry
		}
	}
	return r
}

// coveringPrefix returns the smallest prefix that contains a range.
func coveringPrefix(r model.Range) netip.Prefix {
	bits := r.From.BitLen()
	for bits > 0 && !netip.PrefixFrom(r.From, bits).Contains(r.To) {
		bits--
	}
	return netip.PrefixFrom(r.From, bits).Masked()
}

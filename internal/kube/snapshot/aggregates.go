// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"net/netip"
	"slices"
	"strconv"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// limitAggregates keeps an advertisement from attracting traffic for IPs far outside its pools. An aggregate is too
// wide if it is larger than the smallest prefix that covers a pool's range, such as a /24 for the range 192.0.2.0/28.
// In that case the spec is invalid, and the range is added to ad.Unaggregated so that its IPs are advertised as host
// routes.
//
// Editing a pool can also make the aggregate of an already accepted advertisement too wide. Such an edit must neither
// withdraw a route nor leak a new one. So a range stays aggregated if it lies within accepted, the prefixes recorded in
// status.accepted.aggregates. If a pool shrinks from 192.0.2.0/24 to 192.0.2.0/28, the /24 is still advertised. If the
// pool gains 198.51.100.0/28, that range gets host routes.
//
// Frozen pools (invalid, waiting for their ranges, or being deleted) are skipped: their ranges may be incomplete.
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

// acceptAggregate reports whether the advertisement's aggregation length is valid for one range. If not, it marks the
// spec as invalid. If so, it adds the range's covering prefix to v.aggregates, unless the length means host routes.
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

// entryOf returns the entry of spec.addresses that a range comes from. The two differ if a DHCP pool has leased an IP
// within the entry: Ranges then has the pieces around that IP, and LeasedElsewhere the whole entry.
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

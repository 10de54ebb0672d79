// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"go4.org/netipx"
	"k8s.io/utils/ptr"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/core/sorted"
)

// pools converts the IPAddressPools, which are sorted oldest first, and returns them sorted by name.
func (b *builder) pools(objs []*v1beta1.IPAddressPool) []model.Pool {
	out := make([]model.Pool, 0, len(objs))
	var claimed, leased rangeClaims
	// Static pools claim their ranges first, so that a prefix or a lease from the network cannot freeze them.
	for _, obj := range objs {
		if !isDynamic(obj) {
			out = append(out, b.pool(obj, &claimed, &leased))
		}
	}
	for _, obj := range objs {
		if isDynamic(obj) {
			out = append(out, b.pool(obj, &claimed, &leased))
		}
	}
	for i := range out {
		if p := &out[i]; p.DHCP == nil {
			b.validatorFor(KindPool, p.Name).excludeLeased(p, leased)
		}
	}
	slices.SortFunc(out, func(a, b model.Pool) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// isDynamic reports whether a pool gets its IPs from the network: from an IPv6 prefix, or by DHCP.
func isDynamic(obj *v1beta1.IPAddressPool) bool {
	return obj.Spec.IPv6Prefix != nil || obj.Spec.DHCP != nil
}

// pool converts one IPAddressPool. It adds the pool's DHCP leases to leased, and its other ranges to claimed.
func (b *builder) pool(obj *v1beta1.IPAddressPool, claimed, leased *rangeClaims) model.Pool {
	v := b.validate(KindPool, obj)
	p := model.Pool{
		Name:             obj.Name,
		AutoAssign:       ptr.Deref(obj.Spec.AutoAssign, true),
		AvoidBuggyIPs:    obj.Spec.AvoidBuggyIPs,
		AllowEgress:      obj.Spec.AllowEgress,
		NamespaceSharing: obj.Spec.Sharing == v1beta1.SharingNamespace,
	}
	switch {
	case obj.Spec.IPv6Prefix != nil:
		p.Prefix, p.Ranges = v.prefixSource(obj, claimed)
	case obj.Spec.DHCP != nil:
		p.DHCP, p.Ranges = v.dhcpSource(obj, leased)
		p.AvoidBuggyIPs = false
	default:
		p.Ranges = v.staticRanges(obj.Spec.Addresses, claimed)
	}
	slices.SortFunc(p.Ranges, func(a, b model.Range) int { return a.From.Compare(b.From) })
	if to := obj.Spec.AllocateTo; to != nil {
		p.Pin = &model.Pin{
			Priority:           to.Priority,
			Namespaces:         sorted.Set(to.Namespaces),
			NamespaceSelectors: v.selectors("spec.serviceAllocation.namespaceSelectors", to.NamespaceSelectors),
			ServiceSelectors:   v.selectors("spec.serviceAllocation.serviceSelectors", to.ServiceSelectors),
		}
	}
	p.Quotas = v.quotas(obj.Spec.Quotas)
	// A pool that is being deleted allocates no new IPs either.
	p.Frozen = v.invalid || obj.DeletionTimestamp != nil
	return p
}

// rangeExamples tells the user what an entry of spec.addresses looks like.
const rangeExamples = "a CIDR such as 192.0.2.0/24 or a range such as 192.0.2.10-192.0.2.20"

// staticRanges parses spec.addresses, and claims the ranges. It reports entries that are malformed, or that overlap an
// earlier entry or an older pool.
//
// A pool with a malformed entry still claims its other ranges. Otherwise a mistake in one pool could make a younger,
// overlapping pool valid. A pool that overlaps an older one claims nothing.
func (v *validator) staticRanges(addresses []string, claimed *rangeClaims) []model.Range {
	if len(addresses) == 0 {
		v.fail(reason.BadAddress, "spec.addresses", "", "the list is empty: add %s", rangeExamples)
	}
	var out []model.Range
	overlapsOlderPool := false
	for i, text := range addresses {
		field := fmt.Sprintf("spec.addresses[%d]", i)
		r, err := ParseRange(text)
		if err != nil {
			v.fail(reason.BadAddress, field, text, "%v", err)
			continue
		}
		other, overlaps := claimed.claim(r, v.name)
		if overlaps {
			v.fail(reason.PoolOverlap, field, text,
				"it overlaps an earlier entry or an older pool: %q has %s-%s; this pool is frozen, "+
					"but Services keep their addresses: remove the overlap",
				other.pool, other.From, other.To)
			if other.pool == v.name {
				continue
			}
			overlapsOlderPool = true
		}
		out = append(out, r)
	}
	if overlapsOlderPool {
		claimed.release(v.name)
	}
	return out
}

// ParseRange parses an entry of spec.addresses: a CIDR, whose host bits are ignored, or a first and a last IP with a
// dash between them. The error is general, because the CRD's validation already says in detail what is wrong.
func ParseRange(text string) (model.Range, error) {
	text = strings.Join(strings.Fields(text), "")
	r, _ := netipx.ParseIPRange(text)
	if p, err := netip.ParsePrefix(text); err == nil {
		r = netipx.RangeOfPrefix(p)
	}
	if !r.IsValid() || r.From().Is4In6() || r.To().Is4In6() {
		return model.Range{}, errors.New("it is neither a CIDR nor a range: use " + rangeExamples)
	}
	return model.Range{From: r.From(), To: r.To()}, nil
}

// rangeClaim is a range that belongs to a pool.
type rangeClaim struct {
	model.Range
	pool string
}

// compare orders a claim and a range. It returns 0 if they overlap.
func (c rangeClaim) compare(r model.Range) int {
	switch {
	case c.To.Less(r.From):
		return -1
	case r.To.Less(c.From):
		return 1
	}
	return 0
}

// rangeClaims are sorted, and do not overlap.
type rangeClaims []rangeClaim

// claim gives a range to a pool. If it overlaps an earlier claim, it changes nothing, and returns that claim and true.
func (c *rangeClaims) claim(r model.Range, pool string) (earlier rangeClaim, overlaps bool) {
	at, found := slices.BinarySearchFunc(*c, r, rangeClaim.compare)
	if found {
		return (*c)[at], true
	}
	*c = slices.Insert(*c, at, rangeClaim{Range: r, pool: pool})
	return rangeClaim{}, false
}

// release removes all claims of a pool.
func (c *rangeClaims) release(pool string) {
	*c = slices.DeleteFunc(*c, func(claim rangeClaim) bool { return claim.pool == pool })
}

// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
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

// pools converts the IPAddressPools, which are sorted oldest first, and returns them sorted by name. Of two pools that
// overlap, the second to claim the range is invalid. An invalid pool falls back on its last valid spec
// (status.accepted). Without one, it is returned frozen: it assigns no new IPs, but Services keep theirs.
func (b *builder) pools(objs []*v1beta1.IPAddressPool) []model.Pool {
	// Static pools claim their ranges first, so that a prefix or a lease from the network cannot freeze them.
	static := slices.DeleteFunc(slices.Clone(objs), isDynamic)
	dynamic := slices.DeleteFunc(slices.Clone(objs), func(obj *v1beta1.IPAddressPool) bool { return !isDynamic(obj) })
	objs = slices.Concat(static, dynamic)

	// Pools that fell back in an earlier call (see untilSettled) claim their accepted ranges before all others. An
	// overlap thus invalidates the pool that was edited, even if that is the older one.
	claims := &poolClaims{claimants: map[string]bool{}}
	for _, obj := range objs {
		if id := (ObjectID{Kind: KindPool, Name: obj.Name}); b.fellBack[id] {
			silentValidator(id).pool(obj, AcceptedSpec[v1beta1.IPAddressPoolSpec](obj.Status.Accepted), claims)
		}
	}
	out := make([]model.Pool, 0, len(objs))
	for _, obj := range objs {
		convert := func(v *validator, spec *v1beta1.IPAddressPoolSpec) model.Pool { return v.pool(obj, spec, claims) }
		p, usable := inEffect(b, versionsOf(KindPool, obj, &obj.Spec, obj.Status.Accepted), convert)
		if !usable {
			claims.reset(obj.Name)
		}
		out = append(out, p)
	}
	for i := range out {
		if p := &out[i]; p.DHCP == nil {
			b.validatorFor(KindPool, p.Name).excludeLeased(p, claims.leased)
		}
	}
	slices.SortFunc(out, func(a, b model.Pool) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// isDynamic reports whether a pool gets its IPs from the network: from an IPv6 prefix, or by DHCP.
func isDynamic(obj *v1beta1.IPAddressPool) bool {
	return obj.Spec.IPv6Prefix != nil || obj.Spec.DHCP != nil
}

// poolClaims records which pool owns each range.
type poolClaims struct {
	leased rangeClaims // by DHCP
	ranges rangeClaims // all others
	// claimants are the pools that may have claims. It lets reset skip the linear search for all other pools.
	claimants map[string]bool
}

// reset releases the claims of a pool, so that another version of it can make its own.
func (c *poolClaims) reset(pool string) {
	if c.claimants[pool] {
		c.leased.release(pool)
		c.ranges.release(pool)
	}
	c.claimants[pool] = true
}

// pool converts one version of an IPAddressPool, and replaces the pool's claims with its ranges.
func (v *validator) pool(obj *v1beta1.IPAddressPool, spec *v1beta1.IPAddressPoolSpec, claims *poolClaims) model.Pool {
	claims.reset(obj.Name)
	p := model.Pool{
		Name:             obj.Name,
		AutoAssign:       ptr.Deref(spec.AutoAssign, true),
		AvoidBuggyIPs:    spec.AvoidBuggyIPs,
		AllowEgress:      spec.AllowEgress,
		NamespaceSharing: spec.Sharing == v1beta1.SharingNamespace,
		Deleting:         obj.DeletionTimestamp != nil,
	}
	switch {
	case spec.IPv6Prefix != nil:
		p.Prefix, p.Ranges = v.prefixSource(spec.IPv6Prefix, obj.Status.IPv6Prefix, &claims.ranges)
	case spec.DHCP != nil:
		p.DHCP, p.Ranges = v.dhcpSource(spec.DHCP, obj.Status.DHCP, &claims.leased)
		p.AvoidBuggyIPs = false
	default:
		p.Ranges = v.staticRanges(spec.Addresses, &claims.ranges)
	}
	slices.SortFunc(p.Ranges, func(a, b model.Range) int { return a.From.Compare(b.From) })
	if to := spec.AllocateTo; to != nil {
		v.checkNames("spec.serviceAllocation.namespaces", to.Namespaces, dnsLabelSyntax("namespace"))
		p.Pin = &model.Pin{
			Priority:           to.Priority,
			Namespaces:         sorted.Set(to.Namespaces),
			NamespaceSelectors: v.selectors("spec.serviceAllocation.namespaceSelectors", to.NamespaceSelectors),
			ServiceSelectors:   v.selectors("spec.serviceAllocation.serviceSelectors", to.ServiceSelectors),
		}
	}
	p.Quotas = v.quotas(spec.Quotas)
	awaitsPrefix := p.Prefix != nil && !p.Prefix.Current.IsValid()
	p.Frozen = v.invalid || awaitsPrefix || p.Deleting
	return p
}

// rangeExamples tells the user what an entry of spec.addresses looks like.
const rangeExamples = "a CIDR such as 192.0.2.0/24 or a range such as 192.0.2.10-192.0.2.20"

// staticRanges parses spec.addresses, and claims the ranges. It reports entries that are malformed, or that overlap an
// earlier entry or another pool.
func (v *validator) staticRanges(addresses []string, claimed *rangeClaims) []model.Range {
	if len(addresses) == 0 {
		v.fail(reason.BadAddress, "spec.addresses", "", "the list is empty: add %s", rangeExamples)
	}
	var out []model.Range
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
				"it overlaps an earlier entry or another pool: %q has %s-%s; remove the overlap",
				other.pool, other.From, other.To)
			if other.pool == v.name {
				continue
			}
		}
		out = append(out, r)
	}
	return out
}

// ParseRange parses an entry of spec.addresses: a CIDR, whose host bits are ignored, or a first and a last IP with a
// dash between them. The error names only the mistakes that are hard to see.
func ParseRange(text string) (model.Range, error) {
	compact := strings.Join(strings.Fields(text), "")
	r, _ := netipx.ParseIPRange(compact)
	if p, err := netip.ParsePrefix(compact); err == nil {
		r = netipx.RangeOfPrefix(p)
	}
	if !r.IsValid() || r.From().Is4In6() || r.To().Is4In6() {
		problem := cmp.Or(addressTypo(text), "is neither a CIDR nor a range: use "+rangeExamples)
		return model.Range{}, errors.New("it " + problem)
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

// ClearCounters removes the usage figures from the status of a pool. Build does not read them.
func ClearCounters(p *v1beta1.IPAddressPool) {
	p.Status.AssignedIPv4, p.Status.AssignedIPv6 = 0, 0
	p.Status.AvailableIPv4, p.Status.AvailableIPv6 = 0, 0
	p.Status.ReservedIPv4, p.Status.ReservedIPv6 = 0, 0
	p.Status.UsedIPv4, p.Status.UsedIPv6 = "", ""
}

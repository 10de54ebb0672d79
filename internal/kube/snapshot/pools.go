// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"go4.org/netipx"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// pools turns the objects, oldest first, into pools by name.
func (b *builder) pools(objs []*v1beta1.IPAddressPool) []model.Pool {
	out := make([]model.Pool, 0, len(objs))
	var taken, leased []claim
	for _, plain := range []bool{true, false} { // what the network decides must not freeze a pool
		for _, obj := range objs {
			if plain == (obj.Spec.IPv6Prefix == nil && obj.Spec.DHCP == nil) {
				out = append(out, b.pool(obj, &taken, &leased))
			}
		}
	}
	for i := range out {
		if p := &out[i]; p.DHCP == nil {
			(&subject{b: b, kind: KindPool, name: p.Name}).cut(p, leased)
		}
	}
	slices.SortFunc(out, func(a, b model.Pool) int { return strings.Compare(a.Name, b.Name) })
	return out
}

func (b *builder) pool(obj *v1beta1.IPAddressPool, taken, leased *[]claim) model.Pool {
	sub := b.subject(KindPool, obj)
	p := model.Pool{
		Name:          obj.Name,
		AutoAssign:    either(obj.Spec.AutoAssign, true),
		AvoidBuggyIPs: obj.Spec.AvoidBuggyIPs,
		AllowEgress:   obj.Spec.AllowEgress,

		NamespaceSharing: obj.Spec.Sharing == v1beta1.SharingNamespace,
	}
	switch {
	case obj.Spec.IPv6Prefix != nil:
		p.Prefix, p.Ranges = sub.follow(obj, taken)
	case obj.Spec.DHCP != nil:
		p.DHCP, p.Ranges = sub.lease(obj, leased)
		p.AvoidBuggyIPs = false
	default:
		p.Ranges = sub.ranges(obj.Spec.Addresses, taken)
	}
	slices.SortFunc(p.Ranges, func(a, b model.Range) int { return a.From.Compare(b.From) })
	if a := obj.Spec.AllocateTo; a != nil {
		p.Pin = &model.Pin{
			Priority:           a.Priority,
			Namespaces:         sorted(a.Namespaces),
			NamespaceSelectors: sub.selectors("spec.serviceAllocation.namespaceSelectors", a.NamespaceSelectors),
			ServiceSelectors:   sub.selectors("spec.serviceAllocation.serviceSelectors", a.ServiceSelectors),
		}
	}
	p.Quotas = sub.quotas(obj.Spec.Quotas)
	// A pool that is being deleted gives no new addresses, either.
	p.Frozen = sub.bad || obj.DeletionTimestamp != nil
	return p
}

// ranges parses the entries. It reports entries that are wrong, or share addresses
// with an older pool or with an earlier entry. taken are the ranges of older pools, sorted; none overlap.
//
// A pool with a wrong entry still claims its other ranges. Otherwise a mistake in one
// pool could make a younger, overlapping pool valid. A pool that overlaps an older one
// claims nothing.
func (s *subject) ranges(addresses []string, taken *[]claim) []model.Range {
	if len(addresses) == 0 {
		s.fail(reason.BadAddress, "spec.addresses", "", "the list is empty: add a CIDR such as 192.0.2.0/24 or a range such as 192.0.2.10-192.0.2.20")
	}
	var out []model.Range
	overlaps := false
	for i, text := range addresses {
		field := fmt.Sprintf("spec.addresses[%d]", i)
		r, err := ParseRange(text)
		if err != nil {
			s.fail(reason.BadAddress, field, text, "%v", err)
			continue
		}
		if at, found := slices.BinarySearchFunc(*taken, r, claim.compare); found {
			other := (*taken)[at]
			s.fail(reason.PoolOverlap, field, text,
				"it shares addresses with an earlier entry or an older pool: %q has %s-%s; this pool is frozen, Services keep what they have from it: remove the shared addresses from one of the two",
				other.pool, other.From, other.To)
			if other.pool == s.name {
				continue
			}
			overlaps = true
		} else {
			*taken = slices.Insert(*taken, at, claim{r, s.name})
		}
		out = append(out, r)
	}
	if overlaps {
		*taken = slices.DeleteFunc(*taken, func(c claim) bool { return c.pool == s.name })
	}
	return out
}

// ParseRange reads an entry of spec.addresses: a CIDR, whose host bits do not
// matter, or a first and a last address with a dash between them. The CRD says in
// detail what is wrong with an entry.
func ParseRange(text string) (model.Range, error) {
	text = strings.Join(strings.Fields(text), "")
	r, _ := netipx.ParseIPRange(text)
	if p, err := netip.ParsePrefix(text); err == nil {
		r = netipx.RangeOfPrefix(p)
	}
	if !r.IsValid() || r.From().Is4In6() || r.To().Is4In6() {
		return model.Range{}, errors.New("it is neither a CIDR nor a range: write a CIDR such as 192.0.2.0/24 or a range such as 192.0.2.10-192.0.2.20")
	}
	return model.Range{From: r.From(), To: r.To()}, nil
}

// claim is a range that a pool has.
type claim struct {
	model.Range
	pool string
}

// compare returns 0 if the claim shares addresses with r.
func (c claim) compare(r model.Range) int {
	switch {
	case c.To.Less(r.From):
		return -1
	case r.To.Less(c.From):
		return 1
	}
	return 0
}

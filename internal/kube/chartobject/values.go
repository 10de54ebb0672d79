// SPDX-License-Identifier: Apache-2.0

package chartobject

import (
	"encoding/json"
	"fmt"
	"iter"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// The lists of pools and advertisements. The shorthands add to the first two.
const (
	Pools             = "ipAddressPools"
	l2Advertisements  = "l2Advertisements"
	bgpAdvertisements = "bgpAdvertisements"
)

// shorthands returns the values whose entry stands for a pool and an L2Advertisement of the same name. Pools are
// created in this order, so no Service leases an IP while the default pool is missing.
func shorthands() []string { return []string{"addresses", "dhcp"} }

// Values maps each chart value that is set to its entries. A value is a list, such as ipAddressPools, or a shorthand.
//
// An object belongs to the value that last defined it. It is deleted if that value is set and no longer defines it. If
// the value is omitted, the object is kept, so that a forgotten flag or values file causes no outage.
type Values map[string][]Entry

// Parse decodes the controller's --chart-objects flag, which may be empty.
func Parse(text string) (Values, error) {
	values := Values{}
	if text == "" {
		return values, nil
	}
	if err := json.Unmarshal([]byte(text), &values); err != nil {
		return nil, fmt.Errorf("parse --chart-objects: %w", err)
	}
	known := shorthands()
	for _, list := range new(snapshot.Objects).Configuration() {
		known = append(known, list.ChartValue)
	}
	for value := range values {
		if !slices.Contains(known, value) {
			return nil, fmt.Errorf("--chart-objects: unknown key %q", value)
		}
	}
	return values, nil
}

// Objects returns the objects of a list, and those that the shorthands add to it, without their kind and namespace.
func (v Values) Objects(list string) (objects []*unstructured.Unstructured) {
	for value, entry := range v.entries(list) {
		objects = append(objects, entry.Object(value))
	}
	return objects
}

// entries yields the entries that define objects of a list's kind, each with its value.
func (v Values) entries(list string) iter.Seq2[string, Entry] {
	return func(yield func(string, Entry) bool) {
		for _, value := range valuesFor(list) {
			for _, entry := range v[value] {
				if value != list && list == l2Advertisements {
					entry = advertisementOf(entry.Name)
				}
				if !yield(value, entry) {
					return
				}
			}
		}
	}
}

// advertisementOf returns the L2Advertisement that a shorthand adds to its pool.
func advertisementOf(pool string) Entry {
	return Entry{Name: pool, Spec: map[string]any{"ipAddressPools": []any{pool}}}
}

// valuesFor returns the values that can define objects of a list's kind.
func valuesFor(list string) []string {
	if list == Pools || list == l2Advertisements {
		return append([]string{list}, shorthands()...)
	}
	return []string{list}
}

// Defines reports whether Objects(list) has an object with this name.
func (v Values) Defines(list, name string) bool {
	for _, entry := range v.entries(list) {
		if entry.Name == name {
			return true
		}
	}
	return false
}

func (v Values) isSet(value string) bool {
	_, ok := v[value]
	return ok
}

// Deletes reports whether a stored object of a list's kind must be deleted. pools are the stored pools.
func (v Values) Deletes(list string, object metav1.Object, pools []*v1beta1.IPAddressPool) bool {
	value := CreatedFor(object)
	if !slices.Contains(valuesFor(list), value) || v.Defines(list, object.GetName()) {
		return false
	}
	// The two differ for a lookalike, which may have come from either (see CreatedFor).
	removed := v.isSet(value) && v.isSet(object.GetLabels()[api.LabelChartValue])
	if pool, ok := object.(*v1beta1.IPAddressPool); ok {
		return removed || (v.covers(pool) && v.advertises())
	}
	if value != list && v.hasPoolMoved(value, object.GetName(), pools) {
		return v.isSet(list) // the shorthand's advertisement has followed its pool into the lists
	}
	return removed
}

// hasPoolMoved reports whether ipAddressPools has taken over from a shorthand, whose pool has this name.
func (v Values) hasPoolMoved(shorthand, name string, pools []*v1beta1.IPAddressPool) bool {
	stays := func(pool *v1beta1.IPAddressPool) bool { return pool.Name == name && !v.Deletes(Pools, pool, pools) }
	return v.Defines(Pools, name) || (!v.isSet(shorthand) && !slices.ContainsFunc(pools, stays))
}

// covers reports whether the pools in the values have all the IPs of a stored pool. They have then replaced it, and
// would be invalid if it stayed.
func (v Values) covers(pool *v1beta1.IPAddressPool) bool {
	remaining := parseRanges(pool.Spec.Addresses)
	if len(remaining) == 0 { // its IPs are from DHCP or an IPv6 prefix
		return false
	}
	for _, entry := range v.entries(Pools) {
		addresses, _, _ := unstructured.NestedStringSlice(entry.Spec, "addresses")
		for _, listed := range parseRanges(addresses) {
			remaining = subtract(remaining, listed)
		}
	}
	return len(remaining) == 0
}

// advertises reports whether the values define an advertisement. Without one, a pool that replaces another would not be
// announced: the advertisements that stay name the old pool.
func (v Values) advertises() bool {
	return len(v.Objects(l2Advertisements)) > 0 || len(v[bgpAdvertisements]) > 0
}

// parseRanges skips invalid ranges, which assign no IPs.
func parseRanges(texts []string) (ranges []model.Range) {
	for _, text := range texts {
		if r, err := snapshot.ParseRange(text); err == nil {
			ranges = append(ranges, r)
		}
	}
	return ranges
}

func subtract(ranges []model.Range, hole model.Range) (rest []model.Range) {
	for _, r := range ranges {
		rest = append(rest, r.Without([]model.Range{hole})...)
	}
	return rest
}

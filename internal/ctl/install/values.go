// SPDX-License-Identifier: Apache-2.0

package install

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// poolValues are the chart values that create pools.
type poolValues struct {
	// Addresses is a list or a comma-separated string.
	Addresses any  `json:"addresses"`
	DHCP      bool `json:"dhcp"`
	Pools     []struct {
		Spec struct {
			Addresses []string `json:"addresses"`
		} `json:"spec"`
	} `json:"ipAddressPools"`
	L2Advertisements  []struct{} `json:"l2Advertisements"`
	BGPAdvertisements []struct{} `json:"bgpAdvertisements"`
}

// poolRange is a range from the values.
type poolRange struct {
	model.Range
	// l2 is true if the range has no other way to be announced than ARP or NDP.
	l2 bool
}

// parsePools returns the ranges in the values, and whether these create any pool.
func parsePools(values []byte) (ranges []poolRange, createsPool bool, err error) {
	var v poolValues
	if err := json.Unmarshal(values, &v); err != nil {
		return nil, false, fmt.Errorf("parse the values: %w", err)
	}
	if ranges, err = parseRanges(splitList(v.Addresses), true); err != nil {
		return nil, false, fmt.Errorf("addresses: %w", err)
	}
	onlyL2 := len(v.L2Advertisements) > 0 && len(v.BGPAdvertisements) == 0
	for i, pool := range v.Pools {
		more, err := parseRanges(pool.Spec.Addresses, onlyL2)
		if err != nil {
			return nil, false, fmt.Errorf("ipAddressPools[%d].spec.addresses: %w", i, err)
		}
		ranges = append(ranges, more...)
	}
	return ranges, len(ranges) > 0 || len(v.Pools) > 0 || v.DHCP, nil
}

func parseRanges(texts []string, l2 bool) (ranges []poolRange, err error) {
	for _, text := range texts {
		ips, err := snapshot.ParseRange(text)
		if err != nil {
			return nil, fmt.Errorf("%q: %w", text, err)
		}
		ranges = append(ranges, poolRange{Range: ips, l2: l2})
	}
	return ranges, nil
}

func splitList(value any) (items []string) {
	switch value := value.(type) {
	case string:
		return strings.FieldsFunc(value, func(r rune) bool { return r == ',' })
	case []any:
		for _, item := range value {
			items = append(items, splitList(item)...)
		}
	}
	return items
}

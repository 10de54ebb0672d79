// SPDX-License-Identifier: Apache-2.0

package install

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// poolValues are the chart values that create pools.
type poolValues struct {
	// Addresses and DHCP are shorthands for a pool in L2 mode. Addresses is a list or a comma-separated string.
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
	// l2 is true if the values announce the range only with ARP or NDP. The preflight checks then compare it with the
	// nodes' subnets.
	l2 bool
}

// parsePools returns the ranges in the values, and whether these create any pool.
func parsePools(values []byte) (ranges []poolRange, createsPool bool, err error) {
	var v poolValues
	if err := json.Unmarshal(values, &v); err != nil {
		return nil, false, fmt.Errorf("parse the values: %w", err)
	}
	if err := ValidateAddresses(splitList(v.Addresses)); err != nil {
		return nil, false, fmt.Errorf("addresses: %w", err)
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
		ips, err := parseRange(text)
		if err != nil {
			return nil, err
		}
		ranges = append(ranges, poolRange{Range: ips, l2: l2})
	}
	return ranges, nil
}

// ValidateAddresses checks the items of --addresses. It rejects a CIDR with host bits, although an IPAddressPool
// accepts one: whoever writes 192.168.2.130/24 rarely means the whole LAN.
func ValidateAddresses(texts []string) error {
	for _, text := range texts {
		ips, err := parseRange(text)
		if err != nil {
			return err
		}
		if prefix, err := netip.ParsePrefix(strings.TrimSpace(text)); err == nil && prefix != prefix.Masked() {
			ip := prefix.Addr()
			return fmt.Errorf("%s covers all of %s-%s. For one IP, use %s/%d; for several, %[4]s-LAST_IP; "+
				"for the whole block, %[6]s", prefix, ips.From, ips.To, ip, ip.BitLen(), prefix.Masked())
		}
	}
	return nil
}

// parseRange is snapshot.ParseRange with advice for common mistakes.
func parseRange(text string) (model.Range, error) {
	ips, err := snapshot.ParseRange(text)
	if err == nil {
		return ips, nil
	}
	first, last, isRange := strings.Cut(strings.ReplaceAll(text, " ", ""), "-")
	from, _ := netip.ParseAddr(first)
	to, _ := netip.ParseAddr(last)
	switch {
	case from.IsValid() && !isRange:
		return ips, fmt.Errorf("%s is a single IP. For a pool with only that IP, use %[1]s/%d; "+
			"for several, %[1]s-LAST_IP", from, from.BitLen())
	case from.BitLen() == to.BitLen() && to.Less(from):
		return ips, fmt.Errorf("%s is reversed; use %s-%s", text, to, from)
	}
	return ips, fmt.Errorf("%q: %w", text, err)
}

func splitList(value any) (items []string) {
	switch value := value.(type) {
	case string:
		if value == "[]" { // from --set addresses=[], which the chart takes for an empty list
			return nil
		}
		return slices.DeleteFunc(strings.Split(value, ","), func(s string) bool { return strings.TrimSpace(s) == "" })
	case []any:
		for _, item := range value {
			items = append(items, splitList(item)...)
		}
	}
	return items
}

// SPDX-License-Identifier: Apache-2.0

//go:build linux

package checker

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/frames"
)

// Claimants writes one line for each host that claimed addresses: its name and how many. name translates a MAC.
func Claimants(claims []Claim, name func(frames.MAC) string) string {
	addrs := map[frames.MAC]map[netip.Addr]bool{}
	for _, c := range claims {
		if addrs[c.MAC] == nil {
			addrs[c.MAC] = map[netip.Addr]bool{}
		}
		addrs[c.MAC][c.Addr] = true
	}
	lines := make([]string, 0, len(addrs))
	for mac, of := range addrs {
		lines = append(lines, fmt.Sprintf("%s %d\n", name(mac), len(of)))
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

// Claimants returns the hosts that claimed addresses so far, see the function of the same name.
func (w *Watcher) Claimants() (string, error) {
	claims, err := w.snapshot()
	return Claimants(claims, w.cfg.Name), err
}

// Owners returns the successive owners of an address. Each move adds one entry.
func Owners(claims []Claim, addr netip.Addr, deadInterval time.Duration) []frames.MAC {
	var owners []frames.MAC
	for _, p := range periods(group(claims)[addr], deadInterval) {
		owners = append(owners, p.mac)
	}
	return slices.Compact(owners)
}

// Owners returns the hosts that have answered for an address so far, see the function of the same name.
func (w *Watcher) Owners(addr netip.Addr) ([]frames.MAC, error) {
	claims, err := w.snapshot()
	return Owners(claims, addr, deadInterval), err
}

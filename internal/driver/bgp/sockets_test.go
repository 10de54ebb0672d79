// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"testing"

	"github.com/vishvananda/netlink"
)

// TestVRFOf uses no real interfaces, because not every kernel has VRFs.
func TestVRFOf(t *testing.T) {
	t.Parallel()
	links := map[int]netlink.Link{
		1: &netlink.Vrf{LinkAttrs: netlink.LinkAttrs{Name: "red"}},
		2: &netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "eth0", MasterIndex: 1}},
		3: &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "br0"}},
		4: &netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "eth1", MasterIndex: 3}},
	}
	byIndex := func(index int) (netlink.Link, error) { return links[index], nil }
	for index, want := range map[int]string{1: "red", 2: "red", 3: "", 4: ""} {
		if got := vrfOf(links[index], byIndex); got != want {
			t.Errorf("%s is in the VRF %q, want %q", links[index].Attrs().Name, got, want)
		}
	}
}

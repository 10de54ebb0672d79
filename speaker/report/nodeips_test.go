// SPDX-License-Identifier: Apache-2.0

package report

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/netlink"
)

func TestConfiguredNodeIPs(t *testing.T) {
	t.Parallel()
	onNIC := netip.MustParsePrefix("192.0.2.1/24")
	onDummy := netip.MustParsePrefix("192.0.2.2/32")
	onlyListed := netip.MustParseAddr("192.0.2.3")
	n := Node{Interfaces: []netlink.Device{
		{Name: "eth0", Addrs: []netip.Prefix{onNIC, netip.MustParsePrefix("10.0.0.1/24")}},
		{Name: "kube-ipvs0", NoARP: true, Addrs: []netip.Prefix{onDummy}},
	}}
	got := n.configured(&model.Node{ExternalAddresses: []netip.Addr{onNIC.Addr(), onDummy.Addr(), onlyListed}})
	if want := []string{"192.0.2.1"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

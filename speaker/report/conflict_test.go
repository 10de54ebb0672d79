// SPDX-License-Identifier: Apache-2.0

package report

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/netlink"
)

// TestConflictWithVIPOnInterface: a VIP on an interface of the node is blamed only if the kernel answers for it.
func TestConflictWithVIPOnInterface(t *testing.T) {
	t.Parallel()
	const (
		ipv4 = "192.0.2.1"
		ipv6 = "2001:db8::1"
		ipvs = model.IPVSInterface
	)
	otherHost := l2.MAC{2, 0, 0, 0, 0, 9}
	peer := l2.MAC{2, 0, 0, 0, 0, 2}
	for _, tt := range []struct {
		name, vip, holder string
		strictARP         bool
		rival             l2.MAC
		wantRemedy        string
	}{
		{"strictARP", ipv4, ipvs, true, otherHost, "find the host"},
		{"strictARP, and a node answers", ipv4, ipvs, true, peer, "its kube-proxy still lacks strictARP"},
		{"no strictARP", ipv4, ipvs, false, peer, "set strictARP: true"},
		{"no strictARP, and an unknown MAC", ipv4, ipvs, false, otherHost, "set strictARP: true"},
		{"IPv6 needs no strictARP", ipv6, ipvs, false, otherHost, "find the host"},
		{"on the loopback", ipv4, "lo", false, peer, "interface lo of this node"},
		{"on the NIC", ipv4, "eth0", true, otherHost, "remove it there"},
		{"IPv6 on the NIC", ipv6, "eth0", false, otherHost, "remove it there"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			vip := netip.MustParseAddr(tt.vip)
			n := &Node{
				NodesByMAC: map[l2.MAC]model.NodeName{peer: "b"},
				Interfaces: []netlink.Device{
					{Name: tt.holder, Addrs: []netip.Prefix{netip.PrefixFrom(vip, vip.BitLen())}},
				},
			}
			n.Sysctls.Interfaces = map[string]netlink.InterfaceSysctls{"eth0": {StrictARP: tt.strictARP}}
			var got v1beta1.ServiceL2StatusStatus
			conflicts := []l2.Conflict{{Address: vip, Interface: "eth0", MAC: tt.rival}}
			n.addVIP(&got, "a", &l2.VIPStatus{IP: vip, Contested: true}, conflicts)
			if !strings.Contains(got.Message, tt.wantRemedy) {
				t.Errorf("%q does not say %q", got.Message, tt.wantRemedy)
			}
			if strings.Contains(got.Message, "strictARP") && !strings.Contains(tt.wantRemedy, "strictARP") {
				t.Errorf("%q blames strictARP", got.Message)
			}
		})
	}
}

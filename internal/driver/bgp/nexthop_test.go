// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// TestNextHop: on an IPv4 session, the IPv6 next hop is no address that floats, and follows when the node gets another
// one.
func TestNextHop(t *testing.T) {
	t.Parallel()
	const n = 91
	w := newWorld(t, n)
	w.node.AddAddr(t, w.nic, netip.MustParsePrefix("2001:db8:91::f/128"))
	w.node.AddAddr(t, w.nic, netip.MustParsePrefix("2001:db8:91::2/64"))
	bird := startBIRD(t, w.router, `router id 10.0.91.254;
protocol device {}
protocol bgp { local as 64600; neighbor 10.0.91.1 as 64512; passive; ipv4 { import all; export none; }; ipv6 { import all; export none; }; }`)
	s := session(w.router4(n), route("2001:db8:100::1/128"))
	s.Key.V6 = true
	d := speak(t)
	d.Set(desired(s))
	since := awaitState(t, d, "tor", established).Since
	for _, hop := range []string{"2001:db8:91::1", "2001:db8:91::2"} {
		await(
			t,
			"the next hop is "+hop,
			func() bool { return strings.Contains(bird.Show("show", "route", "all"), "next_hop: "+hop) },
		)
		w.node.DelAddr(t, w.nic, netip.MustParsePrefix(hop+"/64"))
		d.AddressesChanged()
	}
	if now := stateOf(d, "tor"); now.State != bgp.Established || now.Since != since {
		t.Errorf("the session was reset: %+v", now)
	}
}

// TestFloatingSource: the kernel connects from an address that floats. That is the next hop only if the BGPPeer names
// it.
func TestFloatingSource(t *testing.T) {
	t.Parallel()
	const n = 92
	floating := netip.MustParseAddr("2001:db8:92::f")
	w := newWorld(t, n)
	w.node.AddAddr(t, w.nic, netip.PrefixFrom(floating, 128))
	bird := startBIRD(t, w.router, `router id 10.0.92.254;
protocol device {}
protocol bgp { local as 64600; neighbor 2001:db8:92::f as 64512; passive; error wait time 0, 0; ipv6 { import all; export none; }; }`)
	s := session(w.router6(n), route("2001:db8:100::1/128"))
	d := speak(t)
	for _, c := range []struct{ source, hop netip.Addr }{{hop: w.node6(n)}, {floating, floating}} {
		s.Key.Source = c.source
		d.Set(desired(s))
		await(t, "the next hop is "+c.hop.String(), func() bool {
			return strings.Contains(bird.Show("show", "route", "all"), "next_hop: "+c.hop.String())
		})
	}
}

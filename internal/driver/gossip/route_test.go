// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip_test

import (
	"net/netip"
	"os"
	"testing"

	"github.com/heraldlb/herald/internal/driver/gossip"
	"github.com/heraldlb/herald/internal/testing/netns"
)

func TestMain(m *testing.M) {
	if code, done := netns.Enter(); done {
		os.Exit(code)
	}
	os.Exit(m.Run())
}

// A routed fabric withdraws the route to a dead node. Without a default route, sending to that node then fails instead
// of timing out. A node whose own link is down cannot send either, and must rejoin when it is back.
func TestPeerWithoutRoute(t *testing.T) {
	t.Parallel()
	for _, routes := range [][2]string{{"192.0.2.1/32", "192.0.2.2/32"}, {"2001:db8::1/128", "2001:db8::2/128"}} {
		toA, toB := netip.MustParsePrefix(routes[0]), netip.MustParsePrefix(routes[1])
		t.Run(toB.Addr().String(), func(t *testing.T) {
			t.Parallel()
			ns := netns.Host(t)
			ns.AddAddr(t, "lo", toA)
			ns.AddAddr(t, "lo", toB)
			a := run(t, "a", func(c *gossip.Config) { c.Bind = netip.AddrPortFrom(toA.Addr(), 0) })
			b := run(t, "b", func(c *gossip.Config) { c.Bind = netip.AddrPortFrom(toB.Addr(), 0) })
			a.setPeers(b)
			b.setPeers(a)
			a.await(t, "+b")
			b.await(t, "+a")

			ns.DelAddr(t, "lo", toB)
			a.await(t, "-b")
			ns.DelAddr(t, "lo", toA)
			b.await(t, "-a")

			ns.AddAddr(t, "lo", toA)
			ns.AddAddr(t, "lo", toB)
			a.await(t, "+b")
			b.await(t, "+a")
		})
	}
}

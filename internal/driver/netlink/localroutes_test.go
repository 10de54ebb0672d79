// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netlink_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	rtnl "github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// withLocalRoutes returns a namespace that has a local route of each IP family, and the routes.
func withLocalRoutes(t *testing.T, lifetime time.Duration) (*netns.NS, []netlink.LocalRoute) {
	t.Helper()
	ns := netns.New(t)
	ns.Up(t, "lo")
	netns.Veth(t, ns, "eth0", netns.New(t), "eth0")
	ns.AddAddr(t, "eth0", netip.MustParsePrefix("192.0.2.11/24"))
	ns.AddAddr(t, "eth0", netip.MustParsePrefix("2001:db8::11/64"))
	routes := []netlink.LocalRoute{
		{IP: netip.MustParseAddr("192.0.2.9"), Source: netip.MustParseAddr("192.0.2.11")},
		{IP: netip.MustParseAddr("2001:db8::9"), Source: netip.MustParseAddr("2001:db8::11")},
	}
	ns.Do(t, func() error { return netlink.SetLocalRoutes(routes, lifetime) })
	return ns, routes
}

// inEffect returns those of the routes that the kernel uses.
func inEffect(t *testing.T, ns *netns.NS, routes []netlink.LocalRoute) (out []netlink.LocalRoute) {
	t.Helper()
	for _, r := range routes {
		ns.Do(t, func() error {
			found, err := rtnl.RouteGet(r.IP.AsSlice())
			if err == nil && found[0].Type == unix.RTN_LOCAL && found[0].Src.Equal(r.Source.AsSlice()) {
				out = append(out, r)
			}
			return err
		})
	}
	return out
}

func TestSetLocalRoutes(t *testing.T) {
	t.Parallel()
	ns, routes := withLocalRoutes(t, time.Hour)
	for _, want := range [][]netlink.LocalRoute{routes, routes[:1], routes[1:], nil, routes} {
		ns.Do(t, func() error {
			err := netlink.SetLocalRoutes(want, time.Hour)
			if has := netlink.HasLocalRoutes(routes); has != (len(want) == len(routes)) {
				t.Errorf("HasLocalRoutes = %v with %v", has, want)
			}
			return err
		})
		if got := inEffect(t, ns, routes); !slices.Equal(want, got) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

// TestLocalRoutesExpire: a process that is killed leaves nothing behind. The last lifetime counts.
func TestLocalRoutesExpire(t *testing.T) {
	t.Parallel()
	ns, routes := withLocalRoutes(t, time.Hour)
	ns.Do(t, func() error { return netlink.SetLocalRoutes(routes, time.Second) })
	netns.Eventually(t, func() error {
		if left := inEffect(t, ns, routes); len(left) > 0 {
			return fmt.Errorf("the kernel still has %v", left)
		}
		return nil
	})
}

// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netcheck_test

import (
	"errors"
	"net/netip"
	"os"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/driver/netcheck"
	"github.com/heraldlb/herald/internal/testing/netns"
)

func TestMain(m *testing.M) {
	if code, done := netns.Enter(); done {
		os.Exit(code)
	}
	m.Run()
}

// Two hosts on the L2 segment have the same IP, and one of them has a second IP.
func TestPathOfClient(t *testing.T) {
	t.Parallel()
	client := netns.Host(t)
	lan := netns.New(t)
	hosts := []*netns.NS{client, netns.New(t), netns.New(t)}
	ports := []string{"p0", "p1", "p2"}
	for i, m := range hosts {
		netns.Veth(t, m, "eth0", lan, ports[i])
		m.SetMAC(t, "eth0", [6]byte{0: 2, 5: byte(i)})
	}
	lan.Bridge(t, "lan", ports...)
	for _, subnet := range []string{"192.0.2.0/24", "2001:db8::/64"} {
		prefix := netip.MustParsePrefix(subnet)
		own := prefix.Addr().Next()
		one := own.Next()
		both := own.Next().Next()
		none := own.Next().Next().Next()
		for i, addresses := range [][]netip.Addr{{own}, {one, both}, {both}} {
			for _, a := range addresses {
				hosts[i].AddAddr(t, "eth0", netip.PrefixFrom(a, prefix.Bits()))
			}
		}
		netns.Eventually(t, func() error { // until the bridge forwards
			if err := (netcheck.Host{}).Connect(t.Context(), netip.AddrPortFrom(one, 80)); !errors.Is(
				err,
				syscall.ECONNREFUSED,
			) {
				return errors.Join(errors.New("not refused"), err)
			}
			return nil
		})
		if from, iface, err := (netcheck.Host{}).Route(one); from != own || iface != "eth0" || err != nil {
			t.Errorf("route to %v: %v, %q, %v", one, from, iface, err)
		}
		want := map[netip.Addr][]string{one: {"02:00:00:00:00:01"}, both: {"02:00:00:00:00:01", "02:00:00:00:00:02"}}
		netns.Eventually(t, func() error { // a paused host replies too late
			got, err := netcheck.Host{}.Resolve("eth0", []netip.Addr{one, both, none})
			if diff := cmp.Diff(want, got); diff != "" {
				return errors.Join(err, errors.New(diff))
			}
			return nil
		})
	}
	if _, _, err := (netcheck.Host{}).Route(netip.MustParseAddr("198.51.100.1")); !errors.Is(err, syscall.ENETUNREACH) {
		t.Errorf("route to another subnet: %v", err)
	}
}

// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netlink_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	rtnl "github.com/vishvananda/netlink"

	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/testing/netns"
)

func TestSetPolicyRoutes(t *testing.T) {
	t.Parallel()
	addr := netip.MustParseAddr
	prefix := netip.MustParsePrefix
	ns := netns.New(t)
	netns.Veth(t, ns, "eth0", netns.New(t), "eth0")
	ns.AddAddr(t, "eth0", prefix("192.0.2.11/24"))
	ns.AddRoute(t, "eth0", prefix("0.0.0.0/0"), addr("192.0.2.1"))
	ns.AddRoute(t, "eth0", prefix("10.0.0.0/8"), addr("192.0.2.10"))
	foreign := rtnl.NewRule()
	foreign.Priority = 32001
	foreign.Mark = ruleset.FirstMark + 5
	foreign.Table = 7
	if err := ns.Handle.RuleAdd(foreign); err != nil {
		t.Fatal(err)
	}
	state := func() string {
		all, err := ns.Handle.RuleList(rtnl.FAMILY_V4)
		routes, more := ns.Handle.RouteListFiltered(rtnl.FAMILY_V4, &rtnl.Route{}, rtnl.RT_FILTER_TABLE)
		return fmt.Sprint(all, routes, err, more)
	}
	before := state()
	for _, gateway := range []string{"192.0.2.2", "203.0.113.1"} {
		to := ruleset.Hop{Interface: ns.Link(t, "eth0").Attrs().Index, Addr: addr(gateway)}
		ns.Do(t, func() error { return netlink.SetPolicyRoutes([]ruleset.Gateway{{To: to, Mark: ruleset.FirstMark}}) })
		for _, tc := range []struct {
			to   string
			mark uint32
			want string
		}{
			{"198.51.100.7", 0xa0200 | ruleset.FirstMark, gateway},
			{"198.51.100.7", 0, "192.0.2.1"},
			{"10.0.0.1", ruleset.FirstMark, "192.0.2.10"},
		} {
			got, err := ns.Handle.RouteGetWithOptions(addr(tc.to).AsSlice(), &rtnl.RouteGetOptions{Mark: tc.mark})
			if err != nil || got[0].Gw.String() != tc.want {
				t.Errorf("%+v: got %v, %v", tc, got, err)
			}
		}
	}
	ns.Do(t, func() error { return netlink.SetPolicyRoutes(nil) })
	if after := state(); after != before {
		t.Errorf("before: %s\nafter:  %s", before, after)
	}
}

// withGateways returns a namespace with the policy routes for a gateway of each IP family.
func withGateways(t *testing.T) (*netns.NS, []ruleset.Gateway) {
	t.Helper()
	ns := netns.New(t)
	netns.Veth(t, ns, "eth0", netns.New(t), "eth0")
	ns.AddAddr(t, "eth0", netip.MustParsePrefix("192.0.2.11/24"))
	index := ns.Link(t, "eth0").Attrs().Index
	gateways := []ruleset.Gateway{
		{To: ruleset.Hop{Interface: index, Addr: netip.MustParseAddr("192.0.2.1")}, Mark: ruleset.FirstMark},
		{To: ruleset.Hop{Interface: index, Addr: netip.MustParseAddr("fe80::1")}, Mark: ruleset.FirstMark + 1},
	}
	ns.Do(t, func() error { return netlink.SetPolicyRoutes(gateways) })
	return ns, gateways
}

func TestHasPolicyRoutes(t *testing.T) {
	t.Parallel()
	ns, gateways := withGateways(t)
	has := func() (found bool) {
		ns.Do(t, func() error {
			found = netlink.HasPolicyRoutes(gateways)
			return nil
		})
		return found
	}
	for _, damage := range []string{
		"rule delete priority 32000",
		"-6 rule delete priority 32001",
		"route flush table 0x48521020",
		"-6 route flush table 0x48521021",
		"route replace default via 192.0.2.2 table 0x48521020",
	} {
		if !has() {
			t.Fatalf("something is missing before %q", damage)
		}
		ns.IP(t, damage)
		if has() {
			t.Errorf("nothing is missing after %q", damage)
		}
		ns.Do(t, func() error { return netlink.SetPolicyRoutes(gateways) })
	}
}

// TestProtocolIsKernel: systemd-networkd spares no other routes and rules.
func TestProtocolIsKernel(t *testing.T) {
	t.Parallel()
	ns, _ := withGateways(t)
	for _, list := range []string{
		"-details rule show priority 32000",
		"-details -6 rule show priority 32001",
		"route show table 0x48521020",
		"-6 route show table 0x48521021",
	} {
		if got := ns.IP(t, list); !strings.Contains(got, "proto kernel") {
			t.Errorf("ip %s: %s", list, got)
		}
	}
}

// A rule by source replaces only the default route, and only for its VIP.
func TestPolicyRoutesBySource(t *testing.T) {
	t.Parallel()
	addr := netip.MustParseAddr
	ns := netns.New(t)
	netns.Veth(t, ns, "eth0", netns.New(t), "eth0")
	for _, ip := range []string{"192.0.2.11/24", "203.0.113.5/32", "203.0.113.6/32"} {
		ns.AddAddr(t, "eth0", netip.MustParsePrefix(ip))
	}
	ns.IP(t, "route add default via 192.0.2.1")
	ns.IP(t, "route add 10.0.0.0/8 via 192.0.2.10")
	ns.IP(t, "rule add priority 32000 from 203.0.113.9 lookup main suppress_prefixlength 0")
	before := ns.IP(t, "rule")
	to := ruleset.Hop{Interface: ns.Link(t, "eth0").Attrs().Index, Addr: addr("192.0.2.2")}
	vips := []netip.Addr{addr("203.0.113.5"), addr("203.0.113.6")}
	for _, sources := range [][]netip.Addr{vips, vips[:1]} {
		gateways := []ruleset.Gateway{{To: to, Mark: ruleset.FirstMark, Sources: sources}}
		ns.Do(t, func() error {
			err := netlink.SetPolicyRoutes(gateways)
			if !netlink.HasPolicyRoutes(gateways) {
				t.Errorf("the rules for %v are not found", sources)
			}
			return err
		})
	}
	for packet, want := range map[string]string{
		"198.51.100.7 from 203.0.113.5": "via 192.0.2.2 ",
		"198.51.100.7 from 203.0.113.6": "via 192.0.2.1 ",
		"10.0.0.1 from 203.0.113.5":     "via 192.0.2.10 ",
	} {
		if got := ns.IP(t, "route get "+packet); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	ns.Do(t, func() error { return netlink.SetPolicyRoutes(nil) })
	if after := ns.IP(t, "rule"); after != before {
		t.Errorf("before: %s\nafter: %s", before, after)
	}
}

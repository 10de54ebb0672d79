// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netlink_test

import (
	"fmt"
	"net/netip"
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

// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// When BIRD restarts gracefully, it waits for all routes of the speaker. It deletes only the one that is really gone.
func TestRouterRestartsGracefully(t *testing.T) {
	t.Parallel()
	var routes []bgp.Route
	for i := range 100 {
		r := route(fmt.Sprintf("198.51.100.%d/32", i))
		r.MED = uint32(i) // an UPDATE for each route
		routes = append(routes, r)
	}
	gone := routes[0].Prefix
	for i, gracefulRestart := range []bool{false, true} {
		t.Run(fmt.Sprintf("enableGracefulRestart=%t", gracefulRestart), func(t *testing.T) {
			t.Parallel()
			n := 172 + i
			w := newWorld(t, n)
			w.slowDown(t)
			bird := startBIRD(t, w.router, numbered(birdGlobal+`
				protocol kernel { persist; graceful restart; scan time 1; ipv4 { export where source = RTS_BGP; }; }
				protocol bgp node {
				  local as 64600; neighbor 10.0.%[1]d.1 as 64512; passive; graceful restart on;
				  ipv4 { import all; export none; };
				}
			`, n))
			s := session(w.router4(n), routes...)
			s.Key.GracefulRestart = gracefulRestart
			d := speak(t)
			d.Set(desired(s))
			await(t, "the kernel has all routes", func() bool {
				return !slices.ContainsFunc(routes, func(r bgp.Route) bool { return !w.router.HasRoute(t, r.Prefix) })
			})

			deleted := deletedRoutes(t, w.router)
			bird.Stop()
			s.Routes = routesOf(routes[1:]...)
			d.Set(desired(s))
			bird.Start("-R")
			await(t, "BIRD removes the stale route", func() bool { return !w.router.HasRoute(t, gone) })
			bird.Show("show", "status") // BIRD responds when it has finished with the kernel's table
			if got := deleted(); got != 1 {
				t.Errorf("BIRD deleted %d routes, want only %s", got, gone)
			}
		})
	}
}

// slowDown limits what the node sends to 5 kB/s, like a router's control-plane policer.
func (w *world) slowDown(t *testing.T) {
	t.Helper()
	const rate, burst = 5000, 1600
	err := w.node.Handle.QdiscAdd(&netlink.Tbf{
		QdiscAttrs: netlink.QdiscAttrs{LinkIndex: w.node.Link(t, w.nic).Attrs().Index, Parent: netlink.HANDLE_ROOT},
		Rate:       rate,
		Buffer:     netlink.Xmittime(rate, burst),
		Limit:      1 << 20,
	})
	if err != nil {
		t.Fatal(err)
	}
}

// deletedRoutes returns a function that counts the IPv4 routes that have been deleted since this call.
func deletedRoutes(t *testing.T, ns *netns.NS) func() int {
	t.Helper()
	var events *nl.NetlinkSocket
	ns.Do(t, func() (err error) {
		events, err = nl.Subscribe(unix.NETLINK_ROUTE, unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV4_IFADDR)
		return err
	})
	t.Cleanup(events.Close)
	return func() (n int) {
		ns.AddAddr(t, "lo", netip.MustParsePrefix("203.0.113.1/32")) // marks the end of the events
		for {
			messages, _, err := events.Receive()
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range messages {
				switch m.Header.Type {
				case unix.RTM_DELROUTE:
					n++
				case unix.RTM_NEWADDR:
					return n
				}
			}
		}
	}
}

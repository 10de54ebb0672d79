// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netlink

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"syscall"
	"testing"
	"time"

	rtnl "github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/testing/netns"
)

func TestWatchRules(t *testing.T) {
	t.Parallel()
	ns := netns.New(t)
	ns.NFT(t, "table ip any {}")
	rule := newRule(unix.AF_INET6, 1, 100, 7)
	route := &rtnl.Route{Table: tableBase, LinkIndex: 1, Dst: rtnl.NewIPNet([]byte{192, 0, 2, 1})}
	ctx, cancel := context.WithCancel(t.Context())
	changed := latest.NewSignal()
	done := make(chan struct{})
	go func() {
		defer close(done)
		ns.Do(t, func() error { return WatchRules(ctx, changed, slog.New(slog.DiscardHandler)) })
	}()
	defer func() {
		cancel()
		<-done
	}()
	expect := func(cause string, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		select {
		case <-changed:
		case <-time.After(netns.Timeout):
			t.Fatalf("no signal after %s", cause)
		}
	}
	expect("the start", nil)
	ns.NFT(t, "flush ruleset")
	expect("a flush", nil)
	expect("a new rule", ns.Handle.RuleAdd(&rule))
	expect("a deleted rule", ns.Handle.RuleDel(&rule))
	expect("a new route", ns.Handle.RouteAdd(route))
	expect("a deleted route", ns.Handle.RouteDel(route))
}

// TestRuleFilters: what kube-proxy and CNIs do all the time stays in the kernel.
func TestRuleFilters(t *testing.T) {
	t.Parallel()
	ns := netns.New(t)
	netns.Veth(t, ns, "eth0", netns.New(t), "eth0")
	ns.AddAddr(t, "eth0", netip.MustParsePrefix("192.0.2.11/24"))
	var tables, routing *nl.NetlinkSocket
	ns.Do(t, func() (err error) {
		tables, err = subscribe(unix.NETLINK_NETFILTER, onlyCommits(), unix.NFNLGRP_NFTABLES)
		return err
	})
	defer tables.Close()
	ns.Do(t, func() (err error) {
		groups := []uint{unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV4_RULE}
		routing, err = subscribe(unix.NETLINK_ROUTE, exceptMainRoutes(), groups...)
		return err
	})
	defer routing.Close()

	ns.NFT(t, "table ip kube-proxy { chain services { tcp dport 80 accept; }; }")
	ns.AddRoute(t, "eth0", netip.MustParsePrefix("10.0.0.0/8"), netip.MustParseAddr("192.0.2.1"))
	if err := ns.Handle.RuleAdd(new(newRule(unix.AF_INET, 1, 100, 7))); err != nil {
		t.Fatal(err)
	}
	expectFirst := func(socket *nl.NetlinkSocket, messageType uint16) {
		t.Helper()
		first, _, err := socket.Receive()
		isOther := func(m syscall.NetlinkMessage) bool { return m.Header.Type != messageType }
		if err != nil || slices.ContainsFunc(first, isOther) {
			t.Errorf("got %v, %v, want the type %#x", first, err, messageType)
		}
	}
	expectFirst(tables, unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_NEWGEN)
	expectFirst(routing, unix.RTM_NEWRULE)
}

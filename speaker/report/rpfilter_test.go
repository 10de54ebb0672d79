// SPDX-License-Identifier: Apache-2.0

package report_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/speaker/report"
)

// filteringNode returns a node that announces the VIP on the VLAN eth0.7, which has rp_filter and no IPv4 address.
func filteringNode() *report.Node {
	loose := netlink.InterfaceSysctls{RPFByAll: true, RPFByInterface: true}
	return &report.Node{
		Status:       election.Status{Synced: true},
		HasKubeProxy: true,
		L2:           l2.State{Addresses: []l2.VIPState{{IP: ip, Interfaces: []string{"eth0.7"}}}},
		Interfaces: []netlink.Device{
			{Name: "eth0", Index: 2, Addrs: []netip.Prefix{netip.MustParsePrefix("10.0.0.1/24")}},
			{Name: "eth0.7", Index: 3, Addrs: []netip.Prefix{netip.MustParsePrefix("fe80::1/64")}},
		},
		Sysctls: netlink.Sysctls{Interfaces: map[string]netlink.InterfaceSysctls{"eth0": loose, "eth0.7": loose}},
		Reach:   map[int]netlink.Reach{2: netlink.ReachesRemote},
	}
}

func TestReversePathFilter(t *testing.T) {
	t.Parallel()
	const both = "set net.ipv4.conf.all.rp_filter=0 and net.ipv4.conf.eth0/7.rp_filter=0, or"
	onLink := func(n *report.Node) { n.Reach[3] = netlink.ReachesOnLink }
	for _, tt := range []struct {
		name    string
		change  func(*report.Node)
		gateway bool
		want    string // in the message; empty: no problem
	}{
		{name: "no route", change: func(*report.Node) {}, want: both},
		{name: "only all is set", want: "set net.ipv4.conf.all.rp_filter=0, or", change: func(n *report.Node) {
			n.Sysctls.Interfaces["eth0.7"] = netlink.InterfaceSysctls{RPFByAll: true}
		}},
		{name: "no filter", change: func(n *report.Node) { delete(n.Sysctls.Interfaces, "eth0.7") }},
		{name: "an IPv4 address", change: func(n *report.Node) { n.Interfaces[1].Addrs = n.Interfaces[0].Addrs }},
		{name: "another interface works", change: func(n *report.Node) {
			n.L2.Addresses[0].Interfaces = []string{"eth0.7", "eth0"}
		}},
		{name: "no kube-proxy", change: func(n *report.Node) { n.HasKubeProxy = false }},
		{name: "unknown routes", change: func(n *report.Node) { n.Reach = nil }},
		{name: "a route to the subnet", change: onLink},
		{name: "a route to the subnet, and remote clients", change: onLink, gateway: true, want: both},
		{name: "a route to remote clients", gateway: true, change: func(n *report.Node) {
			n.Reach[3] = netlink.ReachesRemote
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := filteringNode()
			tt.change(n)
			plan := planOf("a")
			if tt.gateway {
				plan.Snapshot.L2Advertisements[0].Gateways[model.IPv4] = netip.MustParseAddr("192.0.2.254")
			}
			writes, _ := report.Writes(status.Speaker{Node: "a"}, snapshot.Objects{}, plan, n, time.Now())
			summary, message := summariseL2Status(t, writes, false, false)
			reported := strings.HasSuffix(summary, "ReversePathFilter")
			if reported != (tt.want != "") || !strings.Contains(message, tt.want) {
				t.Errorf("reported %q: %q, want %q", summary, message, tt.want)
			}
		})
	}
}

func TestReversePathFilterSparesIPv6(t *testing.T) {
	t.Parallel()
	n := filteringNode()
	if !n.NeedsReach() {
		t.Error("an IPv4 VIP is not checked")
	}
	n.L2.Addresses[0].IP = netip.MustParseAddr("2001:db8::1")
	if n.NeedsReach() {
		t.Error("an IPv6 VIP is checked")
	}
}

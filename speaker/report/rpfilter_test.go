// SPDX-License-Identifier: Apache-2.0

package report_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/speaker/report"
)

// filteringNode returns a node that announces the VIP on the VLAN eth0.7, which has rp_filter and no IPv4 address.
func filteringNode() *report.Node {
	loose := netlink.InterfaceSysctls{RPFByAll: true, RPFByInterface: true}
	return &report.Node{
		Status:       election.Status{Synced: true},
		HasKubeProxy: true,
		L2:           l2.Status{VIPs: vips(l2.VIPStatus{IP: ip, Interfaces: []string{"eth0.7"}})},
		Interfaces: []netlink.Device{
			{Name: "eth0", Index: 2, Addrs: []netip.Prefix{netip.MustParsePrefix("10.0.0.1/24")}},
			{Name: "eth0.7", Index: 3, Addrs: []netip.Prefix{netip.MustParsePrefix("fe80::1/64")}},
		},
		Sysctls: netlink.Sysctls{Interfaces: map[string]netlink.InterfaceSysctls{"eth0": loose, "eth0.7": loose}},
		State:   v1beta1.ConfigurationStateStatus{Interfaces: []string{"eth0", "eth0.7"}},
	}
}

func TestReversePathFilter(t *testing.T) {
	t.Parallel()
	const both = "set net.ipv4.conf.all.rp_filter=0 and net.ipv4.conf.eth0/7.rp_filter=0, or"
	onLink := report.Reach{3: netlink.ReachesOnLink}
	none := report.Reach{2: netlink.ReachesRemote}
	for _, tt := range []struct {
		name    string
		change  func(*report.Node)
		reach   report.Reach
		gateway bool
		want    string // in the message; empty: no problem
	}{
		{name: "no route", reach: none, want: both},
		{name: "only all is set", reach: none, want: "set net.ipv4.conf.all.rp_filter=0, or", change: func(n *report.Node) {
			n.Sysctls.Interfaces["eth0.7"] = netlink.InterfaceSysctls{RPFByAll: true}
		}},
		{name: "no filter", reach: none, change: func(n *report.Node) { delete(n.Sysctls.Interfaces, "eth0.7") }},
		{name: "an IPv4 address", reach: none, change: func(n *report.Node) {
			n.Interfaces[1].Addrs = n.Interfaces[0].Addrs
		}},
		{name: "another interface works", reach: none, change: func(n *report.Node) {
			n.L2.VIPs.Get(ip).Interfaces = []string{"eth0.7", "eth0"}
		}},
		{name: "no kube-proxy", reach: none, change: func(n *report.Node) { n.HasKubeProxy = false }},
		{name: "unknown routes"},
		{name: "a route to the subnet", reach: onLink},
		{name: "a route to the subnet, and remote clients", reach: onLink, gateway: true, want: both},
		{name: "a route to remote clients", gateway: true, reach: report.Reach{3: netlink.ReachesRemote}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := filteringNode()
			if tt.change != nil {
				tt.change(n)
			}
			plan := clusterOf("a")
			if tt.gateway {
				plan.L2Advertisements[0].Gateways[model.IPv4] = netip.MustParseAddr("192.0.2.254")
			}
			writes := writesOf(inputOf(plan, n), tt.reach)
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
	for vip, want := range map[netip.Addr]bool{ip: true, netip.MustParseAddr("2001:db8::1"): false} {
		s, n := clusterOf("a"), filteringNode()
		s.Services[0].Assigned[0] = vip
		n.L2.VIPs = vips(l2.VIPStatus{IP: vip, Interfaces: []string{"eth0.7"}})
		var r report.Reporter
		r.Update(inputOf(s, n))
		if got := r.NeedsReach(); got != want {
			t.Errorf("%s is checked: %t", vip, got)
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/heraldlb/herald/internal/core/model"
)

func TestPortChecks(t *testing.T) {
	t.Parallel()
	const (
		ipv4 = "{192.0.2.9:6443 192.0.2.1:6443}"
		ipv6 = "{[2001:db8::9]:6443 [2001:db8::1]:6443}"
	)
	type input struct {
		status  *Status
		cluster model.Snapshot
	}
	addr := netip.MustParseAddr
	vips := []netip.Addr{addr("192.0.2.9"), addr("2001:db8::9")}
	for name, tt := range map[string]struct {
		change func(*input)
		want   string
	}{
		"a backup":             {func(*input) {}, ipv4 + " " + ipv6},
		"one VIP is shared":    {func(in *input) { in.cluster.Services[0].ControlPlaneVIPs = vips[1:] }, ipv6},
		"the owner is no Node": {func(in *input) { in.cluster.Nodes = in.cluster.Nodes[:1] }, ipv4},
		"no Service":           {func(in *input) { in.cluster.Services = nil }, ""},
		"a worker":             {func(in *input) { in.status = nil }, ""},
		"the owner":            {func(in *input) { in.status.Nodes = in.status.Nodes[1:] }, ""},
		"no owner":             {func(in *input) { in.status.Nodes[1].Serving = false }, ""},
		"a silent owner":       {func(in *input) { in.status.Nodes[1].Unreachable = true }, ""},
		"two owners":           {func(in *input) { in.status.Nodes[2].Serving = true }, ""},
		"BGP":                  {func(in *input) { in.status.Routers = []Router{{}} }, ""},
	} {
		in := input{status: &Status{Addresses: vips, APIPort: 6443}}
		in.status.Nodes = []Node{{}, {Addr: addr("192.0.2.1"), Serving: true}, {}}
		in.cluster.Services = []model.Service{{ControlPlaneVIPs: vips}}
		in.cluster.Nodes = []model.Node{
			{Addresses: []netip.Addr{addr("192.0.2.2"), addr("2001:db8::2")}},
			{Addresses: []netip.Addr{addr("192.0.2.1"), addr("2001:db8::1")}},
		}
		tt.change(&in)
		if got := fmt.Sprint(in.status.PortChecks(&in.cluster)); got != "["+tt.want+"]" {
			t.Errorf("%s: got %s, want [%s]", name, got, tt.want)
		}
	}
}

func TestPortMonitor(t *testing.T) {
	t.Parallel()
	first := PortCheck{Direct: netip.MustParseAddrPort("192.0.2.1:6443")}
	second := PortCheck{Direct: netip.MustParseAddrPort("192.0.2.2:6443")}
	dropped := PortResult{DirectResponds: true, VIPAnswersPing: true}
	rounds := map[rune]map[PortCheck]PortResult{
		'.': {first: {VIPAnswers: true, DirectResponds: true, VIPAnswersPing: true}},
		'x': {first: dropped},
		'y': {second: dropped},
		'a': {first: {VIPAnswersPing: true}},
		'v': {first: {DirectResponds: true}},
		'-': nil,
	}
	for name, tt := range map[string]struct {
		rounds string
		want   bool
	}{
		"blocked":               {".xxxxx", true},
		"blocked at the start":  {"xxxxx", true},
		"packet loss":           {"xxxx.xxxx", false},
		"a failover":            {"xxxxyyyy", false},
		"an API server outage":  {"xaaaaaax", false},
		"the VIP leads nowhere": {"xvvvvvvx", false},
		"no longer shared":      {"xxxxx-", false},
	} {
		var monitor PortMonitor
		var got bool
		for _, round := range tt.rounds {
			got = monitor.Observe(rounds[round])
		}
		if got != tt.want {
			t.Errorf("%s: blocked is %t, want %t", name, got, tt.want)
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package ruleset_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/handoffchain"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

func nicWith(addrs ...string) (nic replication.NICRecord) {
	for _, a := range addrs {
		nic.Addrs = append(nic.Addrs, prefix(a))
	}
	return nic
}

// twoSubnets returns the network of a node whose speaker is in 192.0.2.0/24.
func twoSubnets() *ruleset.Network {
	return &ruleset.Network{
		Self: "self",
		Addr: addr("192.0.2.11"),
		Interfaces: []election.LocalNIC{
			{Index: 1, NICRecord: nicWith("192.0.2.11/24", "fe80::1/64")},
			{Index: 2, NICRecord: nicWith("192.0.3.9/24", "fe80::1/64")},
		},
		PeerInterfaces: map[model.NodeName][]replication.NICRecord{
			"near":      {nicWith("192.0.2.12/24", "fe80::2/64")},
			"dead":      {nicWith("192.0.2.13/24", "fe80::3/64")},
			"ipv4-only": {nicWith("192.0.2.14/24")},
			"far":       {nicWith("192.0.3.11/24", "fe80::4/64")},
		},
	}
}

func TestSharesSubnet(t *testing.T) {
	t.Parallel()
	for node, want := range map[handoffchain.Node][2]bool{
		{Name: "near", Addr: addr("192.0.2.12")}:      {model.IPv4: true, model.IPv6: true},
		{Name: "ipv4-only", Addr: addr("192.0.2.14")}: {model.IPv4: true},
		{Name: "far", Addr: addr("192.0.3.11")}:       {}, // only the speakers' subnet counts
	} {
		for _, family := range []model.Family{model.IPv4, model.IPv6} {
			if got := twoSubnets().SharesSubnet(node, family); got != want[family] {
				t.Errorf("%s, %s: got %t", node.Name, family, got)
			}
		}
	}
}

func TestBGPHandoffChains(t *testing.T) {
	t.Parallel()
	self := handoffchain.Node{Name: "self"}
	near := handoffchain.Node{Name: "near", Addr: addr("192.0.2.12")}
	dead := handoffchain.Node{Name: "dead", Addr: addr("192.0.2.13")}
	network := twoSubnets()
	six := addr("2001:db8::80")
	settled := func(vip netip.Addr, nodes ...handoffchain.Node) handoffchain.Chain {
		return handoffchain.Chain{VIP: vip, Nodes: nodes, Settled: true}
	}
	direct := func(to string, vips ...netip.Addr) []ruleset.Forward {
		return []ruleset.Forward{{To: ruleset.Hop{Interface: 1, Addr: addr(to)}, VIPs: vips}}
	}
	toNear := []ruleset.FanOut{{To: []ruleset.Hop{{Interface: 1, Addr: near.Addr}}, VIPs: list(first)}}
	for name, tc := range map[string]struct {
		l2          []ruleset.Role
		bgp         []handoffchain.Chain
		unreachable []model.NodeName
		want        ruleset.Desired
	}{
		"a node that is alone has no rules": {bgp: []handoffchain.Chain{settled(first, self)}},
		"the first node": {
			bgp: []handoffchain.Chain{
				settled(first, self, near), settled(second, self, near), settled(six, self, near),
			},
			want: ruleset.Desired{ToNext: append(direct("192.0.2.12", first, second), direct("fe80::2", six)...)},
		},
		"the last node returns packets": {
			bgp:  []handoffchain.Chain{settled(first, near, self)},
			want: ruleset.Desired{ToHead: direct("192.0.2.12", first), ToEntryNode: toNear},
		},
		"but not while the handoff chain is unsettled": {
			bgp:  []handoffchain.Chain{{VIP: first, Nodes: []handoffchain.Node{near, self}}},
			want: ruleset.Desired{ToHead: direct("192.0.2.12", first), DropUnsettled: list(first)},
		},
		"an unreachable node is skipped": {
			bgp:         []handoffchain.Chain{settled(six, self, dead, near)},
			unreachable: []model.NodeName{"dead"},
			want:        ruleset.Desired{ToNext: direct("fe80::2", six)},
		},
		"a node that reaches no other has no rules": {
			bgp:         []handoffchain.Chain{settled(first, near, self)},
			unreachable: []model.NodeName{"near"},
		},
		"a VIP of both protocols has one handoff chain": {
			l2:   []ruleset.Role{{VIP: first, Owner: true, After: members(ruleset.Hop{Interface: 1})}},
			bgp:  []handoffchain.Chain{settled(first, near, self)},
			want: ruleset.Desired{ToHead: direct("192.0.2.12", first), ToEntryNode: toNear},
		},
	} {
		in := &ruleset.Inputs{Unreachable: tc.unreachable}
		got, _ := ruleset.Plan(in, ruleset.WithHandoffChains(tc.l2, tc.bgp, network), nil)
		if diff := cmp.Diff(tc.want, got, equal); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestHandoffVIPs(t *testing.T) {
	t.Parallel()
	six := addr("2001:db8::80")
	in := &ruleset.Inputs{
		BGP:         []handoffchain.VIP{{Addr: first}, {Addr: second}, {Addr: six, Announced: true}},
		Unsupported: []ruleset.Unsupported{{Feature: model.ConnectionHandoff, Family: model.IPv6}},
	}
	got := ruleset.HandoffVIPs(in, []ruleset.Role{{VIP: first, Owner: true}, {VIP: second}})
	want := []handoffchain.VIP{{Addr: first, Announced: true}, {Addr: second}, {Addr: six}}
	if diff := cmp.Diff(want, got, equal); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestCensusWatches(t *testing.T) {
	t.Parallel()
	census := ruleset.NewCensus("n1", &ruleset.Inputs{}, nil)
	census.Watch(list(first, second))
	for _, server := range list(first, second.Next()) {
		for _, conn := range connections(server, addr("198.51.100.7"), 2) {
			census.Add(conn)
		}
	}
	if diff := cmp.Diff(map[netip.Addr]int{first: 2, second: 0}, census.Watched); diff != "" || census.HandedOff != 2 {
		t.Errorf("%d are handed off (-want +got):\n%s", census.HandedOff, diff)
	}
}

func TestLimits(t *testing.T) {
	t.Parallel()
	var limits ruleset.Limits
	now := time.Unix(1e9, 0)
	expect := func(after time.Duration, want ...string) {
		t.Helper()
		now = now.Add(after)
		met := limits.Reached(now)
		if len(met) != len(want) {
			t.Fatalf("got %v, want %v", met, want)
		}
		for i := range met {
			if !strings.Contains(met[i].Problem, want[i]) {
				t.Errorf("got %v, want %q", met[i], want[i])
			}
		}
	}
	limits.ObserveDrops(now, 0)
	expect(0)
	limits.ObserveHandoffChains(now, &handoffchain.Ready{AcrossSubnets: list(first)})
	expect(0, "select nodes of one subnet")
	limits.ObserveHandoffChains(now, &handoffchain.Ready{TooLong: list(first, second), TimedOut: list(second)})
	limits.ObserveDrops(now, 1)
	expect(0, "203.0.113.128 and other VIPs break", "203.0.113.129 were dropped", "connectionHandoffRate")
	limits.ObserveHandoffChains(now, &handoffchain.Ready{})
	expect(9*time.Minute, "connectionHandoffTimeout", "connectionHandoffRate")
	expect(time.Minute)
}

func TestSilentPreviousOwnerUnsettlesL2Handoff(t *testing.T) {
	t.Parallel()
	last := ruleset.Role{
		VIP:            first,
		PreviousOwners: []model.NodeName{"previous", "self"},
		Before:         []ruleset.Member{{Node: "owner"}, {Node: "previous"}},
	}
	for silent, want := range map[model.NodeName]bool{"previous": true, "owner": false, "other": false} {
		network := &ruleset.Network{}
		for _, node := range []model.NodeName{"other", "owner", "previous"} {
			network.Speakers = append(network.Speakers, handoffchain.Speaker{Node: node, Alive: node != silent})
		}
		if got := ruleset.WithHandoffChains([]ruleset.Role{last}, nil, network)[0].Unsettled; got != want {
			t.Errorf("%s is silent: Unsettled is %t, want %t", silent, got, want)
		}
	}
}

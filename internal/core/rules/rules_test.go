// SPDX-License-Identifier: Apache-2.0

package rules_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/ownership"
	"github.com/heraldlb/herald/internal/core/rules"
)

var (
	addr, prefix = netip.MustParseAddr, netip.MustParsePrefix
	equal        = cmp.Options{cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{}, netip.AddrPort{}), cmpopts.EquateEmpty()}

	first, second, pod = addr("203.0.113.128"), addr("203.0.113.129"), addr("10.244.1.5")
	links              = []rules.Link{
		{Name: "eth0", Index: 1, Addrs: []netip.Prefix{prefix("192.0.2.11/24"), prefix("fe80::1/64")}},
		{Name: "pub0", Index: 2, Addrs: []netip.Prefix{prefix("203.0.113.11/24"), prefix("2001:db8::11/64"), prefix("fe80::2/64")}},
		{Name: "bare0", Index: 3},
	}
)

func list(all ...netip.Addr) []netip.Addr { return all }

func TestAsk(t *testing.T) {
	t.Parallel()
	service := func(name string, local bool, assigned ...netip.Addr) lb.Service {
		return lb.Service{
			Key: lb.ServiceKey{Name: name}, Local: local, BackendKey: "app", Assigned: assigned,
			Rules: &lb.Rules{Egress: true, Wake: !local, Own: list(pod, addr("fd00::5"))},
		}
	}
	s := &lb.Snapshot{
		Nodes: []lb.Node{
			{Name: "n1", Addresses: list(addr("192.0.2.11")), PodNetworks: []netip.Prefix{prefix("10.244.1.0/24")}},
			{Name: "n2", Addresses: list(addr("192.0.2.12")), PodNetworks: []netip.Prefix{prefix("10.245.2.0/24")}},
		},
		Pools: []lb.Pool{
			{Name: "lan", Ranges: []lb.Range{{From: addr("192.0.2.128"), To: addr("192.0.2.128")}}},
			{Name: "public", Ranges: []lb.Range{{From: first, To: second.Next()}}, AllowEgress: true},
		},
		L2Advertisements: []lb.L2Advertisement{
			{Name: "all", Scope: lb.Scope{AllPools: true}},
			{Name: "public", Scope: lb.Scope{Pools: []string{"public"}}, Gateways: [2]netip.Addr{addr("203.0.113.1")}},
		},
		Services: []lb.Service{
			service("not-allowed", true, addr("192.0.2.128")), service("not-local", false, second.Next()), service("a", true, first), service("b", true, second),
		},
	}
	plan, public := announce.Plan(s, "n1"), &s.L2Advertisements[1]
	got := rules.Ask(s, &plan, []netip.Prefix{prefix("10.244.0.1/16")})
	want := &rules.Asked{
		Wake: map[netip.Addr]bool{second.Next(): true}, Egress: map[netip.Addr][]netip.Addr{first: {pod}, second: {pod}},
		Returns: []rules.Return{{second.Next(), public}, {first, public}, {second, public}},
		Nodes:   list(addr("192.0.2.11"), addr("192.0.2.12")),
		Inside:  []netip.Prefix{prefix("10.244.0.0/16"), prefix("10.245.2.0/24"), prefix("192.0.2.11/32"), prefix("192.0.2.12/32")},
	}
	if diff := cmp.Diff(want, got, equal); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	for ip, want := range map[string]bool{"10.0.0.1": false, "10.244.9.9": true, "10.245.3.0": false, "192.0.2.12": true, "192.0.2.13": false, "::1": false} {
		if got.IsInside(addr(ip)) != want {
			t.Errorf("%s is inside: want %v", ip, want)
		}
	}
}

func via(ip netip.Addr, gateway string, interfaces ...string) []rules.Return {
	ad := &lb.L2Advertisement{Name: "public", Interfaces: interfaces}
	ad.Gateways[lb.FamilyOf(ip)] = addr(gateway)
	return []rules.Return{{ip, ad}}
}

func TestWant(t *testing.T) {
	t.Parallel()
	former, owned, six := ownership.Hop{Link: 2, Addr: addr("203.0.113.12")}, []ownership.Part{{Address: first, Owner: true, Links: []int{2}}}, addr("2001:db8::80")
	egress := map[netip.Addr][]netip.Addr{first: {pod}}
	gateway := func(link int, to string, ip netip.Addr, pods ...netip.Addr) []rules.Gateway {
		return []rules.Gateway{{To: ownership.Hop{Link: link, Addr: addr(to)}, Mark: rules.FirstMark, Addresses: list(ip), Pods: pods}}
	}
	for name, tc := range map[string]struct {
		asked   rules.Asked
		parts   []ownership.Part
		want    rules.Wanted
		problem string
	}{
		"an owner has no rules": {parts: owned},
		"one relay for each former owner": {
			parts: []ownership.Part{{Address: first, Next: former}, {Address: second, Next: former}},
			want:  rules.Wanted{Relays: []rules.Relay{{former, list(first, second)}}},
		},
		"a former owner also passes packets to the owner": {
			parts: []ownership.Part{{Address: first, Head: former}},
			want:  rules.Wanted{Strays: []rules.Relay{{former, list(first)}}, Reset: list(first), Last: list(first)},
		},
		"only the last of a chain resets": {
			asked: rules.Asked{Wake: map[netip.Addr]bool{first: true, second: true}}, parts: []ownership.Part{{Address: first, Next: former}, {Address: second}},
			want: rules.Wanted{Relays: []rules.Relay{{former, list(first)}}, Woken: list(first, second), Reset: list(second), Last: list(second)},
		},
		"no egress with an address that is not announced": {asked: rules.Asked{Egress: egress}, parts: []ownership.Part{{Address: first, Owner: true}}},
		"egress through a gateway": {
			asked: rules.Asked{Egress: egress, Returns: via(first, "203.0.113.1")}, parts: owned,
			want: rules.Wanted{Egress: []rules.Egress{{first, list(pod), []int{2}}}, Gateways: gateway(2, "203.0.113.1", first, pod)},
		},
		"other nodes have the gateway, but not for their Pods": {
			asked: rules.Asked{Egress: egress, Returns: via(first, "203.0.113.1")}, want: rules.Wanted{Gateways: gateway(2, "203.0.113.1", first)},
		},
		"a link-local gateway":      {asked: rules.Asked{Returns: via(six, "fe80::9")}, want: rules.Wanted{Gateways: gateway(2, "fe80::9", six)}},
		"a link without an address": {asked: rules.Asked{Returns: via(first, "198.51.100.1", "bare0")}, want: rules.Wanted{Gateways: gateway(3, "198.51.100.1", first)}},
		"a gateway on no link":      {asked: rules.Asked{Returns: via(first, "198.51.100.1")}, parts: owned, problem: "no interface is in the network of the gateway 198.51.100.1"},
		"concerns only the owner":   {asked: rules.Asked{Returns: via(first, "198.51.100.1")}},
	} {
		got, problem := rules.Want(&tc.asked, tc.parts, links)
		if diff := cmp.Diff(tc.want, got, equal); diff != "" || (problem == "") != (tc.problem == "") || !strings.Contains(problem, tc.problem) {
			t.Errorf("%s: problem %q (-want +got):\n%s", name, problem, diff)
		}
	}
}

func TestTooManyGateways(t *testing.T) {
	t.Parallel()
	var asked rules.Asked
	for ip := addr("203.0.113.1"); len(asked.Returns) <= rules.MaxGateways; ip = ip.Next() {
		asked.Returns = append(asked.Returns, via(first, ip.String())...)
	}
	if got, problem := rules.Want(&asked, []ownership.Part{{Address: first, Owner: true}}, links); len(got.Gateways) != rules.MaxGateways || problem == "" {
		t.Errorf("%d gateways, and the problem %q", len(got.Gateways), problem)
	}
}

// TestLastNodeResets: its kube-proxy drops the packets if the Service is Local, and the node has no Pod any more.
func TestLastNodeResets(t *testing.T) {
	t.Parallel()
	w, _ := rules.Want(&rules.Asked{}, []ownership.Part{{Address: first, Owner: true}, {Address: second}}, nil)
	if len(w.Reset) != 1 || w.Reset[0] != second {
		t.Errorf("it resets unknown connections to %v, want %s", w.Reset, second)
	}
}

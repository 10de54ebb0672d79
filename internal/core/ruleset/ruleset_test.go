// SPDX-License-Identifier: Apache-2.0

package ruleset_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

var (
	addr, prefix = netip.MustParseAddr, netip.MustParsePrefix
	equal        = cmp.Options{
		cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{}, netip.AddrPort{}),
		cmpopts.EquateEmpty(),
	}

	first, second, pod = addr("203.0.113.128"), addr("203.0.113.129"), addr("10.244.1.5")
	interfaces         = []ruleset.HostNIC{
		{Name: "eth0", Index: 1, Addrs: []netip.Prefix{prefix("192.0.2.11/24"), prefix("fe80::1/64")}},
		{
			Name:  "pub0",
			Index: 2,
			Addrs: []netip.Prefix{prefix("203.0.113.11/24"), prefix("2001:db8::11/64"), prefix("fe80::2/64")},
		},
		{Name: "bare0", Index: 3},
	}
)

func list(all ...netip.Addr) []netip.Addr { return all }

func members(hop ruleset.Hop) []ruleset.Member { return []ruleset.Member{{Hop: hop}} }

// inputsOf returns the Inputs of node n1.
func inputsOf(s *model.Snapshot, clusterCIDRs ...netip.Prefix) *ruleset.Inputs {
	collector := ruleset.Collector{ClusterCIDRs: clusterCIDRs}
	return collector.Update((&announce.Units{Self: "n1"}).Update(s.Split()))
}

func TestInputs(t *testing.T) {
	t.Parallel()
	var created time.Time
	service := func(name string, local bool, assigned ...netip.Addr) model.Service {
		created = created.Add(time.Second)
		return model.Service{
			Created: created,
			Key:     model.ServiceKey{Name: name}, Local: local, BackendKey: "app", Assigned: assigned,
			Egress: &model.Egress{LocalPodIPs: list(pod, addr("fd00::5"))},
		}
	}
	s := &model.Snapshot{
		Nodes: []model.Node{
			{Name: "n1", Addresses: list(addr("192.0.2.11")), PodCIDRs: []netip.Prefix{prefix("10.244.1.0/24")}},
			{Name: "n2", Addresses: list(addr("192.0.2.12")), PodCIDRs: []netip.Prefix{prefix("10.245.2.0/24")}},
		},
		Pools: []model.Pool{
			{Name: "lan", Ranges: []model.Range{{From: addr("192.0.2.128"), To: addr("192.0.2.128")}}},
			{Name: "public", Ranges: []model.Range{{From: first, To: second.Next()}}, AllowEgress: true},
		},
		L2Advertisements: []model.L2Advertisement{
			{Name: "all", Scope: model.Scope{AllPools: true}},
			{
				Name:     "public",
				Scope:    model.Scope{Pools: []string{"public"}},
				Gateways: [2]netip.Addr{addr("203.0.113.1")},
			},
		},
		Services: []model.Service{
			service(
				"not-allowed",
				true,
				addr("192.0.2.128"),
			), service("not-local", false, second.Next()), service("a", true, first), service("b", true, second),
		},
	}
	public := &s.L2Advertisements[1]
	got := inputsOf(s, prefix("10.244.0.1/16"))
	want := &ruleset.Inputs{
		Egress: []ruleset.EgressRequest{
			{Service: model.ServiceKey{Name: "a"}, VIP: first, Pods: list(pod)},
			{Service: model.ServiceKey{Name: "a"}, Pods: list(addr("fd00::5"))},
			{Service: model.ServiceKey{Name: "b"}, VIP: second, Pods: list(pod)},
			{Service: model.ServiceKey{Name: "b"}, Pods: list(addr("fd00::5"))},
		},
		ReturnPaths: []ruleset.ReturnPath{
			{VIP: second.Next(), Advertisement: public},
			{VIP: first, Advertisement: public},
			{VIP: second, Advertisement: public},
		},
		Nodes: list(addr("192.0.2.11"), addr("192.0.2.12")),
		ClusterPrefixes: []netip.Prefix{
			prefix("10.244.0.0/16"),
			prefix("10.245.2.0/24"),
			prefix("192.0.2.11/32"),
			prefix("192.0.2.12/32"),
		},
	}
	if diff := cmp.Diff(want, got, equal); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	for ip, want := range map[string]bool{
		"10.0.0.1":   false,
		"10.244.9.9": true,
		"10.245.3.0": false,
		"192.0.2.12": true,
		"192.0.2.13": false,
		"::1":        false,
	} {
		if got.InCluster(addr(ip)) != want {
			t.Errorf("%s is inside: want %v", ip, want)
		}
	}
}

func via(ip netip.Addr, gateway string, interfaces ...string) []ruleset.ReturnPath {
	ad := &model.L2Advertisement{Name: "public", Interfaces: interfaces}
	ad.Gateways[model.FamilyOf(ip)] = addr(gateway)
	return []ruleset.ReturnPath{{VIP: ip, Advertisement: ad}}
}

func TestPlan(t *testing.T) {
	t.Parallel()
	previous := ruleset.Hop{Interface: 2, Addr: addr("203.0.113.12")}
	owned := []ruleset.Role{{VIP: first, Owner: true, Interfaces: []int{2}}}
	six := addr("2001:db8::80")
	egress := []ruleset.EgressRequest{request}
	blocked := []ruleset.Egress{{EgressRequest: request, Exits: []int{2}}}
	gateway := func(iface int, to string, ip netip.Addr, pods ...netip.Addr) []ruleset.Gateway {
		return []ruleset.Gateway{
			{To: ruleset.Hop{Interface: iface, Addr: addr(to)}, Mark: ruleset.FirstMark, VIPs: list(ip), Pods: pods},
		}
	}
	for name, tc := range map[string]struct {
		inputs  ruleset.Inputs
		roles   []ruleset.Role
		want    ruleset.Desired
		problem string
	}{
		"an owner has no rules": {roles: owned},
		"one Forward for each previous owner": {
			roles: []ruleset.Role{{VIP: first, After: members(previous)}, {VIP: second, After: members(previous)}},
			want:  ruleset.Desired{ToNext: []ruleset.Forward{{To: previous, VIPs: list(first, second)}}},
		},
		"a previous owner also passes packets to the owner": {
			roles: []ruleset.Role{{VIP: first, Before: members(previous)}},
			want: ruleset.Desired{
				ToHead:      []ruleset.Forward{{To: previous, VIPs: list(first)}},
				ToEntryNode: []ruleset.FanOut{{To: []ruleset.Hop{previous}, VIPs: list(first)}},
			},
		},
		"no egress with a VIP that is not announced": {
			inputs: ruleset.Inputs{Egress: egress},
			roles:  []ruleset.Role{{VIP: first, Owner: true}},
			want:   ruleset.Desired{Egress: blocked},
		},
		"egress through a gateway": {
			inputs: ruleset.Inputs{Egress: egress, ReturnPaths: via(first, "203.0.113.1")},
			roles:  owned,
			want: ruleset.Desired{
				Egress:   []ruleset.Egress{{EgressRequest: request, Interfaces: []int{2}, Exits: []int{2}}},
				Gateways: gateway(2, "203.0.113.1", first, pod),
			},
		},
		"other nodes have the gateway, but not for their Pods": {
			inputs: ruleset.Inputs{Egress: egress, ReturnPaths: via(first, "203.0.113.1")},
			want:   ruleset.Desired{Egress: blocked, Gateways: gateway(2, "203.0.113.1", first)},
		},
		"a link-local gateway": {
			inputs: ruleset.Inputs{ReturnPaths: via(six, "fe80::9")},
			want:   ruleset.Desired{Gateways: gateway(2, "fe80::9", six)},
		},
		"an interface without an IP": {
			inputs: ruleset.Inputs{ReturnPaths: via(first, "198.51.100.1", "bare0")},
			want:   ruleset.Desired{Gateways: gateway(3, "198.51.100.1", first)},
		},
		"a gateway on no interface": {
			inputs:  ruleset.Inputs{ReturnPaths: via(first, "198.51.100.1")},
			roles:   owned,
			problem: "no interface is in the subnet of the gateway 198.51.100.1",
		},
		"concerns only the owner": {inputs: ruleset.Inputs{ReturnPaths: via(first, "198.51.100.1")}},
	} {
		got, problem := ruleset.Plan(&tc.inputs, tc.roles, interfaces)
		rightProblem := (problem == "") == (tc.problem == "") && strings.Contains(problem, tc.problem)
		if diff := cmp.Diff(tc.want, got, equal); diff != "" || !rightProblem {
			t.Errorf("%s: problem %q (-want +got):\n%s", name, problem, diff)
		}
	}
}

func TestLoopGuard(t *testing.T) {
	t.Parallel()
	routed := list(addr("198.51.100.1"), addr("2001:db8:ff::1"))
	onLink := list(addr("192.0.2.128"), addr("2001:db8::80"))
	nics := []ruleset.HostNIC{{Index: 1, Addrs: []netip.Prefix{prefix("192.0.2.11/24"), prefix("2001:db8::b/64")}}}
	for name, tc := range map[string]struct {
		enabled          bool
		dataPlane        model.DataPlane
		advertised, want []netip.Addr
	}{
		"kube-proxy":            {true, model.DataPlaneKubeProxy, routed, routed},
		"another proxy":         {true, model.DataPlaneNetfilter, routed, routed},
		"disabled":              {false, model.DataPlaneKubeProxy, routed, nil},
		"eBPF":                  {true, model.DataPlaneEBPF, routed, nil},
		"an unknown data plane": {true, model.DataPlaneUnknown, routed, nil},
		"in the node's subnet":  {true, model.DataPlaneKubeProxy, onLink, nil},
	} {
		in := &ruleset.Inputs{LoopGuard: tc.enabled, DataPlane: tc.dataPlane, Advertised: tc.advertised}
		got, _ := ruleset.Plan(in, nil, nics)
		if diff := cmp.Diff(tc.want, got.DropUntranslated, equal); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestTooManyGateways(t *testing.T) {
	t.Parallel()
	var inputs ruleset.Inputs
	for ip := addr("203.0.113.1"); len(inputs.ReturnPaths) <= ruleset.MaxGateways; ip = ip.Next() {
		inputs.ReturnPaths = append(inputs.ReturnPaths, via(first, ip.String())...)
	}
	if got, problem := ruleset.Plan(&inputs, []ruleset.Role{{VIP: first, Owner: true}}, interfaces); len(
		got.Gateways,
	) != ruleset.MaxGateways ||
		problem == "" {
		t.Errorf("%d gateways, and the problem %q", len(got.Gateways), problem)
	}
}

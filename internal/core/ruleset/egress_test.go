// SPDX-License-Identifier: Apache-2.0

package ruleset_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

var (
	mail    = model.ServiceKey{Name: "mail"}
	request = ruleset.EgressRequest{Service: mail, VIP: first, Pods: list(pod)}
	// withDefaultRoute has the default route on eth0, and the VIP's subnet on pub0.
	withDefaultRoute = []ruleset.HostNIC{
		{Name: "eth0", Index: 1, DefaultRoute: onlyIPv4}, interfaces[1], interfaces[2],
	}
	onlyIPv4 = [2]bool{model.IPv4: true}
)

// TestEgressEnforcement: which Services restrict their Pods.
func TestEgressEnforcement(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(*model.Snapshot)
		egress []ruleset.EgressRequest
	}{
		"allowed": {func(*model.Snapshot) {}, []ruleset.EgressRequest{request}},
		"no IP yet": {
			change: func(s *model.Snapshot) { s.Services[0].Assigned = nil },
			egress: []ruleset.EgressRequest{{Service: mail, AwaitsIP: true, Pods: list(pod)}},
		},
		"no IP, and no pool allows it": {change: func(s *model.Snapshot) {
			s.Services[0].Assigned = nil
			s.Pools[0].AllowEgress = false
		}},
		"the pool refuses": {change: func(s *model.Snapshot) { s.Pools[0].AllowEgress = false }},
		"no advertisement": {change: func(s *model.Snapshot) { s.L2Advertisements = nil }},
	} {
		s := &model.Snapshot{
			Nodes:            []model.Node{{Name: "n1"}},
			Pools:            []model.Pool{{Ranges: []model.Range{{From: first, To: first}}, AllowEgress: true}},
			L2Advertisements: []model.L2Advertisement{{Scope: model.Scope{AllPools: true}}},
			Services: []model.Service{{
				Key: mail, Local: true, BackendKey: "app", Assigned: list(first),
				Egress: &model.Egress{LocalPodIPs: list(pod)},
			}},
		}
		tc.change(s)
		got := inputsOf(s)
		if !cmp.Equal(tc.egress, got.Egress, equal) {
			t.Errorf("%s: got %v", name, got.Egress)
		}
	}
}

// TestOtherNodesBlock: a node without the VIP closes the default route and the VIP's subnet, and no other NIC.
func TestOtherNodesBlock(t *testing.T) {
	t.Parallel()
	in := &ruleset.Inputs{
		Egress: []ruleset.EgressRequest{request},
	}
	got, _ := ruleset.Plan(in, nil, withDefaultRoute)
	want := ruleset.Desired{
		Egress: []ruleset.Egress{{EgressRequest: request, Exits: []int{1, 2}}},
	}
	if diff := cmp.Diff(want, got, equal); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestSeveralDefaultRoutes: each NIC of the default route counts, but only for the family of that route.
func TestSeveralDefaultRoutes(t *testing.T) {
	t.Parallel()
	onlyIPv6 := [2]bool{model.IPv6: true}
	for name, tc := range map[string]struct {
		announcing, other [2]bool
		exits             []int
		problem           bool
	}{
		"ECMP":                  {onlyIPv4, onlyIPv4, []int{1, 2}, true},
		"IPv6 on the other NIC": {onlyIPv4, onlyIPv6, []int{1}, false},
		"IPv4 on the other NIC": {onlyIPv6, onlyIPv4, []int{1, 2}, true},
	} {
		nics := []ruleset.HostNIC{{Index: 1, DefaultRoute: tc.announcing}, {Index: 2, DefaultRoute: tc.other}}
		in := &ruleset.Inputs{Egress: []ruleset.EgressRequest{request}}
		desired, _ := ruleset.Plan(in, []ruleset.Role{{VIP: first, Owner: true, Interfaces: []int{1}}}, nics)
		problem := desired.EgressServices(nics)[0].Problem
		if !cmp.Equal(tc.exits, desired.Egress[0].Exits) || (problem != "") != tc.problem {
			t.Errorf("%s: got the exits %v, and the problem %q", name, desired.Egress[0].Exits, problem)
		}
	}
}

func TestEgressServices(t *testing.T) {
	t.Parallel()
	six := ruleset.EgressRequest{Service: mail, VIP: addr("2001:db8::80"), Pods: list(addr("fd00::5"))}
	noVIP := ruleset.EgressRequest{Service: mail, Pods: six.Pods}
	on := func(iface int) []ruleset.Role {
		return []ruleset.Role{{VIP: first, Owner: true, Interfaces: []int{iface}}}
	}
	for name, tc := range map[string]struct {
		more    []ruleset.EgressRequest
		roles   []ruleset.Role
		paths   []ruleset.ReturnPath
		listed  bool
		problem string
	}{
		"not the owner":               {},
		"the owner":                   {roles: on(1), listed: true},
		"one of two VIPs":             {roles: on(1), more: []ruleset.EgressRequest{six}},
		"a family without a VIP":      {roles: on(1), more: []ruleset.EgressRequest{noVIP}, listed: true},
		"a second subnet":             {roles: on(2), listed: true, problem: "not announced on its interface eth0"},
		"a second subnet and gateway": {roles: on(2), listed: true, paths: via(first, "203.0.113.1")},
	} {
		in := &ruleset.Inputs{Egress: append([]ruleset.EgressRequest{request}, tc.more...), ReturnPaths: tc.paths}
		desired, _ := ruleset.Plan(in, tc.roles, withDefaultRoute)
		got := desired.EgressServices(withDefaultRoute)
		if (len(got) == 1) != tc.listed {
			t.Errorf("%s: got %v", name, got)
		}
		for _, e := range got {
			if (e.Problem == "") != (tc.problem == "") || !strings.Contains(e.Problem, tc.problem) {
				t.Errorf("%s: got the problem %q", name, e.Problem)
			}
		}
	}
}

func TestStaleFlows(t *testing.T) {
	t.Parallel()
	node := addr("192.0.2.11")
	server := addr("198.51.100.7")
	blocked := addr("10.244.1.6")
	other := addr("10.244.1.7")
	former := addr("203.0.113.130")
	in := &ruleset.Inputs{ClusterPrefixes: []netip.Prefix{prefix("10.244.0.0/16")}}
	stale := ruleset.NewStaleFlows(in, []ruleset.Egress{
		{EgressRequest: request, Interfaces: []int{2}},
		{EgressRequest: ruleset.EgressRequest{VIP: second, Pods: list(blocked)}},
	}, list(former))
	flow := func(source, translated netip.Addr) ruleset.Flow {
		return ruleset.Flow{Source: source, Destination: server, TranslatedSource: translated}
	}
	for name, tc := range map[string]struct {
		flow ruleset.Flow
		want bool
	}{
		"with the VIP":             {flow(pod, first), false},
		"masqueraded":              {flow(pod, node), true},
		"not translated":           {flow(pod, pod), true},
		"the VIP is elsewhere":     {flow(blocked, second), true},
		"another Pod":              {flow(other, node), false},
		"another Pod with the VIP": {flow(other, first), true},
		"a former VIP":             {flow(other, former), true},
		"to a Pod":                 {ruleset.Flow{Source: pod, Destination: other, TranslatedSource: pod}, false},
		"to a Service":             {ruleset.Flow{Source: pod, Destination: server, DNAT: true}, false},
		"TCP":                      {ruleset.Flow{Source: pod, Destination: server, TCP: true}, false},
	} {
		if got := stale.Has(tc.flow); got != tc.want {
			t.Errorf("%s: stale is %v", name, got)
		}
	}
}

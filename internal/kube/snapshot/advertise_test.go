// SPDX-License-Identifier: Apache-2.0

package snapshot_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// labelledPools are web-1 and web-2 (app=web) and db.
func labelledPools(t *testing.T) []*v1beta1.IPAddressPool {
	out := []*v1beta1.IPAddressPool{
		pool(t, "web-1", 3, `addresses: [192.0.2.0/28]`), pool(t, "web-2", 2, `addresses: [192.0.2.16/28]`),
		pool(t, "db", 1, `addresses: [192.0.2.32/28]`),
	}
	out[0].Labels = map[string]string{"app": "web"}
	out[1].Labels = map[string]string{"app": "web"}
	return out
}

func TestL2Advertisement(t *testing.T) {
	t.Parallel()
	zoneA := []model.Selector{{Requirements: []model.Requirement{{Key: "zone", Op: model.In, Values: []string{"a"}}}}}
	tests := []struct {
		name, spec string
		want       []model.L2Advertisement
		problems   []string
	}{
		{"empty: all pools, nodes, interfaces", `{}`,
			[]model.L2Advertisement{{Name: "x", Scope: model.Scope{AllPools: true}}}, nil},
		{"pools by name and label", `{ipAddressPools: [db, db], ipAddressPoolSelectors: [{matchLabels: {app: web}}]}`,
			[]model.L2Advertisement{{Name: "x", Scope: model.Scope{Pools: []string{"db", "web-1", "web-2"}}}}, nil},
		{"a selector that matches no pool covers none", `{ipAddressPoolSelectors: [{matchLabels: {app: none}}]}`,
			[]model.L2Advertisement{{Name: "x"}}, nil},
		{"an unknown pool: the others stay announced", `{ipAddressPools: [db, gone]}`,
			[]model.L2Advertisement{{Name: "x", Scope: model.Scope{Pools: []string{"db", "gone"}}}},
			[]string{
				`L2Advertisement x: MissingTarget: spec.ipAddressPools[1] "gone": ` +
					`no IPAddressPool has this name: create it, or use one of db, web-1, web-2`,
			}},
		{"an unknown pool does not mean all, but Services may still have addresses of it", `{ipAddressPools: [gone]}`,
			[]model.L2Advertisement{{Name: "x", Scope: model.Scope{Pools: []string{"gone"}}}},
			[]string{
				`L2Advertisement x: MissingTarget: spec.ipAddressPools[0] "gone": ` +
					`no IPAddressPool has this name: create it, or use one of db, web-1, web-2`,
			}},
		{"selectors, interfaces, preferences",
			`{nodeSelectors: [{matchLabels: {zone: a}}], serviceSelectors: [{matchLabels: {zone: a}}], interfaces: ` +
				`[eth1, eth0], preferredNodeSelectors: [{weight: 5, preference: {matchLabels: {zone: a}}}]}`,
			[]model.L2Advertisement{{
				Name: "x", Scope: model.Scope{AllPools: true, NodeSelectors: zoneA, ServiceSelectors: zoneA},
				Interfaces: []string{"eth0", "eth1"}, Preferred: []model.Preference{{Weight: 5, Selector: zoneA[0]}},
			}}, nil},
		{"a bad selector", `{nodeSelectors: [{}, {matchExpressions: [{key: a, operator: Near}]}]}`, nil,
			[]string{
				`L2Advertisement x: BadSelector: spec.nodeSelectors[1]: ` +
					`"Near" is not a valid label selector operator: fix the selector`,
			}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got := build(snapshot.Objects{
				Pools: labelledPools(t), L2Advertisements: []*v1beta1.L2Advertisement{l2(t, "x", tt.spec)},
			})
			if diff := cmp.Diff(tt.want, got.L2Advertisements, compareAddrs); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(tt.problems, lines(got.problems)); diff != "" {
				t.Errorf("problems (-want +got):\n%s", diff)
			}
		})
	}
}

// bgpObjects has peers r1 and r2, nodes n1 (zone a) and n2 (zone b), a Service,
// and some communities.
func bgpObjects(t *testing.T, ads ...*v1beta1.BGPAdvertisement) snapshot.Objects {
	return snapshot.Objects{
		Pools: labelledPools(t),
		Peers: []*v1beta2.BGPPeer{
			peer(t, "r1", `{myASN: 64512, peerASN: 64512, peerAddress: 198.51.100.1}`),
			peer(t, "r2", `{myASN: 64512, peerASN: 64512, peerAddress: 198.51.100.2, nodeSelectors: [{matchLabels: `+
				`{zone: b}}]}`),
		},
		Nodes: []*corev1.Node{
			node("n1", map[string]string{"zone": "a"}), node("n2", map[string]string{"zone": "b"}),
		},
		Services: []*corev1.Service{svc("web", func(s *corev1.Service) {
			s.Labels = map[string]string{"app": "web"}
		})},
		Communities: []*v1beta1.Community{
			communities(t, "c", 1, `communities: [{name: blackhole, value: "65535:666"}, {name: far, value: `+
				`"large:64512:1:2"}]`),
		},
		BGPAdvertisements: ads,
	}
}

func TestBGPAdvertisement(t *testing.T) {
	t.Parallel()
	base := model.BGPAdvertisement{
		Name: "x", Scope: model.Scope{AllPools: true}, AggregationLength: 32, AggregationLengthV6: 128, LocalPref: 100,
	}
	with := func(f func(*model.BGPAdvertisement)) []model.BGPAdvertisement {
		a := base
		f(&a)
		return []model.BGPAdvertisement{a}
	}
	tests := []struct {
		name, spec string
		want       []model.BGPAdvertisement
		problems   []string
	}{
		{"defaults", `{}`, []model.BGPAdvertisement{base}, nil},
		{"all fields", `{aggregationLength: 28, aggregationLengthV6: 64, localPref: 0, asPathPrepend: 3, med: 50, ` +
			`peers: [r2, r1], weighted: endpoints, communities: ["65535:1", blackhole, far, "large:1:2:3", "65535:1"]}`,
			with(func(a *model.BGPAdvertisement) {
				a.AggregationLength = 28
				a.AggregationLengthV6 = 64
				a.LocalPref = 0
				a.WeightByEndpoints = true
				a.Peers = []string{"r1", "r2"}
				a.Prepend = 3
				a.MED = 50
				a.Communities = []uint32{65535<<16 | 1, 65535<<16 | 666}
				a.LargeCommunities = []model.LargeCommunity{
					{Global: 1, Local1: 2, Local2: 3}, {Global: 64512, Local1: 1, Local2: 2},
				}
			}), nil},
		{"an unknown peer: the others stay", `{peers: [r1, gone]}`,
			with(func(a *model.BGPAdvertisement) { a.Peers = []string{"r1"} }),
			[]string{
				`BGPAdvertisement x: MissingTarget: spec.peers[1] "gone": no valid BGPPeer has this name: ` +
					`create it, or use one of r1, r2`,
			}},
		{"only an unknown peer does not mean all", `{peers: [gone]}`, nil,
			[]string{
				`BGPAdvertisement x: MissingTarget: spec.peers[0] "gone": no valid BGPPeer has this name: ` +
					`create it, or use one of r1, r2`,
			}},
		{"well-known communities", `{communities: [no-export, no-advertise, local-AS, no-peer, graceful-shutdown]}`,
			with(func(a *model.BGPAdvertisement) {
				a.Communities = []uint32{0xFFFF0000, 0xFFFFFF01, 0xFFFFFF02, 0xFFFFFF03, 0xFFFFFF04}
			}), nil},
		{"an aggregate that is wider than its range", `{ipAddressPools: [db], aggregationLength: 27}`,
			with(func(a *model.BGPAdvertisement) {
				a.Scope = model.Scope{Pools: []string{"db"}}
				a.AggregationLength = 27
				db, _ := snapshot.ParseRange("192.0.2.32/28")
				a.Unaggregated = []model.Range{db}
			}),
			[]string{
				`BGPAdvertisement x: AggregateTooWide: spec.aggregationLength "27": 192.0.2.32/27 is wider than ` +
					`the range 192.0.2.32-192.0.2.47 of pool "db": use at least 28`,
			}},
		{"an unknown community", `{communities: [nothing]}`, nil,
			[]string{
				`BGPAdvertisement x: UnknownCommunity: spec.communities[0] "nothing": must be n:n, ` +
					`large:n:n:n, a well-known name or a valid alias from a Community object: ` +
					`fix it, or define the alias`,
			}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got := build(bgpObjects(t, bgp(t, "x", 1, tt.spec)))
			if diff := cmp.Diff(tt.want, got.BGPAdvertisements, compareAddrs); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(tt.problems, lines(got.problems)); diff != "" {
				t.Errorf("problems (-want +got):\n%s", diff)
			}
		})
	}
}

func TestConflictingLocalPref(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, old, young string
		conflict         bool
	}{
		{"same value", `{localPref: 200}`, `{localPref: 200}`, false},
		{"unset is 100", `{localPref: 100}`, `{}`, false},
		{"different", `{localPref: 200}`, `{localPref: 300}`, true},
		{"unset and 200", `{localPref: 200}`, `{}`, true},
		{"different pools", `{localPref: 200, ipAddressPools: [db]}`, `{localPref: 300, ipAddressPools: [web-1]}`,
			false},
		{"a pool in common", `{localPref: 200, ipAddressPools: [db]}`, `{localPref: 300, ipAddressPools: [db, web-1]}`,
			true},
		{"same pool, different aggregates", `{localPref: 200, aggregationLength: 28, aggregationLengthV6: 64}`,
			`{localPref: 300}`, false},
		{"different nodes", `{localPref: 200, nodeSelectors: [{matchLabels: {zone: a}}]}`,
			`{localPref: 300, nodeSelectors: [{matchLabels: {zone: b}}]}`, false},
		{"different peers", `{localPref: 200, peers: [r1]}`, `{localPref: 300, peers: [r2]}`, false},
		{"a peer in common that the node has no session with",
			`{localPref: 200, peers: [r2], nodeSelectors: [{matchLabels: {zone: a}}]}`, `{localPref: 300, peers: [r2]}`,
			false},
		{"different Services", `{localPref: 200, serviceSelectors: [{matchLabels: {app: web}}]}`,
			`{localPref: 300, serviceSelectors: [{matchLabels: {app: db}}]}`, false},
		{"a Service in common", `{localPref: 200, serviceSelectors: [{matchLabels: {app: web}}]}`, `{localPref: 300}`,
			false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got := build(bgpObjects(t, bgp(t, "a-young", 1, tt.young), bgp(t, "z-old", 2, tt.old)))
			var names []string
			for _, a := range got.BGPAdvertisements {
				names = append(names, a.Name)
			}
			want := []string{"a-young", "z-old"}
			if diff := cmp.Diff(want, names); diff != "" {
				t.Errorf("used (-want +got):\n%s\nproblems: %v", diff, lines(got.problems))
			}
			if tt.conflict != (len(got.problems) == 1 && got.problems[0].Reason.Code == "ConflictingLocalPref") {
				t.Errorf("problems: %v", lines(got.problems))
			}
		})
	}
}

func TestCommunities(t *testing.T) {
	t.Parallel()
	o := bgpObjects(t, bgp(t, "x", 1, `communities: [blackhole]`), bgp(t, "y", 1, `communities: [one]`))
	o.Communities = append(o.Communities,
		communities(t, "younger", 0, `communities: [{name: blackhole, value: "1:1"}, {name: one, value: "64512:1"}]`),
		communities(t, "typo", 0, `communities: [{name: bad, value: "65536:1"}, {name: two, value: "64512:2"}]`))
	got := build(o)
	want := []uint32{65535<<16 | 666}
	if diff := cmp.Diff(want, got.BGPAdvertisements[0].Communities); diff != "" {
		t.Errorf("communities (-want +got):\n%s", diff)
	}
	problems := []string{
		`BGPAdvertisement y: UnknownCommunity: spec.communities[0] "one": must be n:n, large:n:n:n, ` +
			`a well-known name or a valid alias from a Community object: fix it, or define the alias`,
		`Community typo: BadField: spec.communities[0].value "65536:1": not a valid ` +
			`community: use n:n with numbers up to 65535, or large:n:n:n with numbers up to 4294967295`,
		`Community younger: DuplicateCommunity: spec.communities[0].name "blackhole": ` +
			`the name is already defined in Community "c", which takes precedence: rename one of them`,
	}
	if diff := cmp.Diff(problems, lines(got.problems)); diff != "" {
		t.Errorf("problems (-want +got):\n%s", diff)
	}
}

// SPDX-License-Identifier: Apache-2.0

package snapshot_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

func speakerOn(node string, interfaces []string, subnets ...string) *v1beta1.ConfigurationState {
	return &v1beta1.ConfigurationState{
		ObjectMeta: metav1.ObjectMeta{Name: node, Labels: map[string]string{api.LabelNodeName: node}},
		Status:     v1beta1.ConfigurationStateStatus{Interfaces: interfaces, Subnets: subnets},
	}
}

// TestIneffective checks that valid objects report when they have no effect on these nodes.
func TestIneffective(t *testing.T) {
	t.Parallel()
	objs := snapshot.Objects{
		Nodes: []*corev1.Node{node("n1", map[string]string{"zone": "a"}), node("n2", nil)},
		ConfigurationStates: []*v1beta1.ConfigurationState{
			speakerOn("n1", []string{"eth0"}, "192.0.2.0/24"),
			speakerOn("n2", []string{"eth0", "lan1"}, "192.0.2.0/24", "2001:db8::/64"),
		},
		Pools: []*v1beta1.IPAddressPool{
			pool(t, "lan", 1, "addresses: [192.0.2.0/28, '2001:db8::10-2001:db8::20']"),
			pool(t, "far", 2, "addresses: [192.0.2.32/28, 198.51.100.0/28]"),
			pool(t, "routed", 3, "addresses: [203.0.113.0/28]"),
			pool(t, "leases", 4, "dhcp: {subnet: 192.0.2.0/24}"),
			pool(t, "typo", 5, "dhcp: {subnet: 192.0.3.0/24}"),
		},
		L2Advertisements: []*v1beta1.L2Advertisement{
			l2(t, "all", "{}"),
			l2(t, "no-node", "nodeSelectors: [{matchLabels: {zone: b}}]"),
			l2(t, "no-interface", "{nodeSelectors: [{matchLabels: {zone: a}}], interfaces: [lan1]}"),
			l2(t, "one-interface", "interfaces: [lan1, lan2]"),
		},
		BGPAdvertisements: []*v1beta1.BGPAdvertisement{
			bgp(t, "no-node", 1, "{ipAddressPools: [routed], nodeSelectors: [{matchLabels: {zone: b}}]}"),
		},
	}
	want := []string{
		"BGPAdvertisement no-node: NoNodeSelected: spec.nodeSelectors: no node matches: fix the " +
			"selectors, or label a node",
		`IPAddressPool far: OutsideNodeSubnets: spec.addresses "198.51.100.0-198.51.100.15": ` +
			`no node has an interface in this subnet, so only clients with a route to a node reach these addresses`,
		`IPAddressPool typo: OutsideNodeSubnets: spec.dhcp.subnet "192.0.3.0/24": ` +
			`no node has an interface in this subnet, so the pool gets no new leases`,
		`L2Advertisement no-interface: NoInterfaceFound: spec.interfaces "lan1": ` +
			`no selected node has one of these interfaces up: fix the names, or ` +
			`omit them to use all interfaces`,
		"L2Advertisement no-node: NoNodeSelected: spec.nodeSelectors: no node matches: fix the " +
			"selectors, or label a node",
	}
	if diff := cmp.Diff(want, lines(build(objs).problems)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	objs.ConfigurationStates = nil // nothing is known of their interfaces
	want = []string{want[0], want[4]}
	if diff := cmp.Diff(want, lines(build(objs).problems)); diff != "" {
		t.Errorf("without speakers (-want +got):\n%s", diff)
	}
}

func TestBGPOnlyInNodeSubnet(t *testing.T) {
	t.Parallel()
	objs := snapshot.Objects{
		Nodes:               []*corev1.Node{node("n1", nil)},
		ConfigurationStates: []*v1beta1.ConfigurationState{speakerOn("n1", nil, "192.0.2.0/24", "2001:db8::/64")},
		Pools: []*v1beta1.IPAddressPool{
			pool(t, "v4", 1, "addresses: [192.0.2.40-192.0.2.44]"),
			pool(t, "v6", 2, "addresses: [198.51.100.0/28, '2001:db8::10-2001:db8::20']"),
			pool(t, "both", 3, "addresses: [192.0.2.64/28]"),
			pool(t, "routed", 4, "addresses: [203.0.113.0/28]"),
			pool(t, "unadvertised", 5, "addresses: [192.0.2.96/28]"),
		},
		L2Advertisements:  []*v1beta1.L2Advertisement{l2(t, "lan", "ipAddressPools: [both]")},
		BGPAdvertisements: []*v1beta1.BGPAdvertisement{bgp(t, "tor", 1, "ipAddressPools: [v4, v6, both, routed]")},
	}
	const hint = "the range overlaps a node's subnet but is advertised only with BGP, so it is unreachable from that " +
		"subnet: add an L2Advertisement, or use addresses outside the subnet"
	want := []string{
		`IPAddressPool v4: BGPOnlyInNodeSubnet: spec.addresses "192.0.2.40-192.0.2.44": ` + hint,
		`IPAddressPool v6: BGPOnlyInNodeSubnet: spec.addresses "2001:db8::10-2001:db8::20": ` + hint,
	}
	if diff := cmp.Diff(want, lines(build(objs).problems)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestPoolCoversNodeSubnet(t *testing.T) {
	t.Parallel()
	hint := func(subnet, example string) string {
		return "IPAddressPool lan: CoversNodeSubnet: spec.addresses: the pool covers the nodes' whole subnet " + subnet +
			", so Services can get the IPs of the router and other hosts: " +
			"use a range that no host or DHCP server uses, such as " + example
	}
	ipv4 := hint("192.0.2.0/24", "192.0.2.192-192.0.2.223")
	ipv6 := hint("2001:db8::/64", "2001:db8::c000-2001:db8::dfff")
	for spec, want := range map[string][]string{
		"addresses: [192.0.2.0/24]":                  {ipv4},
		"addresses: ['2001:db8::/64']":               {ipv6},
		"addresses: ['2001:db8::/64', 192.0.2.0/24]": {ipv4, ipv6},
		"addresses: [192.0.2.1-192.0.2.254]":         {ipv4},
		"addresses: [192.0.2.0/25, 192.0.2.128/25]":  {ipv4},
		"addresses: ['2001:db8::/48']":               {ipv6}, // only the first of two subnets
		"addresses: [198.51.100.8/29]":               {hint("198.51.100.8/29", "198.51.100.14")},

		"{addresses: [192.0.2.0/24], autoAssign: false}": nil,
		"addresses: [192.0.2.2-192.0.2.254]":             nil,
		"addresses: [192.0.2.0/25, 192.0.2.192/26]":      nil,
		"addresses: ['2001:db8::1:0/112']":               nil,
		"addresses: [203.0.113.0/24]":                    nil, // a single IP and a point-to-point link
		"addresses: [10.0.0.0/24]":                       nil,
		"dhcp: {subnet: 192.0.2.0/24}":                   nil,
	} {
		objs := snapshot.Objects{
			Nodes: []*corev1.Node{node("n1", nil), node("n2", nil)},
			ConfigurationStates: []*v1beta1.ConfigurationState{
				speakerOn("n1", nil, "2001:db8:0:1::/64", "198.51.100.8/29", "203.0.113.1/32", "203.0.113.4/30"),
				speakerOn("n2", nil, "2001:db8::/64", "192.0.2.0/24"),
			},
			Pools: []*v1beta1.IPAddressPool{pool(t, "lan", 1, spec)},
		}
		if diff := cmp.Diff(want, lines(build(objs).problems)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", spec, diff)
		}
	}
}

func TestDuplicatePeers(t *testing.T) {
	t.Parallel()
	const (
		router = "peerAddress: 192.0.2.1"
		zoneA  = ", nodeSelectors: [{matchLabels: {zone: a}}]"
		zoneB  = ", nodeSelectors: [{matchLabels: {zone: b}}]"
	)
	for name, tc := range map[string]struct {
		older, newer string
		duplicate    bool
	}{
		"same router":   {router, router + zoneB, true},
		"IPv6":          {"peerAddress: '2001:db8::1'" + zoneB, "peerAddress: '2001:db8::1'", true},
		"unnumbered":    {"interface: eth1", "interface: eth1" + zoneB, true},
		"other nodes":   {router + zoneA, router + zoneB, false},
		"other router":  {router, "peerAddress: 192.0.2.2", false},
		"other VRF":     {router, router + ", vrf: red", false},
		"other sources": {router + ", sourceAddress: 192.0.2.8", router + ", sourceAddress: 192.0.2.9", false},
	} {
		older := peer(t, "old", "{myASN: 1, peerASN: 2, "+tc.older+"}")
		newer := peer(t, "new", "{myASN: 1, peerASN: 2, "+tc.newer+"}")
		newer.CreationTimestamp.Time = older.CreationTimestamp.AddDate(0, 0, 1)
		objs := snapshot.Objects{
			Nodes: []*corev1.Node{node("n1", map[string]string{"zone": "a"}), node("n2", map[string]string{"zone": "b"})},
			Peers: []*v1beta2.BGPPeer{older, newer},
		}
		var want []string
		if tc.duplicate {
			want = []string{`BGPPeer new: DuplicatePeer: spec: the older BGPPeer "old" already connects node "n2" to ` +
				"this router, which accepts only one session: delete one of them, and name the other in the BGPAdvertisements"}
		}
		if diff := cmp.Diff(want, lines(build(objs).problems)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestUnusableSecret(t *testing.T) {
	t.Parallel()
	speaker := speakerOn("n1", nil)
	speaker.Status.SecretErrors = map[string]string{"typo": "it does not exist"}
	const spec = "{myASN: 1, peerASN: 2, peerAddress: 192.0.2.1, passwordSecret: {name: "
	objs := snapshot.Objects{
		ConfigurationStates: []*v1beta1.ConfigurationState{speaker},
		Peers:               []*v1beta2.BGPPeer{peer(t, "bad", spec+"typo}}"), peer(t, "good", spec+"right}}")},
	}
	want := []string{"BGPPeer bad: UnusableSecret: spec.passwordSecret: it does not exist"}
	if diff := cmp.Diff(want, lines(build(objs).problems)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestConcerning checks that an invalid peer or advertisement is a problem only of the nodes that it selects.
func TestConcerning(t *testing.T) {
	t.Parallel()
	const zone = "nodeSelectors: [{matchLabels: {zone: a}}]"
	objs := snapshot.Objects{
		Nodes: []*corev1.Node{node("n1", map[string]string{"zone": "a"}), node("n2", nil)},
		Peers: []*v1beta2.BGPPeer{
			peer(t, "tor", "{myASN: 1, peerASN: 2, peerAddress: 192.0.2.1, bfdProfile: none, "+zone+"}"),
		},
		L2Advertisements: []*v1beta1.L2Advertisement{
			l2(t, "zone", "{ipAddressPools: [none], "+zone+"}"), l2(t, "all", "ipAddressPools: [none]"),
		},
		BGPAdvertisements: []*v1beta1.BGPAdvertisement{bgp(t, "zone", 1, "{ipAddressPools: [none], "+zone+"}")},
	}
	_, problems := snapshot.Build(objs, snapshot.Options{Namespace: objs.Peers[0].Namespace})
	one := snapshot.Concerning("n1", problems, objs)
	two := snapshot.Concerning("n2", problems, objs)
	if len(one) != 4 || len(two) != 1 || two[0].Name != "all" {
		t.Errorf("problems of n1: %v\nof n2: %v", one, two)
	}
}

// SPDX-License-Identifier: Apache-2.0

package bgp_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
)

func subnets(text string) []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix(text)} }

// resolved plans with default routes such as "10.0.1.1%eth1 10.0.2.1%eth2". The sessions with the gateways in down have
// failed.
func resolved(r *bgp.Resolver, s *model.Snapshot, routes, down string) bgp.Desired {
	var gateways []bgp.Gateway
	for text := range strings.FieldsSeq(routes) {
		address, iface, _ := strings.Cut(text, "%")
		gateways = append(gateways, bgp.Gateway{Address: addr(address), Interface: iface})
	}
	var states []bgp.SessionState
	for text := range strings.FieldsSeq(down) {
		states = append(states, bgp.SessionState{Peer: "tor/" + text, State: bgp.Active})
	}
	return bgp.Plan(
		r.Resolve(s, func() []bgp.Gateway { return gateways }, states),
		self,
		announce.Plan(s, self).BGP,
		bgp.Inputs{},
	)
}

func TestGateways(t *testing.T) {
	t.Parallel()
	const a, b, c = "10.0.1.1%eth1", "10.0.2.1%eth2", "10.0.1.9%eth1"
	var flood []string
	for i := range 20 {
		flood = append(flood, fmt.Sprintf("10.0.0.%d%%eth1", i+1))
	}
	type step struct{ routes, down, want string }
	for name, steps := range map[string][]step{
		"one session for each uplink":         {{a + " " + b, "", a + " " + b}},
		"two routers on one uplink":           {{a + " " + c, "", a + " " + c}},
		"one router in two routes":            {{a + " " + a + " 10.0.1.1%eth2", "", a}},
		"other subnets and interfaces":        {{"172.18.0.1%eth1 10.0.3.1%cni0 fe80::1%eth1 " + b, "", b}},
		"the routes disappear":                {{a + " " + b, "", a + " " + b}, {"", "", a + " " + b}},
		"a broken uplink stays in sight":      {{a + " " + b, "", a + " " + b}, {b, a, a + " " + b}},
		"another route displaces no session":  {{a, "", a}, {c, "", a + " " + c}},
		"a router is replaced":                {{a, "", a}, {c, a, c}},
		"a router is down, and has its route": {{a + " " + c, "", a + " " + c}, {a + " " + c, a, a + " " + c}},
		"a router moves to another interface": {
			{a, "", a}, {"10.0.1.1%eth2", "", a}, {"10.0.1.1%eth2", a, "10.0.1.1%eth2"},
		},
		"a flood is limited, and displaces none": {
			{b, "", b}, {strings.Join(flood, " "), b, strings.Join(flood[:7], " ") + " " + b},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := cluster()
			r := bgp.Resolver{Node: self}
			s.Peers[0].Address = netip.Addr{}
			s.Peers[0].Gateways = model.Gateways{Within: subnets("10.0.0.0/16"), Interfaces: []string{"eth1", "eth2"}}
			s.BGPAdvertisements[0].Peers = []string{"tor"}
			for i, step := range steps {
				var want []string
				for gateway := range strings.FieldsSeq(step.want) {
					want = append(want, "tor/"+gateway+" 198.51.100.1/32 pref=100")
				}
				if diff := cmp.Diff(want, lines(resolved(&r, &s, step.routes, step.down))); diff != "" {
					t.Errorf("step %d (-want +got):\n%s", i, diff)
				}
			}
			if len(s.Peers) != 1 || len(s.BGPAdvertisements[0].Peers) != 1 {
				t.Errorf("the snapshot was changed: %+v", s)
			}
		})
	}
}

// TestKnownGateways checks that a Resolver inherits its predecessor's gateways, as far as the BGPPeer allows.
func TestKnownGateways(t *testing.T) {
	t.Parallel()
	s := cluster()
	s.Peers[0].Address = netip.Addr{}
	s.Peers[0].Gateways = model.Gateways{Within: subnets("fe80::/64"), Interfaces: []string{"eth1", "eth2"}}
	r := bgp.Resolver{
		Node:  self,
		Known: []string{"tor/fe80::1%eth1", "tor/fe80::1%cni0", "other/fe80::2%eth1", "tor/nonsense"},
	}
	expect := func(routes string, want ...string) {
		t.Helper()
		var got []string
		for _, x := range resolved(&r, &s, routes, "").Sessions {
			got = append(
				got,
				fmt.Sprintf("%s %s v4=%t v6=%t: %s", x.Peer, x.Key.Address, x.Key.V4, x.Key.V6, x.Problem+x.Notice),
			)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	}
	expect(
		"fe80::1%eth2",
		"tor/fe80::1%eth1 fe80::1%eth1 v4=false v6=true: the default route through fe80::1%eth1 is gone; "+
			"the session continues",
		"tor/fe80::1%eth2 fe80::1%eth2 v4=false v6=true: ",
	)
	s.Peers[0].Gateways.Interfaces = []string{"eth3"}
	expect(
		"fe80::1%eth2",
		"tor invalid IP v4=false v6=true: this node has no default gateway that spec.defaultGateways allows "+
			"(found [fe80::1%eth2]): change within or interfaces, or add a default route",
	)
	s.Peers[0].NodeSelectors = rack("b")
	expect("fe80::1%eth3")
}

// A migration from a BGPPeer for each rack to one for all racks, and back: the session that runs goes on.
func TestGatewayOfAnotherPeer(t *testing.T) {
	t.Parallel()
	s := cluster()
	r := bgp.Resolver{Node: self}
	one := s.Peers[0]
	all := s.Peers[0]
	all.Name = "all"
	all.Address = netip.Addr{}
	all.Gateways = model.Gateways{Within: subnets("0.0.0.0/0")}
	for i, peers := range [][]model.Peer{{all, one}, {all, one}, {all}, {all, one}} {
		s.Peers = peers
		sessions := resolved(&r, &s, one.Address.String()+"%eth0", "").Sessions
		if waits := strings.Contains(sessions[0].Problem, `BGPPeer "tor" already holds`); waits != (i < 2) ||
			(waits && sessions[1].Problem != "") {
			t.Errorf("step %d: %+v", i, sessions)
		}
	}
}

// However the older BGPPeer finds the router, the node does not connect twice from what may be one address. Nor does a
// new speaker.
func TestCompetingPeersForGateway(t *testing.T) {
	t.Parallel()
	const router = "10.0.1.1"
	anywhere := model.Gateways{Within: append(subnets("0.0.0.0/0"), subnets("fe80::/10")...)}
	own := netip.MustParseAddr("10.0.1.2")
	other := netip.MustParseAddr("10.0.1.3")
	for name, c := range map[string]struct {
		gateway string
		older   model.Peer
		source  netip.Addr
		waits   bool
	}{
		"one source address": {
			router, model.Peer{Address: netip.MustParseAddr(router), SourceAddress: own}, netip.Addr{}, true,
		},
		"two source addresses": {
			router, model.Peer{Address: netip.MustParseAddr(router), SourceAddress: own}, other, false,
		},
		"another port": {
			router, model.Peer{Address: netip.MustParseAddr(router), Port: 1}, netip.Addr{}, false,
		},
		"default gateways": {router, model.Peer{Gateways: anywhere}, netip.Addr{}, true},
		"a label": {
			router,
			model.Peer{FromNode: model.FromNode{Address: model.NodeValue{Key: "router", Within: anywhere.Within}}},
			netip.Addr{}, true,
		},
		"an interface": {"fe80::1", model.Peer{Interface: "eth0"}, netip.Addr{}, true},
	} {
		s := cluster()
		running := &bgp.Resolver{Node: self}
		c.older.Name = "tor"
		s.Nodes[0].Labels = map[string]string{"router": router}
		s.Peers = []model.Peer{c.older}
		resolved(running, &s, c.gateway+"%eth0", "")
		s.Peers = []model.Peer{
			{Name: "all", Created: time.Unix(1, 0), Gateways: anywhere, SourceAddress: c.source},
			c.older,
		}
		for _, r := range []*bgp.Resolver{running, {Node: self}} {
			sessions := resolved(r, &s, c.gateway+"%eth0", "").Sessions
			if strings.Contains(sessions[0].Problem, `BGPPeer "tor" already holds`) != c.waits ||
				sessions[1].Problem != "" {
				t.Errorf("%s: %+v", name, sessions)
			}
		}
	}
}

func TestFromNode(t *testing.T) {
	t.Parallel()
	s := cluster()
	r := bgp.Resolver{Node: self}
	from := &s.Peers[0].FromNode
	s.Peers[0].Address = netip.Addr{}
	*from = model.FromNode{
		Address:       model.NodeValue{Key: "router", Within: subnets("10.0.0.0/16")},
		SourceAddress: model.NodeValue{Key: "heraldlb.io/source", Within: subnets("10.1.0.0/16")},
		MyASN:         model.NodeValue{Key: "as", Min: 65000, Max: 65099},
		PeerASN:       model.NodeValue{Key: "router-as", Min: 64600, Max: 64699},
	}
	labels := map[string]string{
		"router":             "10.0.1.1",
		"heraldlb.io/source": "10.1.0.9",
		"as":                 "65000",
		"router-as":          "64699",
	}
	s.Nodes[0].Labels = labels
	s.Nodes[0].Annotations = map[string]string{"heraldlb.io/source": "10.1.0.2"}
	const first, second = "10.0.1.1 from 10.1.0.2, AS 65000 to 64699: ", "10.0.2.1 from 10.1.0.2, AS 65000 to 64699: "
	badAS := func(text string) string {
		return fmt.Sprintf(
			"as of this node is %q, but spec.fromNode.myASN allows only 65000 to 65099: change one of them; "+
				"the session continues with 65000",
			text)
	}
	for i, step := range []struct {
		change func()
		want   string
	}{
		{func() {}, first},
		{func() { from.MyASN.Key = "typo" }, first +
			"this node has no typo label for spec.fromNode.myASN: " +
			"set it (an annotation must begin with heraldlb.io/); the session continues with 65000"},
		{func() {
			from.MyASN.Key = "as"
			labels["as"] = "64999"
		}, first + badAS("64999")},
		{func() { labels["as"] = "65100" }, first + badAS("65100")},
		{func() { labels["as"] = "4295032296" }, first + badAS("4295032296")}, // 65000 + 2^32
		{func() {
			labels["as"] = "65000"
			labels["router"] = "10.0.2.1"
		}, second},
		{func() { labels["router"] = "192.0.2.66" }, second +
			`router of this node is "192.0.2.66", but spec.fromNode.peerAddress allows only addresses in ` +
			`[10.0.0.0/16]: change one of them; the session continues with 10.0.2.1`},
		{func() { delete(labels, "router") }, second +
			"this node has no router label for spec.fromNode.peerAddress: " +
			"set it (an annotation must begin with heraldlb.io/); the session continues with 10.0.2.1"},
		{func() { from.Address.Within = subnets("10.0.1.0/24") },
			"no connection: this node has no router label for spec.fromNode.peerAddress: " +
				"set it (an annotation must begin with heraldlb.io/)"},
	} {
		step.change()
		x := resolved(&r, &s, "", "").Sessions[0]
		got := fmt.Sprintf("%s from %s, AS %d to %d: %s",
			x.Key.Address, x.Key.Source, x.Key.LocalAS, x.Key.PeerAS, x.Notice)
		if x.Problem != "" {
			got = "no connection: " + x.Problem
		}
		if diff := cmp.Diff(step.want, got); diff != "" {
			t.Errorf("step %d (-want +got):\n%s", i, diff)
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package snapshot_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	corebgp "github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

func TestPeer(t *testing.T) {
	t.Parallel()
	base := model.Peer{
		Name: "x", Created: peer(t, "x", "{}").CreationTimestamp.Time, MyASN: 64512, PeerASN: 64513,
		Address: netip.MustParseAddr("192.0.2.1"),
		Port:    179, HoldTime: 90 * time.Second, KeepaliveTime: 30 * time.Second, PreferredHoldTime: 9 * time.Second,
		GracefulRestart: true, RestartTime: 30 * time.Second,
	}
	const least = `myASN: 64512, peerASN: 64513, peerAddress: 192.0.2.1`
	subnet := func(text string) []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix(text)} }
	tests := []struct {
		name, spec string
		want       func(*model.Peer)
		problem    string
	}{
		{name: "defaults", spec: least, want: func(*model.Peer) {}},
		{name: "all fields", spec: `myASN: 64512, dynamicASN: external, localASN: 64999, interface: eth1,
			sourceAddress: "2001:db8::2", peerPort: 1179,
			holdTime: 9s, keepaliveTime: 2s, connectTime: 5s, routerID: 192.0.2.9, passwordSecret: {name: s},
			bfdProfile: fast, enableGracefulRestart: true, gracefulRestartTime: 45s,
			ebgpMultiHop: true, vrf: red, dualStackAddressFamily: true, nodeSelectors: [{matchLabels: {a: b}}]`,
			want: func(p *model.Peer) {
				*p = model.Peer{
					Name: "x", MyASN: 64512, DynamicASN: "external", LocalASN: 64999, Interface: "eth1",
					SourceAddress: netip.MustParseAddr("2001:db8::2"),
					Port:          1179, HoldTime: 9 * time.Second, KeepaliveTime: 2 * time.Second,
					ConnectTime:    5 * time.Second,
					RouterID:       netip.MustParseAddr("192.0.2.9"),
					PasswordSecret: "s", BFDProfile: "fast", GracefulRestart: true, EBGPMultiHop: true, VRF: "red",
					RestartTime: 45 * time.Second,
					DualStack:   true,
					NodeSelectors: []model.Selector{
						{Requirements: []model.Requirement{{Key: "a", Op: model.In, Values: []string{"b"}}}},
					},
				}
			}},
		{name: "no keepalives", spec: least + `, holdTime: 0s`, want: func(p *model.Peer) {
			p.HoldTime = 0
			p.KeepaliveTime = 0
			p.PreferredHoldTime = 0
		}},
		{name: "keepalive follows hold", spec: least + `, holdTime: 9s`, want: func(p *model.Peer) {
			p.HoldTime = 9 * time.Second
			p.KeepaliveTime = 3 * time.Second
			p.PreferredHoldTime = 0
		}},
		{name: "a hold time of 90s", spec: least + `, holdTime: 90s`, want: func(p *model.Peer) {
			p.PreferredHoldTime = 0
		}},
		{name: "only a keepalive time", spec: least + `, keepaliveTime: 20s`, want: func(p *model.Peer) {
			p.KeepaliveTime = 20 * time.Second
			p.PreferredHoldTime = 0
		}},
		{name: "password", spec: least + `, password: secret`, want: func(p *model.Peer) { p.Password = "secret" }},
		{name: "no address", spec: `myASN: 1, peerASN: 2`,
			problem: `BadField: spec.peerAddress: set peerAddress to an IP address, or set interface`},
		{name: "bad address", spec: `myASN: 1, peerASN: 2, peerAddress: router`,
			problem: `BadField: spec.peerAddress "router": set peerAddress to an IP address, or set interface`},
		{name: "two families", spec: least + `, sourceAddress: "2001:db8::1"`,
			problem: `BadField: spec.sourceAddress "2001:db8::1": it is IPv6 but the router's address is IPv4: use ` +
				`the same family`},
		{name: "link-local", spec: `myASN: 64512, peerASN: 64513, peerAddress: "fe80::1", interface: eth1`,
			want: func(p *model.Peer) { p.Address = netip.MustParseAddr("fe80::1%eth1") }},
		{name: "link-local without an interface", spec: `myASN: 1, peerASN: 2, peerAddress: "fe80::1"`,
			problem: `BadField: spec.peerAddress "fe80::1": a link-local address is ambiguous: ` +
				`also set interface to the node's interface on the router's link`},
		{name: "link-local on a device", spec: `myASN: 64512, peerASN: 64513, peerAddress: "fe80::1", vrf: eth1`,
			want: func(p *model.Peer) {
				p.Address = netip.MustParseAddr("fe80::1")
				p.VRF = "eth1"
			}},
		{name: "IPv4 link-local", spec: `myASN: 64512, peerASN: 64513, peerAddress: 169.254.0.1`,
			want: func(p *model.Peer) { p.Address = netip.MustParseAddr("169.254.0.1") }},
		{name: "default gateways", spec: `myASN: 64512, peerASN: 64513, defaultGateways: {within: ["fe80::/64"], ` +
			`interfaces: [eth1]}`, want: func(p *model.Peer) {
			p.Address = netip.Addr{}
			p.Gateways = model.Gateways{Within: subnet("fe80::/64"), Interfaces: []string{"eth1"}}
		}},
		{name: "link-local gateways anywhere", spec: `myASN: 1, peerASN: 2, defaultGateways: {within: ["::/0"]}`,
			problem: `BadField: spec.defaultGateways.interfaces: within allows link-local gateways, ` +
				`which any interface can have: list the uplinks`},
		{name: "bad subnet", spec: `myASN: 1, peerASN: 2, defaultGateways: {within: [10.0.0.0/8, rack]}`,
			problem: `BadField: spec.defaultGateways.within "rack": must be a subnet such as 10.0.0.0/16`},
		{name: "from the node", spec: `fromNode: {peerAddress: {key: a, within: [10.1.0.0/16]},
			sourceAddress: {key: b, within: [10.2.0.0/16]},
			myASN: {key: c, min: 1, max: 2}, peerASN: {key: d, min: 3, max: 4}}`, want: func(p *model.Peer) {
			p.Address = netip.Addr{}
			p.MyASN = 0
			p.PeerASN = 0
			p.FromNode = model.FromNode{
				Address:       model.NodeValue{Key: "a", Within: subnet("10.1.0.0/16")},
				SourceAddress: model.NodeValue{Key: "b", Within: subnet("10.2.0.0/16")},
				MyASN:         model.NodeValue{Key: "c", Min: 1, Max: 2},
				PeerASN:       model.NodeValue{Key: "d", Min: 3, Max: 4},
			}
		}},
		{name: "two families from the node", spec: `myASN: 1, peerASN: 2, defaultGateways: {within: [10.0.0.0/8]}, ` +
			`fromNode: {sourceAddress: {key: a, within: ["2001:db8::/32"]}}`,
			problem: `BadField: spec.fromNode.sourceAddress: it is IPv6 but the router's address is IPv4: use ` +
				`the same family`},
		{name: "bfd", spec: least + `, bfdProfile: slow`,
			want: func(p *model.Peer) {
				p.BFDProfile = "slow"
				p.GracefulRestart = false
				p.RestartTime = 0
			},
			problem: `UnknownReference: spec.bfdProfile "slow": no BFDProfile has this name: create it, ` +
				`or use one of fast`},
		{name: "selector", spec: least + `, nodeSelectors: [{matchLabels: {"a b": c}}]`,
			problem: `BadSelector: spec.nodeSelectors[0]: key: Invalid value: "a b": ` +
				`name part must consist of alphanumeric characters, '-', '_' or '.', ` +
				`and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or ` +
				`'123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]'): ` +
				`fix the selector`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got := build(snapshot.Objects{
				Peers:       []*v1beta2.BGPPeer{peer(t, "x", "{"+tt.spec+"}"), peer(t, "y", "{"+least+"}")},
				BFDProfiles: []*v1beta1.BFDProfile{bfd(t, "fast", `{}`)},
			})
			other := base
			other.Name = "y"
			want := []model.Peer{other}
			problems := []string{"BGPPeer x: " + tt.problem}
			if tt.want != nil {
				p := base
				tt.want(&p)
				p.Created = base.Created
				want = []model.Peer{p, other}
			}
			if tt.problem == "" {
				problems = nil
			}
			if diff := cmp.Diff(want, got.Peers, cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{})); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(problems, lines(got.problems)); diff != "" {
				t.Errorf("problems (-want +got):\n%s", diff)
			}
		})
	}
}

// TestSessionsOfOnePeer checks that a node sends a family to a BGPPeer if one of its established sessions does.
func TestSessionsOfOnePeer(t *testing.T) {
	t.Parallel()
	session := func(state v1alpha1.SessionState, unsent ...string) *v1alpha1.BGPSession {
		return &v1alpha1.BGPSession{
			Status: v1alpha1.BGPSessionStatus{Node: "n1", Peer: "tor", State: state, UnsentFamilies: unsent},
		}
	}
	both := session(v1alpha1.SessionEstablished)
	four := session(v1alpha1.SessionEstablished, "IPv6")
	down := session("Active")
	for i, tt := range []struct {
		sessions []*v1alpha1.BGPSession
		unsent   []string
	}{
		{[]*v1alpha1.BGPSession{both, four}, nil},
		{[]*v1alpha1.BGPSession{four, both}, nil},
		{[]*v1alpha1.BGPSession{four, four}, []string{"tor"}},
		{[]*v1alpha1.BGPSession{down, four, down}, []string{"tor"}},
	} {
		got := snapshot.Reports(snapshot.Objects{BGPSessions: tt.sessions}).Sessions["n1"]
		if diff := cmp.Diff([][]string{{"tor"}, nil, tt.unsent}, [][]string{
			got.Up, got.Unsent[model.IPv4], got.Unsent[model.IPv6],
		}); diff != "" {
			t.Errorf("case %d (-want +got):\n%s", i, diff)
		}
	}
}

func TestBFDProfile(t *testing.T) {
	t.Parallel()
	got := build(snapshot.Objects{BFDProfiles: []*v1beta1.BFDProfile{
		bfd(t, "default", `{}`),
		bfd(t, "all", `{receiveInterval: 50, transmitInterval: 60, detectMultiplier: 5, echoInterval: 70, echoMode: `+
			`true, passiveMode: true, minimumTtl: 200}`),
	}})
	const ms = time.Millisecond
	want := []model.BFDProfile{
		{Name: "all", ReceiveInterval: 50 * ms, TransmitInterval: 60 * ms, DetectMultiplier: 5, Passive: true,
			MinimumTTL: 200},
		{Name: "default", ReceiveInterval: 300 * ms, TransmitInterval: 300 * ms, DetectMultiplier: 3, MinimumTTL: 254},
	}
	if diff := cmp.Diff(want, got.BFDProfiles); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if len(got.problems) > 0 {
		t.Errorf("problems: %v", lines(got.problems))
	}
}

func TestPeerGracefulRestart(t *testing.T) {
	t.Parallel()
	const off = time.Duration(0)
	for fields, want := range map[string]time.Duration{
		"":                             30 * time.Second,
		"gracefulRestartTime: 45s":     45 * time.Second,
		"holdTime: 90s":                30 * time.Second,
		"holdTime: 0s":                 30 * time.Second,
		"holdTime: 9s":                 30 * time.Second,
		"bfdProfile: fast":             off,
		"enableGracefulRestart: false": off,
		"enableGracefulRestart: true":  2 * time.Minute,
		"bfdProfile: fast, gracefulRestartTime: 45s":                  off,
		"enableGracefulRestart: true, bfdProfile: fast, holdTime: 9s": 2 * time.Minute,
	} {
		t.Run(fields, func(t *testing.T) {
			t.Parallel()
			spec := "{myASN: 64512, peerASN: 64513, peerAddress: 192.0.2.1, " + fields + "}"
			s := model.Snapshot{
				Nodes: []model.Node{{Name: "n1"}},
				Peers: build(snapshot.Objects{Peers: []*v1beta2.BGPPeer{peer(t, "x", spec)}}).Peers,
			}
			session := corebgp.Plan(&s, "n1", nil, corebgp.Inputs{}).Sessions[0]
			if session.Timers.Restart != want || session.Key.GracefulRestart != (want != off) {
				t.Errorf("graceful restart %t for %v, want %v", session.Key.GracefulRestart, session.Timers.Restart, want)
			}
		})
	}
}

// SPDX-License-Identifier: Apache-2.0

package announce_test

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/core/reason"
)

// speakers makes reports from "node: unreachable nodes"; a node with an exclamation mark is one whose kubelet is
// silent.
func speakers(lines ...string) map[model.NodeName]*announce.Speaker {
	out := map[model.NodeName]*announce.Speaker{}
	for _, line := range lines {
		name, rest, _ := strings.Cut(line, ":")
		name, lost := strings.CutSuffix(name, "!")
		s := &announce.Speaker{Node: model.NodeName(name), KubeletLost: lost}
		for n := range strings.FieldsSeq(rest) {
			s.Unreachable = append(s.Unreachable, model.NodeName(n))
		}
		out[s.Node] = s
	}
	return out
}

func TestDeadNodes(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name     string
		speakers []string
		want     []model.NodeName
	}{
		{"all reach each other", []string{"a:", "b:", "c:"}, nil},
		{"one node", []string{"a:"}, nil},
		{"a death, before all have noticed", []string{"a: c", "b:", "c:"}, []model.NodeName{"c"}},
		{"a death", []string{"a: c", "b: c", "c:"}, []model.NodeName{"c"}},
		{"of two nodes", []string{"a: b", "b:"}, []model.NodeName{"b"}},
		{"one after the other", []string{"a: b c", "b: c", "c:"}, []model.NodeName{"b", "c"}},
		{
			"one after the other, and the last one was the first to die",
			[]string{"a: b c", "b: c", "c: b"},
			[]model.NodeName{"b", "c"},
		},
		{"a partition", []string{"a: b c", "b: a", "c: a"}, nil},
		{"nobody reaches anybody", []string{"a: b c", "b: a c", "c: a b"}, nil},
		{"a partition with a dead node on one side", []string{"a: b c", "b: a c", "c:"}, []model.NodeName{"c"}},
		{"a died, then b, and a is back", []string{"a: b", "b!: a"}, []model.NodeName{"b"}},
		{"a partition, and all kubelets are lost", []string{"a!: b", "b!: a"}, nil},
		{"the last words of a dead node", []string{"a:", "b!: a", "c: b"}, []model.NodeName{"b"}},
		{"one that has never said anything", []string{"a: b"}, []model.NodeName{"b"}},
	} {
		r := announce.Reports{Speakers: speakers(tt.speakers...)}
		if diff := cmp.Diff(tt.want, slices.Sorted(maps.Keys(r.Dead()))); diff != "" {
			t.Errorf("%s: dead (-want +got):\n%s", tt.name, diff)
		}
	}
}

// outcomes is a cluster of two nodes with one Service.
func outcomes(change func(*model.Snapshot)) (announce.Result, model.ServiceKey) {
	ip := netip.MustParseAddr("192.0.2.1")
	s := &model.Snapshot{
		Nodes:            []model.Node{{Name: "a"}, {Name: "b"}},
		Pools:            []model.Pool{{Name: "p", Ranges: []model.Range{{From: ip, To: ip}}}},
		L2Advertisements: []model.L2Advertisement{{Name: "l2", Scope: model.Scope{AllPools: true}}},
		Services: []model.Service{{
			Key:       model.ServiceKey{Namespace: "default", Name: "web"},
			Assigned:  []netip.Addr{ip},
			Endpoints: []model.NodeEndpoints{{Node: "a", Count: 1}},
		}},
	}
	if change != nil {
		change(s)
	}
	return announce.Plan(s, ""), s.Services[0].Key
}

func byBGP(s *model.Snapshot) {
	s.L2Advertisements = nil
	s.BGPAdvertisements = []model.BGPAdvertisement{{Name: "bgp", Scope: model.Scope{AllPools: true}}}
	s.Peers = []model.Peer{{Name: "tor", Address: netip.MustParseAddr("192.0.2.254")}}
}

// none is the Announcer of a Service that was never announced.
var none announce.Announcer

func answeredBy(node model.NodeName) announce.Announcer {
	return announce.Announcer{Protocol: announce.ProtocolL2, Node: node, LastOwner: node}
}

func routedBy(node model.NodeName) announce.Announcer {
	return announce.Announcer{Protocol: announce.ProtocolBGP, Node: node}
}

// checkTextAgrees checks that the message of an Outcome matches the state that the controller records.
func checkTextAgrees(t *testing.T, out announce.Outcome) {
	t.Helper()
	var want announce.Announcer
	text := out.Reason.Text
	if strings.HasPrefix(text, "announcing from nodes") {
		want.Protocol = announce.ProtocolL2
	}
	for _, node := range []model.NodeName{"a", "b"} {
		for _, a := range []announce.Announcer{answeredBy(node), routedBy(node)} {
			if strings.HasPrefix(text, announce.AnnouncingText(node, a.Protocol)) {
				want = a
			}
		}
	}
	for _, node := range []model.NodeName{"a", "b"} {
		if strings.Contains(text, fmt.Sprintf("the last owner was node %q", node)) {
			want.LastOwner = node
		}
	}
	if out.Announcer != want {
		t.Errorf("%q is recorded as %+v, want %+v", text, out.Announcer, want)
	}
}

func TestOutcome(t *testing.T) {
	t.Parallel()
	onlyA := []model.NodeName{"a"}
	l2 := func(node string, second int64) announce.Report {
		return announce.Report{Node: model.NodeName(node), At: time.Unix(second, 0)}
	}
	failing := l2("a", 1)
	failing.Problem = reason.New(reason.AddressConflict, "another host is using it")
	silent := failing
	silent.Suppressed = true
	found := silent
	found.Problem.Text = announce.NodeText("b")
	found.ConflictingNodes = []model.NodeName{"b"}
	connected := speakers("a:", "b:")
	split := speakers("a: b", "b: a")
	isolated := speakers("a: b c", "b: a c", "c: a b")
	large := speakers("a: c", "b: d", "c: a", "d: b")
	for i := range announce.ReportedPeers {
		maps.Copy(large, speakers(fmt.Sprint("n", i)))
	}
	noInterfaces := speakers("a:", "b:")
	noInterfaces["a"].Interfaces = []string{}
	noInterfaces["b"].Interfaces = []string{"eth0"}

	for _, tt := range []struct {
		name     string
		change   func(*model.Snapshot)
		speakers map[model.NodeName]*announce.Speaker
		reports  []announce.Report
		previous announce.Announcer
		want     string
		sure     bool
	}{
		{
			"one node answers",
			nil,
			connected,
			[]announce.Report{l2("a", 1)},
			none,
			`Announcing: announcing from node "a" with protocol "layer2"`,
			true,
		},
		{
			"it moved, and the old owner has not said so yet",
			nil,
			connected,
			[]announce.Report{l2("a", 2), l2("b", 1)},
			none,
			`Announcing: announcing from node "a" with protocol "layer2"`,
			true,
		},
		{
			"it moved in the same second",
			nil,
			connected,
			[]announce.Report{l2("a", 1), l2("b", 1)},
			none,
			`Announcing: announcing from nodes "a" and "b"`,
			false,
		},
		{
			"another Service shares the address, and has other Pods",
			func(s *model.Snapshot) {
				s.Services[0].Local = true
				s.Services = append(s.Services, s.Services[0])
				s.Services[1].Key.Namespace = "red"
				s.Services[1].Endpoints = []model.NodeEndpoints{{Node: "b", Count: 1}}
			},
			connected,
			[]announce.Report{l2("b", 1)},
			none,
			`NoEndpoints: node "b" answers for 192.0.2.1, but has no serving endpoint of this Service, ` +
				`which externalTrafficPolicy Local requires; the last owner was node "b"`,
			false,
		},
		{
			"the last endpoint of the owner terminates",
			func(s *model.Snapshot) {
				s.Services[0].Local = true
				s.Services[0].Endpoints = []model.NodeEndpoints{{Node: "a", Terminating: 1}, {Node: "b", Count: 1}}
			},
			connected,
			[]announce.Report{l2("a", 1)},
			none,
			`Announcing: announcing from node "a" with protocol "layer2"`,
			true,
		},
		{
			"a partition",
			nil,
			split,
			[]announce.Report{l2("a", 1), l2("b", 9)},
			none,
			`Announcing: announcing from nodes "a" and "b" with protocol "layer2"`,
			false,
		},
		{
			"a partition of a large cluster, in which they do not speak of each other",
			nil,
			large,
			[]announce.Report{l2("a", 1), l2("b", 9)},
			none,
			`Announcing: announcing from nodes "a" and "b" with protocol "layer2"`,
			false,
		},
		{
			"nobody reaches anybody",
			nil,
			isolated,
			[]announce.Report{l2("a", 1), l2("b", 9), l2("c", 9)},
			none,
			`Announcing: announcing from nodes "a" and "b" and "c" with protocol "layer2": ` +
				`their speakers cannot reach each other`,
			false,
		},
		{"and each takes the other for an unknown peer", nil, split, []announce.Report{failing, l2("b", 9)}, none,
			`Announcing: announcing from nodes "a" and "b" with protocol "layer2"`, false},
		{
			"a partition, and one of them cannot answer",
			nil,
			split,
			[]announce.Report{silent, l2("b", 9)},
			none,
			`Announcing: announcing from node "b" with protocol "layer2"; ` +
				`but its speaker and the one on node "a" cannot reach each other: open the`,
			false,
		},
		{
			"another node is its proxy",
			nil,
			map[model.NodeName]*announce.Speaker{"b": {Node: "b", Proxying: []model.NodeName{"a"}}},
			nil,
			answeredBy("a"),
			`Announcing: announcing from node "a" with protocol "layer2"; but its speaker is down, so node "b" answers`,
			false,
		},
		{
			"the owner answers ARP, and nothing else",
			nil,
			map[model.NodeName]*announce.Speaker{"b": {Node: "b", Proxying: onlyA, ARPOnly: onlyA}},
			nil,
			answeredBy("a"),
			`OwnerUnreachable: announcing from node "a" with protocol "layer2"; but node "a" only answers ARP or NDP`,
			false,
		},
		{
			"but it reaches the API server",
			nil,
			map[model.NodeName]*announce.Speaker{
				"a": {Node: "a", Unreachable: []model.NodeName{"b"}},
				"b": {Node: "b", Unreachable: onlyA, Proxying: onlyA, ARPOnly: onlyA},
			},
			[]announce.Report{l2("a", 1)},
			answeredBy("a"),
			`Announcing: announcing from node "a" with protocol "layer2"; ` +
				`but its speaker and the one on node "b" cannot`,
			false,
		},
		{
			"the report of a node was replaced",
			nil,
			connected,
			[]announce.Report{failing, l2("a", 2)},
			none,
			`Announcing: announcing from node "a" with protocol "layer2"`,
			true,
		},
		{
			"the owner has a problem",
			nil,
			connected,
			[]announce.Report{failing},
			none,
			`AddressConflict: another host is using it`,
			true,
		},
		{
			"a backup has found the owner, whose speaker restarts",
			nil,
			connected,
			[]announce.Report{found},
			answeredBy("b"),
			`AddressConflict: node "b" of this cluster; the last owner was node "b"`,
			true,
		},
		{
			"a proxy hides no conflict",
			nil,
			map[model.NodeName]*announce.Speaker{"a": {Node: "a", Proxying: []model.NodeName{"b"}}},
			[]announce.Report{found},
			announce.Announcer{LastOwner: "b"},
			`AddressConflict: `,
			true,
		},
		{
			"a misspelt targetPort",
			func(s *model.Snapshot) { s.Services[0].Portless = true },
			connected,
			[]announce.Report{l2("a", 1)},
			none,
			`NoEndpoints: announcing from node "a" with protocol "layer2"; ` +
				`but connections fail: targetPort matches no port`,
			false,
		},
		{
			"one address of two is covered",
			func(s *model.Snapshot) {
				s.L2Advertisements[0].Scope = model.Scope{Pools: []string{"p"}}
				s.Services[0].Assigned = append(s.Services[0].Assigned, netip.MustParseAddr("2001:db8::1"))
			},
			connected,
			[]announce.Report{l2("a", 1)},
			none,
			`NoAdvertisement: announcing from node "a" with protocol "layer2"; ` +
				`but 2001:db8::1 is unreachable: no advertisement covers it`,
			false,
		},
		{
			"and two nodes answer for it",
			func(s *model.Snapshot) {
				s.L2Advertisements[0].Scope = model.Scope{Pools: []string{"p"}}
				s.Services[0].Assigned = append(s.Services[0].Assigned, netip.MustParseAddr("2001:db8::1"))
			},
			split,
			[]announce.Report{l2("a", 1), l2("b", 9)},
			none,
			`NoAdvertisement: announcing from nodes "a" and "b"`,
			false,
		},
		{
			"nobody answers yet",
			nil,
			connected,
			nil,
			none,
			`NoCandidate: no node answers for 192.0.2.1 yet; node "a" is eligible to answer for ` +
				`192.0.2.1, which has no owner yet; node "b" is eligible`,
			false,
		},
		{
			"the owner has stopped",
			nil,
			nil,
			nil,
			answeredBy("b"),
			`NoSpeaker: no node answers for 192.0.2.1; the last owner was node "b"; ` +
				`no speaker on node "a" is reachable`,
			false,
		},
		{"and that is remembered", nil, connected, nil, announce.Announcer{LastOwner: "b"},
			`NoCandidate: no node answers for 192.0.2.1; the last owner was node "b"; node "a" is eligible`, false},
		{
			"no speaker runs",
			nil,
			nil,
			nil,
			none,
			`NoSpeaker: no node answers for 192.0.2.1 yet; no speaker on node "a" is reachable; ` +
				`no speaker on node "b" is reachable`,
			false,
		},
		{
			"no interface",
			func(s *model.Snapshot) { s.L2Advertisements[0].Interfaces = []string{"eth1", "eth2"} },
			noInterfaces,
			nil,
			none,
			`NoCandidate: no node answers for 192.0.2.1 yet; node "a" has none of the interfaces eth1, eth2 up; ` +
				`node "b" has none of`,
			false,
		},
		{"no interface at all", func(s *model.Snapshot) { s.Nodes = s.Nodes[:1] }, noInterfaces, nil, none,
			`NoCandidate: no node answers for 192.0.2.1 yet; node "a" has no usable interface`, false},
		{
			"no endpoints",
			func(s *model.Snapshot) { s.Services[0].Endpoints = nil },
			connected,
			nil,
			none,
			`NoEndpoints: `,
			false,
		},
		{
			"no advertisement",
			func(s *model.Snapshot) { s.L2Advertisements = nil },
			connected,
			nil,
			none,
			`NoAdvertisement: no L2Advertisement or BGPAdvertisement`,
			false,
		},
		{
			"no address",
			func(s *model.Snapshot) { s.Services[0].Assigned = nil },
			connected,
			nil,
			none,
			`NoAddress: `,
			false,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			r, key := outcomes(tt.change)
			all := &announce.Reports{
				Speakers: tt.speakers,
				Services: map[model.Part][]announce.Report{key.Whole(): tt.reports},
			}
			out := r.Outcomes(all).Outcome(key.Whole(), tt.previous)
			checkTextAgrees(t, out)
			got := out.Reason
			if sure := out.Delay == 0; !strings.HasPrefix(got.String(), tt.want) || sure != tt.sure {
				t.Errorf("got  %s, sure %t\nwant %s, sure %t", got, sure, tt.want, tt.sure)
			}
			if one := strings.HasSuffix(tt.want, `"layer2"`) && tt.sure; one && got.String() != tt.want {
				t.Errorf("more than %q: %q", tt.want, got)
			}
			if len(tt.reports) == 1 && !tt.reports[0].Suppressed && out.Announcer.LastOwner != tt.reports[0].Node {
				t.Errorf("%q does not name the owner", got)
			}
		})
	}
}

// An owner that was forgotten is better than one that is gone: its backup would wait for as long as another host
// answers.
func TestUnknownPeerEndsLastOwner(t *testing.T) {
	t.Parallel()
	r, key := outcomes(nil)
	backup := announce.Report{
		Node:       "a",
		Suppressed: true,
		Problem:    reason.New(reason.AddressConflict, "another host is using it"),
	}
	all := &announce.Reports{
		Speakers: speakers("a:"),
		Services: map[model.Part][]announce.Report{key.Whole(): {backup}},
	}
	got := r.Outcomes(all).Outcome(key.Whole(), answeredBy("b"))
	if got.Reason != backup.Problem || got.Announcer != none || got.Delay != 0 {
		t.Errorf("got %+v", got)
	}
}

// TestOutcomeBGP checks that the advertising node is derived from the plan and the sessions.
func TestOutcomeBGP(t *testing.T) {
	t.Parallel()
	const (
		fromA = `announcing from node "a" with protocol "bgp"`
		fromB = `announcing from node "b" with protocol "bgp"`
	)
	up := announce.Sessions{Up: []string{"tor"}}
	unsent := announce.Sessions{Up: up.Up, Unsent: [2][]string{model.IPv4: up.Up}}
	waits := announce.Sessions{Up: up.Up, Waiting: []model.ServiceKey{{Namespace: "default", Name: "web"}}}
	six := netip.MustParseAddr("2001:db8::1")
	bothFamilies := func(s *model.Snapshot) {
		s.Services[0].Assigned = append(s.Services[0].Assigned, six)
		s.Services[0].AssignedPools = []string{"p"}
		s.Peers = append(s.Peers, model.Peer{Name: "tor6", Address: six.Next()})
	}
	for _, tt := range []struct {
		name     string
		change   func(*model.Snapshot)
		a, b     announce.Sessions
		previous announce.Announcer
		want     string
		after    time.Duration
	}{
		{"routers have it from both", nil, up, up, none, "Announcing: " + fromA, 2 * time.Second},
		{"and it said b before", nil, up, up, routedBy("b"), "Announcing: " + fromB, 0},
		{"b has lost its session", nil, up, announce.Sessions{}, routedBy("b"), "Announcing: " + fromA, 0},
		{"a waits for kube-proxy", nil, waits, up, routedBy("a"), "Announcing: " + fromB, 0},
		{"only b has a Pod", func(s *model.Snapshot) {
			s.Services[0].Local = true
			s.Services[0].Endpoints = []model.NodeEndpoints{{Node: "b", Count: 1}}
		}, up, up, routedBy("a"), "Announcing: " + fromB, 0},
		{"a node is about to answer, too", func(s *model.Snapshot) {
			s.L2Advertisements = []model.L2Advertisement{{Scope: model.Scope{AllPools: true}}}
		},
			up, up, none, "Announcing: " + fromA, announce.Debounce},
		{"and one has answered before", func(s *model.Snapshot) {
			s.L2Advertisements = []model.L2Advertisement{{Scope: model.Scope{AllPools: true}}}
		},
			up, up, answeredBy("b"), "Announcing: " + fromA + `; the last owner was node "b"`, announce.Debounce},
		{
			"not all addresses",
			func(s *model.Snapshot) {
				s.Services[0].Assigned = append(s.Services[0].Assigned, six)
				s.Services[0].AssignedPools = []string{"p"}
			},
			up,
			up,
			routedBy("a"),
			"NoSession: " + fromA + "; but 2001:db8::1 is unreachable: no BGP session carries that IP family",
			announce.Debounce,
		},
		{"the router of one family is down", bothFamilies, up, up, routedBy("a"),
			"NoSession: " + fromA + "; but 2001:db8::1 is unreachable: no BGP session that carries it is up",
			announce.Debounce},
		{"the router does not take the family", nil, unsent, unsent, routedBy("a"),
			`NoSession: node "a" has a session, but cannot send routes of this family on it; activate the family`,
			announce.Debounce},
		{
			"it does not take one of the two",
			bothFamilies,
			announce.Sessions{Up: []string{"tor", "tor6"}, Unsent: unsent.Unsent},
			unsent,
			routedBy("a"),
			"NoSession: " + fromA + "; but 192.0.2.1 is unreachable: the BGP session is up, but does not carry IPv4; " +
				"activate the family for this neighbor on the router",
			announce.Debounce,
		},
		{
			"the Pods have one family",
			func(s *model.Snapshot) { bothFamilies(s); s.Services[0].Unserved[model.IPv6] = true },
			up,
			announce.Sessions{Up: []string{"tor6"}},
			routedBy("a"),
			"NoEndpoints: " + fromA +
				"; but 2001:db8::1 is unreachable: no serving endpoint has an address of that family",
			announce.Debounce,
		},
		{
			"the node of one family waits for kube-proxy",
			bothFamilies,
			up,
			announce.Sessions{Up: []string{"tor6"}, Waiting: waits.Waiting},
			routedBy("a"),
			"ProxyNotReady: " + fromA + "; but 2001:db8::1 is unreachable: its routes are waiting for kube-proxy",
			announce.Debounce,
		},
		{
			"each family has another node",
			bothFamilies,
			up,
			announce.Sessions{Up: []string{"tor6"}},
			routedBy("a"),
			"Announcing: " + fromA,
			0,
		},
		{"no address", func(s *model.Snapshot) { s.Peers[0].Address = six }, up, up, none,
			`NoSession: node "a" has no session that carries the family of 192.0.2.1`, announce.Debounce},
		{"no session", nil, announce.Sessions{}, announce.Sessions{}, routedBy("a"),
			`NoSession: node "a" is eligible to advertise the Service, but has no session with tor`, announce.Debounce},
		{
			"only a router that the Service is not for has a session",
			func(s *model.Snapshot) {
				s.Peers = append(s.Peers, model.Peer{Name: "upper", Address: s.Peers[0].Address})
				s.BGPAdvertisements[0].Peers = []string{"upper"}
			},
			up,
			up,
			none,
			`NoSession: node "a" is eligible to advertise the Service, but has no session with upper`,
			announce.Debounce,
		},
		{
			"kube-proxy is late",
			func(s *model.Snapshot) { s.Services[0].HealthPort = 30000 },
			announce.Sessions{},
			waits,
			none,
			`ProxyNotReady: node "a" is eligible to advertise the Service, but has no session with tor; ` +
				`see BGPSession objects; ` +
				`node "b" does not advertise the Service yet: waiting for kube-proxy`,
			announce.Debounce,
		},
		{"no peer", func(s *model.Snapshot) { s.Peers = nil }, up, up, none, "NoCandidate: ", announce.Debounce},
		{
			"no endpoints",
			func(s *model.Snapshot) { s.Services[0].Endpoints = nil },
			up,
			up,
			routedBy("a"),
			"NoEndpoints: ",
			announce.Debounce,
		},
	} {
		r, key := outcomes(func(s *model.Snapshot) {
			byBGP(s)
			if tt.change != nil {
				tt.change(s)
			}
		})
		all := &announce.Reports{
			Speakers: speakers("a:", "b:"),
			Sessions: map[model.NodeName]announce.Sessions{"a": tt.a, "b": tt.b},
		}
		out := r.Outcomes(all).Outcome(key.Whole(), tt.previous)
		checkTextAgrees(t, out)
		if !strings.HasPrefix(out.Reason.String(), tt.want) || out.Delay != tt.after {
			t.Errorf("%s:\ngot  %s, after %v\nwant %s, after %v", tt.name, out.Reason, out.Delay, tt.want, tt.after)
		}
	}
	r, key := outcomes(byBGP)
	isolated := r.Outcomes(&announce.Reports{
		Speakers: speakers("a!:"),
		Sessions: map[model.NodeName]announce.Sessions{"a": up},
	})
	for previous, want := range map[announce.Announcer]reason.Code{{}: reason.NoSpeaker,
		routedBy("a"): reason.Announcing} {
		if got := isolated.Outcome(key.Whole(), previous).Reason; got.Code != want {
			t.Errorf("the only node with a session does not reach the API server, and the Service said %q: %s, want %s",
				previous, got, want)
		}
	}
}

// TestOutcomesOfManyNodes: the work for a Service does not grow with the nodes, whatever is wrong.
func TestOutcomesOfManyNodes(t *testing.T) { //nolint:paralleltest // AllocsPerRun counts those of all goroutines
	for name, change := range map[string]func(*model.Snapshot){
		"nobody answers": func(*model.Snapshot) {},
		"no session":     byBGP,
		"no peer":        func(s *model.Snapshot) { byBGP(s); s.Peers = nil },
	} {
		s := benchCluster(1000, 1000)
		change(s)
		r := announce.Plan(s, "")
		if n := testing.AllocsPerRun(1, func() {
			o := r.Outcomes(&announce.Reports{})
			for i := range s.Services {
				o.Outcome(s.Services[i].Key.Whole(), none)
			}
		}); n > 200*float64(len(s.Services)) {
			t.Errorf("%s: %v allocations for %d Services", name, n, len(s.Services))
		}
	}
}

// TestIdleCandidate: why a candidate does not answer, even if its addresses are limited to different interfaces.
func TestIdleCandidate(t *testing.T) {
	t.Parallel()
	four := netip.MustParseAddr("192.0.2.1")
	six := netip.MustParseAddr("2001:db8::1")
	g := announce.Group{Key: four, Addresses: []netip.Addr{four, six}, Candidates: []announce.Candidate{{Node: "a"}}}
	g.Covers = [][]announce.Candidate{{{Node: "a", Interfaces: []string{"eth7"}}}, {{Node: "a"}}}
	down := map[string]string{"2001:db8::/64": "eth1", "198.51.100.0/24": "eth2"}
	for _, tt := range []struct {
		speaker *announce.Speaker
		want    reason.Reason
	}{
		{nil, reason.Reason{Code: reason.NodeNotAlive, Text: `no speaker on node "a" is reachable`}},
		{&announce.Speaker{Interfaces: []string{"eth0"}},
			reason.Reason{
				Code: reason.NodeNoInterface,
				Text: `node "a" has none of the interfaces eth7 up (required for 192.0.2.1)`,
			}},
		{&announce.Speaker{WaitingFor: []readiness.Condition{readiness.ServiceRules}},
			reason.Reason{
				Code: reason.ProxyNotReady,
				Text: `node "a" is waiting for kube-proxy to program the node's first Service rules`,
			}},
		{&announce.Speaker{WaitingFor: []readiness.Condition{readiness.HealthCheckNodePort}}, // of another Service
			reason.Reason{
				Code: reason.NodeNotElected,
				Text: `node "a" is eligible to answer for 192.0.2.1, 2001:db8::1, which has no owner yet`,
			}},
		{&announce.Speaker{Interfaces: []string{"eth7"}, DownSubnets: down},
			reason.Reason{
				Code: reason.NodeNoInterface,
				Text: `node "a" has lost the link on eth1, its interface in the subnet of 2001:db8::1`,
			}},
		{&announce.Speaker{Interfaces: []string{"eth0", "eth7"}, Subnets: []netip.Prefix{netip.MustParsePrefix("2001:db8::/64")}, DownSubnets: down},
			reason.Reason{
				Code: reason.NodeNotElected,
				Text: `node "a" is eligible to answer for 192.0.2.1, 2001:db8::1, which has no owner yet`,
			}},
	} {
		reports := announce.Reports{Speakers: map[model.NodeName]*announce.Speaker{}}
		if tt.speaker != nil {
			tt.speaker.Node = "a"
			reports.Speakers["a"] = tt.speaker
		}
		plan := announce.Plan(&model.Snapshot{}, "")
		if diff := cmp.Diff(tt.want, plan.Outcomes(&reports).IdleReason(&g, "a")); diff != "" {
			t.Errorf("%+v (-want +got):\n%s", tt.speaker, diff)
		}
	}
}

// TestManyIdleNodes checks that a message names at most five nodes.
func TestManyIdleNodes(t *testing.T) {
	t.Parallel()
	r, key := outcomes(func(s *model.Snapshot) {
		s.Nodes = nil
		for i := range 7 {
			s.Nodes = append(s.Nodes, model.Node{Name: model.NodeName(fmt.Sprint("n", i))})
		}
	})
	if got := r.Outcomes(&announce.Reports{}).Outcome(key.Whole(),
		none).Reason; !strings.HasSuffix(got.Text, `"n4" is reachable; and 2 more nodes`) {
		t.Error(got)
	}
}

// TestVerdictCostIsBounded: thousands of Services may have no candidate among thousands of nodes.
func TestVerdictCostIsBounded(t *testing.T) { //nolint:paralleltest // AllocsPerRun counts those of all goroutines
	s := benchCluster(1, 1000)
	for i := range s.Nodes {
		s.Nodes[i].Excluded = true
	}
	r := announce.Plan(s, "")
	if n := testing.AllocsPerRun(10, func() {
		if why := r.Verdict(announce.ProtocolL2, s.Services[0].Key.Whole()); why.Code != reason.NoCandidate {
			t.Errorf("verdict %v, want %s", why, reason.NoCandidate)
		}
	}); n > 100 {
		t.Errorf("%v allocations to explain one Service", n)
	}
}

// A node that drops the requests still announces the VIP, so the IP stays that of the Service.
func TestOutcomeWithReversePathFilter(t *testing.T) {
	t.Parallel()
	plan, key := outcomes(nil)
	report := announce.Report{Node: "a", Problem: reason.New(reason.ReversePathFilter, "it drops the requests")}
	reports := announce.Reports{
		Speakers: speakers("a:", "b:"),
		Services: map[model.Part][]announce.Report{key.Whole(): {report}},
	}
	out := plan.Outcomes(&reports).Outcome(key.Whole(), none)
	want := `ReversePathFilter: announcing from node "a" with protocol "layer2"; but it drops the requests`
	if got := out.Reason.String(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	checkTextAgrees(t, out)
}

// A kernel answers for its own IP, whether or not a speaker does.
func TestOutcomeForOwnIP(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name     string
		node     model.Node
		speakers []string
		down     bool
		want     reason.Code
	}{
		{name: "drained", node: model.Node{Drained: true}, speakers: []string{"a:", "b:"}, want: reason.Announcing},
		{name: "excluded", node: model.Node{Excluded: true}, speakers: []string{"a:", "b:"}, want: reason.Announcing},
		{name: "no speaker", speakers: []string{"b:"}, want: reason.Announcing},
		{name: "no speaker and down", speakers: []string{"b:"}, down: true, want: reason.NoSpeaker},
		{name: "drained and dead", node: model.Node{Drained: true}, speakers: []string{"a:", "b: a"}, want: reason.NoCandidate},
		{name: "the speaker holds back", speakers: []string{"a:", "b:"}, want: reason.NoCandidate},
	} {
		plan, key := outcomes(func(s *model.Snapshot) {
			s.Nodes[0] = tt.node
			s.Nodes[0].Name = "a"
			s.Nodes[0].Addresses = s.Services[0].Assigned
		})
		reports := announce.Reports{Speakers: speakers(tt.speakers...), NodesUp: map[model.NodeName]bool{"a": !tt.down}}
		reports.Forget(reports.Dead())
		got := plan.Outcomes(&reports).Outcome(model.Part{Service: key}, announce.Announcer{})
		if got.Reason.Code != tt.want {
			t.Errorf("%s: got %v, want %s", tt.name, got.Reason, tt.want)
		}
	}
}

// A speaker whose kubelet is silent counts as running only while enough others are left to report that it has stopped.
func TestUnconfirmed(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ nodes, lost, want int }{
		{nodes: 1, lost: 0, want: 0},
		{nodes: 1, lost: 1, want: 1},
		{nodes: 3, lost: 2, want: 0},
		{nodes: 3, lost: 3, want: 3},
		{nodes: 100, lost: 49, want: 0},
		{nodes: 100, lost: 99, want: 99},
	} {
		reports := announce.Reports{Speakers: map[model.NodeName]*announce.Speaker{}}
		for i := range tt.nodes {
			reports.Speakers[model.NodeName(fmt.Sprint("n", i))] = &announce.Speaker{KubeletLost: i < tt.lost}
		}
		if got := len(reports.Unconfirmed(nil)); got != tt.want {
			t.Errorf("%d of %d kubelets are lost: %d speakers are unconfirmed, want %d", tt.lost, tt.nodes, got, tt.want)
		}
	}
}

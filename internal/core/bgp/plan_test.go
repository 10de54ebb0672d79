// SPDX-License-Identifier: Apache-2.0

package bgp_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/seeds"
)

const self = model.NodeName("n1")

func cluster() model.Snapshot {
	return model.Snapshot{
		Nodes: []model.Node{
			{
				Name:      "n1",
				Labels:    map[string]string{"rack": "a"},
				Addresses: []netip.Addr{addr("2001:db8::1"), addr("192.0.2.1")},
			},
			{Name: "n2", Labels: map[string]string{"rack": "b"}},
		},
		Pools: []model.Pool{
			{
				Name: "p",
				Ranges: []model.Range{
					{From: addr("198.51.100.0"), To: addr("198.51.100.255")},
					{From: addr("2001:db8:ff::"), To: addr("2001:db8:ff::ffff")},
				},
			},
		},
		BGPAdvertisements: []model.BGPAdvertisement{advertisement("all")},
		Peers:             []model.Peer{peer("tor")},
		Services:          []model.Service{service("a", "198.51.100.1")},
	}
}

func advertisement(name string) model.BGPAdvertisement {
	return model.BGPAdvertisement{
		Name:                name,
		Scope:               model.Scope{AllPools: true},
		AggregationLength:   32,
		AggregationLengthV6: 128,
		LocalPref:           100,
	}
}

func peer(name string) model.Peer {
	return model.Peer{
		Name:     name,
		MyASN:    64512,
		PeerASN:  64600,
		Address:  addr("192.0.2.254"),
		Port:     179,
		HoldTime: 90 * time.Second,
	}
}

func service(name string, addresses ...string) model.Service {
	s := model.Service{
		Key:           model.ServiceKey{Namespace: "d", Name: name},
		Labels:        map[string]string{"name": name},
		AssignedPools: []string{"p"},
	}
	for _, a := range addresses {
		s.Assigned = append(s.Assigned, addr(a))
	}
	s.Endpoints = []model.NodeEndpoints{{Node: "n1", Count: 2}}
	return s
}

func noSecret(string) (bgp.Password, error) { return "", errors.New("no Secret") }

func plan(s *model.Snapshot) bgp.Desired {
	r := announce.Plan(s, self)
	return bgp.Plan(s, self, r.BGP, bgp.Inputs{Secret: noSecret})
}

// lines writes the routes of a plan, one per line: peer prefix attributes.
func lines(w bgp.Desired) []string {
	var out []string
	for _, s := range w.Sessions {
		for r := range s.Routes.Values() {
			line := fmt.Sprintf("%s %s pref=%d", s.Peer, r.Prefix, r.LocalPref)
			if r.Prepend > 0 || r.MED > 0 {
				line += fmt.Sprintf(" prepend=%d med=%d", r.Prepend, r.MED)
			}
			for _, c := range r.Communities {
				line += fmt.Sprintf(" %d:%d", c>>16, c&0xffff)
			}
			for _, c := range r.Large {
				line += fmt.Sprintf(" %d:%d:%d", c.Global, c.Local1, c.Local2)
			}
			if r.Bandwidth > 0 {
				line += fmt.Sprintf(" bw=%.0f", r.Bandwidth)
			}
			out = append(out, line)
		}
	}
	return out
}

func TestPlanRoutes(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		change func(s *model.Snapshot)
		want   []string
	}{
		{"plain", func(*model.Snapshot) {}, []string{"tor 198.51.100.1/32 pref=100"}},
		{"peer of another node", func(s *model.Snapshot) { s.Peers[0].NodeSelectors = rack("b") }, nil},
		{
			"advertisement for another node",
			func(s *model.Snapshot) { s.BGPAdvertisements[0].NodeSelectors = rack("b") },
			nil,
		},
		{"advertisement for another pool", func(s *model.Snapshot) {
			s.BGPAdvertisements[0].AllPools = false
			s.BGPAdvertisements[0].Pools = []string{"q"}
		}, nil},
		{
			"advertisement for another peer",
			func(s *model.Snapshot) { s.BGPAdvertisements[0].Peers = []string{"x"} },
			nil,
		},
		{
			"advertisement for another Service",
			func(s *model.Snapshot) { s.BGPAdvertisements[0].ServiceSelectors = named("b") },
			nil,
		},
		{"node not available", func(s *model.Snapshot) { s.Nodes[0].NetworkUnavailable = true }, nil},
		{"node excluded", func(s *model.Snapshot) { s.Nodes[0].Excluded = true }, nil},
		{"no endpoints", func(s *model.Snapshot) { s.Services[0].Endpoints = nil }, nil},
		{
			"Cluster, endpoints elsewhere",
			func(s *model.Snapshot) { s.Services[0].Endpoints[0].Node = "n2" },
			[]string{"tor 198.51.100.1/32 pref=100"},
		},
		{
			"Local, endpoints elsewhere",
			func(s *model.Snapshot) { s.Services[0].Local = true; s.Services[0].Endpoints[0].Node = "n2" },
			nil,
		},
		{
			"Local, endpoints here",
			func(s *model.Snapshot) { s.Services[0].Local = true },
			[]string{"tor 198.51.100.1/32 pref=100"},
		},
		{
			"weighted",
			func(s *model.Snapshot) { s.Services[0].Local = true; s.BGPAdvertisements[0].WeightByEndpoints = true },
			[]string{"tor 198.51.100.1/32 pref=100 bw=250000"},
		},
		{
			"weighted, but Cluster",
			func(s *model.Snapshot) { s.BGPAdvertisements[0].WeightByEndpoints = true },
			[]string{"tor 198.51.100.1/32 pref=100"},
		},
		{"only the family of the session", func(s *model.Snapshot) {
			s.Services[0].Assigned = append(s.Services[0].Assigned, addr("2001:db8:ff::1"))
		}, []string{"tor 198.51.100.1/32 pref=100"}},
		{"both families", func(s *model.Snapshot) {
			s.Services[0].Assigned = append(s.Services[0].Assigned, addr("2001:db8:ff::1"))
			s.Peers[0].DualStack = true
		}, []string{"tor 198.51.100.1/32 pref=100", "tor 2001:db8:ff::1/128 pref=100"}},
		{"IPv6 session", func(s *model.Snapshot) {
			s.Services[0].Assigned = append(s.Services[0].Assigned, addr("2001:db8:ff::1"))
			s.Peers[0].Address = addr("2001:db8::254")
		}, []string{"tor 2001:db8:ff::1/128 pref=100"}},
		{"aggregate of two Services", func(s *model.Snapshot) {
			s.Services = append(s.Services, service("b", "198.51.100.7"))
			s.BGPAdvertisements[0].AggregationLength = 28
		}, []string{"tor 198.51.100.0/28 pref=100"}},
		{"aggregate and single addresses", func(s *model.Snapshot) {
			more := advertisement("more")
			more.AggregationLength = 24
			more.LocalPref = 50
			s.BGPAdvertisements = append(s.BGPAdvertisements, more)
		}, []string{"tor 198.51.100.0/24 pref=50", "tor 198.51.100.1/32 pref=100"}},
		{"communities of two advertisements are united", func(s *model.Snapshot) {
			more := advertisement("more")
			more.Communities = []uint32{1<<16 | 2, 65535<<16 | 65281}
			more.LargeCommunities = []model.LargeCommunity{{Global: 1, Local1: 2, Local2: 3}}
			s.BGPAdvertisements[0].Communities = []uint32{1<<16 | 1, 1<<16 | 2}
			s.BGPAdvertisements = append(s.BGPAdvertisements, more)
		}, []string{"tor 198.51.100.1/32 pref=100 1:1 1:2 65535:65281 1:2:3"}},
		{"the highest prepend and MED count", func(s *model.Snapshot) {
			more := advertisement("more")
			more.Prepend = 3
			more.MED = 10
			s.BGPAdvertisements[0].Prepend = 1
			s.BGPAdvertisements[0].MED = 50
			s.BGPAdvertisements = append(s.BGPAdvertisements, more)
		}, []string{"tor 198.51.100.1/32 pref=100 prepend=3 med=50"}},
		{"prepend and MED of another site", func(s *model.Snapshot) {
			standby := advertisement("standby")
			standby.Prepend = 3
			standby.MED = 10
			standby.NodeSelectors = rack("b")
			s.BGPAdvertisements = append(s.BGPAdvertisements, standby)
		}, []string{"tor 198.51.100.1/32 pref=100"}},
		{"peers filter", func(s *model.Snapshot) {
			s.Peers = append(s.Peers, peer("tor2"))
			more := advertisement("more")
			more.Communities = []uint32{1<<16 | 1}
			more.Peers = []string{"tor2"}
			s.BGPAdvertisements = append(s.BGPAdvertisements, more)
		}, []string{"tor 198.51.100.1/32 pref=100", "tor2 198.51.100.1/32 pref=100 1:1"}},
		{
			"shared address",
			func(s *model.Snapshot) { s.Services = append(s.Services, service("b", "198.51.100.1")) },
			[]string{"tor 198.51.100.1/32 pref=100"},
		},
		{"shared address, only the older one selected", func(s *model.Snapshot) {
			s.Services = append(s.Services, service("b", "198.51.100.1"))
			s.BGPAdvertisements[0].ServiceSelectors = named("a")
		}, []string{"tor 198.51.100.1/32 pref=100"}},
		{"shared address, only the younger one selected", func(s *model.Snapshot) {
			s.Services = append(s.Services, service("b", "198.51.100.1"))
			s.BGPAdvertisements[0].ServiceSelectors = named("b")
		}, nil},
		{"shared address, each selected by one", func(s *model.Snapshot) {
			s.Services = append(s.Services, service("b", "198.51.100.1"))
			s.BGPAdvertisements[0].ServiceSelectors = named("a")
			more := advertisement("more")
			more.ServiceSelectors = named("b")
			s.BGPAdvertisements = append(s.BGPAdvertisements, more)
		}, []string{"tor 198.51.100.1/32 pref=100"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := cluster()
			tt.change(&s)
			if diff := cmp.Diff(tt.want, lines(plan(&s))); diff != "" {
				t.Errorf("routes (-want +got):\n%s", diff)
			}
		})
	}
}

func rack(name string) []model.Selector { return label("rack", name) }

func named(name string) []model.Selector { return label("name", name) }

func label(key, value string) []model.Selector {
	return []model.Selector{{Requirements: []model.Requirement{{Key: key, Op: model.In, Values: []string{value}}}}}
}

func TestPlanSessions(t *testing.T) {
	t.Parallel()
	s := cluster()
	p := peer("full")
	p.LocalASN = 65000
	p.PasswordSecret = "tor-password"
	p.BFDProfile = "fast"
	p.Interface = "eth1"
	p.Address = netip.Addr{}
	p.RouterID = addr("9.9.9.9")
	p.GracefulRestart = true
	p.Port = 1179
	p.SourceAddress = addr("192.0.2.7")
	p.VRF = "red"
	s.Peers = append([]model.Peer{p}, s.Peers...)
	s.BFDProfiles = []model.BFDProfile{{Name: "fast", DetectMultiplier: 3}}
	w := plan(&s)
	if len(w.Sessions) != 2 {
		t.Fatalf("%d sessions, want 2", len(w.Sessions))
	}
	full := w.Sessions[0]
	plain := w.Sessions[1]
	want := bgp.Key{
		Endpoint: bgp.Endpoint{Interface: "eth1", Port: 1179, Source: addr("192.0.2.7"), Device: "red"},
		LocalAS:  65000, PeerAS: 64600, RouterID: addr("9.9.9.9"), V4: true, V6: true, GracefulRestart: true,
	}
	hasProfile := full.BFD != nil && full.BFD.DetectMultiplier == 3
	if full.Key != want || full.Problem != "no Secret" || !hasProfile {
		t.Errorf("session %+v, want the key %+v", full, want)
	}
	if full.Timers.Restart != bgp.DefaultRestart || plain.Timers.Restart != 0 {
		t.Errorf("restart times %v and %v, want the default and none", full.Timers.Restart, plain.Timers.Restart)
	}
	nodeNextHops := plain.NextHop4 == addr("192.0.2.1") && plain.NextHop6 == addr("2001:db8::1")
	onlyIPv4 := plain.Key.V4 && !plain.Key.V6
	if plain.Key.RouterID != addr("192.0.2.1") || !nodeNextHops || !onlyIPv4 {
		t.Errorf("session %+v", plain)
	}
	s.Nodes[0].Addresses = s.Nodes[0].Addresses[:1]
	if id := plan(&s).Sessions[1].Key.RouterID; !id.Is4() || id.IsUnspecified() ||
		id != plan(&s).Sessions[1].Key.RouterID {
		t.Errorf("router ID of a node without IPv4: %s", id)
	}
	if got := bgp.Plan(&s, "unknown", nil, bgp.Inputs{Secret: noSecret}); len(got.Sessions) != 0 {
		t.Errorf("an unknown node wants %+v", got)
	}
	wantServices := []*bgp.ServicePeers{
		{
			Service:   model.ServiceKey{Namespace: "d", Name: "a"},
			Addresses: []netip.Addr{addr("198.51.100.1")},
			Peers:     []string{"full", "tor"},
		},
	}
	if diff := cmp.Diff(wantServices, slices.Collect(w.Services.Values()), compare); diff != "" {
		t.Errorf("services (-want +got):\n%s", diff)
	}
}

// TestPlanWithDeletedReference checks that a session survives the deletion of its BFDProfile or Secret.
func TestPlanWithDeletedReference(t *testing.T) {
	t.Parallel()
	s := cluster()
	s.Peers[0].BFDProfile = "fast"
	s.Peers[0].PasswordSecret = "tor-password"
	s.BFDProfiles = []model.BFDProfile{{Name: "fast", DetectMultiplier: 7}}
	in := bgp.Inputs{Secret: func(string) (bgp.Password, error) { return "x", nil }}
	first := bgp.Plan(&s, self, nil, in)

	s.BFDProfiles = nil
	got := bgp.Plan(&s, self, nil, in).Sessions[0]
	sessionStays := got.Key == first.Sessions[0].Key && got.Problem == ""
	hasFallback := got.BFD != nil && got.BFD.DetectMultiplier == 10
	if !sessionStays || !hasFallback ||
		got.Notice != `the BFDProfile "fast" does not exist: create it; until then, BFD uses 10 x 300 ms` {
		t.Errorf("after the BFDProfile has gone: %+v", got)
	}
	s.Peers[0].BFDProfile = ""
	in.Secret = func(string) (bgp.Password, error) { return "", errors.New("gone") }
	in.Previous = first.Sessions
	if got := bgp.Plan(&s, self, nil, in).Sessions[0]; got.Key.Password != "x" || got.Problem != "" ||
		got.Notice != "gone; the session continues with its previous settings" {
		t.Errorf("after the Secret has gone: %+v", got)
	}
}

func TestNewSessionWaitsForItsSecret(t *testing.T) {
	t.Parallel()
	s := cluster()
	s.Peers[0].PasswordSecret = "late"
	in := bgp.Inputs{Secret: noSecret, Previous: plan(&s).Sessions}
	if got := bgp.Plan(&s, self, nil, in).Sessions[0]; got.Problem == "" {
		t.Errorf("the second plan connects without a password: %+v", got)
	}
}

func TestGracefulShutdown(t *testing.T) {
	t.Parallel()
	s := cluster()
	s.BGPAdvertisements[0].Communities = []uint32{7}
	keeps := s.Peers[0]
	keeps.Name = "uplink"
	s.Peers = append(s.Peers, keeps)
	r := announce.Plan(&s, self)
	got := lines(bgp.Plan(&s, self, r.BGP, bgp.Inputs{Secret: noSecret, ShuttingDown: []string{"tor"}}))
	want := []string{"tor 198.51.100.1/32 pref=0 0:7 65535:0", "uplink 198.51.100.1/32 pref=100 0:7"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]uint32{7}, s.BGPAdvertisements[0].Communities); diff != "" {
		t.Errorf("the snapshot was changed (-want +got):\n%s", diff)
	}
}

func TestPasswordIsRedacted(t *testing.T) {
	t.Parallel()
	s := bgp.Session{Key: bgp.Key{Endpoint: bgp.Endpoint{Password: "hunter2"}}}
	b, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	formatted := fmt.Sprintf("%+v %#v %s %q", s, s, s.Key.Password, s.Key.Password)
	for _, text := range []string{fmt.Sprint(s), formatted, string(b)} {
		if strings.Contains(text, "hunter2") {
			t.Errorf("the password is in %s", text)
		}
	}
}

// TestPlanRandom compares random plans with a naive reference implementation, and checks that they are deterministic.
func TestPlanRandom(t *testing.T) {
	t.Parallel()
	for seed := range seeds.Range(t, 2000) {
		s := randomCluster(rand.New(rand.NewPCG(seed, 0)))
		w := plan(&s)
		if diff := cmp.Diff(referenceRoutes(&s), lines(w)); diff != "" {
			t.Fatalf("seed %d (-reference +plan):\n%s", seed, diff)
		}
		if diff := cmp.Diff(lines(plan(&s)), lines(w)); diff != "" {
			t.Fatalf("seed %d: the plan is not deterministic:\n%s", seed, diff)
		}
	}
}

// A Local Service gets a host route exactly while its aggregate also comes from a node that cannot serve it.
func TestLocalServiceInAggregate(t *testing.T) {
	t.Parallel()
	const aggregate, host = "tor 198.51.100.0/28 pref=100", "tor 198.51.100.1/32 pref=100"
	needed, notNeeded := []string{aggregate, host}, []string{aggregate}
	on := func(nodes ...model.NodeName) (endpoints []model.NodeEndpoints) {
		for _, node := range nodes {
			endpoints = append(endpoints, model.NodeEndpoints{Node: node, Count: 1})
		}
		return endpoints
	}
	terminating := model.NodeEndpoints{Node: "n2", Terminating: 1}
	localNeighbor := func(endpoints ...model.NodeEndpoints) func(*model.Snapshot) {
		return func(s *model.Snapshot) {
			s.Services[1].Local = true
			s.Services[1].Endpoints = endpoints
		}
	}
	addAdvertisement := func(s *model.Snapshot, length int, communities ...uint32) {
		more := advertisement("more")
		more.AggregationLength = length
		more.Communities = communities
		s.BGPAdvertisements = append(s.BGPAdvertisements, more)
	}
	for _, tt := range []struct {
		name   string
		change func(*model.Snapshot)
		want   []string
	}{
		{"a Cluster neighbor", func(*model.Snapshot) {}, needed},
		{"a Local neighbor on another node", localNeighbor(on("n2")...), needed},
		{"a Local neighbor that terminates on another node", localNeighbor(append(on("n1"), terminating)...), needed},
		{"IPv6", func(s *model.Snapshot) {
			s.Peers[0].DualStack = true
			s.BGPAdvertisements[0].AggregationLengthV6 = 124
			s.Services[0].Assigned = []netip.Addr{addr("2001:db8:ff::1")}
			s.Services[1].Assigned = []netip.Addr{addr("2001:db8:ff::2")}
		}, []string{"tor 2001:db8:ff::/124 pref=100", "tor 2001:db8:ff::1/128 pref=100"}},

		{"no neighbor", func(s *model.Snapshot) { s.Services = s.Services[:1] }, notNeeded},
		{"no neighbor, and a Pod that terminates on another node", func(s *model.Snapshot) {
			s.Services = s.Services[:1]
			s.Services[0].Endpoints = append(on("n1"), terminating)
		}, notNeeded},
		{"a Local neighbor on the same node", localNeighbor(on("n1")...), notNeeded},
		{"a neighbor without endpoints", func(s *model.Snapshot) { s.Services[1].Endpoints = nil }, notNeeded},
		{"Pods on all nodes", func(s *model.Snapshot) { s.Services[0].Endpoints = on("n1", "n2") }, notNeeded},
		{"not Local", func(s *model.Snapshot) { s.Services[0].Local = false }, notNeeded},
		{"the other node is drained", func(s *model.Snapshot) { s.Nodes[1].Drained = true }, notNeeded},
		{"the other node has no peer", func(s *model.Snapshot) { s.Peers[0].NodeSelectors = rack("a") }, notNeeded},
		{
			"the other node is not selected",
			func(s *model.Snapshot) { s.BGPAdvertisements[0].NodeSelectors = rack("a") },
			notNeeded,
		},
		{"a neighbor only in a wider aggregate", func(s *model.Snapshot) {
			localNeighbor(on("n2")...)(s)
			s.Services[1].Assigned = []netip.Addr{addr("198.51.100.200")}
			addAdvertisement(s, 24)
		}, []string{"tor 198.51.100.0/24 pref=100", aggregate}},
		{"a host route from another advertisement keeps its attributes", func(s *model.Snapshot) {
			localNeighbor(on("n2")...)(s)
			s.BGPAdvertisements[0].Communities = []uint32{1}
			addAdvertisement(s, 32, 2)
		}, []string{aggregate + " 0:1", host + " 0:2"}},
	} {
		s := cluster()
		s.BGPAdvertisements[0].AggregationLength = 28
		s.Services[0].Local = true
		s.Services = append(s.Services, service("b", "198.51.100.2"))
		tt.change(&s)
		if diff := cmp.Diff(tt.want, lines(plan(&s))); diff != "" {
			t.Errorf("%s: routes (-want +got):\n%s", tt.name, diff)
		}
	}
}

func leave(s *model.Snapshot) { s.Node(self).Departure = model.DepartureScaleDown }

// A leaving node asks routers to prefer any other. It withdraws nothing, because its route may be the only one.
// With iBGP and a localPref of 0, only the MED tells it from the others.
func TestLeavingNode(t *testing.T) {
	t.Parallel()
	s := cluster()
	s.Peers[0].DualStack = true
	s.Services[0].Assigned = append(s.Services[0].Assigned, addr("2001:db8:ff::1"))
	s.BGPAdvertisements[0].AggregationLengthV6 = 120
	in := bgp.Inputs{
		Secret:       noSecret,
		ControlPlane: bgp.ControlPlane{Addresses: []netip.Addr{addr("192.0.2.9")}, Routers: []netip.Addr{s.Peers[0].Address}},
	}
	check := func(when string, want ...string) {
		t.Helper()
		got := lines(bgp.Plan(&s, self, announce.Plan(&s, self).BGP, in))
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: routes (-want +got):\n%s", when, diff)
		}
	}
	const controlPlane = "tor 192.0.2.9/32 pref=0"

	s.Nodes[1].Departure = model.DepartureScaleDown
	check("another node is leaving", controlPlane, "tor 198.51.100.1/32 pref=100", "tor 2001:db8:ff::/120 pref=100")
	leave(&s)
	check("this node is leaving", controlPlane,
		"tor 198.51.100.1/32 pref=0 prepend=10 med=1 65535:0", "tor 2001:db8:ff::/120 pref=0 prepend=10 med=1 65535:0")
}

// Routers must prefer the nodes that serve more of the Services on a shared IP, the older ones first.
func TestSharedIPDepreferences(t *testing.T) {
	t.Parallel()
	const host = "tor 198.51.100.1/32 pref=100"
	for _, tt := range []struct {
		name   string
		nodes  []model.NodeName // of the Pods of the newer Services
		change func(*model.Snapshot)
		want   string
	}{
		{"all are here", []model.NodeName{"n1", "n1"}, func(*model.Snapshot) {}, host},
		{"the newest is missing", []model.NodeName{"n1", "n2"}, func(*model.Snapshot) {}, host + " prepend=1 med=2"},
		{"an older one is missing", []model.NodeName{"n2", "n1"}, func(*model.Snapshot) {}, host + " prepend=2 med=4"},
		{
			"the oldest is missing",
			[]model.NodeName{"n1"},
			func(s *model.Snapshot) { s.Services[0].Endpoints[0].Node = "n2" },
			host + " prepend=8 med=256",
		},
		{"all are on a leaving node", []model.NodeName{"n1", "n1"}, leave, host + " prepend=0 med=1"},
		{"one is missing on a leaving node", []model.NodeName{"n1", "n2"}, leave, host + " prepend=1 med=3"},
		{"no consent", []model.NodeName{"n2"}, func(s *model.Snapshot) { s.Services[0].DifferentPods = false }, host},
		{
			"the bounds",
			slices.Repeat([]model.NodeName{"n2"}, 300),
			func(s *model.Snapshot) { s.BGPAdvertisements[0].MED = 4294967290 },
			host + " prepend=7 med=4294967295",
		},
		{
			"an aggregate",
			[]model.NodeName{"n2"},
			func(s *model.Snapshot) { s.BGPAdvertisements[0].AggregationLength = 24 },
			"tor 198.51.100.0/24 pref=100",
		},
	} {
		s := cluster()
		for i, node := range tt.nodes {
			sharer := service(fmt.Sprint("s", i), "198.51.100.1")
			sharer.Endpoints[0].Node = node
			s.Services = append(s.Services, sharer)
		}
		for i := range s.Services {
			s.Services[i].Local = true
			s.Services[i].DifferentPods = true
		}
		tt.change(&s)
		if diff := cmp.Diff([]string{tt.want}, lines(plan(&s))); diff != "" {
			t.Errorf("%s: routes (-want +got):\n%s", tt.name, diff)
		}
	}
}

// The route that is kept for a terminating Pod comes last, and outranks the one of a newer Service on the same IP.
func TestKeptRouteKeepsItsRank(t *testing.T) {
	t.Parallel()
	s := cluster()
	kept := announce.Plan(&s, self).BGP[0]
	kept.Ranked = true
	lastResort := kept
	lastResort.Missing = announce.MissingOldest
	desired := bgp.Plan(&s, self, []announce.Announcement{lastResort, kept}, bgp.Inputs{Secret: noSecret})
	if diff := cmp.Diff([]string{"tor 198.51.100.1/32 pref=100"}, lines(desired)); diff != "" {
		t.Errorf("routes (-want +got):\n%s", diff)
	}
}

func randomCluster(r *rand.Rand) model.Snapshot {
	s := cluster()
	s.Peers = nil
	s.BGPAdvertisements = nil
	s.Services = nil
	for i := range r.IntN(4) {
		p := peer(fmt.Sprintf("p%d", i))
		p.DualStack = r.IntN(2) == 0
		if r.IntN(3) == 0 {
			p.NodeSelectors = rack(string('a' + rune(r.IntN(2))))
		}
		s.Peers = append(s.Peers, p)
	}
	for i := range r.IntN(4) {
		a := advertisement(fmt.Sprintf("a%d", i))
		a.Communities = []uint32{uint32(r.IntN(3))}
		a.AggregationLength = 32 - 4*r.IntN(2)
		a.WeightByEndpoints = r.IntN(2) == 0
		if r.IntN(3) == 0 {
			a.Peers = []string{"p0"}
		}
		if r.IntN(3) == 0 {
			a.NodeSelectors = rack(string('a' + rune(r.IntN(2))))
		}
		if r.IntN(3) == 0 && a.AggregationLength == 32 {
			a.ServiceSelectors = named(fmt.Sprintf("s%d", r.IntN(3)))
		}
		s.BGPAdvertisements = append(s.BGPAdvertisements, a)
	}
	for i := range r.IntN(6) {
		v := service(fmt.Sprintf("s%d", i), fmt.Sprintf("198.51.100.%d", r.IntN(8)))
		if r.IntN(2) == 0 {
			v.Assigned = append(v.Assigned, addr(fmt.Sprintf("2001:db8:ff::%d", r.IntN(4))))
		}
		v.Local = r.IntN(2) == 0
		v.Endpoints = nil
		for _, n := range []model.NodeName{"n1", "n2"} {
			if r.IntN(2) == 0 {
				v.Endpoints = append(v.Endpoints, model.NodeEndpoints{Node: n, Count: 1 + r.IntN(3)})
			}
		}
		s.Services = append(s.Services, v)
	}
	return s
}

// covers is whether an advertisement of this node covers an address.
func covers(s *model.Snapshot, a *model.BGPAdvertisement, v *model.Service) bool {
	return a.SelectsNode(s.Nodes[0].Labels) && a.SelectsService(v.Labels)
}

// referenceRoutes tries every peer, every possible prefix, every Service and address.
func referenceRoutes(s *model.Snapshot) []string {
	var w bgp.Desired
	for _, p := range s.Peers {
		if len(p.NodeSelectors) > 0 && !model.MatchesAny(p.NodeSelectors, s.Nodes[0].Labels) {
			continue
		}
		session := bgp.Session{Peer: p.Name}
		var all []netip.Prefix
		for last := range 8 {
			a := addr(fmt.Sprintf("198.51.100.%d", last))
			all = append(all, netip.PrefixFrom(a, 28).Masked(), netip.PrefixFrom(a, 32))
		}
		for last := range 4 {
			if p.DualStack {
				all = append(all, netip.PrefixFrom(addr(fmt.Sprintf("2001:db8:ff::%d", last)), 128))
			}
		}
		slices.SortFunc(all, netip.Prefix.Compare)
		for _, prefix := range slices.Compact(all) {
			r, ok := referenceRoute(s, p.Name, prefix, prefix.Bits())
			if !ok && prefix.Bits() == 32 && referenceNeedsHostRoute(s, prefix.Addr()) {
				r, ok = referenceRoute(s, p.Name, prefix, 28)
			}
			if ok {
				session.Routes = session.Routes.With(prefix, &r)
			}
		}
		w.Sessions = append(w.Sessions, session)
	}
	return lines(w)
}

// referenceNeedsHostRoute reports whether an IP is tied to this node, while the other one advertises its aggregate.
func referenceNeedsHostRoute(s *model.Snapshot, ip netip.Addr) bool {
	other := &s.Nodes[1]
	servedByOther := func(ip netip.Addr) bool {
		served := false
		for _, v := range s.Services {
			if len(v.Endpoints) == 0 || !slices.Contains(v.Assigned, ip) {
				continue
			}
			if v.Local {
				return v.EndpointsOn(other.Name) > 0
			}
			served = true
		}
		return served
	}
	sentByOther := func(a model.BGPAdvertisement) bool {
		gets := func(p model.Peer) bool { return p.Selects(other) && a.SelectsPeer(p.Name) }
		return a.AggregationLength == 28 && a.SelectsNode(other.Labels) && slices.ContainsFunc(s.Peers, gets)
	}
	hasNeighbor := slices.ContainsFunc(s.Services, func(v model.Service) bool { return servedByOther(v.Assigned[0]) })
	return !servedByOther(ip) && hasNeighbor && slices.ContainsFunc(s.BGPAdvertisements, sentByOther)
}

// referenceRoute returns the route for a prefix that the advertisements with one aggregation length cause.
func referenceRoute(s *model.Snapshot, peer string, prefix netip.Prefix, length int) (bgp.Route, bool) {
	found := false
	communities := map[uint32]bool{}
	weights := map[netip.Addr]int{}
	for i := range s.BGPAdvertisements {
		a := &s.BGPAdvertisements[i]
		bits := a.AggregationLength
		if prefix.Addr().Is6() {
			bits = a.AggregationLengthV6
		}
		if bits != length || (len(a.Peers) > 0 && !slices.Contains(a.Peers, peer)) {
			continue
		}
		for _, source := range referenceSources(s, a, prefix) {
			found = true
			communities[a.Communities[0]] = true
			weights[source.ip] = max(weights[source.ip], source.weight)
		}
	}
	r := bgp.Route{Prefix: prefix, Attributes: bgp.Attributes{LocalPref: 100}}
	for c := range uint32(3) {
		if communities[c] {
			r.Communities = append(r.Communities, c)
		}
	}
	for _, n := range weights {
		r.Bandwidth += float32(n) * 125_000
	}
	return r, found
}

// referenceSource is an IP of a Service that causes a route, with the number of endpoints that count for its weight.
type referenceSource struct {
	ip     netip.Addr
	weight int
}

// referenceSources returns the IPs within a prefix that an advertisement announces from this node.
func referenceSources(s *model.Snapshot, a *model.BGPAdvertisement, prefix netip.Prefix) []referenceSource {
	var sources []referenceSource
	for i := range s.Services {
		v := &s.Services[i]
		here, anywhere := countEndpoints(v)
		if anywhere == 0 || (v.Local && here == 0) {
			continue
		}
		for _, ip := range v.Assigned {
			weight, onlyElsewhere := oldestLocalEndpoints(s, ip)
			if !a.WeightByEndpoints {
				weight = 0
			}
			if prefix.Contains(ip) && covers(s, a, oldest(s, ip)) && !onlyElsewhere {
				sources = append(sources, referenceSource{ip: ip, weight: weight})
			}
		}
	}
	return sources
}

// countEndpoints returns the number of endpoints of a Service on this node, and on all nodes.
func countEndpoints(v *model.Service) (here, anywhere int) {
	for _, e := range v.Endpoints {
		anywhere += e.Count
		if e.Node == self {
			here = e.Count
		}
	}
	return here, anywhere
}

// oldestLocalEndpoints finds the oldest Service with policy Local that has the address, and endpoints. It returns how
// many of them are here, and whether all are elsewhere.
func oldestLocalEndpoints(s *model.Snapshot, ip netip.Addr) (here int, onlyElsewhere bool) {
	for _, v := range s.Services {
		if v.Local && len(v.Endpoints) > 0 && slices.Contains(v.Assigned, ip) {
			here, _ = countEndpoints(&v)
			return here, here == 0
		}
	}
	return 0, false
}

func oldest(s *model.Snapshot, ip netip.Addr) *model.Service {
	i := slices.IndexFunc(s.Services, func(v model.Service) bool { return slices.Contains(v.Assigned, ip) })
	return &s.Services[i]
}

// TestFamilyWithoutSession checks that an IP is not advertised if no session carries its family.
func TestFamilyWithoutSession(t *testing.T) {
	t.Parallel()
	s := cluster()
	s.Services = []model.Service{service("a", "198.51.100.1", "2001:db8:ff::1")}
	for _, tt := range []struct {
		six, limited         bool // a second peer has an IPv6 address; an advertisement is for it alone
		addresses, uncarried []netip.Addr
	}{
		{addresses: []netip.Addr{addr("198.51.100.1")}, uncarried: []netip.Addr{addr("2001:db8:ff::1")}},
		{six: true, addresses: s.Services[0].Assigned},
		{six: true, limited: true, addresses: s.Services[0].Assigned},
	} {
		if tt.six {
			six := peer("six")
			six.Address = addr("2001:db8::254")
			s.Peers = []model.Peer{six, peer("tor")}
		}
		if tt.limited {
			ads := []model.BGPAdvertisement{advertisement("four"), advertisement("six")}
			ads[0].Peers = []string{"tor"}
			ads[1].Peers = []string{"six"}
			s.BGPAdvertisements = ads
		}
		w := plan(&s)
		first := slices.Collect(w.Services.Values())[0]
		got := fmt.Sprint(first.Addresses, first.Uncarried)
		if diff := cmp.Diff(fmt.Sprint(tt.addresses, tt.uncarried), got); diff != "" {
			t.Errorf("%+v (-want +got):\n%s", tt, diff)
		}
	}
}

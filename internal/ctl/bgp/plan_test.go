// SPDX-License-Identifier: Apache-2.0

package bgp_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/announce"
	corebgp "github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/bgp"
	"github.com/heraldlb/herald/internal/ctl/cluster"
)

// TestRoutesEqualThoseOfSpeakers compares the sessions and routes, which are planned once for many nodes, with the full
// plan of each node.
func TestRoutesEqualThoseOfSpeakers(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		v := randomView(rand.New(rand.NewPCG(seed, 1)))
		wantCounts, wantRoutes := planEachNode(v)

		sessions, err := bgp.Sessions(v, bgp.Filter{})
		if err != nil {
			t.Fatal(err)
		}
		var counts []int
		for i := range sessions {
			counts = append(counts, sessions[i].Desired)
		}
		if diff := cmp.Diff(wantCounts, counts); diff != "" {
			t.Fatalf("seed %d: routes per session (-want +got):\n%s", seed, diff)
		}

		all := listRoutes(t, v, bgp.Filter{})
		var routes []string
		for _, r := range all {
			routes = append(routes, fmt.Sprint(r.Node, r.Peer, r.Prefix, r.MED, r.Prepend, r.Bandwidth))
		}
		if diff := cmp.Diff(wantRoutes, routes); diff != "" {
			t.Fatalf("seed %d: routes (-want +got):\n%s", seed, diff)
		}

		want := slices.DeleteFunc(all, func(r bgp.Route) bool {
			return !slices.ContainsFunc(r.Services, func(s string) bool { return strings.HasPrefix(s, "ns0/") })
		})
		if got := listRoutes(t, v, bgp.Filter{Namespace: "ns0"}); fmt.Sprint(want) != fmt.Sprint(got) {
			t.Fatalf("seed %d: the routes of one namespace are\n%v, want\n%v", seed, got, want)
		}
	}
}

func listRoutes(t *testing.T, v *ctl.View, f bgp.Filter) []bgp.Route {
	t.Helper()
	routes, err := bgp.Routes(v, f)
	if err != nil {
		t.Fatal(err)
	}
	return slices.Collect(routes)
}

// planEachNode plans as the speakers do.
func planEachNode(v *ctl.View) (counts []int, routes []string) {
	for i := range v.Snapshot.Nodes {
		node := v.Snapshot.Nodes[i].Name
		plan := corebgp.Plan(&v.Snapshot, node, announce.Plan(&v.Snapshot, node).BGP, corebgp.Inputs{})
		for _, s := range plan.Sessions {
			counts = append(counts, s.Routes.Len())
			for r := range s.Routes.Values() {
				if s.Key.LocalAS == s.Key.PeerAS {
					r.Prepend = 0
				}
				routes = append(routes, fmt.Sprint(string(node), s.Peer, r.Prefix, r.MED, r.Prepend, r.Bandwidth))
			}
		}
	}
	return counts, routes
}

// randomView returns a cluster with racks, aggregates, both families, and Services that share IPs.
func randomView(rng *rand.Rand) *ctl.View {
	labels := func() map[string]string { return map[string]string{"group": fmt.Sprint(rng.IntN(2))} }
	selectors := func() []model.Selector {
		group := model.Requirement{Key: "group", Op: model.In, Values: []string{labels()["group"]}}
		return [][]model.Selector{nil, {{Requirements: []model.Requirement{group}}}}[rng.IntN(2)]
	}
	address := func() netip.Addr {
		return netip.MustParseAddr([]string{"192.0.2.", "2001:db8::"}[rng.IntN(2)] + fmt.Sprint(rng.IntN(8)))
	}
	v := ctl.NewView(&cluster.State{})
	s := &v.Snapshot
	for i := range 5 {
		s.Nodes = append(s.Nodes,
			model.Node{Name: model.NodeName(fmt.Sprint("n", i)), Labels: labels(), Drained: rng.IntN(8) == 0})
	}
	for i := range 3 {
		s.Peers = append(s.Peers, model.Peer{
			Name: fmt.Sprint("tor", i), NodeSelectors: selectors(), Address: address(), DualStack: rng.IntN(2) == 0,
			MyASN: 1, PeerASN: 1 + rng.Uint32N(2),
		})
	}
	for range 1 + rng.IntN(3) {
		hostBits := 2 * rng.IntN(2)
		s.BGPAdvertisements = append(s.BGPAdvertisements, model.BGPAdvertisement{
			Scope:             model.Scope{AllPools: true, NodeSelectors: selectors(), ServiceSelectors: selectors()},
			AggregationLength: 32 - hostBits, AggregationLengthV6: 128 - hostBits,
			Peers: [][]string{nil, {"tor0"}}[rng.IntN(2)], Prepend: uint8(rng.IntN(2)), WeightByEndpoints: true,
		})
	}
	for i := range 10 {
		s.Services = append(s.Services, model.Service{
			Key:      model.ServiceKey{Namespace: fmt.Sprint("ns", i%4), Name: fmt.Sprint("s", i)},
			Labels:   labels(),
			Assigned: []netip.Addr{address()}, AssignedPools: []string{"main"},
			Local: rng.IntN(5) == 0, DifferentPods: rng.IntN(4) > 0,
			Endpoints: []model.NodeEndpoints{{Node: s.Nodes[rng.IntN(5)].Name, Count: rng.IntN(4)}},
		})
	}
	v.Announce = announce.Plan(s, "")
	return v
}

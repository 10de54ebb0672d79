// SPDX-License-Identifier: Apache-2.0

package announce_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/seeds"
)

// TestRandom compares the plans for random clusters with a naive reference implementation.
func TestRandom(t *testing.T) {
	t.Parallel()
	seed := seeds.First(t)
	rounds := 300
	if testing.Short() {
		rounds = 15
	}
	for i := range rounds {
		rng := rand.New(rand.NewPCG(seed, uint64(i)))
		s := randomCluster(rng)
		r := announce.Plan(s, "n0")
		got := render(s, &r)
		again := announce.Plan(s, "n0")
		if diff := cmp.Diff(got, render(s, &again)); diff != "" {
			t.Fatalf("seed %d/%d: two plans of one snapshot differ:\n%s", seed, i, diff)
		}
		if diff := cmp.Diff(referencePlan(referenceSplit(s)), candidatesOf(&r)); diff != "" {
			t.Fatalf("seed %d/%d: candidates (-want +got):\n%s", seed, i, diff)
		}
		for _, svc := range s.Services {
			for _, part := range r.Parts(svc.Key) {
				checkReasons(t, s, &r, part)
			}
		}
	}
}

// checkReasons checks that exactly the unannounced Services and ineligible nodes have a reason.
func checkReasons(t *testing.T, s *model.Snapshot, r *announce.Result, part model.Part) {
	t.Helper()
	g, ok := r.Group(part)
	announced := ok && len(g.Candidates) > 0
	if v := r.Verdict(announce.ProtocolL2, part); v.Code == "" && !announced {
		t.Errorf("%v is not announced without a reason", part)
	}
	for _, n := range s.Nodes {
		candidate := false
		if ok {
			_, candidate = g.Candidate(n.Name)
		}
		if why := r.Explain(announce.ProtocolL2, part, n.Name); (why.Code == "") != candidate {
			t.Errorf("%v, %s: candidate is %v, but the reason is %q", part, n.Name, candidate, why)
		}
	}
}

func candidatesOf(r *announce.Result) map[netip.Addr]string {
	out := map[netip.Addr]string{}
	for _, g := range r.Groups {
		for _, ip := range g.Addresses {
			out[ip] = ""
			for _, c := range g.Candidates {
				out[ip] += fmt.Sprintf("%s/%d%v ", c.Node, c.Score, c.Interfaces)
			}
		}
	}
	return out
}

// referenceSplit replaces each Service that has several IPs of one family by one Service for each IP.
func referenceSplit(s *model.Snapshot) *model.Snapshot {
	split := *s
	split.Services = nil
	for _, svc := range s.Services {
		if !model.SeveralOfOneFamily(svc.Assigned) {
			split.Services = append(split.Services, svc)
			continue
		}
		for _, ip := range svc.Assigned {
			svc.Assigned = []netip.Addr{ip}
			split.Services = append(split.Services, svc)
		}
	}
	return &split
}

func referencePlan(s *model.Snapshot) map[netip.Addr]string {
	out := map[netip.Addr]string{}
	for i := range s.Services {
		for _, ip := range s.Services[i].Assigned {
			if !covered(s, ip) {
				continue
			}
			out[ip] = ""
			group := closure(s, ip)
			for n := range s.Nodes {
				out[ip] += referenceCandidate(s, &s.Nodes[n], group)
			}
		}
	}
	return out
}

// referenceServes reports whether the node serves the oldest Service with policy Local that has endpoints, or, without
// such, whether any does.
func referenceServes(s *model.Snapshot, node *model.Node, group []*model.Service) bool {
	anywhere := false
	for i := range s.Services { // the oldest first
		svc := &s.Services[i]
		if !slices.Contains(group, svc) ||
			!slices.ContainsFunc(svc.Assigned, func(ip netip.Addr) bool { return covered(s, ip) }) {
			continue
		}
		total := 0
		here := 0
		for _, e := range svc.Endpoints {
			total += e.Count
			if e.Node == node.Name {
				here += e.Count
			}
		}
		if svc.Local && total > 0 {
			return here > 0
		}
		anywhere = anywhere || total > 0 || svc.Everywhere
	}
	return anywhere
}

// closure finds all Services that are connected with ip by common addresses.
func closure(s *model.Snapshot, ip netip.Addr) []*model.Service {
	ips := []netip.Addr{ip}
	var group []*model.Service
	for grown := true; grown; {
		grown = false
		for i := range s.Services {
			svc := &s.Services[i]
			if slices.Contains(group, svc) ||
				!slices.ContainsFunc(svc.Assigned, func(a netip.Addr) bool { return slices.Contains(ips, a) }) {
				continue
			}
			group = append(group, svc)
			ips = append(ips, svc.Assigned...)
			grown = true
		}
	}
	return group
}

func referenceAds(s *model.Snapshot, svc *model.Service, ip netip.Addr) []*model.L2Advertisement {
	var out []*model.L2Advertisement
	for i := range s.L2Advertisements {
		ad := &s.L2Advertisements[i]
		if !ad.SelectsService(svc.Labels) {
			continue
		}
		for p := range s.Pools {
			if s.Pools[p].Contains(ip) && ad.SelectsPool(s.Pools[p].Name) {
				out = append(out, ad)
			}
		}
	}
	return out
}

// oldest returns the oldest Service that has an address.
func oldest(s *model.Snapshot, ip netip.Addr) *model.Service {
	i := slices.IndexFunc(s.Services, func(svc model.Service) bool { return slices.Contains(svc.Assigned, ip) })
	return &s.Services[i]
}

func covered(s *model.Snapshot, ip netip.Addr) bool {
	return len(referenceAds(s, oldest(s, ip), ip)) > 0
}

// referenceSelecting returns the advertisements that select the node, for all covered IPs of a group. It reports false
// if none selects it for one of the IPs.
func referenceSelecting(s *model.Snapshot, node *model.Node, group []*model.Service) ([]*model.L2Advertisement, bool) {
	var all []*model.L2Advertisement
	for _, svc := range group {
		for _, ip := range svc.Assigned {
			if !covered(s, ip) {
				continue
			}
			ads := slices.DeleteFunc(referenceAds(s, oldest(s, ip), ip), func(ad *model.L2Advertisement) bool {
				return !ad.SelectsNode(node.Labels)
			})
			if len(ads) == 0 {
				return nil, false
			}
			all = append(all, ads...)
		}
	}
	return all, true
}

func referenceCandidate(s *model.Snapshot, node *model.Node, group []*model.Service) string {
	outOfService := node.NetworkUnavailable || node.Excluded || node.Drained
	if outOfService || !referenceServes(s, node, group) {
		return ""
	}
	ads, selected := referenceSelecting(s, node, group)
	if !selected {
		return ""
	}
	score := 0
	if node.Departure == "" && slices.ContainsFunc(s.Nodes, func(n model.Node) bool { return n.Departure != "" }) {
		score = 1 << 15
	}
	all := false
	var interfaces []string
	for i, ad := range ads {
		if slices.Contains(ads[:i], ad) {
			continue // it covers several IPs of the group
		}
		for _, p := range ad.Preferred {
			if p.Selector.Matches(node.Labels) {
				score += p.Weight
			}
		}
		all = all || ad.Interfaces == nil
		interfaces = append(interfaces, ad.Interfaces...)
	}
	slices.Sort(interfaces)
	interfaces = slices.Compact(interfaces)
	if all {
		interfaces = nil
	}
	return fmt.Sprintf("%s/%d%v ", node.Name, score, interfaces)
}

// randomCluster makes a small cluster in which everything collides with
// everything.
func randomCluster(rng *rand.Rand) *model.Snapshot {
	s := &model.Snapshot{}
	chance := func(n int) bool { return rng.IntN(n) == 0 }
	selectors := func() []model.Selector {
		if chance(2) {
			return nil
		}
		return []model.Selector{parseSelector("k:" + randomLabel(rng))}
	}
	for i := range 1 + rng.IntN(4) {
		s.Nodes = append(s.Nodes, model.Node{
			Name: model.NodeName(fmt.Sprint("n", i)), Labels: map[string]string{"k": randomLabel(rng)},
			Excluded: chance(16), Drained: chance(16), NetworkUnavailable: chance(8),
		})
		if chance(8) {
			s.Nodes[i].Departure = model.DepartureDrained
		}
	}
	for i, name := range []string{"p0", "p1"} {
		ranges := fmt.Sprintf("192.0.2.%d-192.0.2.%d,2001:db8::%[1]d-2001:db8::%[2]d", 8*i, 8*i+7)
		s.Pools = append(s.Pools, parsePool(name, []string{ranges}))
	}
	for i := range rng.IntN(4) {
		ad := model.L2Advertisement{
			Name:  fmt.Sprint("ad", i),
			Scope: model.Scope{AllPools: true, NodeSelectors: selectors(), ServiceSelectors: selectors()},
		}
		if chance(2) {
			ad.AllPools = false
			ad.Pools = []string{fmt.Sprint("p", rng.IntN(2))}
		}
		if chance(2) {
			ad.Interfaces = strings.Split([]string{"eth0", "eth0,eth1", "eth1"}[rng.IntN(3)], ",")
		}
		if chance(2) {
			ad.Preferred = []model.Preference{
				{Weight: 1 + rng.IntN(9), Selector: parseSelector("k:" + randomLabel(rng))},
			}
		}
		s.L2Advertisements = append(s.L2Advertisements, ad)
	}
	for i := range rng.IntN(6) {
		svc := randomService(rng, fmt.Sprint("s", i), s.Nodes)
		s.Services = append(s.Services, svc)
	}
	return s
}

func randomLabel(rng *rand.Rand) string { return string(rune('a' + rng.IntN(2))) }

func randomService(rng *rand.Rand, name string, nodes []model.Node) model.Service {
	chance := func(n int) bool { return rng.IntN(n) == 0 }
	svc := model.Service{
		Key:    model.ServiceKey{Namespace: "ns", Name: name},
		Labels: map[string]string{"k": randomLabel(rng)}, Local: chance(2),
	}
	for range rng.IntN(4) {
		prefix := []string{"192.0.2.", "2001:db8::"}[rng.IntN(2)]
		ip := netip.MustParseAddr(fmt.Sprint(prefix, 6+rng.IntN(4)))
		if !slices.Contains(svc.Assigned, ip) {
			svc.Assigned = append(svc.Assigned, ip)
		}
	}
	for _, n := range nodes {
		if chance(2) {
			svc.Endpoints = append(svc.Endpoints, model.NodeEndpoints{Node: n.Name, Count: rng.IntN(3)})
		}
	}
	svc.Everywhere = !svc.Local && chance(4)
	return svc
}

// benchCluster has n Services of all sorts on a number of nodes.
func benchCluster(services, nodes int) *model.Snapshot {
	s := &model.Snapshot{
		Pools: []model.Pool{
			{
				Name:   "p",
				Ranges: []model.Range{{From: netip.MustParseAddr("10.0.0.0"), To: netip.MustParseAddr("10.0.255.255")}},
			},
		},
		L2Advertisements: []model.L2Advertisement{
			{Name: "all", Scope: model.Scope{AllPools: true}},
			{
				Name:  "web",
				Scope: model.Scope{AllPools: true, ServiceSelectors: []model.Selector{parseSelector("app:web")}},
			},
		},
	}
	for i := range nodes {
		s.Nodes = append(
			s.Nodes,
			model.Node{Name: model.NodeName(fmt.Sprintf("node-%03d", i)), Labels: map[string]string{"zone": "a"}},
		)
	}
	for i := range services {
		svc := model.Service{
			Key:      model.ServiceKey{Namespace: "ns", Name: fmt.Sprintf("s-%05d", i)},
			Labels:   map[string]string{"app": []string{"web", "db"}[i%2]},
			Assigned: []netip.Addr{netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})},
			Local:    i%3 == 0,
		}
		for e := range 3 {
			svc.Endpoints = append(svc.Endpoints, model.NodeEndpoints{Node: s.Nodes[(i%(nodes-3))+e].Name, Count: 1})
		}
		if i%10 == 9 { // shares the address of the one before
			svc.Assigned = s.Services[i-1].Assigned
		}
		s.Services = append(s.Services, svc)
	}
	return s
}

func BenchmarkPlan10k(b *testing.B) {
	for _, nodes := range []int{10, 100} {
		b.Run(fmt.Sprintf("nodes=%d", nodes), func(b *testing.B) {
			s := benchCluster(10_000, nodes)
			b.ReportAllocs()
			for b.Loop() {
				if r := announce.Plan(s, "node-000"); len(r.Groups) != 9_000 {
					b.Fatalf("%d groups", len(r.Groups))
				}
			}
		})
	}
}

// BenchmarkWorstCase: 10,000 Services with the addresses of 1,000 pools, and 10,000 that share one address. Neither may
// cost much more than BenchmarkPlan10k.
func BenchmarkWorstCase(b *testing.B) {
	pools := benchCluster(10_000, 10)
	sharers := benchCluster(10_000, 10)
	pools.Pools = nil
	for i := range 1000 {
		from := netip.AddrFrom4([4]byte{10, 0, byte(i * 10 >> 8), byte(i * 10)})
		to := netip.AddrFrom4([4]byte{10, 0, byte((i*10 + 9) >> 8), byte(i*10 + 9)})
		pools.Pools = append(
			pools.Pools,
			model.Pool{Name: fmt.Sprintf("p-%03d", i), Ranges: []model.Range{{From: from, To: to}}},
		)
	}
	for i := range pools.Services {
		pools.Services[i].AssignedPools = []string{fmt.Sprintf("p-%03d", i/10)}
		sharers.Services[i].Assigned = sharers.Services[0].Assigned
	}
	for name, s := range map[string]*model.Snapshot{"pools=1000": pools, "sharers=10000": sharers} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				announce.Plan(s, "node-000")
			}
		})
	}
}

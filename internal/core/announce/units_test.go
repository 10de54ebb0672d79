// SPDX-License-Identifier: Apache-2.0

package announce_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/seeds"
)

// about returns all that a plan says about one Service.
func about(r *announce.Result, s *model.Snapshot, svc *model.Service, reports *announce.Reports) (out []any) {
	other := func(a announce.Announcement) bool { return a.Service != svc.Key }
	for _, routes := range [][]announce.Announcement{r.BGP, r.TerminatingBGP} {
		out = append(out, fmt.Sprint(slices.DeleteFunc(slices.Clone(routes), other)))
	}
	out = append(out, r.RestrictsEgress(svc), r.Egress(svc, reports.Speakers))
	outcomes := r.Outcomes(reports)
	for _, part := range r.Parts(svc.Key) {
		g, _ := r.Group(part)
		out = append(out, part, g, outcomes.Outcome(part, announce.Announcer{LastOwner: svc.Owner}))
		for _, protocol := range []string{announce.ProtocolL2, announce.ProtocolBGP} {
			out = append(out, r.Verdict(protocol, part))
			for _, n := range s.Nodes {
				out = append(out, r.Explain(protocol, part, n.Name))
			}
		}
	}
	for _, ip := range svc.Assigned {
		port, local := r.LocalVIPs()[ip]
		out = append(out, port, local, r.ServedElsewhere(ip), r.LastResortVIPs()[ip], r.IsNodeIP(ip), r.Successors(ip))
	}
	return out
}

// richService returns a Service with all that couples it to others, or to the nodes.
func richService(rng *rand.Rand, name string, s *model.Snapshot) *model.Service {
	chance := func(n int) bool { return rng.IntN(n) == 0 }
	node := func() model.NodeName { return s.Nodes[rng.IntN(len(s.Nodes))].Name }
	svc := randomService(rng, name, s.Nodes)
	svc.Key.Namespace = "ns" + name[len(name)-1:]
	svc.ID, svc.Created = rng.Uint64(), time.Unix(rng.Int64N(4), 0)
	svc.Assigned = nil
	assignRandomIPs(rng, &svc, node)
	for i := range svc.Endpoints {
		svc.Endpoints[i].Terminating = rng.IntN(2)
	}
	svc.DifferentPods = chance(2)
	svc.NoHealthChecks = chance(4)
	svc.BackendKey = randomLabel(rng)
	if svc.Local {
		svc.HealthPort = uint16(30000 + rng.IntN(100))
	}
	if chance(2) {
		svc.SharingKey = "k"
		svc.SharingProperties = s.SharingProperties(&svc)
	}
	if chance(5) {
		svc.SharingProperties.Digest = "edited"
	}
	if chance(5) {
		svc.Move = model.Move{To: node(), At: time.Unix(rng.Int64N(9), 0)}
	}
	if chance(6) {
		svc.Egress = &model.Egress{Pods: []model.Placement{{Node: node()}}}
	}
	return &svc
}

// assignRandomIPs gives a Service up to three of only a few IPs, so that many are shared.
func assignRandomIPs(rng *rand.Rand, svc *model.Service, node func() model.NodeName) {
	chance := func(n int) bool { return rng.IntN(n) == 0 }
	for range []int{0, 1, 1, 1, 2, 2, 3}[rng.IntN(7)] {
		ip := netip.MustParseAddr(fmt.Sprint([]string{"192.0.2.", "2001:db8::"}[rng.IntN(2)], 3+rng.IntN(7)))
		if slices.Contains(svc.Assigned, ip) {
			continue
		}
		svc.Assigned = append(svc.Assigned, ip)
		record := model.IPRecord{IP: ip, PredatesNodes: chance(10), HostUnconfirmed: chance(10)}
		if chance(10) {
			record.Host = node()
		}
		if chance(3) {
			record.Owner, svc.Owner = node(), node()
		}
		svc.Records = append(svc.Records, record)
		if chance(3) {
			svc.Tentative = append(svc.Tentative, ip)
		}
	}
}

// richConfig returns a random cluster without Services.
func richConfig(rng *rand.Rand) *model.Snapshot {
	s := randomCluster(rng)
	s.Services = nil
	s.Nodes[0].Addresses = []netip.Addr{netip.MustParseAddr("192.0.2.3")}
	s.Pools[0].AllowEgress = true
	s.Peers = []model.Peer{{Name: "r", Address: netip.MustParseAddr("10.0.0.1"), DualStack: rng.IntN(2) == 0}}
	for i := range rng.IntN(3) {
		scope := model.Scope{AllPools: true}
		if rng.IntN(2) == 0 { // its aggregates may contain the IPs of the other pool
			scope = model.Scope{Pools: []string{s.Pools[rng.IntN(2)].Name}}
		}
		s.BGPAdvertisements = append(s.BGPAdvertisements, model.BGPAdvertisement{
			Name: fmt.Sprint("b", i), Scope: scope,
			AggregationLength: 32 - rng.IntN(5), AggregationLengthV6: 128 - 2*rng.IntN(3),
		})
	}
	return s
}

// randomReports returns reports in which each node has a speaker, and some have a BGP session.
func randomReports(rng *rand.Rand, nodes []model.Node) *announce.Reports {
	reports := &announce.Reports{
		Speakers: map[model.NodeName]*announce.Speaker{},
		Sessions: map[model.NodeName]announce.Sessions{},
	}
	for _, n := range nodes {
		reports.Speakers[n.Name] = &announce.Speaker{Node: n.Name, Interfaces: []string{"eth0"}}
		reports.Sessions[n.Name] = announce.Sessions{Up: []string{"r"}[:rng.IntN(2)]}
	}
	return reports
}

// changeServices adds, replaces or deletes one or two Services.
func changeServices(rng *rand.Rand, config *model.Snapshot, services model.Services) model.Services {
	for range 1 + rng.IntN(2) {
		svc := richService(rng, fmt.Sprint("s", rng.IntN(2), rng.IntN(4)), config)
		services = services.With(svc.Key, svc)
		if rng.IntN(5) == 0 {
			services = services.With(svc.Key, nil)
		}
	}
	return services
}

// wantTables checks the groups and VIPs of Units against the full plan.
func wantTables(t *testing.T, units *announce.Units, full *announce.Result) {
	t.Helper()
	groups := []announce.Group{}
	for g := range units.Groups.Values() {
		groups = append(groups, *g)
	}
	if !reflect.DeepEqual(groups, full.Groups) {
		t.Fatalf("groups:\n got %+v\nwant %+v", groups, full.Groups)
	}
	local := map[netip.Addr]uint16{}
	lastResort := map[netip.Addr]bool{}
	var routes, terminating []announce.Announcement
	for ip, vip := range units.VIPs.All() {
		if vip.Local {
			local[ip] = vip.HealthPort
		}
		if vip.LastResort {
			lastResort[ip] = true
		}
		routes = append(routes, vip.BGP...)
		terminating = append(terminating, vip.TerminatingBGP...)
	}
	byIP := func(all []announce.Announcement) []announce.Announcement {
		compare := func(a, b announce.Announcement) int { return a.Address.Compare(b.Address) }
		return slices.SortedStableFunc(slices.Values(all), compare)
	}
	sameRoutes := slices.Equal(routes, byIP(full.BGP)) && slices.Equal(terminating, byIP(full.TerminatingBGP))
	if !sameRoutes || !maps.Equal(local, full.LocalVIPs()) || !maps.Equal(lastResort, full.LastResortVIPs()) {
		t.Fatalf("VIPs %+v, %+v, %v, %v differ from %+v", routes, terminating, local, lastResort, full)
	}
}

// sharedIPs counts the IPs with several Services.
func sharedIPs(units *announce.Units) (n int) {
	for ip := range units.ByIP.Keys() {
		if len(units.ServicesAt(ip)) > 1 {
			n++
		}
	}
	return n
}

// TestUnitsEqualFullPlan compares the units with the full plan in random histories. Updates skip versions of the
// Services, and the configuration sometimes changes.
func TestUnitsEqualFullPlan(t *testing.T) {
	t.Parallel()
	shared := 0
	for seed := range seeds.Range(t, 200) {
		rng := rand.New(rand.NewPCG(seed, 1))
		config := richConfig(rng)
		var services model.Services
		units := &announce.Units{Self: "n0"}
		for step := range 30 {
			if rng.IntN(15) == 0 {
				config = richConfig(rng)
			}
			services = changeServices(rng, config, services)
			if rng.IntN(4) == 0 {
				continue
			}
			units = units.Update(config, services)
			s := config.WithServices(services)
			full := announce.Plan(s, "n0")
			wantTables(t, units, &full)
			reports := randomReports(rng, s.Nodes)
			for svc := range services.Values() {
				got, want := about(units.Of(svc.Key), s, svc, reports), about(&full, s, svc, reports)
				if !reflect.DeepEqual(got, want) {
					t.Fatalf("seed %d, step %d, %s:\n got %+v\nwant %+v", seed, step, svc.Key, got, want)
				}
			}
			shared += sharedIPs(units)
		}
	}
	if shared < 1000 {
		t.Errorf("only %d of the compared IPs were shared", shared)
	}
}

func TestUnitsKeepWhatIsUnchanged(t *testing.T) {
	t.Parallel()
	config, services := benchCluster(100, 10).Split()
	before := (&announce.Units{Self: config.Nodes[0].Name}).Update(config, services)
	svc := *slices.Collect(services.Values())[0]
	svc.Owner = config.Nodes[1].Name
	after := before.Update(config, services.With(svc.Key, &svc))

	if n := len(slices.Collect(after.Groups.Since(before.Groups))); n != 1 || after.VIPs != before.VIPs {
		t.Errorf("a new owner has changed %d groups, or a VIP; want only its group", n)
	}
	want := []string{svc.Key.String(), svc.Assigned[0].String()}
	if got := after.Differences(before); !slices.Equal(got, want) {
		t.Errorf("differences %v, want %v", got, want)
	}
	if got := after.Differences((&announce.Units{Self: after.Self}).Update(config, after.Services)); got != nil {
		t.Errorf("the full plan differs in %v", got)
	}
}

// The IPv4 and IPv6 aggregates of dual-stack Services can overlap like bricks in a wall. A change must not spread
// through those without a Local Service.
func TestUnitsPlanOnlyAggregatesWithLocalService(t *testing.T) {
	t.Parallel()
	s := benchCluster(100, 10)
	s.Pools[0] = parsePool("p", []string{"10.0.0.0-10.0.0.255,2001:db8::-2001:db8::ff"})
	s.BGPAdvertisements = []model.BGPAdvertisement{
		{Name: "all", Scope: model.Scope{AllPools: true}, AggregationLength: 28, AggregationLengthV6: 124},
	}
	for i := range s.Services {
		s.Services[i].Local = i == 0
		s.Services[i].Assigned = []netip.Addr{
			netip.MustParseAddr(fmt.Sprintf("10.0.0.%d", i)),
			netip.MustParseAddr(fmt.Sprintf("2001:db8::%x", i+1)),
		}
	}
	config, services := s.Split()
	before := (&announce.Units{Self: config.Nodes[0].Name}).Update(config, services)
	local := s.Services[0]
	local.Endpoints = local.Endpoints[1:]
	after := before.Update(config, services.With(local.Key, &local))

	if n := len(slices.Collect(after.ByService.Since(before.ByService))); n != 16 {
		t.Errorf("%d Services were planned, want the 16 in the aggregates of the Local one", n)
	}
}

// The aggregate of another pool contains a Local IP that has a host route anyway. So neither depends on the other.
func TestUnitsEqualFullPlanInForeignAggregate(t *testing.T) {
	t.Parallel()
	s := benchCluster(2, 10)
	s.Pools = []model.Pool{parsePool("a", []string{"10.0.0.0-10.0.0.0"}), parsePool("b", []string{"10.0.0.1-10.0.0.1"})}
	s.Peers = []model.Peer{{Name: "r", Address: netip.MustParseAddr("192.0.2.1")}}
	s.BGPAdvertisements = []model.BGPAdvertisement{
		{Name: "a", Scope: model.Scope{Pools: []string{"a"}}, AggregationLength: 32, AggregationLengthV6: 128},
		{Name: "b", Scope: model.Scope{Pools: []string{"b"}}, AggregationLength: 24, AggregationLengthV6: 128},
	}
	config, services := s.Split()
	units := (&announce.Units{Self: config.Nodes[0].Name}).Update(config, services)
	local := s.Services[0]
	local.Endpoints = local.Endpoints[:1]
	services = services.With(local.Key, &local)

	full := announce.Plan(config.WithServices(services), units.Self)
	wantTables(t, units.Update(config, services), &full)
}

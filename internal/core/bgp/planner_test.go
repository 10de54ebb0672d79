// SPDX-License-Identifier: Apache-2.0

package bgp_test

import (
	"math/rand/v2"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/seeds"
)

// changeService replaces, adds or deletes a Service, and returns the VIPs. Those that are unchanged keep their pointers.
func changeService(r *rand.Rand, s *model.Snapshot, vips bgp.VIPs) bgp.VIPs {
	config, services := s.Split()
	_, others := randomCluster(r).Split()
	key := model.ServiceKey{Namespace: "d", Name: "s" + string(rune('0'+r.IntN(5)))}
	*s = *config.WithServices(services.With(key, others.Get(key)))
	return vips.Like(bgp.VIPsOf(announce.Plan(s, self).BGP), func(a, b *bgp.VIP) bool { return reflect.DeepEqual(a, b) })
}

func TestUpdatesEqualFullPlan(t *testing.T) {
	t.Parallel()
	in := bgp.Inputs{ControlPlane: bgp.ControlPlane{
		Addresses: []netip.Addr{addr("198.51.100.1")},
		Routers:   []netip.Addr{addr("192.0.2.254")},
	}}
	for seed := range seeds.Range(t, 100) {
		r := rand.New(rand.NewPCG(seed, 0))
		s := randomCluster(r)
		var planner bgp.Planner
		var vips bgp.VIPs
		before := planner.Configure(&s, self, vips, in)
		for step := range 40 {
			vips = changeService(r, &s, vips)
			var got bgp.Desired
			switch r.IntN(8) {
			case 0, 1:
				continue // the Planner skips this version
			case 2:
				got = planner.Configure(&s, self, vips, in)
			default:
				got = planner.Update(vips)
			}
			if want := bgp.Plan(&s, self, announce.Plan(&s, self).BGP, in); !reflect.DeepEqual(want, got) {
				t.Fatalf("seed %d, step %d: routes %q, want %q; these Services differ: %v",
					seed, step, lines(got), lines(want), got.Services.Differing(want.Services))
			}
			for c := range got.Services.Since(before.Services) {
				if reflect.DeepEqual(c.Before, c.After) {
					t.Fatalf("seed %d, step %d: the entry of %s was replaced by an equal one", seed, step, c.Key)
				}
			}
			before = got
		}
	}
}

// A HandoffGate passes on the newest entry of each VIP that has been ready, or has timed out, since it became desired.
func TestHandoffGateFollowsChanges(t *testing.T) {
	t.Parallel()
	for seed := range seeds.Range(t, 50) {
		r := rand.New(rand.NewPCG(seed, 0))
		s := cluster()
		var gate bgp.HandoffGate
		var desired bgp.VIPs
		dueAt := map[netip.Addr]time.Time{}
		now := begin
		for step := range 40 {
			if desired = changeService(r, &s, desired); r.IntN(4) == 0 {
				continue // the gate skips this version
			}
			now = now.Add(time.Second)
			var want bgp.VIPs
			ready := map[netip.Addr]bool{}
			before := dueAt
			dueAt = map[netip.Addr]time.Time{}
			for ip, vip := range desired.All() {
				ready[ip] = r.IntN(5) == 0
				switch {
				case ready[ip]:
					dueAt[ip] = now
				case before[ip].IsZero():
					dueAt[ip] = now.Add(bgp.HandoffGateLimit)
				default:
					dueAt[ip] = before[ip]
				}
				if !now.Before(dueAt[ip]) {
					want = want.With(ip, vip)
				}
			}
			if got, _ := gate.Step(desired, ready, now); !reflect.DeepEqual(want, got) {
				t.Fatalf("seed %d, step %d: these VIPs differ: %v", seed, step, got.Differing(want))
			}
		}
	}
}

// The periodic full plan replaces all tables with equal ones.
func TestEqualPlanSendsNothing(t *testing.T) {
	t.Parallel()
	first, second := cluster(), cluster()
	m, _ := up(t, config(), peerOpen())
	m.Set(plan(&first).Sessions[0].Routes)
	if sent := m.Ready().Send; len(sent) != 1 {
		t.Fatalf("the first plan sent %v, want one UPDATE", sent)
	}
	m.Set(plan(&second).Sessions[0].Routes)
	if sent := m.Ready().Send; len(sent) > 0 {
		t.Errorf("an equal plan sent %v", sent)
	}
}

//nolint:paralleltest // it counts the allocations of the process
func TestCostOfOneRoute(t *testing.T) {
	allocations := func(services int) float64 {
		s := cluster()
		var all []announce.Announcement
		for ip := addr("10.0.0.0"); len(all) < services; ip = ip.Next() {
			all = append(all, announce.Announcement{Service: model.ServiceKey{Name: ip.String()}, Address: ip})
		}
		vips := bgp.VIPsOf(all)
		var planner bgp.Planner
		var gate bgp.HandoffGate
		m, _ := up(t, config(), peerOpen())
		gate.Step(vips, nil, begin)
		planner.Configure(&s, self, bgp.VIPs{}, bgp.Inputs{})
		apply := func(vips bgp.VIPs, ip netip.Addr) {
			due, _ := gate.Step(vips, map[netip.Addr]bool{ip: true}, begin.Add(bgp.HandoffGateLimit))
			m.Set(planner.Update(due).Sessions[0].Routes)
			if len(m.Ready().Send) != 1 || m.Prefixes() != vips.Len() {
				t.Fatalf("the router has %d routes, want %d after one UPDATE", m.Prefixes(), vips.Len())
			}
		}
		apply(vips, netip.Addr{})
		next := 0
		return testing.AllocsPerRun(50, func() {
			ip := all[next].Address
			next++
			apply(vips.With(ip, nil), ip)
			apply(vips, ip)
		})
	}
	small, large := allocations(100), allocations(10_000)
	t.Logf("allocations: %.0f with 100 Services, %.0f with 10,000", small, large)
	if large > 3*small { // the tables are twice as deep
		t.Errorf("%.0f allocations with 10,000 Services, but %.0f with 100", large, small)
	}
}

// SPDX-License-Identifier: Apache-2.0

package gating_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/gating"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/core/table"
	"github.com/heraldlb/herald/internal/testing/seeds"
)

func ipAt(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}) }

func newConfig() *model.Snapshot {
	return &model.Snapshot{
		Nodes:             []model.Node{{Name: "n1"}, {Name: "n2"}},
		Pools:             []model.Pool{{Name: "p", Ranges: []model.Range{{From: ipAt(0), To: ipAt(20_000)}}}},
		BGPAdvertisements: []model.BGPAdvertisement{{Scope: model.Scope{AllPools: true}, AggregationLength: 32}},
		Peers:             []model.Peer{{Name: "tor"}},
	}
}

func newGate(ports fixedPorts) *gating.Gate {
	return &gating.Gate{
		Readiness:  readiness.Gate{Delay: 600 * time.Millisecond, Port: ports.health},
		Switchover: readiness.Switchover{Port: ports.health},
	}
}

// changeService replaces, adds or deletes one of a few Services, which may share IPs.
func changeService(r *rand.Rand, services model.Services) model.Services {
	i := r.IntN(4)
	svc := &model.Service{Key: model.ServiceKey{Name: fmt.Sprint(i)}, Assigned: []netip.Addr{ipAt(i / 2)}}
	if r.IntN(10) == 0 {
		return services.With(svc.Key, nil)
	}
	if r.IntN(5) > 0 {
		svc.Local, svc.DifferentPods, svc.HealthPort = true, true, uint16(1+i)
	}
	for _, node := range []model.NodeName{"n1", "n2"} {
		switch r.IntN(4) {
		case 0, 1:
			svc.Endpoints = append(svc.Endpoints, model.NodeEndpoints{Node: node, Count: 1 + r.IntN(2)})
		case 2:
			svc.Endpoints = append(svc.Endpoints, model.NodeEndpoints{Node: node, Terminating: 1})
		}
	}
	return services.With(svc.Key, svc)
}

// One gate gets the plan by its changes. The other gets a full plan for each step, in which every entry is new.
func TestChangesEqualFullPlans(t *testing.T) {
	t.Parallel()
	node := readiness.Node{HasRules: true}
	for seed := range seeds.Range(t, 100) {
		r := rand.New(rand.NewPCG(seed, 0))
		ports := fixedPorts{}
		following, full := newGate(ports), newGate(ports)
		plan := (&announce.Units{Self: "n1"}).Update(newConfig(), model.Services{})
		now := time.Unix(1, 0)
		for step := range 80 {
			for range r.IntN(3) { // the gate sees only the last version
				plan = plan.Update(plan.Config, changeService(r, plan.Services))
			}
			ports[uint16(1+r.IntN(4))] = r.IntN(2) == 0
			now = now.Add(time.Duration(r.IntN(1500)) * time.Millisecond)

			got := following.Step(now, plan, node)
			want := full.Step(now, plan.Update(newConfig(), plan.Services), node)

			if !reflect.DeepEqual(want, got) {
				t.Fatalf("seed %d, step %d: got %+v, want %+v; the routes differ for %v",
					seed, step, got, want, got.Routes.Differing(want.Routes))
			}
			if ip, found := misplacedVIP(plan, &got.State); found {
				t.Fatalf("seed %d, step %d: %s is misplaced in %+v", seed, step, ip, got.State)
			}
		}
	}
}

// misplacedVIP finds a local VIP that is not either open or waiting, or an IP that the gate should have forgotten.
func misplacedVIP(plan *announce.Units, state *readiness.State) (netip.Addr, bool) {
	for _, ip := range []netip.Addr{ipAt(0), ipAt(1)} {
		open, waiting := state.Open.Get(ip), state.Waiting[ip] != ""
		switch vip := plan.VIPs.Get(ip); {
		case vip == nil && (open || waiting), vip != nil && vip.Local && open == waiting:
			return ip, true
		}
	}
	return netip.Addr{}, false
}

// plainService returns the Service that has IP number i.
func plainService(i int) *model.Service {
	return &model.Service{
		Key:       model.ServiceKey{Name: fmt.Sprint(i)},
		Assigned:  []netip.Addr{ipAt(i)},
		Endpoints: []model.NodeEndpoints{{Node: "n1", Count: 1}},
	}
}

// plainPlan returns a plan with n Services.
func plainPlan(n int) *announce.Units {
	services := map[model.ServiceKey]*model.Service{}
	for i := range n {
		svc := plainService(i)
		services[svc.Key] = svc
	}
	return (&announce.Units{Self: "n1"}).Update(newConfig(), table.Of(services))
}

// The periodic full plan replaces all tables with equal ones.
func TestEqualPlanChangesNothing(t *testing.T) {
	t.Parallel()
	g := newGate(nil)
	node := readiness.Node{HasRules: true}
	first := g.Step(time.Unix(1, 0), plainPlan(3), node)
	second := g.Step(time.Unix(2, 0), plainPlan(3), node)
	if first.Routes.Len() != 3 || second.Routes != first.Routes || !second.State.Equal(&first.State) {
		t.Errorf("first %+v, then %+v; want the same three routes", first, second)
	}
}

//nolint:paralleltest // it counts the allocations of the process
func TestCostOfNewService(t *testing.T) {
	const runs = 50
	node := readiness.Node{HasRules: true}
	allocations := func(services int) float64 {
		g, plan, now := newGate(nil), plainPlan(services), time.Unix(1, 0)
		g.Step(now, plan, node)
		var plans []*announce.Units
		for i := range runs + 1 {
			svc := plainService(services + i)
			plan = plan.Update(plan.Config, plan.Services.With(svc.Key, svc))
			plans = append(plans, plan)
		}
		return testing.AllocsPerRun(runs, func() {
			now = g.Step(now, plans[0], node).Next
			if got := g.Step(now, plans[0], node).Routes.Len(); got != plans[0].VIPs.Len() {
				t.Fatalf("%d routes, want %d", got, plans[0].VIPs.Len())
			}
			plans = plans[1:]
		})
	}
	small, large := allocations(100), allocations(10_000)
	t.Logf("allocations: %.0f with 100 Services, %.0f with 10,000", small, large)
	if large > 3*small { // the tables are twice as deep
		t.Errorf("%.0f allocations with 10,000 Services, but %.0f with 100", large, small)
	}
}

// SPDX-License-Identifier: Apache-2.0

package ruleset_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/testing/seeds"
)

func ipAt(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}) }

// twoPools has the IPs 0 to 3, which are advertised with BGP and have a gateway, and others that need no rules.
func twoPools() *model.Snapshot {
	routed := model.Scope{Pools: []string{"routed"}}
	return &model.Snapshot{
		Nodes: []model.Node{{Name: "n1"}},
		Pools: []model.Pool{
			{Name: "plain", Ranges: []model.Range{{From: ipAt(4), To: ipAt(20_000)}}, AllowEgress: true},
			{Name: "routed", Ranges: []model.Range{{From: ipAt(0), To: ipAt(3)}}},
		},
		L2Advertisements: []model.L2Advertisement{
			{Name: "all", Scope: model.Scope{AllPools: true}},
			{Name: "routed", Scope: routed, Gateways: [2]netip.Addr{addr("203.0.113.1")}},
		},
		BGPAdvertisements: []model.BGPAdvertisement{{Scope: routed, AggregationLength: 32}},
	}
}

// changeService replaces, adds or deletes one of a few Services, which may share IPs.
func changeService(r *rand.Rand, services model.Services) model.Services {
	key := model.ServiceKey{Name: fmt.Sprint(r.IntN(5))}
	if r.IntN(4) == 0 {
		return services.With(key, nil)
	}
	svc := &model.Service{
		Key: key, Created: time.Unix(r.Int64N(3), 0), Local: true, BackendKey: "app", Assigned: list(ipAt(r.IntN(8))),
	}
	if r.IntN(2) == 0 {
		svc.Endpoints = []model.NodeEndpoints{{Node: "n1", Count: 1}}
	}
	if r.IntN(2) == 0 {
		svc.Egress = &model.Egress{LocalPodIPs: list(pod)}
	}
	return services.With(key, svc)
}

func TestCollectorEqualsFullPlan(t *testing.T) {
	t.Parallel()
	for seed := range seeds.Range(t, 50) {
		r := rand.New(rand.NewPCG(seed, 0))
		var collector ruleset.Collector
		plan := (&announce.Units{Self: "n1"}).Update(twoPools(), model.Services{})
		got := collector.Update(plan)
		for step := range 40 {
			for range r.IntN(3) { // the Collector sees only the last version
				plan = plan.Update(plan.Config, changeService(r, plan.Services))
			}
			if inputs := collector.Update(plan); inputs != nil {
				got = inputs
			}
			if want := inputsOf(plan.Config.WithServices(plan.Services)); !reflect.DeepEqual(want, got) {
				t.Fatalf("seed %d, step %d: got %+v, want %+v", seed, step, got, want)
			}
		}
	}
}

//nolint:paralleltest // it counts the allocations of the process
func TestCostOfServiceWithoutRules(t *testing.T) {
	allocations := func(count int) float64 {
		s := twoPools()
		for i := range count {
			key := model.ServiceKey{Name: fmt.Sprint(i)}
			s.Services = append(s.Services, model.Service{Key: key, Assigned: list(ipAt(i))})
		}
		all := (&announce.Units{Self: "n1"}).Update(s.Split())
		var fewer []*announce.Units
		for _, svc := range s.Services[49:100] {
			fewer = append(fewer, all.Update(all.Config, all.Services.With(svc.Key, nil)))
		}
		var collector ruleset.Collector
		collector.Update(all)
		return testing.AllocsPerRun(50, func() {
			if collector.Update(fewer[0]) != nil || collector.Update(all) != nil {
				t.Fatal("a Service that needs no rules has changed the Inputs")
			}
			fewer = fewer[1:]
		})
	}
	small, large := allocations(100), allocations(10_000)
	t.Logf("allocations: %.0f with 100 Services, %.0f with 10,000", small, large)
	if large > 3*small { // the tables are twice as deep
		t.Errorf("%.0f allocations with 10,000 Services, but %.0f with 100", large, small)
	}
}

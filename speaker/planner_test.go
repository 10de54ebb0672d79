// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"maps"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
)

func TestElectionPlanHasNodeIPs(t *testing.T) {
	t.Parallel()
	ip := netip.MustParseAddr
	external := []netip.Addr{ip("203.0.113.1")}
	nodes := []model.Node{
		{Name: "dual", Addresses: []netip.Addr{ip("2001:db8::1"), ip("192.0.2.1")}, ExternalAddresses: external},
		{Name: "external", ExternalAddresses: external},
		{Name: "none"},
	}
	var in engineInput
	in.update(&announce.Units{Config: &model.Snapshot{Nodes: nodes}}, false)
	got := in.nodeIPs
	want := map[model.NodeName]netip.Addr{"dual": ip("2001:db8::1"), "external": ip("203.0.113.1")}
	if !maps.Equal(got, want) {
		t.Errorf("NodeIPs = %v, want %v", got, want)
	}
}

// TestFullPlan checks that the periodic full plan changes nothing by itself, and corrects a plan that has gone wrong.
func TestFullPlan(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1")
		defer w.stopAll()
		w.advertise(true, true)
		w.startAll()
		s := w.alive["n1"].speaker
		expect := func(when string, plans, differences float64) {
			t.Helper()
			synctest.Wait()
			metrics := s.planner.metrics.Client
			gotPlans, gotDifferences := testutil.ToFloat64(metrics.FullPlans), testutil.ToFloat64(metrics.PlanDifferences)
			if gotPlans != plans || gotDifferences != differences || len(w.answering()) != 1 {
				t.Errorf("%s: %v full plans with %v differences, want %v with %v; %v answer",
					when, gotPlans, gotDifferences, plans, differences, w.answering())
			}
		}
		w.written()
		time.Sleep(10 * time.Minute)
		expect("after 10 minutes", 1, 0)
		if writes := w.written(); writes != "" {
			t.Errorf("the speaker writes:\n%s", writes)
		}

		wrong := *s.planner.planned.Load()
		wrong.units = wrong.units.Update(wrong.units.Config, model.Services{})
		s.planner.planned.Store(&wrong)
		s.view()
		time.Sleep(time.Second)
		expect("a plan without its Service, group and VIP", 2, 3)
		if !s.planner.planned.Load().units.HasService(slices.Collect(wrong.services.Keys())[0]) {
			t.Error("the full plan was not adopted")
		}
	})
}

func TestUnusedPeersFollowTheAdvertisements(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1")
		defer w.stopAll()
		w.advertise(true, false)
		w.startAll()
		unused := &w.alive["n1"].speaker.planner.metrics.UnusedPeers
		if got := unused.Get(); len(got) != 1 || got[0] != "tor" {
			t.Errorf("without a BGPAdvertisement: unused peers %q, want tor", got)
		}
		w.advertise(true, true)
		w.converge("a BGPAdvertisement is created")
		if got := unused.Get(); len(got) > 0 {
			t.Errorf("with a BGPAdvertisement: unused peers %q, want none", got)
		}
	})
}

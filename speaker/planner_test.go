// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"maps"
	"net/netip"
	"testing"
	"testing/synctest"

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

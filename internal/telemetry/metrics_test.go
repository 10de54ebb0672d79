// SPDX-License-Identifier: Apache-2.0

package telemetry_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/bgp/bfd"
	"github.com/heraldlb/herald/internal/telemetry"
)

// TestAllBGPMetrics: every metric of BGP and BFD that MetalLB has is served for
// a peer, with its own value, and is gone when the peer is.
func TestAllBGPMetrics(t *testing.T) {
	t.Parallel()
	states := []bgp.SessionState{
		{Peer: "tor", Router: "192.0.2.254:179", VRF: "red", State: bgp.Established, Prefixes: 2,
			Sent: bgp.MessageCounts{
				bgp.TypeUpdate:       3,
				bgp.TypeOpen:         4,
				bgp.TypeNotification: 6,
				bgp.TypeKeepalive:    7,
				bgp.TypeRouteRefresh: 9,
			},
			Received: bgp.MessageCounts{bgp.TypeUpdate: 98, bgp.TypeOpen: 5, bgp.TypeKeepalive: 8},
		},
		{Peer: "tor-again", Router: "192.0.2.254:179", VRF: "red", State: bgp.Active},
	} // two peers for one router
	sessions := []bfd.Status{{
		Key: bfd.Key{
			Peer:   netip.MustParseAddr("192.0.2.254"),
			Device: "red",
		}, State: bfd.Up, Counters: bfd.Counters{Received: 12, Sent: 13, Ups: 14, Downs: 15},
	}}
	m := telemetry.NewSpeakerMetrics(telemetry.Sources{
		BGP: func() []bgp.SessionState { return states }, BFD: func() []bfd.Status { return sessions },
	})
	want := map[string]float64{
		"metallb_bgp_session_up": 1, "metallb_bgp_announced_prefixes_total": 2, "metallb_bgp_updates_total": 3,
		"metallb_bgp_opens_sent":     4,
		"metallb_bgp_opens_received": 5, "metallb_bgp_notifications_sent": 6, "metallb_bgp_keepalives_sent": 7,
		"metallb_bgp_keepalives_received": 8,
		"metallb_bgp_route_refresh_sent":  9, "metallb_bgp_total_sent": 29, "metallb_bgp_total_received": 111,
		"metallb_bgp_updates_total_received": 98,
		"metallb_bfd_session_up":             1, "metallb_bfd_control_packet_input": 12,
		"metallb_bfd_control_packet_output": 13,
		"metallb_bfd_session_up_events":     14, "metallb_bfd_session_down_events": 15,
	}
	got := map[string]float64{}
	served := func() {
		t.Helper()
		clear(got)
		families, err := m.Registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			if !strings.HasPrefix(f.GetName(), "metallb_bgp_") && !strings.HasPrefix(f.GetName(), "metallb_bfd_") {
				continue
			}
			for _, x := range f.GetMetric() {
				got[f.GetName()] = x.GetCounter().GetValue() + x.GetGauge().GetValue()
				peer := map[bool]string{true: "192.0.2.254:179",
					false: "192.0.2.254"}[strings.HasPrefix(f.GetName(), "metallb_bgp_")]
				l := x.GetLabel()
				hasLabel := func(i int, name, value string) bool {
					return l[i].GetName() == name && l[i].GetValue() == value
				}
				if len(l) != 2 || !hasLabel(0, "peer", peer) || !hasLabel(1, "vrf", "red") {
					t.Errorf("%s has the labels %v", f.GetName(), l)
				}
			}
		}
	}
	served()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	states = nil
	sessions = nil
	served()
	if len(got) > 0 {
		t.Errorf("a deleted peer still has %v", got)
	}
}

// TestBFDOfInterface: the interface of a link-local router is no VRF.
func TestBFDOfInterface(t *testing.T) {
	t.Parallel()
	sessions := []bfd.Status{{Key: bfd.Key{Peer: netip.MustParseAddr("fe80::1%eth1"), Device: "eth1"}}}
	families, err := telemetry.NewSpeakerMetrics(
		telemetry.Sources{BFD: func() []bfd.Status { return sessions }},
	).Registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	seen := false
	for _, f := range families {
		if f.GetName() != "metallb_bfd_session_up" {
			continue
		}
		seen = true
		if l := f.GetMetric()[0].GetLabel(); l[0].GetValue() != "fe80::1%eth1" || l[1].GetValue() != "" {
			t.Errorf("labels %v", l)
		}
	}
	if !seen {
		t.Error("metallb_bfd_session_up is missing")
	}
}

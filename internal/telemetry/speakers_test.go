// SPDX-License-Identifier: Apache-2.0

package telemetry_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/telemetry"
)

func TestSpeakers(t *testing.T) {
	t.Parallel()
	m := telemetry.NewSpeakerMetrics(telemetry.Sources{Speakers: func() []liveness.View {
		return []liveness.View{{
			Isolated: true, IsolatedInterfaces: []string{"eth1"},
			Nodes: []liveness.PeerView{{Node: "a", Up: true}, {Node: "b"}},
		}}
	}})
	const want = `
# HELP herald_speaker_isolated_interfaces Interfaces with a carrier but no reachable node or gateway.
# TYPE herald_speaker_isolated_interfaces gauge
herald_speaker_isolated_interfaces 1
# HELP herald_speaker_isolated_bool 1 if no other speaker is reachable.
# TYPE herald_speaker_isolated_bool gauge
herald_speaker_isolated_bool 1
# HELP herald_speakers_alive Other live speakers.
# TYPE herald_speakers_alive gauge
herald_speakers_alive 1
# HELP herald_speakers_known Other speakers, alive or still monitored.
# TYPE herald_speakers_known gauge
herald_speakers_known 2
`
	err := testutil.GatherAndCompare(m.Registry, strings.NewReader(want), "herald_speaker_isolated_interfaces",
		"herald_speaker_isolated_bool", "herald_speakers_alive", "herald_speakers_known")
	if err != nil {
		t.Error(err)
	}
}

func TestControlPlane(t *testing.T) {
	t.Parallel()
	var status *controlplane.Status
	m := telemetry.NewSpeakerMetrics(telemetry.Sources{ControlPlane: func() *controlplane.Status { return status }})
	values := func() (out []string) {
		families, err := m.Registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			if name, ok := strings.CutPrefix(f.GetName(), "herald_vip_"); ok {
				out = append(out, fmt.Sprint(name, "=", f.GetMetric()[0].GetGauge().GetValue()))
			}
		}
		return out
	}
	if got := values(); got != nil {
		t.Errorf("a node outside the control plane has %v", got)
	}
	status = &controlplane.Status{
		Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.9")},
		Nodes: []controlplane.Node{
			{Serving: true, Best: controlplane.Ready},
			{Best: controlplane.Responding},
			{Best: controlplane.Ready, Unreachable: true},
			{Best: controlplane.NotResponding},
		},
	}
	const want = "api_server_health=3 backups=1 problem_bool=0 serving_bool=1"
	if got := strings.Join(values(), " "); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

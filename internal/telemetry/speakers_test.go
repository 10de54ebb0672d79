// SPDX-License-Identifier: Apache-2.0

package telemetry_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/heraldlb/herald/internal/core/members"
	"github.com/heraldlb/herald/internal/core/vip"
	"github.com/heraldlb/herald/internal/telemetry"
)

func TestSpeakers(t *testing.T) {
	t.Parallel()
	m := telemetry.NewSpeakerMetrics(telemetry.Sources{Speakers: func() []members.State {
		return []members.State{{
			CutOff: true, Deaf: []string{"eth1"},
			Nodes: []members.NodeState{{Node: "a", Up: true}, {Node: "b"}},
		}}
	}})
	const want = `
# HELP herald_speaker_deaf_interfaces Interfaces that have a carrier, and on which no other node and no gateway answers any more.
# TYPE herald_speaker_deaf_interfaces gauge
herald_speaker_deaf_interfaces 1
# HELP herald_speaker_cut_off_bool 1 if this speaker hears no other speaker: its node may be cut off, or all others are dead.
# TYPE herald_speaker_cut_off_bool gauge
herald_speaker_cut_off_bool 1
# HELP herald_speakers_alive Other speakers that are alive.
# TYPE herald_speakers_alive gauge
herald_speakers_alive 1
# HELP herald_speakers_known Other speakers that are alive, or that disappeared and that this one still looks for.
# TYPE herald_speakers_known gauge
herald_speakers_known 2
`
	err := testutil.GatherAndCompare(m.Registry, strings.NewReader(want),
		"herald_speaker_deaf_interfaces", "herald_speaker_cut_off_bool", "herald_speakers_alive", "herald_speakers_known")
	if err != nil {
		t.Error(err)
	}
}

func TestControlPlane(t *testing.T) {
	t.Parallel()
	var status *vip.Status
	m := telemetry.NewSpeakerMetrics(telemetry.Sources{ControlPlane: func() *vip.Status { return status }})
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
	status = &vip.Status{
		Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.9")},
		Nodes:     []vip.Node{{Serves: true, Best: vip.Ready}, {Best: vip.Answering}, {Best: vip.Ready, Unheard: true}, {Best: vip.Silent}},
	}
	if got, want := strings.Join(values(), " "), "api_server_health=3 problem_bool=0 serves_bool=1 successors=1"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

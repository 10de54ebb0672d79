// SPDX-License-Identifier: Apache-2.0

package telemetry_test

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/heraldlb/herald/internal/core/members"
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

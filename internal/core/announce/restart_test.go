// SPDX-License-Identifier: Apache-2.0

package announce_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
)

// One router is enough to keep an IP reachable, but every IP needs one.
func TestRestartTime(t *testing.T) {
	t.Parallel()
	r, key := outcomes(func(s *model.Snapshot) {
		byBGP(s)
		s.Services[0].Assigned = append(s.Services[0].Assigned, netip.MustParseAddr("2001:db8::1"))
		s.Services[0].AssignedPools = []string{"p"}
		s.Peers = append(s.Peers,
			model.Peer{Name: "tor2", Address: netip.MustParseAddr("192.0.2.253")},
			model.Peer{Name: "tor6", Address: netip.MustParseAddr("2001:db8::fe")})
	})
	for _, tt := range []struct {
		negotiated map[string]time.Duration
		want       time.Duration
	}{
		{nil, 0},
		{map[string]time.Duration{"tor": time.Minute, "tor2": time.Minute}, 0},
		{map[string]time.Duration{"tor": time.Hour, "tor6": time.Minute}, time.Minute},
		{map[string]time.Duration{"tor": time.Minute, "tor2": time.Second, "tor6": time.Hour}, time.Minute},
	} {
		sessions := announce.Sessions{Up: []string{"tor", "tor2", "tor6"}, RestartTimes: tt.negotiated}
		reports := &announce.Reports{Speakers: speakers("a:"), Sessions: map[model.NodeName]announce.Sessions{"a": sessions}}
		if got := r.Outcomes(reports).Outcome(key.Whole(), none).Announcer.RestartTime; got != tt.want {
			t.Errorf("sessions with %v: restart time %v, want %v", tt.negotiated, got, tt.want)
		}
	}
}

func TestMayBeRestart(t *testing.T) {
	t.Parallel()
	previous := routedBy("a")
	previous.RestartTime = time.Minute
	waits := announce.Sessions{Up: []string{"tor"}, Waiting: []model.ServiceKey{{Namespace: "default", Name: "web"}}}
	for _, tt := range []struct {
		name     string
		change   func(*model.Service)
		sessions announce.Sessions
		want     bool
	}{
		{name: "no session", change: func(*model.Service) {}, want: true},
		{name: "a new session without the route", change: func(*model.Service) {}, sessions: waits},
		{name: "a new IP", change: func(s *model.Service) { s.Tentative = s.Assigned }},
		{name: "the Pod has moved", change: func(s *model.Service) {
			s.Local = true
			s.Endpoints = []model.NodeEndpoints{{Node: "b", Count: 1}}
		}},
	} {
		r, key := outcomes(func(s *model.Snapshot) {
			byBGP(s)
			tt.change(&s.Services[0])
		})
		reports := &announce.Reports{
			Speakers:       speakers("a:", "b:"),
			Sessions:       map[model.NodeName]announce.Sessions{"a": tt.sessions},
			NodesInService: map[model.NodeName]bool{"a": true, "b": true},
		}
		if got := r.Outcomes(reports).Outcome(key.Whole(), previous).MayBeRestart; got != tt.want {
			t.Errorf("%s: MayBeRestart is %t, want %t", tt.name, got, tt.want)
		}
	}
}

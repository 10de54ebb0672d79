// SPDX-License-Identifier: Apache-2.0

package bgp_test

import (
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
)

func isUpdate(m bgp.Message) bool { return m.Type() == bgp.TypeUpdate }

// firstUpdate runs a Machine from begin until it sends an UPDATE, and returns how long that took. The plan is outdated
// until current.
func firstUpdate(t *testing.T, m *bgp.Machine, absence *bgp.Absence, current time.Duration) time.Duration {
	t.Helper()
	var elapsed time.Duration
	for {
		m.Withhold(absence.WithholdUntil(elapsed < current))
		m.Tick(begin.Add(elapsed))
		if slices.ContainsFunc(m.Ready().Send, isUpdate) {
			return elapsed
		}
		if !m.Next().After(begin.Add(elapsed)) {
			t.Fatalf("after %v, the routes are withheld without a deadline", elapsed)
		}
		elapsed = min(m.Next().Sub(begin), current)
	}
}

// A node that returns withholds its routes only if it was gone for long, and only while its plan is outdated.
func TestReturningNode(t *testing.T) {
	t.Parallel()
	const never = time.Hour
	tests := []struct {
		name string
		// silence is how long the router was silent before the session came up at begin, or 0 for the first session.
		silence time.Duration
		// current is when the plan is no longer outdated, and want when the first UPDATE is sent.
		current, want time.Duration
	}{
		{"long outage", 70 * time.Second, 3 * time.Second, 3 * time.Second},
		{"long outage without an API server", 70 * time.Second, never, bgp.WithholdLimit},
		{"long outage of the router alone", 70 * time.Second, 0, 0},
		{"short outage", 20 * time.Second, 3 * time.Second, 0},
		{"reset between two keepalives without an API server", 30 * time.Second, never, 0},
		{"first session without an API server", 0, never, 0},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			var absence bgp.Absence
			if tt.silence > 0 {
				absence.Heard(begin.Add(-tt.silence))
			}
			m := bgp.NewMachine(config(), begin)
			m.Set(routesOf(bgp.Route{Prefix: pfx("198.51.100.1/32")}))
			open := peerOpen()
			open.Hold = 0 // leaves no other timer
			for _, msg := range []bgp.Message{open, bgp.Keepalive{}} {
				absence.Heard(begin)
				m.Receive(msg, begin)
			}
			if elapsed := firstUpdate(t, m, &absence, tt.current); elapsed != tt.want {
				t.Errorf("the routes were sent after %v, want %v", elapsed, tt.want)
			}
		})
	}
}

func TestOnlyInitialRoutesAreWithheld(t *testing.T) {
	t.Parallel()
	m, _ := up(t, config(), peerOpen(), bgp.Route{Prefix: pfx("198.51.100.1/32")})
	m.Withhold(begin.Add(time.Hour))
	m.Set(bgp.Routes{})
	if !slices.ContainsFunc(m.Ready().Send, isUpdate) {
		t.Error("the route was not withdrawn")
	}
}

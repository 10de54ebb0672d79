// SPDX-License-Identifier: Apache-2.0

package bgp_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/bgp"
)

func TestStartup(t *testing.T) {
	t.Parallel()
	a, b := addr("192.0.2.1"), addr("2001:db8::1")
	desired := []bgp.Session{
		{Peer: "a", Key: bgp.Key{Endpoint: bgp.Endpoint{Address: a}}},
		{Peer: "b", Key: bgp.Key{Endpoint: bgp.Endpoint{Address: b}}},
	}
	aUp := bgp.SessionState{Peer: "a", Address: a, State: bgp.Established}
	aDown := bgp.SessionState{Peer: "a", Address: a, State: bgp.Active}
	aHeld := bgp.SessionState{Peer: "a", Address: a, State: bgp.Active, Conflict: true}
	bUp := bgp.SessionState{Peer: "b", Address: b, State: bgp.Established}
	bDown := bgp.SessionState{Peer: "b", Address: b, State: bgp.OpenConfirm}
	bHeld := bgp.SessionState{Peer: "b", Address: b, State: bgp.Active, Conflict: true}
	type states = []bgp.SessionState
	type routers = []netip.Addr
	tests := map[string]struct {
		states            states
		elsewhere, shared routers
		want              []string
	}{
		"not started":               {want: []string{"a", "b"}},
		"both refuse":               {states: states{aDown, bDown}, want: []string{"a", "b"}},
		"both up":                   {states: states{aUp, bUp}, elsewhere: routers{a, b}},
		"one router is down":        {states: states{aUp, bDown}, elsewhere: routers{a}},
		"one refuses only this":     {states: states{aUp, bDown}, elsewhere: routers{a, b}, want: []string{"b"}},
		"one is not started":        {states: states{aUp}, elsewhere: routers{b}, want: []string{"b"}},
		"another program has both":  {states: states{aHeld, bHeld}, elsewhere: routers{a, b}},
		"another program has one":   {states: states{aHeld, bDown}, want: []string{"b"}},
		"speaker vip will hand one": {states: states{aHeld, bHeld}, shared: routers{a}, want: []string{"a"}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := bgp.Startup{
				Desired:       desired,
				States:        tt.states,
				SharedRouters: tt.shared,
				UpElsewhere:   func(router netip.Addr) bool { return slices.Contains(tt.elsewhere, router) },
			}
			if diff := cmp.Diff(tt.want, s.Awaited()); diff != "" {
				t.Errorf("awaited sessions (-want +got):\n%s", diff)
			}
		})
	}
}

// However a router refuses a starting speaker for 45 seconds, the next attempt comes before the ready timeout.
func TestBackoffOutlastsIdleHold(t *testing.T) {
	t.Parallel()
	const idleHold = 45 * time.Second
	for _, outcome := range []bgp.Outcome{bgp.Unreachable, bgp.Refused} {
		for _, took := range []time.Duration{0, time.Second, 5 * time.Second} {
			for _, random := range []float64{0, 0.25, 0.5, 0.75, 1} {
				var b bgp.Backoff
				var now time.Duration
				for now < idleHold {
					now += took + b.Wait(outcome, took, random)
				}
				if now > bgp.DefaultReadyTimeout-5*time.Second {
					t.Errorf("outcome %d after %v, jitter %v: the first accepted attempt is at %v",
						outcome, took, random, now)
				}
			}
		}
	}
}

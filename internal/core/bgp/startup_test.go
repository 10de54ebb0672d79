// SPDX-License-Identifier: Apache-2.0

package bgp_test

import (
	"net/netip"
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
	type remote = []bgp.RemoteSession
	bothUp := remote{{Peer: "a", Router: a, Up: true}, {Peer: "b", Router: b, Up: true}}
	onlyAUp := remote{{Peer: "a", Router: a, Up: true}, {Peer: "b", Router: b}}
	otherB := bgp.RemoteSession{Peer: "b", Router: addr("2001:db8:1::1"), Up: true}
	tests := map[string]struct {
		states states
		remote remote
		shared []netip.Addr
		want   []string
	}{
		"not started":                {remote: bothUp, want: []string{"a", "b"}},
		"both refuse":                {states: states{aDown, bDown}, remote: onlyAUp, want: []string{"a", "b"}},
		"no other node":              {states: states{aDown, bDown}},
		"no other node is up":        {states: states{aDown, bDown}, remote: remote{{Peer: "a", Router: a}}},
		"both up":                    {states: states{aUp, bUp}, remote: bothUp},
		"one router is down":         {states: states{aUp, bDown}, remote: onlyAUp},
		"one refuses only this node": {states: states{aUp, bDown}, remote: bothUp, want: []string{"b"}},
		"one is not started":         {states: states{aUp}, remote: bothUp, want: []string{"b"}},
		"a BGPPeer for each node": {
			states: states{aUp, bDown}, remote: remote{{Peer: "b2", Router: b, Up: true}}, want: []string{"b"},
		},
		"a router IP for each link":                             {states: states{aUp, bDown}, remote: remote{otherB}, want: []string{"b"}},
		"the router of this rack is down":                       {states: states{aUp, bDown}, remote: append(remote{otherB}, onlyAUp...)},
		"another program has both":                              {states: states{aHeld, bHeld}, remote: bothUp},
		"another program has one, and the other router is down": {states: states{aHeld, bDown}, remote: onlyAUp},
		"speaker vip will hand one over": {
			states: states{aHeld, bHeld}, remote: bothUp, shared: []netip.Addr{a}, want: []string{"a"},
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := bgp.Startup{
				Desired:       desired,
				States:        tt.states,
				UsedPeers:     []string{"a", "b"},
				SharedRouters: tt.shared,
				Remote:        func() []bgp.RemoteSession { return tt.remote },
			}
			if diff := cmp.Diff(tt.want, s.Awaited()); diff != "" {
				t.Errorf("awaited sessions (-want +got):\n%s", diff)
			}
		})
	}
}

func TestStartupAwaitsOnlySessionsWithRoutes(t *testing.T) {
	t.Parallel()
	tor, gateway := addr("192.0.2.1"), addr("2001:db8::1")
	uplink := bgp.SessionName("uplinks", "2001:db8::1%eth0")
	desired := []bgp.Session{
		{Peer: "tor", Key: bgp.Key{Endpoint: bgp.Endpoint{Address: tor}}},
		{Peer: uplink, Key: bgp.Key{Endpoint: bgp.Endpoint{Address: gateway}}},
	}
	tests := map[string]struct {
		used   []string
		shared []netip.Addr
		want   []string
	}{
		"no routes":                   {},
		"routes for one peer":         {used: []string{"tor"}, want: []string{"tor"}},
		"routes for default gateways": {used: []string{"uplinks"}, want: []string{uplink}},
		"only the control-plane VIP":  {shared: []netip.Addr{tor}, want: []string{"tor"}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := bgp.Startup{
				Desired:       desired,
				UsedPeers:     tt.used,
				SharedRouters: tt.shared,
				Remote:        func() []bgp.RemoteSession { return []bgp.RemoteSession{{Peer: "tor", Up: true}} },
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

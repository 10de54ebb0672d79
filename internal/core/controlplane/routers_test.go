// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"net/netip"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// speaker vip waits for a restarting speaker only if the router has agreed to keep the routes.
func TestSpeakerSessionRestartTime(t *testing.T) {
	t.Parallel()
	session := bgp.Session{Peer: "tor", Timers: bgp.Timers{Restart: 30 * time.Second}}
	session.Key.Address = netip.MustParseAddr("192.0.2.1")
	for _, negotiated := range []time.Duration{0, 30 * time.Second} {
		states := []bgp.SessionState{{Peer: "tor", State: bgp.Established, RestartTime: negotiated}}
		got := SpeakerSessions(bgp.Desired{Sessions: []bgp.Session{session}}, states)[0]
		if !got.Up || got.RestartTime != negotiated {
			t.Errorf("got %+v, want it up with a restart time of %v", got, negotiated)
		}
	}
}

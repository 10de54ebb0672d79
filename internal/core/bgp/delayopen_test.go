// SPDX-License-Identifier: Apache-2.0

package bgp_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// A delayed OPEN is sent exactly once: in the router's format, or in the ordinary one if the router waits too.
func TestDelayOpen(t *testing.T) {
	t.Parallel()
	for name, router := range map[string]struct{ waits, extended bool }{
		"ordinary": {}, "extended": {extended: true}, "waiting": {waits: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			now := time.Unix(1, 0)
			key := bgp.Key{LocalAS: 1, PeerAS: 2, V4: true}
			m := bgp.NewMachine(bgp.Config{Session: bgp.Session{Key: key}, DelayOpen: true}, now)
			m.Tick(now)
			if sent := m.Ready().Send; len(sent) > 0 {
				t.Fatalf("sent %v without waiting", sent)
			}
			if router.waits {
				now = m.Next()
				m.Tick(now)
			}
			id := netip.MustParseAddr("192.0.2.1")
			m.Receive(bgp.Open{Version: 4, AS: 2, RouterID: id, V4: true, ExtendedParameters: router.extended}, now)
			m.Tick(now.Add(time.Second))
			want := bgp.Open{AS: 1, V4: true, ExtendedParameters: router.extended}
			if sent := m.Ready().Send; len(sent) != 2 || sent[0] != want || sent[1].Type() != bgp.TypeKeepalive {
				t.Errorf("sent %+v, want %+v and a KEEPALIVE", sent, want)
			}
		})
	}
}

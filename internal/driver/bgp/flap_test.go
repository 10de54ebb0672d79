// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// FRR drops the session when its port goes down, and the node is not told. The session has no hold timer, so only
// LinkRestored can bring the route back.
func TestRoutedPortFlaps(t *testing.T) {
	t.Parallel()
	const n = 170
	w := newWorld(t, n)
	f := startFRR(t, w.router, numbered(frrPlain, n))
	hasRoute := func() bool { return w.router.HasRoute(t, netip.MustParsePrefix(prefix4)) }
	s := session(w.router4(n), route(prefix4))
	s.Timers = bgp.Timers{Hold: 0, Connect: time.Second}
	d := speak(t)
	d.Set(desired(s))
	await(t, "the router has the route", hasRoute)

	d.LinkRestored() // another link
	probed := awaitState(t, d, "tor", func(s bgp.SessionState) bool { return s.Sent[bgp.TypeKeepalive] > 1 })
	if !established(probed) || !hasRoute() {
		t.Fatalf("a working session was disturbed: %+v", probed)
	}

	// A longer outage would outlast the router's retransmissions. Instead, drop the old connection's NOTIFICATION and
	// FIN. ACKs must pass, or the node may retransmit the KEEPALIVE above forever, and never send the next one.
	w.router.NFT(t, `table inet flap {
		set fresh { type inet_service; flags dynamic; }
		chain out {
			type filter hook output priority 0;
			tcp flags syn add @fresh { tcp dport }
			tcp dport != @fresh tcp flags & (fin | psh) != 0 drop
		}
	}`)
	w.router.Down(t, "eth0")
	await(t, "the router drops the session", func() bool {
		return strings.Contains(f.Show("show bgp neighbors"), "dropped 1")
	})
	w.router.Up(t, "eth0")
	d.LinkRestored()
	awaitState(t, d, "tor", func(s bgp.SessionState) bool { return established(s) && s.Since.After(probed.Since) })
	await(t, "the route is back", hasRoute)
}

// A session waits for connectTime, unless a link comes back or connectTime changes.
func TestConnectTime(t *testing.T) {
	t.Parallel()
	const n = 171
	w := newWorld(t, n)
	attempts := resets(t, w.router)
	s := session(w.router4(n))
	s.Timers.Connect = time.Hour
	d := speak(t)
	d.Set(desired(s))
	await(t, "the first attempt", func() bool { return attempts() > 0 })
	d.Set(desired(s))
	time.Sleep(2 * bgp.RetryInterval)
	if got := attempts(); got != 1 {
		t.Fatalf("%d attempts within connectTime", got)
	}
	d.LinkRestored()
	await(t, "an attempt after the link is back", func() bool { return attempts() == 2 })
	s.Timers.Connect = 2 * time.Hour
	d.Set(desired(s))
	await(t, "an attempt after the change", func() bool { return attempts() == 3 })
}

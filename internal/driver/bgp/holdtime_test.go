// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/bgp"
	bgpdriver "github.com/heraldlb/herald/internal/driver/bgp"
	"github.com/heraldlb/herald/internal/testing/router"
)

const defaultHold = 9 * time.Second

// withDefaults gives a session the settings of a BGPPeer that has only the required fields.
func withDefaults(s bgp.Session) bgp.Session {
	s.Key.GracefulRestart = true
	s.Timers = bgp.Timers{
		Hold: 90 * time.Second, PreferredHold: defaultHold, Keepalive: 30 * time.Second, Restart: 30 * time.Second,
	}
	return s
}

// A routerStarter starts a router for a session in the world n, and returns a function that lists its routes.
type routerStarter func(t *testing.T, w *world, n int, s bgp.Session) (routes func() string)

func frrWith(lines string) routerStarter {
	return func(t *testing.T, w *world, n int, _ bgp.Session) func() string {
		t.Helper()
		f := startFRR(t, w.router, numbered(frrPlain, n)+"\nrouter bgp 64600\n"+lines+"\n")
		return func() string { return f.Show("show bgp ipv4 unicast") }
	}
}

func plainBIRD(t *testing.T, w *world, n int, _ bgp.Session) func() string {
	t.Helper()
	b := startBIRD(t, w.router, numbered(birdGlobal+`protocol bgp node {
		local as 64600; neighbor 10.0.%[1]d.1 as 64512; passive; ipv4 { import all; export none; };
	}`, n))
	return func() string { return b.Show("show", "route") }
}

func (impl implementation) plain(t *testing.T, w *world, n int, s bgp.Session) func() string {
	t.Helper()
	d := impl.start(t, w.router, w.node4(n), s.Key)
	return func() string { return impl.routes(d) }
}

func openBGPDWithMinimum(t *testing.T, w *world, n int, _ bgp.Session) func() string {
	t.Helper()
	d := router.StartOpenBGPD(t, w.router, numbered(`
		AS 64600
		router-id 10.9.9.1
		fib-update no
		listen on 10.0.%[1]d.254
		neighbor 10.0.%[1]d.1 {
			remote-as 64512
			passive
			holdtime min 20
		}
		allow from any
	`, n))
	return func() string { return d.Show("show", "rib") }
}

// disconnect makes the network drop all packets between the node and the router.
func (w *world) disconnect(t *testing.T) {
	t.Helper()
	w.router.NFT(t, `table inet outage {
		chain in { type filter hook input priority 0; iifname eth0 drop; }
		chain out { type filter hook output priority 0; oifname eth0 drop; }
	}`)
}

// interrupt makes the network drop all packets between the node and the router for 4 seconds, from the node's next BGP
// message on. The kernel times the outage, because a busy host would delay the test in ending it.
func (w *world) interrupt(t *testing.T) {
	t.Helper()
	w.router.NFT(t, `table inet interruption {
		set begun { type inet_service; flags dynamic; }
		set lasting { type nf_proto; flags dynamic, timeout; timeout 4s; }
		chain in {
			type filter hook input priority 0
			tcp dport 179 tcp flags psh tcp dport != @begun add @begun { tcp dport } add @lasting { meta nfproto }
			iifname eth0 meta nfproto @lasting drop
		}
		chain out { type filter hook output priority 0; oifname eth0 meta nfproto @lasting drop; }
	}`)
}

// limitsBackoff reports whether the kernel has TCP_RTO_MAX_MS.
func limitsBackoff(t *testing.T) bool {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	_, err = unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_RTO_MAX_MS)
	return err == nil
}

// awaitKeepalives waits until n more KEEPALIVEs have been sent. It fails if the session goes down meanwhile.
func awaitKeepalives(t *testing.T, d *bgpdriver.Driver, n uint64) {
	t.Helper()
	before := stateOf(d, "tor")
	after := awaitState(t, d, "tor", func(s bgp.SessionState) bool {
		return s.Since != before.Since || s.Sent[bgp.TypeKeepalive] >= before.Sent[bgp.TypeKeepalive]+n
	})
	if after.Since != before.Since {
		t.Fatalf("the session went down: %s", after.LastError)
	}
}

// With the default timers, a short network outage ends no session, and both sides notice a lasting one.
func TestDefaultHoldTime(t *testing.T) {
	t.Parallel()
	for i, tt := range []struct {
		name  string
		start routerStarter
	}{
		{"FRR", frrWith("")},
		{"BIRD", plainBIRD},
		{implementations[0].name, implementations[0].plain},
		{implementations[1].name, implementations[1].plain},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if tt.name == "BIRD" && !limitsBackoff(t) {
				t.Skip("SKIPPED: with BIRD, a session survives this outage only on Linux 6.15 or newer")
			}
			n := 230 + i
			w := newWorld(t, n)
			s := withDefaults(session(w.router4(n), route(prefix4)))
			s.Timers.Restart = time.Second // GoBGP keeps a dead node's routes for this long, too
			routes := tt.start(t, w, n, s)
			d := speak(t)
			d.Set(desired(s))
			if got := awaitState(t, d, "tor", established); got.HoldTime != defaultHold || got.RejectedHoldTime != 0 {
				t.Errorf("session %+v, want a hold time of %v", got, defaultHold)
			}
			await(t, "the router has the route", func() bool { return strings.Contains(routes(), prefix4) })

			w.interrupt(t)
			awaitKeepalives(t, d, 7) // for longer than the hold time
			if !strings.Contains(w.router.NFT(t, "list set inet interruption begun"), "179") {
				t.Error("the outage has not begun")
			}

			w.disconnect(t)
			awaitState(t, d, "tor", func(s bgp.SessionState) bool {
				return s.LastError == "router is unreachable: it has acknowledged nothing for 9s"
			})
			await(t, "the router drops the route", func() bool { return !strings.Contains(routes(), prefix4) })
		})
	}
}

// A router with a minimum hold time gets a session, and keeps the routes while the speaker restarts.
func TestMinimumHoldTime(t *testing.T) {
	t.Parallel()
	for i, tt := range []struct {
		name  string
		start routerStarter
	}{
		{"FRR", frrWith("bgp minimum-holdtime 20")},
		{"OpenBGPD", openBGPDWithMinimum},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := 234 + i
			w := newWorld(t, n)
			s := withDefaults(session(w.router4(n), route(prefix4)))
			routes := tt.start(t, w, n, s)
			d, stop := speakUntil(t)
			d.Set(desired(s))
			got := awaitState(t, d, "tor", established)
			if got.HoldTime != 90*time.Second || got.RejectedHoldTime != defaultHold {
				t.Errorf("session %+v, want a hold time of 90s after a rejection", got)
			}
			await(t, "the router has the route", func() bool { return strings.Contains(routes(), prefix4) })

			s.Timers.Connect = time.Hour // the fallback must not wait for it
			for restart := range 3 {
				stop()
				added := fmt.Sprintf("203.0.113.%d/32", restart)
				s.Routes = routesOf(route(prefix4), route(added))
				d, stop = speakUntil(t)
				d.Set(desired(s))
				await(t, "the new speaker's routes", func() bool {
					listing := routes()
					if !strings.Contains(listing, prefix4) {
						t.Fatalf("the router dropped the route in restart %d:\n%s", restart, listing)
					}
					return strings.Contains(listing, added)
				})
			}
		})
	}
}

// After an edit that resets the session, the node does not repeat a proposal that the same router has rejected: a
// router may pause after each error, and all nodes are without a session at that time.
func TestRejectionOutlivesReset(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		sameRouter   bool
		wantRejected time.Duration
	}{
		"the same router": {sameRouter: true, wantRejected: defaultHold},
		"another router":  {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			accept := func(c *net.TCPConn) { _ = handshake(c, 90); _ = skip(c, byte(bgp.TypeNotification)) }
			var rejected bool
			at := listen(t, func(c *net.TCPConn) {
				if rejected {
					accept(c)
					return
				}
				rejected = true
				_ = skip(c, byte(bgp.TypeOpen))
				_, _ = c.Write(message(byte(bgp.TypeNotification), []byte{2, 6})) // Unacceptable Hold Time
			})
			other := listen(t, accept)
			d, stop := speakUntil(t)
			defer stop()
			d.Set(desired(withDefaults(sessionAt("tor", at))))
			before := awaitState(t, d, "tor", established)

			if !tt.sameRouter {
				at = other
			}
			edited := withDefaults(sessionAt("tor", at))
			edited.Key.LocalAS++
			d.Set(desired(edited))
			got := awaitState(t, d, "tor", func(s bgp.SessionState) bool {
				return established(s) && s.Since.After(before.Since)
			})
			if got.RejectedHoldTime != tt.wantRejected {
				t.Errorf("session %+v, want a rejected hold time of %v", got, tt.wantRejected)
			}
		})
	}
}

// With the default timers, a router whose TCP acknowledges outlasts the negotiated hold time. TestSilentRouter has the
// same routers with a hold time that the user has set.
func TestSlowRouter(t *testing.T) {
	t.Parallel()
	const hold = 3
	t.Run("sends nothing", func(t *testing.T) {
		t.Parallel()
		at := listen(t, func(c *net.TCPConn) { _ = handshake(c, hold); _, _ = io.Copy(io.Discard, c) })
		d := speak(t)
		d.Set(desired(withDefaults(sessionAt("tor", at))))
		awaitState(t, d, "tor", established)
		awaitKeepalives(t, d, 2*hold)
	})
	t.Run("reads nothing either", func(t *testing.T) {
		t.Parallel()
		at := listen(t, func(c *net.TCPConn) {
			_ = handshake(c, hold)
			time.Sleep(3 * hold * time.Second) // its window closes, and the kernel's probes become rarer than hold
			_, _ = io.Copy(io.Discard, c)
		})
		d := speak(t)
		d.Set(desired(withDefaults(sessionAt("tor", at, manyRoutes(t)...))))
		awaitState(t, d, "tor", established)
		awaitKeepalives(t, d, 3*hold+1)
	})
}

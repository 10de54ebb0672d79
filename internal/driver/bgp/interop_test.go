// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/testing/netns"
	"github.com/heraldlb/herald/internal/testing/router"
)

// implementation is a BGP daemon whose configuration is derived from the speaker's session.
type implementation struct {
	name         string
	start        func(t *testing.T, ns *netns.NS, node netip.Addr, key bgp.Key) *router.Daemon
	restartFlags []string
	// routes lists the routes of both families.
	routes func(*router.Daemon) string
	// established reports whether the daemon considers the session up.
	established func(*router.Daemon) bool
}

var implementations = []implementation{
	{
		name: "GoBGP", start: startGoBGP, restartFlags: []string{"--graceful-restart"},
		routes: func(d *router.Daemon) string {
			return d.Show("global", "rib", "-a", "ipv4") + d.Show("global", "rib", "-a", "ipv6")
		},
		established: func(d *router.Daemon) bool { return strings.Contains(d.Show("neighbor"), "Establ") },
	},
	{
		name: "OpenBGPD", start: startOpenBGPD,
		routes:      func(d *router.Daemon) string { return d.Show("show", "rib") },
		established: func(d *router.Daemon) bool { return strings.Contains(d.Show("show", "neighbor"), "= Established") },
	},
}

func startGoBGP(t *testing.T, ns *netns.NS, node netip.Addr, key bgp.Key) *router.Daemon {
	t.Helper()
	return router.StartGoBGP(t, ns, fmt.Sprintf(`
		[global]
		config = {as = %d, router-id = "10.9.9.1"}
		[[neighbors]]
		config = {neighbor-address = %q, peer-as = %d, auth-password = %q}
		transport.config.passive-mode = true
		graceful-restart.config.enabled = true
		[[neighbors.afi-safis]]
		config.afi-safi-name = "ipv4-unicast"
		mp-graceful-restart.config.enabled = true
		[[neighbors.afi-safis]]
		config.afi-safi-name = "ipv6-unicast"
		mp-graceful-restart.config.enabled = true
	`, key.PeerAS, node, key.LocalAS, string(key.Password)))
}

// startOpenBGPD supports four-byte AS numbers only if the session has one, so that both encodings are tested.
func startOpenBGPD(t *testing.T, ns *netns.NS, node netip.Addr, key bgp.Key) *router.Daemon {
	t.Helper()
	var options []string
	if key.Password != "" {
		options = append(options, "tcp md5sig password "+string(key.Password))
	}
	if max(key.LocalAS, key.PeerAS) < 1<<16 {
		options = append(options, "announce as-4byte no")
	}
	return router.StartOpenBGPD(t, ns, fmt.Sprintf(`
		AS %d
		router-id 10.9.9.1
		fib-update no
		listen on %s
		neighbor %s {
			remote-as %d
			passive
			announce IPv4 unicast
			announce IPv6 unicast
			%s
		}
		allow from any
	`, key.PeerAS, key.Address, node, key.LocalAS, strings.Join(options, "\n")))
}

// awaitRoutes waits until the daemon has exactly these host routes, and returns its listing.
func (impl implementation) awaitRoutes(t *testing.T, d *router.Daemon, want bgp.Routes) (listing string) {
	t.Helper()
	netns.Eventually(t, func() error {
		listing = impl.routes(d)
		for r := range want.Values() {
			if !strings.Contains(listing, r.Prefix.String()) {
				return fmt.Errorf("%s is missing:\n%s", r.Prefix, listing)
			}
		}
		if strings.Count(listing, "/32")+strings.Count(listing, "/128") != want.Len() {
			return fmt.Errorf("want only %d routes:\n%s", want.Len(), listing)
		}
		return nil
	})
	return listing
}

// dualStackSession returns a session with a route of each family.
func dualStackSession(address netip.Addr) bgp.Session {
	s := session(address, route(prefix4), route(prefix6))
	s.Key.V4 = true
	s.Key.V6 = true
	s.Timers.Connect = 100 * time.Millisecond // the daemons open their control sockets before their BGP ports
	return s
}

// TestInterop advertises and withdraws routes of both families on each kind of session.
func TestInterop(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name            string
		ipv6            bool
		localAS, peerAS uint32
		password        bgp.Password
		attribute       string // the AS path or the local preference that both routes must have
	}{
		{"eBGP over IPv4", false, 64512, 64600, "", "64512 64512"},
		{"iBGP over IPv6", true, 64600, 64600, "", " 321"},
		{"iBGP over IPv4 with MD5 and a four-byte AS", false, 4200000001, 4200000001, "secretword", " 321"},
		{"eBGP over IPv6 with MD5 and a four-byte AS", true, 4200000001, 4200000002, "secretword", "4200000001 4200000001"},
	}
	for i, impl := range implementations {
		for j, tt := range tests {
			t.Run(impl.name+"/"+tt.name, func(t *testing.T) {
				t.Parallel()
				n := 180 + i*len(tests) + j
				w := newWorld(t, n)
				node := w.node4(n)
				s := dualStackSession(w.router4(n))
				if tt.ipv6 {
					node = w.node6(n)
					s.Key.Address = w.router6(n)
				}
				s.Key.LocalAS = tt.localAS
				s.Key.PeerAS = tt.peerAS
				s.Key.Password = tt.password
				for r := range s.Routes.Values() {
					r.Attributes = bgp.Attributes{LocalPref: 321, Prepend: 1}
				}
				daemon := impl.start(t, w.router, node, s.Key)
				d := speak(t)
				d.Set(desired(s))
				since := awaitState(t, d, "tor", established).Since
				if listing := impl.awaitRoutes(t, daemon, s.Routes); strings.Count(listing, tt.attribute) != 2 {
					t.Errorf("want %q on both routes:\n%s", tt.attribute, listing)
				}
				s.Routes = bgp.Routes{}
				d.Set(desired(s))
				impl.awaitRoutes(t, daemon, bgp.Routes{})
				if got := stateOf(d, "tor"); got.Since != since {
					t.Errorf("the session was reset: %+v", got)
				}
			})
		}
	}
}

// TestInteropRestarts restarts the speaker gracefully, and then the router.
func TestInteropRestarts(t *testing.T) {
	t.Parallel()
	for i, impl := range implementations {
		t.Run(impl.name, func(t *testing.T) {
			t.Parallel()
			n := 190 + i
			w := newWorld(t, n)
			s := dualStackSession(w.router4(n))
			s.Key.GracefulRestart = true
			daemon := impl.start(t, w.router, w.node4(n), s.Key)
			d, stop := speakUntil(t)
			d.Set(desired(s))
			awaitState(t, d, "tor", established)
			impl.awaitRoutes(t, daemon, s.Routes)

			stop()
			await(t, "the router notices that the speaker is gone", func() bool { return !impl.established(daemon) })
			impl.awaitRoutes(t, daemon, s.Routes)
			s.Routes = routesOf(route("198.51.100.2/32"), route(prefix6))
			d = speak(t)
			d.Set(desired(s))
			awaitState(t, d, "tor", established)
			impl.awaitRoutes(t, daemon, s.Routes)

			daemon.Stop()
			awaitState(t, d, "tor", func(s bgp.SessionState) bool { return !established(s) })
			daemon.Start(impl.restartFlags...)
			awaitState(t, d, "tor", established)
			impl.awaitRoutes(t, daemon, s.Routes)
		})
	}
}

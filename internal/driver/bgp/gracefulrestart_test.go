// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
	bgpdriver "github.com/heraldlb/herald/internal/driver/bgp"
)

// helper is a router that has no settings for graceful restart, and a driver that has advertised prefix4 to it with
// graceful restart.
type helper struct {
	*world
	driver  *bgpdriver.Driver
	stop    func()
	session bgp.Session
	// hasRoute reports whether the router has prefix4, and isUp whether it has a session.
	hasRoute, isUp func() bool
}

func startHelper(t *testing.T, daemon string, n int) *helper {
	t.Helper()
	h := &helper{world: newWorld(t, n)}
	h.hasRoute = func() bool { return h.router.HasRoute(t, netip.MustParsePrefix(prefix4)) }
	if daemon == "FRR" {
		f := startFRR(t, h.router, numbered(frrPlain, n))
		h.isUp = func() bool { return strings.Contains(f.Show("show bgp neighbors"), "BGP state = Established") }
	} else {
		b := startBIRD(t, h.router, numbered(birdGlobal+`
			protocol kernel { ipv4 { export where source = RTS_BGP; }; }
			protocol bgp node {
			  local as 64600; neighbor 10.0.%[1]d.1 as 64512; passive; ipv4 { import all; export none; };
			}
		`, n))
		h.isUp = func() bool { return strings.Contains(b.Show("show", "protocols", "node"), "Established") }
	}
	h.session = session(h.router4(n), route(prefix4))
	h.session.Key.GracefulRestart = true
	h.driver, h.stop = speakUntil(t)
	h.driver.Set(desired(h.session))
	await(t, "the router has the route", h.hasRoute)
	return h
}

// refuseConnections keeps the node from opening a new session until the returned function is called.
func (h *helper) refuseConnections(t *testing.T) (accept func()) {
	t.Helper()
	h.router.NFT(t, `table inet refuse {
		chain in { type filter hook input priority 0; tcp dport 179 tcp flags syn reject with tcp reset; }
	}`)
	return func() { h.router.NFT(t, "delete table inet refuse") }
}

// A router keeps the routes only if a new session is about to replace them. The restart time is far longer than the
// test waits.
func TestStaleRoutes(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		end  func(*helper)
		want bool
	}{
		{"the speaker restarts", func(h *helper) { h.stop() }, true},
		{"the node shuts down", func(h *helper) { h.driver.Shutdown("tor") }, false},
		{"the peer is deleted", func(h *helper) { h.driver.Set(desired()) }, false},
		{"the AS number changes", func(h *helper) {
			h.session.Key.LocalAS++
			h.session.Key.GracefulRestart = false
			h.driver.Set(desired(h.session))
		}, false},
	}
	for i, daemon := range []string{"FRR", "BIRD"} {
		for j, tt := range tests {
			t.Run(fmt.Sprintf("%s/%s", daemon, tt.name), func(t *testing.T) {
				t.Parallel()
				h := startHelper(t, daemon, 210+i*len(tests)+j)
				h.refuseConnections(t)
				tt.end(h)
				await(t, "the session has ended", func() bool { return !h.isUp() })
				await(t, fmt.Sprintf("the router has the route: %t", tt.want), func() bool { return h.hasRoute() == tt.want })
			})
		}
	}
}

// FRR drops the routes of a node that shuts down, even if the NOTIFICATION follows many UPDATEs.
func TestShutdownAfterUpdates(t *testing.T) {
	t.Parallel()
	const updates = 200
	h := startHelper(t, "FRR", 222)
	h.refuseConnections(t)
	want := stateOf(h.driver, "tor").Sent[bgp.TypeUpdate] + updates
	for i := range updates {
		r := route(fmt.Sprintf("203.0.113.%d/32", i))
		r.MED = uint32(i + 1) // routes with different attributes need an UPDATE each
		h.session.Routes = h.session.Routes.With(r.Prefix, &r)
	}
	h.driver.Set(desired(h.session))
	awaitState(t, h.driver, "tor", func(s bgp.SessionState) bool { return s.Sent[bgp.TypeUpdate] >= want })
	h.driver.Shutdown("tor")
	h.stop()
	await(t, "the router drops the route", func() bool { return !h.hasRoute() })
}

// After its NOTIFICATION, a speaker leaves the connection open for the router, but not forever.
func TestRouterClosesFirst(t *testing.T) {
	t.Parallel()
	afterNotification := make(chan error, 1)
	at := listen(t, func(c *net.TCPConn) {
		_ = handshake(c, 90)
		_ = skip(c, byte(bgp.TypeNotification))
		_ = c.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
		_, err := c.Read(make([]byte, 1))
		afterNotification <- err
		<-t.Context().Done()
	})
	d, stop := speakUntil(t)
	d.Set(desired(sessionAt("tor", at)))
	awaitState(t, d, "tor", established)
	stop()
	if err := <-afterNotification; !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the router read %v after the NOTIFICATION, want an open connection", err)
	}
}

// Turning graceful restart off takes effect, and the router keeps the routes until the new session is established.
func TestGracefulRestartIsTurnedOff(t *testing.T) {
	t.Parallel()
	for i, daemon := range []string{"FRR", "BIRD"} {
		t.Run(daemon, func(t *testing.T) {
			t.Parallel()
			h := startHelper(t, daemon, 220+i)
			accept := h.refuseConnections(t)
			h.session.Timers.Restart = 0
			h.session.Key.GracefulRestart = false
			h.driver.Set(desired(h.session))
			awaitState(t, h.driver, "tor", func(s bgp.SessionState) bool { return s.State == bgp.Active })
			await(t, "the session has ended", func() bool { return !h.isUp() })
			if !h.hasRoute() {
				t.Error("the router dropped the route during the reset")
			}
			accept()
			awaitState(t, h.driver, "tor", func(s bgp.SessionState) bool { return s.DropsRoutes() && s.Prefixes == 1 })
			await(t, "the router has the route", func() bool { return h.isUp() && h.hasRoute() })
			h.stop()
			await(t, "the router drops the route", func() bool { return !h.hasRoute() })
		})
	}
}

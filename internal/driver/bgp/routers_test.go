// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
	bgpdriver "github.com/heraldlb/herald/internal/driver/bgp"
	"github.com/heraldlb/herald/internal/testing/netns"
	"github.com/heraldlb/herald/internal/testing/router"
)

// world is a node and a router with a veth pair between them: the node is in the
// namespace of the test binary, the router in another.
type world struct {
	node, router *netns.NS
	nic          string // the node's end; the router's is eth0
}

// worlds of tests that run at the same time share the node's namespace, so
// they differ in the number n of their subnet.
func newWorld(t *testing.T, n int) *world {
	t.Helper()
	w := &world{node: netns.Host(t), router: netns.New(t), nic: fmt.Sprintf("r%d", n)}
	netns.Veth(t, w.node, w.nic, w.router, "eth0")
	// Routers of unnumbered sessions advertise prefixes; the node keeps to the
	// addresses that the router knows.
	w.node.Sysctl(t, "net/ipv6/conf/"+w.nic+"/autoconf", "0")
	w.node.AddAddr(t, w.nic, netip.PrefixFrom(w.node4(n), 24))
	w.router.AddAddr(t, "eth0", netip.PrefixFrom(w.router4(n), 24))
	w.node.AddAddr(t, w.nic, netip.PrefixFrom(w.node6(n), 64))
	w.router.AddAddr(t, "eth0", netip.PrefixFrom(w.router6(n), 64))
	return w
}

func (w *world) node4(n int) netip.Addr   { return netip.AddrFrom4([4]byte{10, 0, byte(n), 1}) }
func (w *world) router4(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(n), 254}) }
func (w *world) node6(n int) netip.Addr {
	return netip.MustParseAddr(fmt.Sprintf("2001:db8:%d::1", n))
}
func (w *world) router6(n int) netip.Addr {
	return netip.MustParseAddr(fmt.Sprintf("2001:db8:%d::254", n))
}

func await(t *testing.T, what string, check func() bool) {
	t.Helper()
	router.Await(t, what, check)
}

func startFRR(t *testing.T, ns *netns.NS, config string) *router.FRR {
	t.Helper()
	return router.StartFRR(t, ns, config)
}

func startBIRD(t *testing.T, ns *netns.NS, config string) *router.Daemon {
	t.Helper()
	return router.StartBIRD(t, ns, config)
}

// speak runs the drivers as the speaker does.
func speak(t *testing.T) *bgpdriver.Driver {
	t.Helper()
	d, _ := speakUntil(t)
	return d
}

func speakUntil(t *testing.T) (*bgpdriver.Driver, func()) {
	t.Helper()
	return speakWith(t, bgpdriver.Config{HoldDown: bgp.DefaultHoldDown})
}

func speakWith(t *testing.T, cfg bgpdriver.Config) (*bgpdriver.Driver, func()) {
	t.Helper()
	cfg.Logger = slog.New(slog.NewTextHandler(t.Output(), nil))
	d := bgpdriver.New(cfg)
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := d.Run(ctx); err != nil {
			t.Error(err)
		}
	}()
	stop := func() { cancel(); <-done }
	t.Cleanup(stop)
	return d, stop
}

func stateOf(d *bgpdriver.Driver, peer string) bgp.SessionState {
	for _, s := range d.State() {
		if s.Peer == peer {
			return s
		}
	}
	return bgp.SessionState{}
}

func awaitState(t *testing.T, d *bgpdriver.Driver, peer string, check func(bgp.SessionState) bool) bgp.SessionState {
	t.Helper()
	var s bgp.SessionState
	defer func() {
		if t.Failed() {
			t.Logf("session %+v", s)
		}
	}()
	await(t, "state of the session", func() bool { s = stateOf(d, peer); return check(s) })
	return s
}

func established(s bgp.SessionState) bool { return s.State == bgp.Established }

// session returns a plain external session with the router at address.
func session(address netip.Addr, routes ...bgp.Route) bgp.Session {
	return bgp.Session{
		Peer: "tor",
		Key: bgp.Key{
			Endpoint: bgp.Endpoint{Address: address, Port: 179}, LocalAS: 64512, PeerAS: 64600,
			RouterID: netip.MustParseAddr("10.9.9.9"), V4: address.Is4(), V6: address.Is6(),
		},
		Timers: bgp.Timers{Hold: 90 * time.Second, Restart: bgp.DefaultRestart},
		Routes: routesOf(routes...),
	}
}

func route(prefix string) bgp.Route {
	return bgp.Route{Prefix: netip.MustParsePrefix(prefix), Attributes: bgp.Attributes{LocalPref: 100}}
}

func desired(sessions ...bgp.Session) bgp.Desired { return bgp.Desired{Sessions: sessions} }

// routesOf returns a table with copies of the routes.
func routesOf(routes ...bgp.Route) (t bgp.Routes) {
	for _, r := range routes {
		t = t.With(r.Prefix, &r)
	}
	return t
}

// routeFor returns the route of a session for a prefix. It may be changed until a Driver has the session.
func routeFor(s *bgp.Session, prefix string) *bgp.Route {
	return s.Routes.Get(netip.MustParsePrefix(prefix))
}

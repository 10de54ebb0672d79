// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"io"
	"net"
	"net/netip"
	"testing"

	"github.com/heraldlb/herald/internal/core/bgp"
	bgpdriver "github.com/heraldlb/herald/internal/driver/bgp"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// TestReplaceAnotherDaemon: without a hold-down, as in a migration, the speaker has the session when the other daemon
// ends.
func TestReplaceAnotherDaemon(t *testing.T) {
	t.Parallel()
	const n = 143
	w := newWorld(t, n)
	acceptAll(t, w.router, bgp.WellKnownPort)
	other := connect(t, w.node, w.node4(n), netip.AddrPortFrom(w.router4(n), bgp.WellKnownPort), open(90))
	d, _ := speakWith(t, bgpdriver.Config{})
	d.Set(desired(session(w.router4(n))))
	awaitState(t, d, "tor", inConflict)
	expectOpens(t, d, 0)
	_ = other.Close()
	awaitState(t, d, "tor", established)
}

// TestAnotherAddressHasASession: with graceful restart, too, another session of this node with the router does no harm
// if it has another local address.
func TestAnotherAddressHasASession(t *testing.T) {
	t.Parallel()
	router := netip.MustParseAddrPort("127.0.0.1:1794")
	acceptAll(t, netns.Host(t), int(router.Port()))
	d := speak(t)
	near := sessionAt("a", router)
	far := sessionAt("b", router)
	near.Key.GracefulRestart = true
	far.Key.GracefulRestart = true
	far.Key.Source = netip.MustParseAddr("127.0.0.2")
	d.Set(desired(far))
	awaitState(t, d, "b", established)
	d.Set(desired(near, far))
	awaitState(t, d, "a", established)
}

// TestAnotherUplinkHasASession: two uplinks may have the same link-local addresses at both ends, for example VLANs of
// one NIC.
func TestAnotherUplinkHasASession(t *testing.T) {
	t.Parallel()
	host := netns.Host(t)
	far := netns.New(t)
	d := speak(t)
	acceptAll(t, far, bgp.WellKnownPort)
	var all bgp.Desired
	for _, uplink := range []string{"uplink1", "uplink2"} {
		netns.Veth(t, host, uplink, far, uplink)
		host.AddAddr(t, uplink, netip.MustParsePrefix("fe80::2/64"))
		far.AddAddr(t, uplink, netip.MustParsePrefix("fe80::1/64"))
		s := sessionAt(uplink, netip.MustParseAddrPort("[fe80::1%"+uplink+"]:179"))
		s.Key.GracefulRestart = true
		s.Key.V4 = true
		s.Key.V6 = false // as the router does
		all.Sessions = append(all.Sessions, desired(s).Sessions...)
		d.Set(all)
		awaitState(t, d, uplink, established)
	}
}

// TestCountsClosedConnections: a session counts the connections that the router closes, until it is up.
func TestCountsClosedConnections(t *testing.T) {
	t.Parallel()
	accepting := make(chan struct{})
	at := listen(t, func(c *net.TCPConn) {
		select {
		case <-accepting:
			_ = handshake(c, 90)
			_, _ = io.Copy(io.Discard, c)
		default:
			_ = skip(c, 1)
		}
	})
	d := speak(t)
	d.Set(desired(sessionAt("a", at)))
	awaitState(t, d, "a", func(s bgp.SessionState) bool { return s.Closed >= 2 })
	close(accepting)
	if s := awaitState(t, d, "a", established); s.Closed != 0 {
		t.Errorf("%d closed since the session was last up, though it is up", s.Closed)
	}
}

// TestPendingConnectionIsNotCounted: a connection that may yet become a session does not count.
func TestPendingConnectionIsNotCounted(t *testing.T) {
	t.Parallel()
	d := speak(t)
	d.Set(desired(sessionAt("a", listen(t, func(c *net.TCPConn) { _, _ = io.Copy(io.Discard, c) }))))
	if s := awaitState(t, d, "a", func(s bgp.SessionState) bool { return s.State == bgp.OpenSent }); s.Closed != 0 {
		t.Errorf("%d closed, though the first connection is open", s.Closed)
	}
}

// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"context"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// TestAnotherDaemonHasTheSession: a router accepts one session for each address, and another daemon on this node has
// it. The speaker says so, tries again and again without backing off, and has the session when that daemon ends.
func TestAnotherDaemonHasTheSession(t *testing.T) {
	t.Parallel()
	netns.Host(t)
	for _, at := range []string{"127.0.0.1:0", "[::1]:0"} {
		t.Run(at, func(t *testing.T) {
			t.Parallel()
			router, err := net.Listen("tcp", at)
			if err != nil {
				t.Fatal(err)
			}
			other, err := net.Dial("tcp", router.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			atRouter, err := router.Accept()
			if err != nil {
				t.Fatal(err)
			}
			var refused atomic.Int64
			var free atomic.Bool
			go refuseUntilFree(router, &free, &refused)
			t.Cleanup(func() { _ = router.Close(); _ = atRouter.Close() })
			d := speak(t)
			s := sessionAt("tor", router.Addr().(*net.TCPAddr).AddrPort())
			s.Key.V4 = true
			s.Key.V6 = false // as the router does
			d.Set(desired(s))
			awaitState(t, d, "tor", func(s bgp.SessionState) bool {
				return strings.Contains(s.LastError, "router has a session with this node already")
			})
			// With the usual back-off, the eighth attempt would come after more than 45 s.
			await(t, "the router refuses eight connections", func() bool { return refused.Load() >= 8 })
			_ = other.Close()
			free.Store(true)
			awaitState(t, d, "tor", established)
		})
	}
}

// refuseUntilFree plays a router that closes and counts all connections until free is set, and then accepts sessions.
func refuseUntilFree(listener net.Listener, free *atomic.Bool, refused *atomic.Int64) {
	for {
		c, err := listener.Accept()
		if err != nil {
			return
		}
		if !free.Load() {
			refused.Add(1)
			_ = c.Close()
			continue
		}
		go func() {
			_ = shake(c, 90)
			_, _ = io.Copy(io.Discard, c)
		}()
	}
}

// TestAnotherAddressHasASession: with graceful restart, too, another session of this node with the router does no harm
// if it has another local address.
func TestAnotherAddressHasASession(t *testing.T) {
	t.Parallel()
	netns.Host(t)
	router, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = router.Close() })
	go func() {
		for {
			c, err := router.Accept()
			if err != nil {
				return
			}
			go func() { _ = shake(c, 90); _, _ = io.Copy(io.Discard, c) }()
		}
	}()
	d := speak(t)
	near := sessionAt("a", router.Addr().(*net.TCPAddr).AddrPort())
	far := sessionAt("b", router.Addr().(*net.TCPAddr).AddrPort())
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
	var router net.Listener
	far.Do(t, func() (err error) {
		router, err = net.Listen("tcp6", "[::]:179")
		return err
	})
	t.Cleanup(func() { _ = router.Close() })
	go func() {
		for {
			c, err := router.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(t.Context(), func() { _ = c.Close() }) // the veth pair may go before the speaker closes
			go func() { _ = shake(c, 90); _, _ = io.Copy(io.Discard, c) }()
		}
	}()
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

// TestClosed: a session counts the connections that the router closes, until it is up.
func TestClosed(t *testing.T) {
	t.Parallel()
	willing := make(chan struct{})
	at := listen(t, func(c *net.TCPConn) {
		select {
		case <-willing:
			_ = shake(c, 90)
			_, _ = io.Copy(io.Discard, c)
		default:
			_ = skip(c, 1)
		}
	})
	d := speak(t)
	d.Set(desired(sessionAt("a", at)))
	awaitState(t, d, "a", func(s bgp.SessionState) bool { return s.Closed >= 2 })
	close(willing)
	if s := awaitState(t, d, "a", established); s.Closed != 0 {
		t.Errorf("%d closed since the session was last up, though it is up", s.Closed)
	}
}

// TestOpenIsNotClosed: a connection that may yet become a session does not count.
func TestOpenIsNotClosed(t *testing.T) {
	t.Parallel()
	d := speak(t)
	d.Set(desired(sessionAt("a", listen(t, func(c *net.TCPConn) { _, _ = io.Copy(io.Discard, c) }))))
	if s := awaitState(t, d, "a", func(s bgp.SessionState) bool { return s.State == bgp.OpenSent }); s.Closed != 0 {
		t.Errorf("%d closed, though the first connection is open", s.Closed)
	}
}

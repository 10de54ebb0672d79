// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/testing/netns"
)

func TestMain(m *testing.M) {
	if code, done := netns.Enter(); done {
		os.Exit(code)
	}
	goleak.VerifyTestMain(m)
}

func noConflict(netip.Addr) *bgp.Conflict { return nil }

// TestDialErrors checks the messages for users.
func TestDialErrors(t *testing.T) {
	t.Parallel()
	host := netns.Host(t)
	far := netns.New(t)
	netns.Veth(t, host, "err0", far, "eth0")
	host.AddAddr(t, "err0", netip.MustParsePrefix("192.0.2.1/24"))
	host.Do(t, func() error {
		return netlink.RouteReplace(
			&netlink.Route{Dst: netlink.NewIPNet(net.ParseIP("198.18.0.1")), Type: unix.RTN_UNREACHABLE},
		)
	})
	tests := []struct {
		name     string
		endpoint bgp.Endpoint
		want     string
	}{
		{
			"refused",
			bgp.Endpoint{Address: netip.MustParseAddr("127.0.0.1"), Port: 1},
			"127.0.0.1 refuses connections on port 1",
		},
		{"no route", bgp.Endpoint{Address: netip.MustParseAddr("203.0.113.1"), Port: 179}, "no route to 203.0.113.1"},
		{
			"unreachable",
			bgp.Endpoint{Address: netip.MustParseAddr("198.18.0.1"), Port: 179},
			"198.18.0.1 cannot be reached: the router is down",
		},
		{
			"silent",
			bgp.Endpoint{Address: netip.MustParseAddr("192.0.2.9"), Port: 179},
			"connection to 192.0.2.9 port 179 times out",
		},
		{
			"silent, with a password",
			bgp.Endpoint{Address: netip.MustParseAddr("192.0.2.9"), Port: 179, Password: "x"},
			"MD5 mismatch suspected",
		},
		{
			"source address",
			bgp.Endpoint{
				Address: netip.MustParseAddr("192.0.2.9"),
				Port:    179,
				Source:  netip.MustParseAddr("192.0.2.77"),
			},
			"this node does not have the sourceAddress 192.0.2.77",
		},
		{
			"device",
			bgp.Endpoint{Address: netip.MustParseAddr("192.0.2.9"), Port: 179, Device: "nosuch"},
			"bind to the device nosuch",
		},
		{
			"long password",
			bgp.Endpoint{
				Address:  netip.MustParseAddr("192.0.2.9"),
				Port:     179,
				Password: bgp.Password(strings.Repeat("x", 81)),
			},
			"longer than 80 characters",
		},
		{"interface", bgp.Endpoint{Interface: "nosuch", Port: 179}, "this node has no interface nosuch"},
		{
			"interface of a link-local address",
			bgp.Endpoint{Address: netip.MustParseAddr("fe80::1%nosuch"), Port: 179},
			"this node has no interface nosuch",
		},
		{
			"link-local address without an interface",
			bgp.Endpoint{Address: netip.MustParseAddr("fe80::1"), Port: 179},
			"fe80::1 is link-local",
		},
		{"nobody behind the interface", bgp.Endpoint{Interface: "err0", Port: 179}, "err0"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			limit := netns.Timeout
			if strings.HasPrefix(tt.name, "silent") || strings.HasPrefix(tt.name, "nobody") {
				limit = 700 * time.Millisecond // only the limit ends these
			}
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			c, err := dial(ctx, tt.endpoint, noConflict)
			if err == nil {
				_ = c.close()
			}
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("error %v, want %q", err, tt.want)
			}
		})
	}
}

// Two speakers on a link without a router do not take each other for one.
func TestSpeakerIsNoRouter(t *testing.T) {
	t.Parallel()
	host := netns.Host(t)
	netns.Veth(t, host, "shared0", host, "shared1")
	for i, name := range []string{"shared0", "shared1"} {
		host.AddAddr(t, name, netip.MustParsePrefix(fmt.Sprintf("fe80::%d/64", i+1)))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 4*bgp.RetryInterval)
	defer cancel()
	var speakers sync.WaitGroup
	for _, name := range []string{"shared0", "shared1"} {
		speakers.Go(func() {
			d, err := discoverRouter(ctx, name)
			if err == nil {
				<-ctx.Done() // the other speaker may not have seen this one yet
				d.close()
				t.Errorf("the speaker on %s found the router %s", name, d.router)
			} else if !strings.Contains(err.Error(), "set peerAddress to its link-local address") {
				t.Errorf("error %v does not name the fix", err)
			}
		})
	}
	speakers.Wait()
}

// requireGTSM makes a socket discard packets with a TTL below 255, as a router with GTSM does.
func requireGTSM(_, _ string, conn syscall.RawConn) error {
	var optionErr error
	err := conn.Control(func(fd uintptr) {
		optionErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MINTTL, 255)
	})
	return errors.Join(err, optionErr)
}

// TestDial checks that a connection passes a GTSM check (RFC 5082), reports its addresses, and carries messages.
func TestDial(t *testing.T) {
	t.Parallel()
	host := netns.Host(t)
	far := netns.New(t)
	netns.Veth(t, host, "dial0", far, "eth0")
	host.AddAddr(t, "dial0", netip.MustParsePrefix("10.77.0.1/24"))
	host.AddAddr(t, "dial0", netip.MustParsePrefix("2001:db8:77::1/64"))
	far.AddAddr(t, "eth0", netip.MustParsePrefix("10.77.0.254/24"))
	var l net.Listener
	far.Do(t, func() (err error) {
		config := net.ListenConfig{Control: requireGTSM}
		config.SetMultipathTCP(false) // MPTCP sockets do not support IP_MINTTL
		l, err = config.Listen(t.Context(), "tcp", "10.77.0.254:0")
		return err
	})
	defer func() { _ = l.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), netns.Timeout)
	defer cancel()
	c, err := dial(
		ctx,
		bgp.Endpoint{Address: netip.MustParseAddr("10.77.0.254"), Port: l.Addr().(*net.TCPAddr).AddrPort().Port()},
		noConflict,
	)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.close() }()
	want := bgp.Local{
		Address: netip.MustParseAddr("10.77.0.1"), Remote: netip.MustParseAddr("10.77.0.254"),
		Interface4: netip.MustParseAddr("10.77.0.1"), Interface6: netip.MustParseAddr("2001:db8:77::1"),
	}
	if c.localFor(&bgp.Session{}) != want {
		t.Errorf("local %+v, want %+v", c.localFor(&bgp.Session{}), want)
	}
	other, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.write(ctx, message(bgp.TypeKeepalive), netns.Timeout); err != nil {
		t.Fatal(err)
	}
	if msg, err := newReader(other).next(); err != nil || msg != (bgp.Keepalive{}) {
		t.Errorf("message %v, error %v", msg, err)
	}
	_ = other.Close()
	if _, err := c.reader.next(); !errors.Is(err, io.EOF) {
		t.Errorf("error %v, want EOF", err)
	}
}

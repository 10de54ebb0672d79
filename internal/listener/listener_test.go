// SPDX-License-Identifier: Apache-2.0

package listener

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"testing"
	"time"
)

const waitLimit = 10 * time.Second

// echo answers on loopback with what it reads.
func echo(t *testing.T, limit int) (address string) {
	t.Helper()
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := Limit(inner, limit)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				_, _ = io.Copy(c, c)
				_ = c.Close()
			}()
		}
	}()
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
		<-done
		if left := len(l.(*limited).open); left != 0 {
			t.Errorf("%d connections are open after Close", left)
		}
	})
	return inner.Addr().String()
}

// dial connects from an address of its own.
func dial(t *testing.T, from, to string) net.Conn {
	t.Helper()
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Timeout: waitLimit}
	c, err := d.DialContext(t.Context(), "tcp", to)
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		t.Skipf("SKIPPED, the loopback interface does not have the address %s", from)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// isAlive reports whether the connection is alive.
func isAlive(t *testing.T, c net.Conn) bool {
	t.Helper()
	_ = c.SetDeadline(time.Now().Add(waitLimit))
	if _, err := c.Write([]byte("?")); err != nil {
		return false
	}
	var answer [1]byte
	_, err := io.ReadFull(c, answer[:])
	return err == nil
}

// A client that opens too many connections loses its own, not those of others.
func TestGreedyClient(t *testing.T) {
	t.Parallel()
	const limit = 10
	address := echo(t, limit)
	before := dial(t, "127.0.0.2", address)
	if !isAlive(t, before) {
		t.Fatal("the first connection does not work")
	}
	var greedy []net.Conn
	for range 10 * limit {
		c := dial(t, "127.0.0.3", address)
		if !isAlive(t, c) {
			t.Fatal("a new connection of the greedy client does not work")
		}
		greedy = append(greedy, c)
	}
	after := dial(t, "127.0.0.4", address)
	if !isAlive(t, before) || !isAlive(t, after) {
		t.Error("another client lost its connection")
	}
	alive := 0
	for i, c := range greedy {
		if isAlive(t, c) {
			alive++
		} else if alive > 0 {
			t.Errorf("connection %d ended before an older one", i)
		}
	}
	if want := limit - 2; alive != want {
		t.Errorf("the greedy client has %d connections, want %d", alive, want)
	}
}

func TestClientOf(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]string{
		"192.0.2.1:1": "192.0.2.1/32", "[::ffff:192.0.2.1]:1": "192.0.2.1/32",
		"[2001:db8::1:2:3:4]:1": "2001:db8::/64", "[fe80::1%eth0]:1": "fe80::/64",
	} {
		tcp, err := net.ResolveTCPAddr("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		if got := clientOf(tcp).String(); got != want {
			t.Errorf("%s: got %s, want %s", addr, got, want)
		}
	}
}

// A connection may end by itself while Close goes through the open ones. That is no error of the listener.
func TestCloseWhileConnectionEnds(t *testing.T) {
	t.Parallel()
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := Limit(inner, 1)
	dial(t, "127.0.0.1", inner.Addr().String())
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_ = c.(*conn).Conn.Close() // the socket is closed, and the listener still counts it as open
	if err := l.Close(); err != nil {
		t.Errorf("close: %v", err)
	}
}

// A host with many IPs opens a connection from each, and sends no request.
func TestSilentClients(t *testing.T) {
	t.Parallel()
	address := echo(t, 16)
	prometheus := dial(t, "127.0.0.2", address)
	if !isAlive(t, prometheus) {
		t.Fatal("the first connection does not work")
	}
	for i := range 40 {
		dial(t, fmt.Sprint("127.0.1.", 1+i), address)
	}
	if !isAlive(t, dial(t, "127.0.0.3", address)) || !isAlive(t, prometheus) {
		t.Error("an active client lost its connection")
	}
}

func TestEvictionOrder(t *testing.T) {
	t.Parallel()
	type client struct {
		host            byte
		asked, answered bool
	}
	for name, tt := range map[string]struct {
		first client
		other func(i byte) client
	}{
		"many hosts send one byte each": {client{0, true, true},
			func(i byte) client { return client{i, true, false} }},
		"one host asks faster than a real client": {client{0, false, false},
			func(byte) client { return client{1, true, true} }},
	} {
		l := &limited{limit: 16}
		for i := range byte(17) {
			who := tt.first
			if i > 0 {
				who = tt.other(i)
			}
			c := &conn{client: netip.PrefixFrom(netip.AddrFrom4([4]byte{192, 0, 2, who.host}), 32)}
			c.requested.Store(who.asked)
			c.responded.Store(who.answered)
			if excess := l.add(c); i == 16 && excess != l.open[1] {
				t.Errorf("%s: connection %d goes, want 1", name, slices.Index(l.open, excess))
			}
		}
	}
}

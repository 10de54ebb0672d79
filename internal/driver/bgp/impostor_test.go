// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// ownedBy returns a Control function that gives a socket to a user.
func ownedBy(t *testing.T, uid int) func(_, _ string, raw syscall.RawConn) error {
	t.Helper()
	if err := unix.Chown(t.TempDir(), uid, -1); err != nil {
		t.Skipf("only root can act as user %d: %v", uid, err)
	}
	return func(_, _ string, raw syscall.RawConn) error {
		var err error
		outer := raw.Control(func(fd uintptr) { err = unix.Fchown(int(fd), uid, -1) })
		return errors.Join(outer, err)
	}
}

// TestWhoGetsTheSession: a program connects to the router again and again, and leaves every second connection open.
// Meanwhile, a daemon listens on the node's BGP port, like a CNI with a full mesh.
func TestWhoGetsTheSession(t *testing.T) {
	t.Parallel()
	const root, daemon, nobody = 0, 101, 65534
	request := []byte("GET / HTTP/1.1\r\nHost: router:179\r\nUser-Agent: curl\r\nAccept: */*\r\n\r\n")
	for i, tt := range []struct {
		name, addresses string
		uid             int
		send            []byte
		givesWay        bool
	}{
		{"nc as root", "IPv4", root, nil, false},
		{"curl as root", "IPv4", root, request, false},
		{"curl as root with IPv6", "IPv6", root, request, false},
		{"an OPEN without privileges", "IPv4", nobody, open(90), false},
		{"an OPEN without privileges with IPv6", "IPv6", nobody, open(90), false},
		{"an OPEN as root", "IPv4", root, open(90), true},
		{"an OPEN as the daemon's user", "IPv6", daemon, open(90), true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			dialer := net.Dialer{Control: ownedBy(t, tt.uid)}
			mesh := net.ListenConfig{Control: ownedBy(t, daemon)}
			mesh.SetMultipathTCP(false) // otherwise the TCP socket would still be root's
			w := newCNIWorld(t, 150+i, tt.addresses)
			acceptAll(t, w.router, bgp.WellKnownPort)
			w.node.Do(t, func() error {
				listener, err := mesh.Listen(t.Context(), "tcp", net.JoinHostPort(w.local.String(), "179"))
				if err == nil {
					t.Cleanup(func() { _ = listener.Close() })
				}
				return err
			})
			d := speak(t)
			d.Set(desired(w.session()))
			awaitState(t, d, "tor", established)

			const enoughAttempts = 100
			attempts := 0
			await(t, "the attempts are over", func() bool {
				attempts++
				c := w.dialRouter(&dialer, tt.send)
				if attempts%2 == 1 {
					_ = c.Close()
				}
				return stateOf(d, "tor").Conflict || (!tt.givesWay && attempts == enoughAttempts)
			})
			if s := stateOf(d, "tor"); established(s) == tt.givesWay {
				t.Errorf("after %d attempts, the session is %+v", attempts, s)
			}
			expectOpens(t, d, 1)
		})
	}
}

// dialRouter connects from the node to the router's BGP port, sends some bytes, and waits for the router's OPEN.
func (w *cniWorld) dialRouter(dialer *net.Dialer, send []byte) (c net.Conn) {
	w.t.Helper()
	w.node.Do(w.t, func() (err error) {
		c, err = dialer.DialContext(w.t.Context(), "tcp", netip.AddrPortFrom(w.peer, bgp.WellKnownPort).String())
		if err != nil {
			return err
		}
		w.t.Cleanup(func() { _ = c.Close() })
		_, err = c.Write(send)
		return errors.Join(err, skip(c, 1))
	})
	return c
}

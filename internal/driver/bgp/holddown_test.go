// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"errors"
	"net"
	"net/netip"
	"strings"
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

// TestHoldDownTriggers: a program has a session with the router when the speaker starts. Meanwhile, a daemon listens
// on the node's BGP port, like a CNI with a full mesh.
func TestHoldDownTriggers(t *testing.T) {
	t.Parallel()
	const root, daemon, nobody = 0, 101, 65534
	for i, tt := range []struct {
		name, addresses string
		uid             int
		holdDown        bool
	}{
		{"an unprivileged user", "IPv4", nobody, false},
		{"an unprivileged user with IPv6", "IPv6", nobody, false},
		{"root", "IPv4", root, true},
		{"the daemon's user", "IPv6", daemon, true},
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
			other := w.peerWithRouter(&dialer)
			d := speak(t)
			d.Set(desired(w.session()))
			s := awaitState(t, d, "tor", inConflict)
			if strings.Contains(s.LastError, "such as the CNI") != tt.holdDown {
				t.Fatalf("the session is %+v", s)
			}
			if !tt.holdDown {
				_ = other.Close()
				awaitState(t, d, "tor", established)
			}
		})
	}
}

// peerWithRouter connects from the node to the router, sends an OPEN, and waits for its OPEN and KEEPALIVE.
func (w *cniWorld) peerWithRouter(dialer *net.Dialer) (c net.Conn) {
	w.t.Helper()
	w.node.Do(w.t, func() (err error) {
		c, err = dialer.DialContext(w.t.Context(), "tcp", netip.AddrPortFrom(w.peer, bgp.WellKnownPort).String())
		if err != nil {
			return err
		}
		w.t.Cleanup(func() { _ = c.Close() })
		_, err = c.Write(open(90))
		return errors.Join(err, skip(c, 1, 4))
	})
	return c
}

// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// silence makes the kernel drop all that arrives for a socket, as if its host was dead.
func silence(t *testing.T, c syscall.Conn) {
	t.Helper()
	raw, err := c.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var refused error
	drop := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	err = raw.Control(func(fd uintptr) {
		refused = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &drop)
	})
	if err := errors.Join(err, refused); err != nil {
		t.Skipf("a socket cannot be silenced here: %v", err)
	}
}

// TestDialDetectsDeadPeer checks that a connection ends when the other host is dead, and not when only its component is
// slow.
func TestDialDetectsDeadPeer(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, request string
		dead          bool
		wait          time.Duration // client-go alone would need 45 s
	}{
		{"dead during a watch", "", true, 10 * time.Second},
		{"dead during a request", "GET", true, 10 * time.Second},
		{"slow", "GET", false, silenceLimit + keepaliveInterval},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			var d dialer
			client, server := connected(t, &d)
			if tt.dead {
				silence(t, server)
			}
			_, err := client.Write([]byte(tt.request))
			if err := errors.Join(err, client.SetReadDeadline(time.Now().Add(tt.wait))); err != nil {
				t.Fatal(err)
			}
			_, err = client.Read(make([]byte, 1))
			if errors.Is(err, syscall.ETIMEDOUT) != tt.dead {
				t.Errorf("read: %v; want a timeout of the connection: %t", err, tt.dead)
			}
		})
	}
}

// TestDialSurvivesLostKeepalives: two probes in a row get no answer.
func TestDialSurvivesLostKeepalives(t *testing.T) {
	t.Parallel()
	client, server := connected(t, &dialer{})
	silence(t, server)
	if err := client.SetReadDeadline(time.Now().Add(3*keepaliveInterval + keepaliveInterval/4)); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("read: %v; want the connection to be open when the third probe is sent", err)
	}
}

func connected(t *testing.T, d *dialer) (client net.Conn, server *net.TCPConn) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = d.dial(t.Context(), "tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if server, err = l.AcceptTCP(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = client.Close()
		_ = server.Close()
	})
	return client, server
}

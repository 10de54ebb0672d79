// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/heraldlb/herald/e2etest/lab"
)

// ecmp checks that a router chooses a path by the 5-tuple. Both paths lead to the same IP, but only one of them to a
// listener, so a client can tell which one it has taken.
func ecmp(t *testing.T, l *lab.Lab, o lab.Options) {
	o.Routers = nil
	for _, name := range []string{"open", "closed", "tor"} {
		o.Routers = append(o.Routers, lab.Router{Name: name, Daemon: "bird", Config: "protocol device {}\n"})
	}
	o.Behind = map[string]string{"client1": "tor"}
	if err := l.Reset(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	err := l.Do("open", func() error {
		listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", ":80")
		if err == nil {
			t.Cleanup(func() { _ = listener.Close() })
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range []struct{ target, open, closed string }{
		{"198.51.100.1", "192.168.2.200", "192.168.2.201"},
		{"2001:db8:100::1", "fd00:2::c8", "fd00:2::c9"},
	} {
		run(t, l, "open", "ip address add "+family.target+" dev lo")
		run(t, l, "closed", "ip address add "+family.target+" dev lo")
		run(t, l, "tor",
			fmt.Sprintf("ip route add %s nexthop via %s nexthop via %s", family.target, family.open, family.closed))
		expectOnePathPerPort(t, l, netip.AddrPortFrom(netip.MustParseAddr(family.target), 80))
	}
}

// expectOnePathPerPort checks that sockets with the same source port take the same path, and that both paths are used.
func expectOnePathPerPort(t *testing.T, l *lab.Lab, target netip.AddrPort) {
	t.Helper()
	const firstPort, ports = 20000, 40
	accepted := 0
	for port := firstPort; port < firstPort+ports; port++ {
		first := isAccepted(t, l, port, target)
		if second := isAccepted(t, l, port, target); second != first {
			t.Fatalf("two connections from port %d to %v took different paths", port, target)
		}
		if first {
			accepted++
		}
	}
	if accepted == 0 || accepted == ports {
		t.Errorf("the connections from all %d ports to %v took the same path", ports, target)
	}
}

// isAccepted connects from a port of client1, and reports whether the connection was accepted or refused.
func isAccepted(t *testing.T, l *lab.Lab, port int, target netip.AddrPort) bool {
	t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{Port: port}, Timeout: 30 * time.Second}
	err := l.Do("client1", func() error {
		conn, err := dialer.DialContext(t.Context(), "tcp", target.String())
		if err != nil {
			return err
		}
		return errors.Join(conn.(*net.TCPConn).SetLinger(0), conn.Close()) // a reset frees the port at once
	})
	if err != nil && !errors.Is(err, syscall.ECONNREFUSED) {
		t.Fatal(err)
	}
	return err == nil
}

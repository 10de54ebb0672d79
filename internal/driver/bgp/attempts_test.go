// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"encoding/json"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/bgp"
	bgpdriver "github.com/heraldlb/herald/internal/driver/bgp"
)

// These tests are about attempts of other programs that do not get a connection.

// silenceRouter makes the router send nothing more to the node's IPv4 address.
func (w *cniWorld) silenceRouter() {
	w.t.Helper()
	node := &net.IPNet{IP: w.local.AsSlice(), Mask: net.CIDRMask(32, 32)}
	w.router.Do(w.t, func() error { return netlink.RouteAdd(&netlink.Route{Dst: node, Type: unix.RTN_BLACKHOLE}) })
}

// sendSYN sends an OPEN in a SYN to the router's BGP port, with TCP Fast Open. It returns the socket.
func (w *cniWorld) sendSYN() (socket *os.File) {
	w.t.Helper()
	w.node.Do(w.t, func() error {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		socket = os.NewFile(uintptr(fd), "SYN")
		to := &unix.SockaddrInet4{Addr: w.peer.As4(), Port: bgp.WellKnownPort}
		return errors.Join(
			unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_FASTOPEN_NO_COOKIE, 1),
			unix.Sendto(fd, open(90), unix.MSG_FASTOPEN, to))
	})
	w.t.Cleanup(func() { _ = socket.Close() })
	return socket
}

// TestFastOpen: data in a SYN does not end the session if the router ignores the SYN, as for a missing password.
func TestFastOpen(t *testing.T) {
	t.Parallel()
	const n = 144
	w := newCNIWorld(t, n, "IPv4")
	acceptAll(t, w.router, bgp.WellKnownPort)
	last := session(w.router6(n))
	last.Peer = "last"
	last.Key.V4 = true
	d := speak(t)
	d.Set(desired(last, w.session()))
	awaitState(t, d, "tor", established)
	awaitState(t, d, "last", established)

	w.silenceRouter()
	_ = w.sendSYN().Close()

	// When the speaker has seen a later connection, it has seen the one above.
	_ = connect(t, w.node, w.node6(n), netip.AddrPortFrom(w.router6(n), bgp.WellKnownPort), open(90)).Close()
	awaitState(t, d, "last", inConflict)
	if s := stateOf(d, "tor"); !established(s) {
		t.Errorf("the session is %+v", s)
	}
}

// TestRouterIsDown: a hold-down does not end while the CNI dials in vain.
func TestRouterIsDown(t *testing.T) {
	t.Parallel()
	for i, tt := range []struct {
		name string
		dial func(*cniWorld)
	}{
		{"BIRD is refused", func(w *cniWorld) { w.startCNI("BIRD") }},
		{"FRR is refused", func(w *cniWorld) { w.startCNI("FRR") }},
		{"a SYN gets no answer", func(w *cniWorld) {
			w.silenceRouter()
			w.sendSYN()
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := 145 + i
			w := newCNIWorld(t, n, "IPv4")
			tt.dial(w)
			cfg := bgpdriver.Config{HoldDown: 5 * time.Second, ConflictsFile: filepath.Join(t.TempDir(), "conflicts")}
			held, _ := json.Marshal([]bgp.Adjacency{
				{Local: w.local, Router: netip.AddrPortFrom(w.peer, bgp.WellKnownPort)},
			})
			if err := os.WriteFile(cfg.ConflictsFile, held, 0o600); err != nil {
				t.Fatal(err)
			}
			const port = 1795
			acceptAll(t, w.router, port)
			clock := session(w.router6(n))
			clock.Peer = "clock"
			clock.Key.V4 = true
			clock.Key.Port = port
			clock.Timers.Connect = 100 * time.Millisecond
			d, _ := speakWith(t, cfg)
			d.Set(desired(clock, w.session()))
			awaitState(t, d, "clock", established)

			// Two hold-downs of another session begin and end.
			for range 2 {
				_ = connect(t, w.node, w.node6(n), netip.AddrPortFrom(w.router6(n), port), open(90)).Close()
				awaitState(t, d, "clock", inConflict)
				awaitState(t, d, "clock", established)
			}
			if s := stateOf(d, "tor"); !s.Conflict {
				t.Errorf("the speaker has forgotten the CNI: %+v", s)
			}
		})
	}
}

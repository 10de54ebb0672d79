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

// sendSYN begins a connection to the router's BGP port, and leaves the socket open.
func (w *cniWorld) sendSYN() {
	w.t.Helper()
	w.node.Do(w.t, func() error {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		w.t.Cleanup(func() { _ = unix.Close(fd) })
		err = unix.Connect(fd, &unix.SockaddrInet4{Addr: w.peer.As4(), Port: bgp.WellKnownPort})
		if errors.Is(err, unix.EINPROGRESS) {
			return nil
		}
		return err
	})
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
				w.dialAsDaemon(d, "clock", w.node6(n), netip.AddrPortFrom(w.router6(n), port))
				awaitState(t, d, "clock", established)
			}
			if s := stateOf(d, "tor"); !s.Conflict {
				t.Errorf("the speaker has forgotten the CNI: %+v", s)
			}
		})
	}
}

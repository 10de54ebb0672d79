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

// TestRouterIsDown: a hold-down does not end while the CNI's SYN goes unanswered.
func TestRouterIsDown(t *testing.T) {
	t.Parallel()
	const n = 145
	w := newCNIWorld(t, n, "IPv4")
	w.silenceRouter()
	w.sendSYN()
	acceptAll(t, w.router, bgp.WellKnownPort)
	cfg := bgpdriver.Config{HoldDown: 5 * time.Second, ConflictsFile: filepath.Join(t.TempDir(), "conflicts")}
	held, _ := json.Marshal([]bgp.Adjacency{
		{Local: w.local, Router: netip.AddrPortFrom(w.peer, bgp.WellKnownPort)},
		{Local: w.node6(n), Router: netip.AddrPortFrom(w.router6(n), bgp.WellKnownPort)},
	})
	if err := os.WriteFile(cfg.ConflictsFile, held, 0o600); err != nil {
		t.Fatal(err)
	}
	// Nobody dials for this session, so it comes up when the hold-downs from the file would end.
	clock := session(w.router6(n))
	clock.Peer = "clock"
	clock.Key.V4 = true
	clock.Timers.Connect = time.Second
	d, _ := speakWith(t, cfg)
	d.Set(desired(clock, w.session()))
	awaitState(t, d, "clock", inConflict)
	awaitState(t, d, "clock", established)

	// A new session with the same router checks again.
	again := w.session()
	again.Peer = "again"
	d.Set(desired(again))
	awaitState(t, d, "again", inConflict)
}

// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// conflicts keeps all sessions from dialing a router that another program on the node, such as the CNI, peers with.
// After that program was last seen, the session stays reserved for it for a hold-down period. Active hold-downs are
// saved to a file, so that a speaker that starts before the CNI after a reboot does not take its session.
type conflicts struct {
	file       string // empty: nothing is saved
	log        *slog.Logger
	listFailed sync.Once // logs the first error of openSockets

	mu    sync.Mutex // guards all below
	state bgp.Conflicts
	saved []bgp.Adjacency // what the file has
}

// newConflicts loads the saved hold-downs, and restarts each with its full duration.
func newConflicts(cfg Config) *conflicts {
	c := &conflicts{file: cfg.ConflictsFile, log: cfg.Logger, state: bgp.Conflicts{HoldDown: cfg.HoldDown}}
	text, _ := os.ReadFile(c.file) // it exists only after a conflict
	if json.Unmarshal(text, &c.saved) != nil {
		c.saved = nil
	}
	for _, a := range c.saved {
		c.state.Hold(a, time.Now())
	}
	return c
}

// check returns why the node must not connect now, or nil. If the sockets cannot be listed, it detects no new
// conflicts, but existing hold-downs still apply.
func (c *conflicts) check(a bgp.Adjacency) *bgp.Conflict {
	sockets, err := openSockets(a.Router.Addr())
	if err != nil {
		c.listFailed.Do(func() {
			c.log.Warn("cannot see the BGP sessions of other programs: does the kernel have tcp_diag?", "error", err)
		})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	conflict := c.state.Check(a, sockets, time.Now())
	c.save()
	return conflict
}

// save writes the file if a hold-down has begun or ended. The caller holds mu.
func (c *conflicts) save() {
	held := c.state.Held(time.Now())
	if c.file == "" || slices.Equal(held, c.saved) {
		return
	}
	c.saved = held
	text, err := json.Marshal(held)
	if err == nil {
		err = os.WriteFile(c.file, text, 0o600)
	}
	if err != nil {
		c.log.Warn("cannot save which BGP sessions belong to other programs", "error", err)
	}
}

// adjacencyOf returns the Adjacency of a connection from local to router, with the port and the device of e. An
// Adjacency is what a router identifies a session by, so two programs cannot use the same one.
func adjacencyOf(e bgp.Endpoint, local, router netip.Addr) bgp.Adjacency {
	a := bgp.Adjacency{
		Local:  local.WithZone(""),
		Router: netip.AddrPortFrom(router.WithZone(""), e.Port),
		Scope:  router.Zone(),
	}
	if a.Scope == "" && e.Device != "" {
		a.Scope = vrfByName(e.Device)
	}
	return a
}

// sourceFor returns the local address that a connection to a router would have. It is invalid if there is no route. It
// sends no packet.
func sourceFor(ctx context.Context, e bgp.Endpoint, router netip.Addr) netip.Addr {
	if e.Source.IsValid() {
		return e.Source
	}
	d := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) {
			if e.Device != "" {
				_ = unix.BindToDevice(int(fd), e.Device) // dial will report the same error
			}
		})
	}}
	conn, err := d.DialContext(ctx, "udp", netip.AddrPortFrom(router, e.Port).String())
	if err != nil {
		return netip.Addr{}
	}
	defer func() { _ = conn.Close() }()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}

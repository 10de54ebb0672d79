// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package bgp holds BGP sessions with routers.
//
//	Set(wanted) --> one session per peer --+-- dial, wait, dial again (bgp.Backoff)
//	                                       +-- connection: reader, bgp.Machine
//
// The state machine in core/bgp decides what is sent. This package connects,
// and turns messages into bytes and back. It uses GoBGP for the bytes, and is
// the only package that imports it. It does not use GoBGP's server, which costs
// every node 9 MB of memory (docs/decisions/0007).
//
// The node always dials. It listens on no port.
//
// Each session has its own goroutines, connection and memory. A router that
// misbehaves affects only its own session.
package bgp

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/latest"
)

// Driver holds the wanted sessions.
type Driver struct {
	log     *slog.Logger
	set     latest.Value[bgp.Desired]
	changed latest.Signal

	mu       sync.Mutex // guards sessions
	sessions map[string]*session

	running sync.WaitGroup
}

// New returns a Driver that does nothing until Run.
func New(log *slog.Logger) *Driver {
	return &Driver{
		log: log, set: latest.New[bgp.Desired](), changed: latest.NewSignal(),
		sessions: map[string]*session{},
	}
}

// Set gives the whole wanted state. It is idempotent and returns at once.
func (d *Driver) Set(w bgp.Desired) { d.set.Put(w) }

// BFDDown ends the session with a router that BFD has lost.
func (d *Driver) BFDDown(peer string) {
	d.mu.Lock()
	s := d.sessions[peer]
	d.mu.Unlock()
	if s != nil {
		s.lose()
	}
}

// AddressesChanged tells that the addresses of this node have changed, so next hops may.
func (d *Driver) AddressesChanged() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.sessions {
		s.readdressed.Notify()
	}
}

// Changed is signalled when the state of a session changed.
func (d *Driver) Changed() <-chan struct{} { return d.changed }

// State returns the sessions, by peer.
func (d *Driver) State() []bgp.SessionState {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := make([]bgp.SessionState, 0, len(d.sessions))
	for _, name := range slices.Sorted(maps.Keys(d.sessions)) {
		out = append(out, d.sessions[name].snapshot())
	}
	return out
}

// Run holds the sessions until ctx ends. Then it closes them. Routers get a
// NOTIFICATION, except those that use graceful restart: without one, they keep
// the routes while the speaker restarts (RFC 4724).
func (d *Driver) Run(ctx context.Context) error {
	defer d.running.Wait()
	for {
		select {
		case <-ctx.Done():
			d.mu.Lock()
			defer d.mu.Unlock()
			for _, s := range d.sessions {
				end := bgp.End{}
				if !s.key.GracefulRestart {
					end.Send = bgp.Shutdown("the speaker of this node ends")
				}
				s.stop(end)
			}
			return nil
		case w := <-d.set:
			d.apply(ctx, w)
		}
	}
}

// apply starts, changes and ends sessions.
func (d *Driver) apply(ctx context.Context, w bgp.Desired) {
	d.mu.Lock()
	defer d.mu.Unlock()
	wanted := make(map[string]bool, len(w.Sessions))
	for i := range w.Sessions {
		want := &w.Sessions[i]
		wanted[want.Peer] = true
		s := d.sessions[want.Peer]
		if s != nil && !s.fits(want) {
			s.stop(bgp.End{Send: bgp.Reconfigured()})
			s = nil
		}
		if s == nil {
			s = d.start(ctx, want)
		}
		s.set(*want)
	}
	for name, s := range d.sessions {
		if !wanted[name] {
			s.stop(bgp.End{Send: bgp.Deconfigured()})
			delete(d.sessions, name)
			d.changed.Notify()
		}
	}
}

// start starts a session. If it replaces another one, it waits until that has
// closed its connection: routers allow one connection per address.
func (d *Driver) start(ctx context.Context, want *bgp.Session) *session {
	before := d.sessions[want.Peer]
	s := newSession(want, d.log, d.changed.Notify)
	ctx, s.stop = context.WithCancelCause(context.WithoutCancel(ctx))
	d.sessions[want.Peer] = s
	d.running.Go(func() {
		if before != nil {
			<-before.done
		}
		s.run(ctx)
	})
	return s
}

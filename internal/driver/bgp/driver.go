// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package bgp runs BGP sessions with routers over TCP.
//
//	Set(desired) --> one session per peer --+-- dial, wait, dial again (bgp.Backoff)
//	                                        +-- peering (one connection): reader, bgp.Machine
//
// The state machine in core/bgp decides what is sent. This package connects, and encodes and decodes messages. It uses
// GoBGP's codec, and is the only package that imports GoBGP. It does not use GoBGP's server, which costs every node
// 9 MB of memory (docs/development/design.md#bgp-sessions-without-a-routing-daemon).
//
// The node always dials. It listens on no port. It does not dial a router that another program on the node peers with
// (bgp.Conflicts).
//
// Each session has its own goroutines, connection and memory. A router that misbehaves affects only its own session.
package bgp

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/sleep"
)

// Config is the configuration of a Driver.
type Config struct {
	// HoldDown is how long a session stays reserved for another program on the node after that program was last seen
	// using it. With 0, Herald connects as soon as the session is free.
	HoldDown time.Duration
	// ConflictsFile is the path of the file that keeps hold-downs across a restart. It may be empty.
	ConflictsFile string
	// Booted means that this is the first process since the node booted; see bgp.Config.
	Booted bool
	Logger *slog.Logger
}

// Driver runs the desired BGP sessions. Its methods are safe for concurrent use.
type Driver struct {
	cfg       Config
	conflicts *conflicts
	desired   latest.Value[bgp.Desired] // from Set to Run
	changed   latest.Signal             // see Changed

	mu       sync.Mutex          // guards sessions
	sessions map[string]*session // by bgp.Session.Peer

	running sync.WaitGroup // the goroutines of the sessions
}

// New returns a Driver that does nothing until Run.
func New(cfg Config) *Driver {
	return &Driver{
		cfg:       cfg,
		conflicts: newConflicts(cfg),
		desired:   latest.New[bgp.Desired](),
		changed:   latest.NewSignal(),
		sessions:  map[string]*session{},
	}
}

// Set takes the whole desired state. It is idempotent and does not block.
func (d *Driver) Set(desired bgp.Desired) { d.desired.Put(desired) }

// BFDDown closes the connection with a peer whose BFD session has failed. The session then tries to reconnect.
func (d *Driver) BFDDown(peer string) {
	d.mu.Lock()
	s := d.sessions[peer]
	d.mu.Unlock()
	if s != nil {
		s.bfdDown()
	}
}

// Shutdown ends the session with a peer for good. It sends a NOTIFICATION, so the router deletes the routes even if the
// session uses graceful restart.
func (d *Driver) Shutdown(peer string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.sessions[peer]; s != nil {
		s.stop(bgp.End{Send: bgp.Shutdown("the node is shutting down")})
	}
}

// AddressesChanged makes all sessions read the addresses of their interfaces again, and update their next hops.
func (d *Driver) AddressesChanged() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.sessions {
		s.addressesChanged.Notify()
	}
}

// LinkRestored makes every session send a KEEPALIVE or retry its connection immediately. Call it when a link comes back
// up: a directly connected router will have dropped the session without being able to tell the node. Sessions are
// probed rather than reset, because one that runs through a switch may have survived.
func (d *Driver) LinkRestored() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.sessions {
		s.probe.Notify()
	}
}

// Changed is signalled when the state of a session has changed in more than its message counters.
func (d *Driver) Changed() <-chan struct{} { return d.changed }

// State returns the state of all sessions, sorted by peer.
func (d *Driver) State() []bgp.SessionState {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := make([]bgp.SessionState, 0, len(d.sessions))
	for _, name := range slices.Sorted(maps.Keys(d.sessions)) {
		out = append(out, d.sessions[name].snapshot())
	}
	return out
}

// Run runs the sessions until ctx ends, and then closes them.
func (d *Driver) Run(ctx context.Context) error {
	defer d.running.Wait()
	for {
		select {
		case <-ctx.Done():
			d.stopAll()
			return nil
		case desired := <-d.desired:
			d.apply(ctx, desired)
		}
	}
}

// stopAll stops all sessions. Routers get a NOTIFICATION, unless the session uses graceful restart: without one, they
// keep the routes while the speaker restarts (RFC 4724).
func (d *Driver) stopAll() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.sessions {
		end := bgp.End{}
		if state := s.snapshot(); !s.key.GracefulRestart || state.DropsRoutes() {
			end.Send = bgp.Shutdown("the speaker is shutting down")
		}
		s.stop(end)
	}
}

// apply starts, updates, replaces and stops sessions to match the desired state.
func (d *Driver) apply(ctx context.Context, desired bgp.Desired) {
	d.mu.Lock()
	defer d.mu.Unlock()
	peers := make(map[string]bool, len(desired.Sessions))
	for i := range desired.Sessions {
		want := &desired.Sessions[i]
		peers[want.Peer] = true
		s := d.sessions[want.Peer]
		if s != nil && !s.canUpdate(want) {
			s.stop(bgp.End{Send: s.key.ResetNotification(want.Key)})
			s = nil
		}
		if s == nil {
			s = d.start(ctx, want)
		}
		s.set(*want)
	}
	for name, s := range d.sessions {
		if !peers[name] {
			s.stop(bgp.End{Send: bgp.Deconfigured()})
			delete(d.sessions, name)
			d.changed.Notify()
		}
	}
}

// start starts a session. If that replaces another one, it first waits until the other has closed its connection:
// routers allow one connection per address. The caller holds mu.
func (d *Driver) start(ctx context.Context, desired *bgp.Session) *session {
	previous := d.sessions[desired.Peer]
	s := newSession(desired, d.conflicts, d.cfg.Logger, d.changed.Notify)
	s.booted = d.cfg.Booted
	ctx, s.stop = context.WithCancelCause(context.WithoutCancel(ctx))
	d.sessions[desired.Peer] = s
	d.running.Go(func() {
		if previous != nil {
			<-previous.done
			s.wasUp = previous.wasUp
			s.absence = previous.absence
			s.holdRejected = previous.holdRejected && s.key.Name() == previous.key.Name()
		}
		sleep.For(ctx, bgp.MinWait) // also without a previous session, because the peer may have been renamed
		s.run(ctx)
	})
	return s
}

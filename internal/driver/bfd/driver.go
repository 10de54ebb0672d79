// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package bfd runs BFD sessions with routers over UDP. core/bgp/bfd decides what to send.
//
//	Set ──> Run: opens and closes sockets
//	packet or timer ──> state machine (core/bgp/bfd) ──> packets and events
//
// When the timer fires, the Driver reads the queued packets before it checks the detection time. So after a pause of
// the process, it does not declare a router dead whose packets are waiting to be read.
//
// All sessions of an address family and a device (a VRF, or the interface of a link-local router) share a pair of
// sockets, called a port. One receives at UDP port 3784 (RFC 5881) or 4784 (RFC 5883), the other sends.
//
// It needs no capability, except for sessions with a Device on kernels before 5.7: those need CAP_NET_RAW.
package bfd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/bgp/bfd"
	"github.com/heraldlb/herald/internal/latest"
)

const (
	// reopenInterval is how often Run opens the sockets that are missing because of an error.
	reopenInterval = 500 * time.Millisecond
	// drainLimit is how many packets tick reads from a socket at most, so a flood does not stop sessions from sending.
	drainLimit = 1024
)

// Driver runs the desired BFD sessions. Its methods are safe for concurrent use.
type Driver struct {
	log     *slog.Logger
	wake    latest.Signal  // tells Run that desired has changed
	readers sync.WaitGroup // the goroutines that read and close sockets

	mu       sync.Mutex // guards all below
	machine  *bfd.Machine
	desired  []bfd.Session
	onEvent  func(bfd.Event) // see Run
	timer    *time.Timer     // calls tick
	ports    map[portKey]*port
	problems map[bfd.Key]error // why a session cannot send or receive
}

// New returns a Driver that does nothing until Run.
func New(log *slog.Logger) *Driver {
	return &Driver{
		log:      log,
		wake:     latest.NewSignal(),
		machine:  bfd.New(rand.Uint64),
		ports:    map[portKey]*port{},
		problems: map[bfd.Key]error{},
	}
}

// Set takes all desired sessions. It is idempotent, may be called before Run, and does not block. Sessions that are no
// longer desired send AdminDown to their router.
func (d *Driver) Set(desired []bfd.Session) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.desired = desired
	d.wake.Notify()
}

// State returns the state of all sessions, sorted by key.
func (d *Driver) State() []bfd.Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := d.machine.State()
	for i := range out {
		if err := d.problems[out[i].Key]; err != nil {
			out[i].Problem = err.Error()
		}
	}
	return out
}

// Run runs the sessions until ctx ends. Then it sends AdminDown to all routers, so that they keep the routes while the
// speaker restarts. Call it once.
//
// It calls onEvent for each session that comes up or goes down. onEvent must not block, and must not call the Driver.
func (d *Driver) Run(ctx context.Context, onEvent func(bfd.Event)) error {
	d.mu.Lock()
	d.onEvent = onEvent
	d.timer = time.AfterFunc(time.Hour, d.tick)
	d.mu.Unlock()
	for {
		var reopen <-chan time.Time
		if hasSessions := d.apply(ctx); hasSessions {
			reopen = time.After(reopenInterval)
		}
		select {
		case <-ctx.Done():
			d.Set(nil)
			d.apply(ctx)
			d.timer.Stop()
			d.readers.Wait()
			return nil
		case <-d.wake:
		case <-reopen:
		}
	}
}

// apply opens the sockets that are missing, passes the desired sessions to the state machine, and closes the sockets
// that are not needed. It reports whether there are any sessions.
func (d *Driver) apply(ctx context.Context) (hasSessions bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	desiredKeys := map[bfd.Key]bool{}
	neededPorts := map[portKey]bool{}
	for i := range d.desired {
		key := d.desired[i].Key
		desiredKeys[key] = true
		neededPorts[portOf(key)] = true
		if err := d.open(ctx, portOf(key)); err != nil {
			d.report(key, err)
		}
	}
	d.machine.Set(time.Now(), d.desired)
	d.flush()
	maps.DeleteFunc(d.problems, func(key bfd.Key, _ error) bool { return !desiredKeys[key] })
	for key := range d.ports {
		if !neededPorts[key] {
			d.close(key)
		}
	}
	return len(desiredKeys) > 0
}

// open opens the sockets of a port, unless they are open. Ports of different devices share their UDP port number.
// SO_REUSEADDR is set only in that case, so that the first bind fails if another BFD daemon is running. The caller
// holds mu.
func (d *Driver) open(ctx context.Context, key portKey) error {
	if d.ports[key] != nil {
		return nil
	}
	shared := false
	for otherKey, other := range d.ports {
		if otherKey.number == key.number && otherKey.v6 == key.v6 {
			shared = true
			if err := other.share(); err != nil {
				return err
			}
		}
	}
	p, err := openPort(ctx, key, shared)
	if err != nil {
		return err
	}
	d.ports[key] = p
	d.readers.Go(func() { d.read(p) })
	return nil
}

// close closes the sockets of a port in the background: closing waits for read, which needs mu. The caller holds mu.
func (d *Driver) close(key portKey) {
	d.readers.Go(d.ports[key].close)
	delete(d.ports, key)
}

// read passes the packets of a port to the state machine until the port is closed.
func (d *Driver) read(p *port) {
	_ = p.raw.Read(func(fd uintptr) bool {
		for {
			d.mu.Lock()
			more := d.readOne(p, fd)
			d.flush()
			d.mu.Unlock()
			if !more {
				return false // wait for the next packet
			}
		}
	})
}

// readOne passes one queued packet to the state machine. It reports false if there is none. The caller holds mu.
func (d *Driver) readOne(p *port, fd uintptr) bool {
	in, err := receive(int(fd))
	if err != nil {
		return false
	}
	if in.Packet.Multiplier == 0 {
		return true // not valid BFD: receive has left Packet zero
	}
	in.Device = p.key.device
	in.Multihop = p.key.number == portMultihop
	if in.Source.IsLinkLocalUnicast() {
		in.Source = in.Source.WithZone(p.key.device)
	} else if p.key.linkLocal {
		in.Device = "" // this port gets all packets of its interface, also those of sessions without a device
	}
	d.machine.Step(time.Now(), &in)
	return true
}

// tick reads the queued packets, and then lets the state machine handle its timers.
func (d *Driver) tick() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range d.ports {
		_ = p.raw.Control(func(fd uintptr) { d.drain(p, fd) })
	}
	d.machine.Tick(time.Now())
	d.flush()
}

// drain passes up to drainLimit queued packets of a port to the state machine. The caller holds mu.
func (d *Driver) drain(p *port, fd uintptr) {
	for range drainLimit {
		if !d.readOne(p, fd) {
			return
		}
	}
}

// flush sends the packets of the state machine, reports its events, and sets the timer. The caller holds mu.
func (d *Driver) flush() {
	b := d.machine.Ready()
	for i := range b.Send {
		d.send(&b.Send[i])
	}
	for _, e := range b.Events {
		d.onEvent(e)
	}
	if next := d.machine.Next(); !next.IsZero() {
		d.timer.Reset(time.Until(next))
	}
}

// send sends a packet, and records whether its session can send. The caller holds mu.
func (d *Driver) send(o *bfd.Outgoing) {
	key := portOf(o.Key)
	p := d.ports[key]
	if p == nil {
		return
	}
	err := p.send(o)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, unix.ENOBUFS): // like a lost packet
	case err == nil:
		delete(d.problems, o.Key)
	default:
		d.report(o.Key, fmt.Errorf("send BFD packets: %w", err))
		if p.stale() {
			d.close(key) // its device was deleted or recreated; Run opens the port again
		}
	}
}

// report records why a session cannot send or receive, and logs the error if it is new. The caller holds mu.
func (d *Driver) report(key bfd.Key, err error) {
	if previous := d.problems[key]; previous == nil || previous.Error() != err.Error() {
		d.log.Warn("BFD does not work", "peer", key.String(), "error", err)
	}
	d.problems[key] = err
}

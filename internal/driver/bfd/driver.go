// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package bfd holds BFD sessions with routers. core/bgp/bfd decides what to send.
//
//	Set ──> Run: opens and closes sockets
//	packet or timer ──> machine (core/bgp/bfd) ──> packets and events
//
// When the timer fires, the Driver reads the packets that have arrived before it looks at the time. So after a pause of the
// process, it does not take a router for dead whose packets wait to be read.
//
// All sessions of an address family and a device share two sockets. One receives at UDP port 3784 (RFC 5881) or 4784 (RFC 5883),
// the other sends.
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

// retry is the time until a socket that could not be opened is tried again.
const retry = 500 * time.Millisecond

// Driver holds the sessions. Its methods are safe for concurrent use.
type Driver struct {
	log     *slog.Logger
	wake    latest.Signal // Run must look at the sockets
	readers sync.WaitGroup

	mu       sync.Mutex // guards all below
	machine  *bfd.Machine
	wanted   []bfd.Session
	tell     func(bfd.Event)
	timer    *time.Timer // calls tick
	ports    map[portKey]*port
	problems map[bfd.Key]error // why packets cannot be sent or received
}

// New returns a Driver that does nothing until Run.
func New(log *slog.Logger) *Driver {
	return &Driver{log: log, wake: latest.NewSignal(), machine: bfd.New(rand.Uint64), ports: map[portKey]*port{}, problems: map[bfd.Key]error{}}
}

// Set takes all wanted sessions. It is idempotent, may be called before Run, and does not block. Sessions that are no longer
// wanted tell the router so.
func (d *Driver) Set(wanted []bfd.Session) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wanted = wanted
	d.wake.Notify()
}

// State returns the state of all sessions, in the order of their keys.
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

// Run holds the sessions until ctx ends. Then it tells all routers that the sessions end on purpose, so that they keep the
// routes while the speaker restarts. It calls tell for each session that comes up or goes down. tell must not block, and
// must not call the Driver. Call Run once.
func (d *Driver) Run(ctx context.Context, tell func(bfd.Event)) error {
	d.mu.Lock()
	d.tell, d.timer = tell, time.AfterFunc(time.Hour, d.tick)
	d.mu.Unlock()
	for {
		var again <-chan time.Time
		if d.apply(ctx) {
			again = time.After(retry)
		}
		select {
		case <-ctx.Done():
			d.Set(nil)
			d.apply(ctx)
			d.timer.Stop()
			d.readers.Wait()
			return nil
		case <-d.wake:
		case <-again:
		}
	}
}

// apply opens the sockets that are missing, tells the machine what is wanted, and closes the sockets that are not needed.
// It reports whether there are sessions, whose sockets may fail.
func (d *Driver) apply(ctx context.Context) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	keys, ports := map[bfd.Key]bool{}, map[portKey]bool{}
	for i := range d.wanted {
		key := d.wanted[i].Key
		keys[key], ports[portOf(key)] = true, true
		if err := d.open(ctx, portOf(key)); err != nil {
			d.report(key, err)
		}
	}
	d.machine.Set(time.Now(), d.wanted)
	d.flush()
	maps.DeleteFunc(d.problems, func(key bfd.Key, _ error) bool { return !keys[key] })
	for key := range d.ports {
		if !ports[key] {
			d.close(key)
		}
	}
	return len(keys) > 0
}

// open opens the sockets of a port, unless they are open. Those of several devices share their number.
func (d *Driver) open(ctx context.Context, key portKey) error {
	if d.ports[key] != nil {
		return nil
	}
	shared := false
	for k, p := range d.ports {
		if k.number == key.number && k.v6 == key.v6 {
			shared = true
			if err := p.share(); err != nil {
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

// close closes the sockets of a port. That waits for read, which needs the mutex.
func (d *Driver) close(key portKey) {
	d.readers.Go(d.ports[key].close)
	delete(d.ports, key)
}

// read passes packets to the machine until the port is closed.
func (d *Driver) read(p *port) {
	_ = p.raw.Read(func(fd uintptr) bool {
		for {
			d.mu.Lock()
			more := d.take(p, fd)
			d.flush()
			d.mu.Unlock()
			if !more {
				return false // wait for the next packet
			}
		}
	})
}

// take passes one packet to the machine. It reports false if there is none.
func (d *Driver) take(p *port, fd uintptr) bool {
	in, err := receive(int(fd))
	if err != nil {
		return false
	}
	if in.Packet.Multiplier == 0 {
		return true // not BFD
	}
	in.Device, in.Multihop = p.key.device, p.key.number == portMultihop
	if in.Source.IsLinkLocalUnicast() {
		in.Source = in.Source.WithZone(p.key.device)
	} else if p.key.link {
		in.Device = "" // the kernel gives this port all packets of its interface
	}
	d.machine.Step(time.Now(), &in)
	return true
}

// most limits how many packets tick reads, so that a flood does not stop the sessions from sending.
const most = 1024

// tick passes the time to the machine.
func (d *Driver) tick() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range d.ports {
		_ = p.raw.Control(func(fd uintptr) {
			for n := 0; n < most && d.take(p, fd); n++ {
			}
		})
	}
	d.machine.Tick(time.Now())
	d.flush()
}

// flush carries out what the machine wants. The caller holds the mutex.
func (d *Driver) flush() {
	b := d.machine.Ready()
	for i := range b.Send {
		d.send(&b.Send[i])
	}
	for _, e := range b.Events {
		d.tell(e)
	}
	if next := d.machine.Next(); !next.IsZero() {
		d.timer.Reset(time.Until(next))
	}
}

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
			d.close(key) // Run opens the port again
		}
	}
}

// report records why packets cannot be sent or received.
func (d *Driver) report(key bfd.Key, err error) {
	if before := d.problems[key]; before == nil || before.Error() != err.Error() {
		d.log.Warn("BFD does not work", "peer", key.String(), "error", err)
	}
	d.problems[key] = err
}

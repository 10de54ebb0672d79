// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package arpndp answers ARP and NDP for the addresses of this node, and announces them. core/l2 decides what to send.
//
//	Set ──> machine (core/l2) <── one goroutine for ARP, one for NDP: read, decide, write
//	           │
//	           └──> Run: sends announcements, joins the solicited-node groups of IPv6 addresses
//
// Both protocols receive with one packet socket for all interfaces, and send with one for each. An ICMPv6 socket would miss
// unicast probes (RFC 4861 section 7.3.3): their destination is an address that this node's kernel does not have.
//
// One thread handles a request from start to end: poll, read, decide under a mutex, write. The kernel wakes it up directly,
// without the network poller of the Go runtime.
//
// It needs CAP_NET_RAW only.
package arpndp

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/latest"
)

// backlog is how many packets may wait for the reader of Heard. More are dropped.
const backlog = 256

// Driver answers and announces. Its methods are safe for concurrent use.
type Driver struct {
	log     *slog.Logger
	wake    latest.Signal // to Run: something has changed
	changed latest.Signal // to the user
	heard   chan l2.Packet

	mu       sync.Mutex // guards all below
	machine  *l2.Machine
	arp, ndp *socket    // nil before Run
	wanted   l2.Desired // as given last
	moved    bool       // wanted has other addresses or links since Run looked
	failed   error      // of the packet filters
	revision uint64     // of the machine, when changed was signalled last
	alarm    time.Time  // when Run continues by itself
	lease    time.Time  // zero: no limit
}

// New returns a Driver that does nothing until Run. cfg sets the times of announcements.
func New(cfg l2.Config, log *slog.Logger) *Driver {
	return &Driver{log: log, wake: latest.NewSignal(), changed: latest.NewSignal(), heard: make(chan l2.Packet, backlog), machine: l2.New(cfg)}
}

// Set takes the whole wanted state. It is idempotent, and may be called before Run. When it returns, the driver answers for
// the addresses that w contains, unless it must look first whether another station has them, and for no others. It announces
// new ones soon. w must not change afterwards.
func (d *Driver) Set(w l2.Desired) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.machine.Set(time.Now(), w) || w.ReceiveAll != d.wanted.ReceiveAll || !slices.Equal(w.ProbeInterfaces, d.wanted.ProbeInterfaces) {
		d.wanted, d.moved = w, true
		d.filter()
		d.wake.Notify()
	}
	d.signal()
}

// filter makes the kernel pass what is about the wanted addresses. The caller holds mu.
func (d *Driver) filter() {
	if d.arp == nil {
		return // Run does it
	}
	var v4, v6 []uint32
	for _, a := range d.wanted.VIPs {
		if a.IP.Is4() {
			v4 = append(v4, lastBits(a.IP))
		} else {
			v6 = append(v6, lastBits(a.IP))
		}
	}
	links, spans4, spans6 := linksOf(d.wanted), spansOf(v4), spansOf(v6)
	if d.wanted.ReceiveAll {
		spans4 = []span{{0, math.MaxUint32}}
		spans6 = spans4
	}
	d.failed = errors.Join(d.failed, d.arp.pass(links, spans4), d.ndp.pass(links, spans6))
}

// linksOf returns the indices of the links that are in use, sorted.
func linksOf(w l2.Desired) []int {
	links := slices.Clone(w.ProbeInterfaces)
	for _, a := range w.VIPs {
		if !slices.Contains(links, a.Interface.Index) {
			links = append(links, a.Interface.Index)
		}
	}
	slices.Sort(links)
	return links
}

// SendProbe sends a request at once, or not at all, also without a lease. The link must be among l2.Desired.ProbeInterfaces.
func (d *Driver) SendProbe(p l2.Packet) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if to := d.socketFor(&p); to != nil {
		_ = to.write(p.Interface, frameOf(&p)) // a question without an answer is repeated
	}
}

// Received receives the replies that are sent to this node, and while l2.Desired.ReceiveAll is set, all other packets. It has one reader.
func (d *Driver) Received() <-chan l2.Packet { return d.heard }

// socketFor returns nil before Run. The caller holds mu.
func (d *Driver) socketFor(p *l2.Packet) *socket {
	if p.TargetIP.Is6() {
		return d.ndp
	}
	return d.arp
}

// Lease allows the driver to answer and announce until the given time. Call it again to renew the lease. Without any call
// there is no limit.
//
// After a pause of the process another node may own its addresses. Packets that waited in the sockets would get an answer
// before anybody can call Set.
func (d *Driver) Lease(until time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !leased(time.Now(), d.lease) {
		d.wake.Notify() // announcements may be due
	}
	d.lease = until
}

// leased compares wall clock times, too: the monotonic clock stops while a virtual machine is suspended.
func leased(now, until time.Time) bool {
	return until.IsZero() || now.Before(until) && now.Round(0).Before(until.Round(0))
}

// State returns the current state.
func (d *Driver) State() l2.State {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.machine.State()
}

// Changed receives a value when a conflict appears or ends, and when probing of an address ends. Several changes may
// give one value. It has one reader.
func (d *Driver) Changed() <-chan struct{} { return d.changed }

// Run answers and announces until ctx ends. It returns an error if it may not open its sockets.
func (d *Driver) Run(ctx context.Context) error {
	arp, err := openSocket(unix.ETH_P_ARP)
	if err != nil {
		return err
	}
	ndp, err := openSocket(unix.ETH_P_IPV6)
	if err != nil {
		return errors.Join(err, unix.Close(arp.fd))
	}
	d.mu.Lock()
	d.arp, d.ndp, d.moved = arp, ndp, true
	d.filter()
	d.mu.Unlock()
	go arp.serve(d.answer)
	go ndp.serve(d.answer)
	defer d.close()
	return d.loop(ctx)
}

func (d *Driver) close() {
	d.mu.Lock()
	arp, ndp := d.arp, d.ndp
	d.arp, d.ndp = nil, nil
	d.mu.Unlock()
	arp.close()
	ndp.close()
}

// loop announces, and joins groups.
func (d *Driver) loop(ctx context.Context) error {
	grouped := latest.New[[]l2.VIP]()
	var joining sync.WaitGroup
	joining.Go(func() { keepGroups(grouped, d.log) }) // to join thousands takes longer than announcements may wait
	defer joining.Wait()
	defer close(grouped)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-d.wake:
		case <-timer.C:
		}
		d.announce()
		d.mu.Lock()
		wanted, moved, failed := d.wanted, d.moved, d.failed
		d.moved = false
		d.mu.Unlock()
		if failed != nil {
			return failed
		}
		if moved {
			links := linksOf(wanted)
			d.arp.keep(links)
			d.ndp.keep(links)
			grouped.Put(wanted.VIPs)
		}
		timer.Reset(d.pause())
	}
}

// announce sends everything that is due, unless there is no lease.
func (d *Driver) announce() {
	var packets []l2.Packet
	for {
		now := time.Now()
		d.mu.Lock()
		if !leased(now, d.lease) {
			d.mu.Unlock()
			return // until Lease wakes Run
		}
		packets = d.machine.Tick(now, packets[:0])
		next := d.machine.Next()
		d.signal()
		d.mu.Unlock()
		for i := range packets {
			d.send(&packets[i])
		}
		if next.IsZero() || next.After(now) {
			return
		}
	}
}

// send sends one announcement. It does not retry: the next repeat follows soon.
func (d *Driver) send(p *l2.Packet) {
	d.mu.Lock()
	// Set may have removed the address after Tick. An announcement would take the traffic from the new owner.
	current, to := d.machine.ShouldSend(p), d.socketFor(p)
	d.mu.Unlock()
	if current {
		to.send(p.Interface, frameOf(p))
	}
}

// pause returns the time until Run has something to do.
func (d *Driver) pause() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.alarm = d.machine.Next()
	if d.alarm.IsZero() || !leased(time.Now(), d.lease) {
		d.alarm = time.Now().Add(time.Hour)
	}
	return max(0, time.Until(d.alarm))
}

// answer handles one packet. It returns the answer, or nothing.
func (d *Driver) answer(index int, in []byte) []byte {
	p, err := parseFrame(in)
	if err != nil {
		return nil // not for this node
	}
	p.Interface = index
	now := time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if p.IsUnicastReply() || d.wanted.ReceiveAll {
		select {
		case d.heard <- p:
		default:
		}
	}
	reply, ok := d.machine.Step(now, p)
	d.signal()
	if !ok || !leased(now, d.lease) {
		return nil
	}
	return frameOf(&reply)
}

// signal notifies the reader of Changed if the machine's state changed, and Run if work is due earlier than it expects. The
// caller holds mu.
func (d *Driver) signal() {
	if r := d.machine.Revision(); r != d.revision {
		d.revision = r
		d.changed.Notify()
	}
	if next := d.machine.Next(); !next.IsZero() && next.Before(d.alarm) {
		d.alarm = next
		d.wake.Notify()
	}
}

// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package arpndp answers ARP and NDP for the VIPs of this node, and announces them. core/l2 decides what to send.
//
//	Set ──> state machine (core/l2) <── one goroutine for ARP, one for NDP: read, decide, write
//	           │
//	           └──> Run: sends announcements, joins the solicited-node groups of IPv6 VIPs
//
// Each protocol receives with one packet socket for all interfaces, and sends with one socket per interface. An ICMPv6
// socket would miss unicast probes (RFC 4861 section 7.3.3), because the kernel does not have their destination IP.
//
// One thread handles a request from start to end: poll, read, decide under a mutex, write. The kernel wakes it up
// directly, without the network poller of the Go runtime.
//
// Ping answers ICMP echo requests for VIPs in the same way. All of it needs CAP_NET_RAW only.
package arpndp

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/latest"
)

// backlog is how many packets may wait for the reader of Received. Further packets are dropped.
const backlog = 256

// Driver answers ARP and NDP requests, and sends announcements. Its methods are safe for concurrent use.
type Driver struct {
	log      *slog.Logger
	wake     latest.Signal  // wakes up Run
	changed  latest.Signal  // see Changed
	received chan l2.Packet // see Received
	// lease is nil if there is no limit. It is outside mu, so that renewing it never waits for Set.
	lease atomic.Pointer[time.Time]

	mu             sync.Mutex // guards all below
	machine        *l2.Machine
	arp, ndp       *socket      // nil unless Run is running
	desired        l2.Desired   // from the last Set
	ipv4, ipv6     *filterInput // the VIPs of desired
	desiredChanged bool         // Run has not updated its sockets and multicast groups for desired yet
	filterErr      error        // from attaching a packet filter; it ends Run
	revision       uint64       // of the state machine, when changed was last signalled
	nextWakeup     time.Time    // when the timer of Run fires
}

// New returns a Driver that does nothing until Run. cfg sets the timers of announcements and probes.
func New(cfg l2.Config, log *slog.Logger) *Driver {
	return &Driver{
		log:      log,
		wake:     latest.NewSignal(),
		changed:  latest.NewSignal(),
		received: make(chan l2.Packet, backlog),
		machine:  l2.New(cfg),
		ipv4:     newFilterInput(),
		ipv6:     newFilterInput(),
	}
}

// Set takes the whole desired state. It is idempotent, and may be called before Run. When it returns, the driver
// answers for exactly the desired VIPs, except those that it must first probe for another host that uses them. It
// announces new VIPs soon after. The caller must not modify desired afterwards.
func (d *Driver) Set(desired l2.Desired) {
	d.mu.Lock()
	defer d.mu.Unlock()
	vipsChanged := d.machine.Set(time.Now(), desired)
	probingChanged := desired.ReceiveAll != d.desired.ReceiveAll ||
		!slices.Equal(desired.ProbeInterfaces, d.desired.ProbeInterfaces)
	shimsChanged := !slices.Equal(desired.Shims, d.desired.Shims) // the node's macvlan interfaces
	for c := range desired.VIPs.Since(d.desired.VIPs) {
		if c.Before == nil || c.After == nil {
			d.filterInputFor(c.Key).update(c.Key, c.After != nil)
		}
	}
	d.desired = desired
	if vipsChanged || probingChanged || shimsChanged {
		d.desiredChanged = true
		d.updateFilters()
		d.wake.Notify()
	}
	d.notify()
}

// filterInputFor returns the input for the filter of the protocol that resolves an IP.
func (d *Driver) filterInputFor(ip netip.Addr) *filterInput {
	if ip.Is4() {
		return d.ipv4
	}
	return d.ipv6
}

// updateFilters makes the kernel pass the packets that are about the desired VIPs. The caller holds mu.
func (d *Driver) updateFilters() {
	if d.arp == nil {
		return // Run will call it
	}
	interfaces := d.interfaces()
	d.filterErr = errors.Join(d.filterErr,
		d.arp.setFilter(d.ipv4.passList(interfaces, d.desired.ReceiveAll)),
		d.ndp.setFilter(d.ipv6.passList(interfaces, d.desired.ReceiveAll)))
}

// interfaces returns the sorted indices of the interfaces that have a VIP or send liveness probes. The caller holds mu.
func (d *Driver) interfaces() []int {
	indices := append(d.machine.Interfaces(), d.desired.ProbeInterfaces...)
	slices.Sort(indices)
	return slices.Compact(indices)
}

// SendProbe sends a liveness probe or the reply to one at once, or drops it. A liveness probe is an ARP or NDP request
// that tests whether another host is reachable (see l2.NewRequest). It needs no lease. The interface must be among
// l2.Desired.ProbeInterfaces.
func (d *Driver) SendProbe(p l2.Packet) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if sock := d.socketFor(&p); sock != nil && d.machine.AdmitProbe(time.Now(), &p) {
		_ = sock.write(p.Interface, frameOf(&p)) // the caller repeats a probe that gets no reply
	}
}

// Received delivers the unicast replies to this node, the link probes of other speakers (unicast frames that solicit a
// link-local address) and, while l2.Desired.ReceiveAll is set, all other packets. The channel must have only one
// reader.
func (d *Driver) Received() <-chan l2.Packet { return d.received }

// socketFor returns the socket for the protocol of a packet, or nil unless Run is running. The caller holds mu.
func (d *Driver) socketFor(p *l2.Packet) *socket {
	if p.TargetIP.Is6() {
		return d.ndp
	}
	return d.arp
}

// Lease allows the driver to answer and announce until the given time. Call it again to renew the lease. Before the
// first call, there is no limit.
//
// The lease protects against a paused process, whose VIPs may have failed over in the meantime. Without it, the driver
// would resume by answering the requests queued in its sockets, before Set could remove those VIPs.
func (d *Driver) Lease(until time.Time) {
	expired := !d.leased(time.Now())
	d.lease.Store(&until)
	if expired {
		d.wake.Notify() // announcements may be due
	}
}

// leased reports whether the lease is still valid. It compares the wall clock, too, because the monotonic clock stops
// while a virtual machine is suspended.
func (d *Driver) leased(now time.Time) bool {
	until := d.lease.Load()
	if until == nil {
		return true
	}
	return now.Before(*until) && now.Round(0).Before(until.Round(0))
}

// Status returns the status of all VIPs, and the conflicts.
func (d *Driver) Status() l2.Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.machine.Status()
}

// State returns the Status with the packet counters. It visits all VIPs.
func (d *Driver) State() l2.State {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.machine.State()
}

// Changed is signalled when a conflict appears or ends, and when the probing of a VIP ends. Several changes may be
// merged into one signal. The channel must have only one reader.
func (d *Driver) Changed() <-chan struct{} { return d.changed }

// Run answers and announces until ctx ends. It returns an error if it cannot open its sockets or attach their filters.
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
	d.arp = arp
	d.ndp = ndp
	d.desiredChanged = true
	d.updateFilters()
	d.mu.Unlock()
	go arp.serve(d.answer)
	go ndp.serve(d.answer)
	defer d.close()
	return d.loop(ctx)
}

// close closes both sockets. It does not hold mu meanwhile, because their goroutines need it to end.
func (d *Driver) close() {
	d.mu.Lock()
	arp := d.arp
	ndp := d.ndp
	d.arp = nil
	d.ndp = nil
	d.mu.Unlock()
	arp.close()
	ndp.close()
}

// loop sends announcements when they are due, and keeps the sending sockets and multicast groups up to date.
func (d *Driver) loop(ctx context.Context) error {
	// Joining thousands of groups takes longer than announcements may wait, so it has its own goroutine.
	groupUpdates := latest.New[l2.Desired]()
	var joining sync.WaitGroup
	joining.Go(func() { syncGroups(groupUpdates, d.log) })
	defer joining.Wait()
	defer close(groupUpdates)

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
		change, err := d.takeChange()
		if err != nil {
			return err
		}
		if change != nil {
			d.arp.closeSendersExcept(change.interfaces)
			d.ndp.closeSendersExcept(change.interfaces)
			groupUpdates.Put(change.desired)
		}
		timer.Reset(d.scheduleWakeup())
	}
}

// desiredChange is a new desired state, with the interfaces that it uses.
type desiredChange struct {
	desired    l2.Desired
	interfaces []int
}

// takeChange returns the desired state if it has changed since the last call, and any error of the filters.
func (d *Driver) takeChange() (change *desiredChange, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.desiredChanged {
		change = &desiredChange{desired: d.desired, interfaces: d.interfaces()}
	}
	d.desiredChanged = false
	return change, d.filterErr
}

// announce sends everything that is due, unless the lease has expired.
func (d *Driver) announce() {
	var packets []l2.Packet
	for {
		now := time.Now()
		d.mu.Lock()
		if !d.leased(now) {
			d.mu.Unlock()
			return // until Lease wakes Run
		}
		packets = d.machine.Tick(now, packets[:0])
		next := d.machine.Next()
		d.notify()
		d.mu.Unlock()
		for i := range packets {
			d.send(&packets[i])
		}
		if next.IsZero() || next.After(now) {
			return
		}
	}
}

// send sends one packet that Tick returned. It ignores errors, because the next repeat follows soon.
func (d *Driver) send(p *l2.Packet) {
	d.mu.Lock()
	// Set may have removed the VIP since Tick. An announcement would take the traffic from the new owner.
	shouldSend := d.machine.ShouldSend(p)
	sock := d.socketFor(p)
	d.mu.Unlock()
	if frame := frameOf(p); shouldSend && d.leased(time.Now()) { // the process may have been paused since Tick
		sock.send(p.Interface, frame)
	}
}

// scheduleWakeup sets nextWakeup, and returns the time until then.
func (d *Driver) scheduleWakeup() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.nextWakeup = d.machine.Next()
	if d.nextWakeup.IsZero() || !d.leased(time.Now()) {
		d.nextWakeup = time.Now().Add(time.Hour)
	}
	return max(0, time.Until(d.nextWakeup))
}

// answer handles a frame from the interface with this index. It returns the frame of the reply, or nil.
func (d *Driver) answer(index int, frame []byte) []byte {
	p, err := parseFrame(frame)
	if err != nil {
		return nil // invalid packets are dropped silently
	}
	p.Interface = index
	reply, ok := d.step(p)
	if !ok {
		return nil
	}
	replyFrame := frameOf(&reply)
	// The process may have been paused since step has checked the lease.
	if !d.leased(time.Now()) {
		return nil
	}
	return replyFrame
}

// step passes a received packet to the state machine, and returns its reply, if any.
func (d *Driver) step(p l2.Packet) (reply l2.Packet, ok bool) {
	now := time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if p.IsUnicastReply() || p.IsLinkProbe() || d.desired.ReceiveAll {
		select {
		case d.received <- p:
		default:
		}
	}
	reply, ok = d.machine.Step(now, p)
	d.notify()
	return reply, ok && d.leased(time.Now()) // under mu, so that the lease is not one for a later set of VIPs
}

// notify signals Changed if the state machine has a new revision, and wakes up Run if work is due before its timer
// fires. The caller holds mu.
func (d *Driver) notify() {
	if revision := d.machine.Revision(); revision != d.revision {
		d.revision = revision
		d.changed.Notify()
	}
	if next := d.machine.Next(); !next.IsZero() && next.Before(d.nextWakeup) {
		d.nextWakeup = next
		d.wake.Notify()
	}
}

// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"context"
	"time"

	"github.com/heraldlb/herald/internal/core/members"
)

// beat sends heartbeats until ctx ends.
func (d *Driver) beat(ctx context.Context, q *polledSocket) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.due:
		case <-timer.C:
		}
		d.hear(q)
		d.step(q)
		timer.Reset(time.Until(d.Beat()))
	}
}

// hear takes the heartbeats that nobody was woken up for, and then one that is urgent, if there is one.
func (d *Driver) hear(q *polledSocket, urgent ...members.Datagram) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.machine.Advance(time.Now())
	for _, dg := range append(q.poll(), urgent...) {
		if p, ok := d.seal.open(dg.Data); ok && d.machine.ReceiveLate(p, dg.Age) && p.Kind == members.Suspect {
			d.silent = append(d.silent, p.Subject)
		}
	}
	if len(urgent) > 0 {
		d.due.Poke()
	}
}

// step does what is due. What is sent first is what others wait for.
func (d *Driver) step(q *polledSocket) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.machine.Tick(time.Now())
	r := d.machine.Ready()
	for i := range r.Send {
		p := &r.Send[i]
		to := d.addrOf(p.To)
		if p.Lost {
			go arpProbe(to.Addr()) // the kernel may take long to list its links
		}
		if p.Watching && p.Kind == members.Ask && p.Subject == p.To {
			d.silent = append(d.silent, p.To)
		}
		q.write(d.seal.seal(p), to)
	}
	for _, name := range d.silent {
		addr := d.addrOf(name)
		d.work.Go(func() { d.probe(name, addr) })
	}
	d.silent = nil
	for _, name := range r.Down {
		d.tell(Event{Kind: Down, Node: name, Addr: d.addrOf(name), Left: d.nodes[name].left})
	}
	for _, name := range r.Up {
		d.tell(Event{Kind: Up, Node: name, Addr: d.addrOf(name)})
	}
	for _, name := range r.Rejoin {
		addr := d.addrOf(name)
		d.work.Go(func() { d.exchange(addr) })
	}
	for _, t := range r.Differ {
		d.tell(Event{Kind: Differ, Node: t.Node, Digest: t.Digest, Data: t.News})
	}
}

// SetTable gives the digest of this node's table, its newest changes, and whether the node
// can answer for addresses. All this goes out with the next heartbeats.
func (d *Driver) SetTable(digest uint64, news []byte, able bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.machine.SetTable(digest, news, able)
}

// Beat is when the driver wakes up next by itself, or did last. Other periodic
// work should run at that time, because waking up the process costs more than the
// work. The zero time means that it does not run yet.
func (d *Driver) Beat() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.machine.Next()
}

// State returns what is known of the others now.
func (d *Driver) State() members.State {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.machine.State()
}

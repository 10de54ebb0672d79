// SPDX-License-Identifier: Apache-2.0

package ruleset

import (
	"cmp"
	"encoding/binary"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/connreset"
	"github.com/heraldlb/herald/internal/core/model"
)

const (
	// MaxWoken is how many connections a node tells to others. The addresses that ask for it get equal shares.
	MaxWoken = 4096
	// WakeInterval is the time between two calls of Step. In each, at most pagesAtOnce datagrams are sent.
	WakeInterval = 100 * time.Millisecond
	pagesAtOnce  = 10
	// A page has about pageSize connections, and at most maxPageSize, which fit into a datagram also with IPv6.
	pageSize, maxPageSize = 14, 26
	// forgetAfter is how long the connections of a node count after its last page.
	forgetAfter = 5 * time.Minute
	// PageKind is the first byte of a datagram with a page. No message of package replication begins with it.
	PageKind = 0x80
)

// Waker wakes the clients of Services. Each node tells its connections to its successors. The owner of an address wakes the clients
// of all nodes that it does not pass packets to: nothing can come of these connections any more.
//
// One goroutine owns it. The zero value is ready to use, but for Self.
type Waker struct {
	Self model.NodeName

	parts map[netip.Addr]Role
	own   []connreset.Connection
	fresh bool       // own is newer than round
	round []Datagram // not sent yet
	told  map[model.NodeName]*told
}

// told is what another node has told.
type told struct {
	at          time.Time
	connections map[connreset.Connection]bool
	alarms      map[netip.Addr]*connreset.Alarm // of the addresses that it has lost to this node
}

// Datagram is a page and its receiver.
type Datagram struct {
	To   model.NodeName
	Data []byte
}

// SetParts tells the parts of this node in the addresses whose clients are woken.
func (w *Waker) SetParts(parts []Role, woken map[netip.Addr]bool) {
	w.parts = map[netip.Addr]Role{}
	for _, p := range parts {
		if woken[p.VIP] {
			w.parts[p.VIP] = p
		}
	}
}

// SetOwn tells the connections that pass this node.
func (w *Waker) SetOwn(own []connreset.Connection) { w.own, w.fresh = own, true }

// Hear takes a datagram of another node. It ignores one that it cannot read.
func (w *Waker) Hear(now time.Time, data []byte) {
	from, page, ok := decode(data)
	if !ok {
		return
	}
	if w.told == nil {
		w.told = map[model.NodeName]*told{}
	}
	if w.told[from] == nil {
		w.told[from] = &told{connections: map[connreset.Connection]bool{}, alarms: map[netip.Addr]*connreset.Alarm{}}
	}
	w.told[from].at = now
	page.Update(w.told[from].connections)
}

// Standby counts the connections that other nodes have told.
func (w *Waker) Standby() (n int) {
	for _, t := range w.told { // a sum
		n += len(t.connections)
	}
	return n
}

// Idle reports whether Step has nothing to do until the next input.
func (w *Waker) Idle() bool { return len(w.round)+len(w.told) == 0 && !w.fresh }

// Step returns the pages to send, and the clients to wake.
func (w *Waker) Step(now time.Time) (send []Datagram, woken []connreset.Connection) {
	if len(w.round) == 0 && w.fresh {
		w.round, w.fresh = w.pages(), false
	}
	n := min(len(w.round), pagesAtOnce)
	send, w.round = w.round[:n], w.round[n:]
	maps.DeleteFunc(w.told, func(_ model.NodeName, t *told) bool { return now.Sub(t.at) >= forgetAfter })
	for node, t := range w.told { // sorted below
		woken = append(woken, t.wake(now, func(ip netip.Addr) bool {
			p := w.parts[ip]
			return len(p.Interfaces) > 0 && !slices.Contains(p.PreviousOwners, node)
		})...)
	}
	slices.SortFunc(woken, func(a, b connreset.Connection) int {
		return cmp.Or(a.Client.Compare(b.Client), a.Server.Compare(b.Server))
	})
	return send, woken
}

// wake returns the connections that are due, of the addresses that are lost.
func (t *told) wake(now time.Time, lost func(netip.Addr) bool) (out []connreset.Connection) {
	maps.DeleteFunc(t.alarms, func(ip netip.Addr, _ *connreset.Alarm) bool { return !lost(ip) })
	rings, over := map[netip.Addr]bool{}, map[netip.Addr]bool{}
	for ip, alarm := range t.alarms { // each by itself
		if rings[ip], over[ip] = alarm.Rings(now); over[ip] {
			delete(t.alarms, ip)
		}
	}
	for c := range t.connections { // the caller sorts
		ip := c.Server.Addr()
		if rings[ip] {
			out = append(out, c)
		}
		if over[ip] {
			delete(t.connections, c)
		} else if t.alarms[ip] == nil && lost(ip) {
			t.alarms[ip] = new(connreset.NewAlarm(now))
		}
	}
	return out
}

// pages returns one round of pages for all successors.
func (w *Waker) pages() (out []Datagram) {
	lists := map[model.NodeName][]connreset.Connection{}
	for _, p := range w.parts { // into another map
		for _, node := range p.Backups {
			lists[node] = nil // an empty page says that all connections have ended
		}
	}
	for _, c := range w.own {
		for _, node := range w.parts[c.Server.Addr()].Backups {
			lists[node] = append(lists[node], c)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(lists)) {
		for _, page := range connreset.Pages(lists[node], pageSize, maxPageSize) {
			out = append(out, Datagram{node, encode(w.Self, page)})
		}
	}
	return out
}

// encode writes PageKind, the two numbers of the page, and then fields that begin with their length: the sender, and both ends of
// each connection.
func encode(from model.NodeName, p connreset.Page[connreset.Connection]) []byte {
	b := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16([]byte{PageKind}, uint16(p.Number)), uint16(p.Of))
	b = append(append(b, byte(len(from))), from...)
	for _, c := range p.Items {
		for _, end := range []netip.AddrPort{c.Client, c.Server} {
			b, _ = end.AppendBinary(append(b, byte(end.Addr().BitLen()/8+2))) // it never fails
		}
	}
	return b
}

func decode(b []byte) (from model.NodeName, p connreset.Page[connreset.Connection], ok bool) {
	const head = 5
	var fields [][]byte
	for rest := b[min(len(b), head):]; len(rest) > 0; rest = rest[1+int(rest[0]):] {
		if len(rest) <= int(rest[0]) {
			return "", p, false
		}
		fields = append(fields, rest[1:1+int(rest[0])])
	}
	if len(fields)%2 == 0 {
		return "", p, false
	}
	p.Number, p.Of = int(binary.BigEndian.Uint16(b[1:])), int(binary.BigEndian.Uint16(b[3:]))
	for ends := range slices.Chunk(fields[1:], 2) {
		var c connreset.Connection
		if c.Client.UnmarshalBinary(ends[0]) != nil || c.Server.UnmarshalBinary(ends[1]) != nil || !c.Client.IsValid() || len(ends[0]) != len(ends[1]) {
			return "", p, false
		}
		p.Items = append(p.Items, c)
	}
	return model.NodeName(fields[0]), p, true
}

// Census counts the connections that pass a node. Give it all of them with Add.
type Census struct {
	// Left is the number of connections to addresses that have left the node.
	Left int
	// Woken are those whose clients are to be woken.
	Woken []connreset.Connection
	// Owner means that the node owns an address.
	Owner bool

	asked *Inputs
	left  map[netip.Addr]bool
	room  map[netip.Addr]int // in Woken
}

// NewCensus returns an empty Census.
func NewCensus(self model.NodeName, a *Inputs, parts []Role) *Census {
	c := &Census{asked: a, left: map[netip.Addr]bool{}, room: map[netip.Addr]int{}}
	for _, p := range parts {
		if c.Owner = c.Owner || p.Owner; slices.Contains(p.PreviousOwners, self) {
			c.left[p.VIP] = true
		}
		if a.ResetConnections[p.VIP] {
			c.room[p.VIP] = 0
		}
	}
	for ip := range c.room { // each by itself
		c.room[ip] = MaxWoken / len(c.room)
	}
	return c
}

// Needed reports whether any connection would count.
func (c *Census) Needed() bool { return len(c.left)+len(c.room) > 0 }

// Wakes reports whether the clients of an address of the node are to be woken.
func (c *Census) Wakes() bool { return len(c.room) > 0 }

// HasLeft reports whether the address of a connection has left the node. The kernel must forget such a connection when it has ended.
// Its client may use the port again with the next owner. If those packets came here, they would be invalid: neither relayed nor reset.
func (c *Census) HasLeft(one connreset.Connection) bool { return c.left[one.Server.Addr()] }

// Add counts a connection. Those of the cluster's own nodes and Pods do not depend on the owner: their kube-proxy takes them.
func (c *Census) Add(one connreset.Connection) {
	ip := one.Server.Addr()
	if !c.left[ip] && c.room[ip] == 0 || c.asked.IsInside(one.Client.Addr()) {
		return
	}
	if c.left[ip] {
		c.Left++
	}
	if c.room[ip] > 0 {
		c.Woken, c.room[ip] = append(c.Woken, one), c.room[ip]-1
	}
}

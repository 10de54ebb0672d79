// SPDX-License-Identifier: Apache-2.0

// Package connreset has what a node needs to wake the clients of a node that has died.
//
// A client that only reads does not notice that its connection is lost. So each node tells its connections to its successors, in
// pages. The successor sends each client a packet (package tickle) whenever an Alarm rings. The client answers, and is reset.
package connreset

import (
	"maps"
	"net/netip"
	"time"
)

// Connection is a TCP connection whose client can be woken.
type Connection struct{ Client, Server netip.AddrPort }

// Key implements Item.
func (c Connection) Key() uint16 { return c.Client.Port() }

// Item is what a page lists.
type Item interface {
	comparable
	// Key spreads the items over the pages.
	Key() uint16
}

// Page is a part of a list: all items whose key leaves Number when it is divided by Of. So pages of different times and sizes fit
// together. The zero value says nothing.
type Page[T Item] struct {
	Number int `json:"number"`
	Of     int `json:"of"`
	Items  []T `json:"items,omitempty"`
}

// Pages divides a list into pages of about size items, or into more pages if one would have more than most. If very many items have the
// same key, a page leaves some out.
func Pages[T Item](all []T, size, most int) []Page[T] {
	const tries = 10
	for n, try := len(all)/size|1, 1; ; n, try = (n+n/16+2)|1, try+1 { // odd, because Linux prefers even ports
		out, room := make([]Page[T], n), true
		for i := range out {
			out[i].Number, out[i].Of = i, n
		}
		for _, item := range all {
			if p := &out[int(item.Key())%n]; len(p.Items) < most {
				p.Items = append(p.Items, item)
			} else {
				room = false
			}
		}
		if room || try == tries {
			return out
		}
	}
}

// Update replaces this part of a list.
func (p *Page[T]) Update(list map[T]bool) {
	has := func(item T, _ bool) bool { return p.Of > 0 && int(item.Key())%p.Of == p.Number }
	maps.DeleteFunc(list, has)
	for _, item := range p.Items {
		if has(item, true) {
			list[item] = true
		}
	}
}

// An Alarm rings First after it is set, when the clients have learnt the new MAC address. The next pause is firstPause, because Linux
// answers such a packet only twice a second. It doubles until Last, when routers have noticed a dead node, too.
const (
	First      = 100 * time.Millisecond
	Last       = 20 * time.Second
	firstPause = 600 * time.Millisecond
)

// Alarm says when to wake clients. The zero value never rings.
type Alarm struct {
	set, due time.Time
	pause    time.Duration
}

// NewAlarm returns an Alarm that is set now.
func NewAlarm(now time.Time) Alarm { return Alarm{now, now.Add(First), firstPause} }

// Rings reports whether it is time, and whether that is the last time.
func (a *Alarm) Rings(now time.Time) (rings, last bool) {
	if a.due.IsZero() || now.Before(a.due) {
		return false, false
	}
	if a.due, a.pause = now.Add(a.pause), 2*a.pause; a.due.Sub(a.set) > Last {
		a.due = time.Time{}
	}
	return true, a.due.IsZero()
}

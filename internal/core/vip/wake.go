// SPDX-License-Identifier: Apache-2.0

package vip

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"
)

const (
	// MaxClients is how many connections of each family a node notes. Further clients are not woken.
	MaxClients = 4096
	// A page has about pageSize clients, so that it fits into a packet, and at most maxPageSize. pagesAtOnce are sent in each
	// beaconInterval.
	pageSize, maxPageSize = 10, 64
	pagesAtOnce           = 8
	// Clients are woken firstWake after a change, when they have learnt the new MAC address. The next pause is wakePause, because
	// Linux answers such a packet only twice a second. It doubles until lastWake, when routers have noticed a dead node, too.
	firstWake = 100 * time.Millisecond
	wakePause = 600 * time.Millisecond
	lastWake  = 20 * time.Second
)

// Client is one end of a TCP connection to the address.
type Client struct {
	From netip.AddrPort `json:"from"`
	// Port is the one that it has connected to.
	Port uint16 `json:"to"`
}

// Connection is a TCP connection whose client is to be woken.
type Connection struct{ Client, Server netip.AddrPort }

// Page is a part of the clients of a node: all those whose port leaves Number when it is divided by Of. So pages of different
// times and sizes fit together. The zero value says nothing.
type Page struct {
	Number  int      `json:"number"`
	Of      int      `json:"of"`
	Clients []Client `json:"clients,omitempty"`
}

func (p *Page) has(c Client) bool { return p.Of > 0 && int(c.From.Port())%p.Of == p.Number }

func (p *Page) update(clients map[Client]bool) {
	maps.DeleteFunc(clients, func(c Client, _ bool) bool { return p.has(c) })
	for _, c := range p.Clients {
		if p.has(c) {
			clients[c] = true
		}
	}
}

// waker is what rule 4 needs.
type waker struct {
	own      []Client
	page     int          // the next one to send
	servers  []netip.Addr // the nodes that are known to serve
	changed  time.Time    // when these changed last
	due      time.Time    // zero: the clients are awake
	interval time.Duration
}

// pages returns the next pages, in turn.
func (w *waker) pages() []Page {
	count := len(w.own)/pageSize | 1 // Linux prefers even ports
	out := make([]Page, min(count, pagesAtOnce))
	for i := range out {
		w.page++
		p := Page{Number: w.page % count, Of: count}
		for _, c := range w.own {
			if p.has(c) && len(p.Clients) < maxPageSize {
				p.Clients = append(p.Clients, c)
			}
		}
		out[i] = p
	}
	return out
}

// wake returns the connections to wake now: those that pass this node, and, if it serves, those of nodes that no longer do.
// To wake a connection that works costs its client one packet.
func (m *Machine) wake(now time.Time, peers []*peer) (out []Connection) {
	w := &m.waker
	var servers []netip.Addr
	var former []*peer
	for _, p := range peers {
		if p.Serves && !p.Unheard {
			servers = append(servers, p.Addr)
		}
		if !p.Serves || p.Unheard || !m.cfg.bgp() { // with ARP and NDP, this node has taken over before it misses the beacons
			former = append(former, p)
		}
	}
	if m.self.Serves {
		servers = append(servers, m.self.Addr)
	}
	if !slices.Equal(servers, w.servers) {
		w.servers, w.changed, w.due, w.interval = servers, now, now.Add(firstWake), wakePause
	}
	if w.due.IsZero() || now.Before(w.due) || len(servers) == 0 {
		return nil
	}
	w.due, w.interval = now.Add(w.interval), 2*w.interval
	over := w.due.Sub(w.changed) > lastWake
	if over {
		w.due = time.Time{}
	}
	clients := slices.Clone(w.own)
	for _, p := range former {
		if m.self.Serves {
			clients = slices.AppendSeq(clients, maps.Keys(p.clients))
		}
		if over && !slices.Contains(servers, p.Addr) {
			clear(p.clients)
		}
	}
	slices.SortFunc(clients, func(a, b Client) int { return cmp.Or(a.From.Compare(b.From), cmp.Compare(a.Port, b.Port)) })
	for _, c := range slices.Compact(clients) {
		if i := slices.IndexFunc(m.addresses, sameFamily(c.From.Addr())); i >= 0 {
			out = append(out, Connection{c.From, netip.AddrPortFrom(m.addresses[i], c.Port)})
		}
	}
	return out
}

// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/connreset"
)

const (
	// MaxClients is how many connections of each family a node notes. Further clients are not woken.
	MaxClients = 4096
	// A page has about pageSize clients, so that it fits into a packet, and at most maxPageSize. pagesAtOnce are sent in each
	// beaconInterval.
	pageSize, maxPageSize = 10, 64
	pagesAtOnce           = 8
)

// Client is one end of a TCP connection to the address.
type Client struct {
	From netip.AddrPort `json:"from"`
	// Port is the one that it has connected to.
	Port uint16 `json:"to"`
}

// Key implements connreset.Item.
func (c Client) Key() uint16 { return c.From.Port() }

// Page is a part of the clients of a node.
type Page = connreset.Page[Client]

// waker is what rule 4 needs.
type waker struct {
	own     []Client
	page    int             // the next one to send
	servers []netip.Addr    // the nodes that are known to serve
	alarm   connreset.Alarm // set when these changed last
}

// pages returns the next pages, in turn.
func (w *waker) pages() (out []Page) {
	all := connreset.Pages(w.own, pageSize, maxPageSize)
	for range min(len(all), pagesAtOnce) {
		w.page++
		out = append(out, all[w.page%len(all)])
	}
	return out
}

// wake returns the connections to wake now: those that pass this node, and, if it serves, those of nodes that no longer do.
// To wake a connection that works costs its client one packet.
func (m *Machine) wake(now time.Time, peers []*peer) (out []connreset.Connection) {
	w := &m.waker
	var servers []netip.Addr
	var former []*peer
	for _, p := range peers {
		if p.Serving && !p.Unreachable {
			servers = append(servers, p.Addr)
		}
		if !p.Serving || p.Unreachable || !m.cfg.bgp() { // with ARP and NDP, this node has taken over before it misses the beacons
			former = append(former, p)
		}
	}
	if m.self.Serving {
		servers = append(servers, m.self.Addr)
	}
	if !slices.Equal(servers, w.servers) {
		w.servers, w.alarm = servers, connreset.NewAlarm(now)
	}
	if len(servers) == 0 {
		return nil
	}
	rings, over := w.alarm.Rings(now)
	if !rings {
		return nil
	}
	clients := slices.Clone(w.own)
	for _, p := range former {
		if m.self.Serving {
			clients = slices.AppendSeq(clients, maps.Keys(p.clients))
		}
		if over && !slices.Contains(servers, p.Addr) {
			clear(p.clients)
		}
	}
	slices.SortFunc(clients, func(a, b Client) int { return cmp.Or(a.From.Compare(b.From), cmp.Compare(a.Port, b.Port)) })
	for _, c := range slices.Compact(clients) {
		if i := slices.IndexFunc(m.addresses, sameFamily(c.From.Addr())); i >= 0 {
			out = append(out, connreset.Connection{Client: c.From, Server: netip.AddrPortFrom(m.addresses[i], c.Port)})
		}
	}
	return out
}

// SPDX-License-Identifier: Apache-2.0

// Package listener limits how many connections strangers can keep open.
//
// Each port of Herald is open to everybody who reaches the node. If a port has too many connections, the client with the most of them
// loses its oldest one. But if none has more than a quarter, one goes first that has asked nothing that got an answer. So a client that
// opens thousands of connections only harms itself: probes of the kubelet, Prometheus and other speakers are always accepted at once.
// golang.org/x/net/netutil.LimitListener would let them wait until the attacker closes a connection.
package listener

import (
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
)

// Limit returns a listener that has at most n connections open. Its Close also closes the connections.
func Limit(l net.Listener, n int) net.Listener { return &limited{Listener: l, limit: n} }

type limited struct {
	net.Listener
	limit int

	mu   sync.Mutex // guards open
	open []*conn    // oldest first
}

type conn struct {
	net.Conn
	client netip.Prefix
	from   *limited
	// asked is set with the first byte of the client, and answered when the server writes after that.
	asked, answered atomic.Bool
}

// Accept implements net.Listener.
func (l *limited) Accept() (net.Conn, error) {
	accepted, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: accepted, client: clientOf(accepted.RemoteAddr()), from: l}
	if excess := l.add(c); excess != nil {
		_ = excess.Close()
	}
	return c, nil
}

// Close implements net.Listener.
func (l *limited) Close() error {
	err := l.Listener.Close()
	l.mu.Lock()
	open := slices.Clone(l.open)
	l.mu.Unlock()
	for _, c := range open {
		_ = c.Close() // it may have ended by itself just now
	}
	return err
}

// add returns the connection that has to go, if there is one.
func (l *limited) add(c *conn) *conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open = append(l.open, c)
	if len(l.open) <= l.limit {
		return nil
	}
	count := map[netip.Prefix]int{}
	for _, o := range l.open {
		count[o.client]++
	}
	excess := l.open[0]
	for _, o := range l.open {
		if count[o.client] > count[excess.client] {
			excess = o
		}
	}
	older := l.open[:len(l.open)*3/4] // the newest ones have had no time to ask
	if i := slices.IndexFunc(older, func(o *conn) bool { return !o.answered.Load() }); i >= 0 && count[excess.client] <= l.limit/4 {
		return older[i]
	}
	return excess
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.asked.Store(true)
	}
	return n, err
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	c.answered.Store(c.asked.Load())
	return c.Conn.Write(b)
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.from.mu.Lock()
	if i := slices.Index(c.from.open, c); i >= 0 {
		c.from.open = slices.Delete(c.from.open, i, i+1)
	}
	c.from.mu.Unlock()
	return c.Conn.Close()
}

// clientOf returns the client that a connection counts for. A machine has a whole /64 of IPv6 addresses
// (RFC 4291 section 2.5.4).
func clientOf(addr net.Addr) netip.Prefix {
	from, err := netip.ParseAddrPort(addr.String())
	if err != nil {
		return netip.Prefix{}
	}
	ip := from.Addr().Unmap().WithZone("")
	prefix, _ := ip.Prefix(min(ip.BitLen(), 64)) // never fails
	return prefix
}

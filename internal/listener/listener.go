// SPDX-License-Identifier: Apache-2.0

// Package listener limits how many connections untrusted clients can keep open.
//
// Each port of Herald is open to everybody who reaches the node. Above the limit, the client with the most
// connections loses its oldest one. But if no client has more than a quarter of the limit, a connection that has not
// completed a request is evicted first. So a client that opens thousands of connections only harms itself: kubelet
// probes, Prometheus and other speakers are always accepted at once. golang.org/x/net/netutil.LimitListener would
// make them wait until the attacker closes a connection.
package listener

import (
	"context"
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
	// requested is set at the first byte from the client, and responded when the server writes after that.
	requested, responded atomic.Bool
	// cancel ends the context that ConnContext has returned, if any. It is guarded by from.mu.
	cancel context.CancelFunc
}

// ConnContext implements http.Server.ConnContext for a listener from Limit. The contexts of a connection's requests
// end when it is evicted. By itself, net/http does not notice that if the client has sent a body or a further request,
// so any number of handlers could be waiting for clients that are gone.
//
// Wrappers of the connection must have a NetConn method, as tls.Conn does.
func ConnContext(ctx context.Context, c net.Conn) context.Context {
	if wrapper, ok := c.(interface{ NetConn() net.Conn }); ok {
		return ConnContext(ctx, wrapper.NetConn())
	}
	tracked := c.(*conn)
	tracked.from.mu.Lock()
	defer tracked.from.mu.Unlock()
	ctx, tracked.cancel = context.WithCancel(ctx)
	return ctx
}

// Accept implements net.Listener.
func (l *limited) Accept() (net.Conn, error) {
	accepted, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: accepted, client: clientOf(accepted.RemoteAddr()), from: l}
	excess := l.add(c)
	if excess != nil {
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

// add tracks a new connection. It returns the connection to evict, or nil if the limit is not exceeded.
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
	if count[excess.client] > l.limit/4 {
		return excess
	}
	older := l.open[:len(l.open)*3/4] // the newest ones have had no time to send a request
	if i := slices.IndexFunc(older, func(o *conn) bool { return !o.responded.Load() }); i >= 0 {
		return older[i]
	}
	return excess
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.requested.Store(true)
	}
	return n, err
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	c.responded.Store(c.requested.Load())
	return c.Conn.Write(b)
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.from.mu.Lock()
	if i := slices.Index(c.from.open, c); i >= 0 {
		c.from.open = slices.Delete(c.from.open, i, i+1)
	}
	if c.cancel != nil {
		c.cancel()
	}
	c.from.mu.Unlock()
	return c.Conn.Close()
}

// clientOf returns the client that a connection counts for. One host may have a whole /64 of IPv6 addresses (RFC 4291
// section 2.5.4).
func clientOf(addr net.Addr) netip.Prefix {
	from, err := netip.ParseAddrPort(addr.String())
	if err != nil {
		return netip.Prefix{}
	}
	ip := from.Addr().Unmap().WithZone("")
	prefix, _ := ip.Prefix(min(ip.BitLen(), 64)) // never fails
	return prefix
}

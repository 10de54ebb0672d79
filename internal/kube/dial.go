// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"k8s.io/client-go/rest"
)

// silenceLimit is how long the host of an API server may leave a packet unanswered. Its kernel answers, so it does
// not matter how busy the API server is.
const silenceLimit = 1500 * time.Millisecond

// batchTime is the longest time by which a batchedConn delays an event. kube-proxy takes up to a second for the same
// event.
const batchTime = 40 * time.Millisecond

// dialer makes connections that end within 2 s when the host at the other end dies. client-go needs 45 s to notice
// that. Until then a controller would not learn that this very node is dead.
type dialer struct {
	silenced atomic.Pointer[time.Time] // when a connection ended for that reason last
	// plain and batched count the open connections of dial and dialBatched.
	plain, batched atomic.Int32
	// dialsPlain and dialsBatched mean that a client uses dial, or dialBatched.
	dialsPlain, dialsBatched bool
	// apiServers are dialed when the configured address cannot be.
	apiServers apiServers
}

// configure makes the clients of cfg use this dialer, unless cfg has its own way to connect. With batchEndpoints, the
// list and the watch of all EndpointSlices get a connection of their own, from dialBatched.
func (d *dialer) configure(cfg *rest.Config, batchEndpoints bool) error {
	if cfg.Dial != nil || cfg.Transport != nil {
		return nil
	}
	cfg.Dial = d.dial
	d.dialsPlain = true
	if !batchEndpoints {
		return nil
	}
	batchedCfg := rest.CopyConfig(cfg)
	batchedCfg.Dial = d.dialBatched
	batched, err := rest.TransportFor(batchedCfg)
	if err != nil {
		return fmt.Errorf("make the transport for EndpointSlices: %w", err)
	}
	cfg.Wrap(func(plain http.RoundTripper) http.RoundTripper {
		return splitTransport{plain: plain, batched: batched}
	})
	d.dialsBatched = true
	return nil
}

// splitTransport sends the requests for the EndpointSlices of all namespaces through another transport than the rest.
type splitTransport struct{ plain, batched http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t splitTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasSuffix(r.URL.Path, "/apis/discovery.k8s.io/v1/endpointslices") {
		return t.batched.RoundTrip(r)
	}
	return t.plain.RoundTrip(r)
}

func (d *dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return d.connect(ctx, network, address, &d.plain)
}

// dialBatched is dial for a connection that is read in batches.
func (d *dialer) dialBatched(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := d.connect(ctx, network, address, &d.batched)
	if err != nil {
		return nil, err
	}
	return &batchedConn{Conn: conn}, nil
}

func (d *dialer) connect(ctx context.Context, network, address string, open *atomic.Int32) (net.Conn, error) {
	tcp := net.Dialer{
		Timeout: 30 * time.Second, Control: limitSilence,
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 1},
	}
	conn, err := tcp.DialContext(ctx, network, address)
	if direct, known := d.apiServers.pick(); err != nil && known {
		conn, err = tcp.DialContext(ctx, network, direct)
	}
	if err != nil {
		return nil, err
	}
	open.Add(1)
	return &watchedConn{Conn: conn, dialer: d, open: open}, nil
}

// unconnected reports whether some watch has no connection. client-go hides from informers that an API server is
// silent.
func (d *dialer) unconnected() bool {
	lacksPlain := d.dialsPlain && d.plain.Load() == 0
	lacksBatched := d.dialsBatched && d.batched.Load() == 0
	return lacksPlain || lacksBatched
}

// silencedAt returns when a connection ended last because the other end was silent, or the zero time.
func (d *dialer) silencedAt() time.Time {
	if at := d.silenced.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

type watchedConn struct {
	net.Conn
	dialer *dialer
	open   *atomic.Int32 // counts it
	closed sync.Once
}

// Close implements net.Conn.
func (c *watchedConn) Close() error {
	c.closed.Do(func() { c.open.Add(-1) })
	return c.Conn.Close()
}

// Read implements net.Conn.
func (c *watchedConn) Read(b []byte) (int, error) { return c.note(c.Conn.Read(b)) }

// Write implements net.Conn.
func (c *watchedConn) Write(b []byte) (int, error) { return c.note(c.Conn.Write(b)) }

// note sees the result of each call: the kernel tells only one of them why the connection has ended.
func (c *watchedConn) note(n int, err error) (int, error) {
	if errors.Is(err, syscall.ETIMEDOUT) {
		c.dialer.silenced.Store(new(time.Now()))
	}
	return n, err
}

// batchedConn lets data gather in the kernel for batchTime after each read, because to wake up for an event costs more
// than to decode it. Data that come after a quiet time are read at once. Only one goroutine at a time may read.
type batchedConn struct {
	net.Conn
	emptied time.Time // when a read last got all that was there
}

// Read implements net.Conn.
func (c *batchedConn) Read(b []byte) (int, error) {
	time.Sleep(batchTime - time.Since(c.emptied))
	n, err := c.Conn.Read(b)
	if n < len(b) {
		c.emptied = time.Now()
	}
	return n, err
}

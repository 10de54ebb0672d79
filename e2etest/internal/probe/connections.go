// SPDX-License-Identifier: Apache-2.0

//go:build linux

package probe

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"time"
)

// responseTimeout is how long an answer on an established connection may take: longer than a client's first
// retransmissions.
const responseTimeout = 10 * time.Second

// Connections are established connections to one address: idle, or busy with a request every so often.
type Connections struct {
	conns  []*connection
	cancel context.CancelFunc
	busy   sync.WaitGroup
}

// Health counts connections by state. Lost connections were reset or closed, and TimedOut ones got no response.
type Health struct{ Alive, Lost, TimedOut int }

// connection is one of the Connections.
type connection struct {
	conn   net.Conn
	reader *bufio.Reader

	mu      sync.Mutex    // guards the use of the connection, and what follows
	timeout time.Duration // for one response
	err     error         // why it is over
}

// Connect opens n connections and sends one request on each. If every is positive, it repeats the requests at that
// interval; otherwise the connections stay idle. do runs a function in the network namespace to connect from.
func Connect(
	ctx context.Context,
	target netip.AddrPort,
	n int,
	every time.Duration,
	do func(func() error) error,
) (*Connections, error) {
	ctx, cancel := context.WithCancel(ctx)
	h := &Connections{cancel: cancel}
	err := do(func() error {
		for range n {
			// No keep-alive: an idle connection is one on which nothing is sent.
			d := net.Dialer{Timeout: responseTimeout, KeepAlive: -1}
			conn, err := d.DialContext(ctx, "tcp", target.String())
			if err != nil {
				return fmt.Errorf("open connections: %w", err)
			}
			h.conns = append(h.conns, &connection{conn: conn, reader: bufio.NewReader(conn), timeout: responseTimeout})
		}
		return nil
	})
	if err == nil {
		if got := h.Check(); got.Alive != n {
			err = fmt.Errorf("open connections: of %d, only %d work initially", n, got.Alive)
		}
	}
	if err != nil {
		h.Close()
		return nil, err
	}
	for _, c := range h.conns {
		if every > 0 {
			h.busy.Go(func() { c.keepBusy(ctx, every) })
		}
	}
	return h, nil
}

// SetTimeout sets the timeout for subsequent responses.
func (h *Connections) SetTimeout(timeout time.Duration) {
	for _, c := range h.conns {
		c.mu.Lock()
		c.timeout = timeout
		c.mu.Unlock()
	}
}

func (c *connection) keepBusy(ctx context.Context, every time.Duration) {
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	for c.check() == nil {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// Check sends a request on each connection that has not failed yet, and returns the totals.
func (h *Connections) Check() Health {
	errs := make([]error, len(h.conns))
	var requests sync.WaitGroup
	for i, c := range h.conns {
		requests.Go(func() { errs[i] = c.check() })
	}
	requests.Wait()
	var out Health
	for _, err := range errs {
		switch {
		case err == nil:
			out.Alive++
		case errors.Is(err, os.ErrDeadlineExceeded):
			out.TimedOut++
		default:
			out.Lost++
		}
	}
	return out
}

// check performs one request. A failure is permanent, because a real client would abandon the connection.
func (c *connection) check() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = c.request("GET / HTTP/1.1\r\nHost: held\r\n\r\n", 0)
	}
	return c.err
}

// request sends a header and a body of zeros, and reads the response.
func (c *connection) request(head string, size int) error {
	if err := c.conn.SetDeadline(time.Now().Add(c.timeout)); err != nil {
		return err
	}
	_, err := io.WriteString(c.conn, head)
	for zeros := make([]byte, min(size, 1<<20)); err == nil && size > 0; size -= len(zeros) {
		_, err = c.conn.Write(zeros[:min(size, len(zeros))])
	}
	if err != nil {
		return err
	}
	answer, err := http.ReadResponse(c.reader, nil)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, answer.Body)
	return errors.Join(err, answer.Body.Close())
}

// Upload sends zeros on the first connection, and returns the throughput in bytes per second.
func (h *Connections) Upload(size int) (float64, error) {
	c := h.conns[0]
	c.mu.Lock()
	defer c.mu.Unlock()
	began := time.Now()
	err := c.request(fmt.Sprintf("POST / HTTP/1.1\r\nHost: held\r\nContent-Length: %d\r\n\r\n", size), size)
	return float64(size) / time.Since(began).Seconds(), err
}

// Close closes all connections.
func (h *Connections) Close() {
	h.cancel()
	for _, c := range h.conns {
		_ = c.conn.Close()
	}
	h.busy.Wait()
}

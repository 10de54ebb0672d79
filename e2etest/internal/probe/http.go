// SPDX-License-Identifier: Apache-2.0

//go:build linux

package probe

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"
)

// HTTP is a client that needs a response. Unlike TCP, it notices a Pod that hangs while its kernel accepts connections.
type HTTP struct {
	target netip.AddrPort
	do     func(func() error) error
}

// NewHTTP returns a client of one server. do runs a function on a thread of the network namespace to connect from.
func NewHTTP(target netip.AddrPort, do func(func() error) error) HTTP {
	return HTTP{target: target, do: do}
}

// httpAttempt is one request. responded receives once.
type httpAttempt struct {
	begun     time.Time
	responded chan bool
}

// Responds sends a request on a new connection every requestEvery, until n in a row have got a response within
// connectTimeout. It returns when the first of those was started.
func (h HTTP) Responds(ctx context.Context, n int) (since time.Time, err error) {
	var requests sync.WaitGroup
	defer requests.Wait()
	ticker := time.NewTicker(requestEvery)
	defer ticker.Stop()
	var pending []httpAttempt // the oldest first
	for row := 0; row < n; {
		var oldest <-chan bool
		if len(pending) > 0 {
			oldest = pending[0].responded
		}
		select {
		case <-ctx.Done():
			return time.Time{}, fmt.Errorf("%s never responded to %d requests in a row: %w", h.target, n, ctx.Err())
		case <-ticker.C:
			attempt := httpAttempt{begun: time.Now(), responded: make(chan bool, 1)}
			pending = append(pending, attempt)
			requests.Go(func() { attempt.responded <- h.request(ctx, attempt.begun.Add(connectTimeout)) == nil })
		case responded := <-oldest:
			if row == 0 {
				since = pending[0].begun
			}
			pending = pending[1:]
			row++
			if !responded {
				row = 0
			}
		}
	}
	return since, nil
}

// request sends one request, and waits for the first byte of the response.
func (h HTTP) request(ctx context.Context, deadline time.Time) error {
	var conn net.Conn
	err := h.do(func() (err error) {
		conn, err = (&net.Dialer{Deadline: deadline}).DialContext(ctx, "tcp", h.target.String())
		return err
	})
	if err != nil {
		return err
	}
	defer conn.Close()
	// Closing resets the connection. So conntrack soon forgets which Pod it went to, and the port can be used again.
	_ = conn.(*net.TCPConn).SetLinger(0)
	_ = conn.SetDeadline(deadline)
	if _, err := conn.Write([]byte("GET / HTTP/1.0\r\n\r\n")); err != nil {
		return err
	}
	_, err = conn.Read(make([]byte, 1))
	return err
}

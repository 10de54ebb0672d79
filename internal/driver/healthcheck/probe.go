// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"syscall"
	"time"
)

// Request is what Probe sends on its connection.
type Request uint8

// The HTTP request is "OPTIONS *" (RFC 9110 section 9.3.7), which a server answers without credentials, work or a log
// line.
const (
	NoRequest Request = iota
	HTTPRequest
	HTTPSRequest
)

// Answer is how far a Probe got.
type Answer uint8

// A kernel refuses or accepts a connection without the help of a process.
const (
	NoAnswer Answer = iota
	KernelRefused
	KernelAccepted
	ProcessResponded
)

// Probe opens a new TCP connection, sends the request, and returns who has answered before ctx ends.
func Probe(ctx context.Context, address string, request Request) Answer {
	var dialer net.Dialer
	tcp, err := dialer.DialContext(ctx, "tcp", address)
	if errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) {
		return KernelRefused
	}
	if err != nil {
		return NoAnswer
	}
	defer func() { _ = tcp.Close() }()
	if request == NoRequest {
		return KernelAccepted
	}
	stop := context.AfterFunc(ctx, func() { _ = tcp.SetDeadline(time.Now()) })
	defer stop()
	conn := tcp
	if request == HTTPSRequest {
		// Nothing secret is sent, and it does not matter which process responds.
		conn = tls.Client(tcp, &tls.Config{InsecureSkipVerify: true}) //nolint:gosec // see above
	}
	_, err = conn.Write([]byte("OPTIONS * HTTP/1.0\r\n\r\n"))
	if err == nil {
		var response [512]byte
		_, err = conn.Read(response[:])
	}
	// Any other error, such as a TLS alert or a closed connection, comes from a process too.
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return KernelAccepted
	}
	return ProcessResponded
}

// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"syscall"
	"time"
)

// Request is what Probe sends on its connection.
type Request uint8

const (
	// NoRequest closes the connection as soon as it is open.
	NoRequest Request = iota
	// HTTPSRequest is "OPTIONS *" (RFC 9110 section 9.3.7), which a server answers without credentials, work or a log
	// line.
	HTTPSRequest
	// KubeProxyHealthRequest asks for /healthz, which the replacements of kube-proxy have too.
	KubeProxyHealthRequest
)

// Answer is how far a Probe got.
type Answer uint8

// The possible answers, from worst to best. KernelRefused and KernelAccepted do not prove that any process is running,
// because the kernel handles the TCP handshake on its own.
const (
	NoAnswer Answer = iota
	KernelRefused
	KernelAccepted
	ProcessResponded
	// KubeProxyHealthy means that the response to a KubeProxyHealthRequest is 200, as it already is before kube-proxy
	// has written any rule.
	KubeProxyHealthy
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
	healthy := false
	if request == HTTPSRequest {
		err = sendOptions(tcp)
	} else {
		healthy, err = getKubeProxyHealth(tcp)
	}
	// Any other error, such as a TLS alert or a closed connection, comes from a process too.
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return KernelAccepted
	}
	if healthy {
		return KubeProxyHealthy
	}
	return ProcessResponded
}

// sendOptions sends an HTTPSRequest, and waits for the beginning of the response.
func sendOptions(tcp net.Conn) error {
	// Nothing secret is sent, and it does not matter which process responds.
	conn := tls.Client(tcp, &tls.Config{InsecureSkipVerify: true}) //nolint:gosec // see above
	if _, err := conn.Write([]byte("OPTIONS * HTTP/1.0\r\n\r\n")); err != nil {
		return err
	}
	var response [512]byte
	_, err := conn.Read(response[:])
	return err
}

// getKubeProxyHealth sends a KubeProxyHealthRequest, and reports whether kube-proxy is healthy.
func getKubeProxyHealth(conn net.Conn) (healthy bool, err error) {
	if _, err := conn.Write([]byte("GET /healthz HTTP/1.0\r\n\r\n")); err != nil {
		return false, err
	}
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxResponseSize)), nil)
	if err != nil {
		return false, err
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusOK, nil
}

// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"bufio"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"sync"
)

// IsLocalhost reports whether a client's IP:PORT address is on localhost. Such a client runs in the Pod's network
// namespace, or connects through kubectl port-forward.
//
// The rest of 127.0.0.0/8 does not count: a service mesh's sidecar relays remote clients from addresses like 127.0.0.6.
func IsLocalhost(address string) bool {
	client, _ := netip.ParseAddrPort(address)
	ip := client.Addr().Unmap()
	return ip == netip.AddrFrom4([4]byte{127, 0, 0, 1}) || ip == netip.IPv6Loopback()
}

// localhostOnly wraps next so that it refuses all other clients.
func localhostOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !IsLocalhost(r.RemoteAddr) {
			http.Error(w, "only available from localhost: use kubectl port-forward", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// tlsListener requires TLS, except from clients on localhost, which may choose. A script on the node can thus use the
// same URL whether or not the port is secure.
type tlsListener struct {
	net.Listener
	config *tls.Config
}

// Accept implements net.Listener.
func (l tlsListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if !IsLocalhost(conn.RemoteAddr().String()) {
		return tls.Server(conn, l.config), nil
	}
	detect := func() net.Conn { return detectTLS(conn, l.config) }
	return &optionalTLSConn{Conn: conn, stream: sync.OnceValue(detect)}, nil
}

// optionalTLSConn detects TLS when it is first used, so that a silent client does not block Accept.
type optionalTLSConn struct {
	net.Conn
	stream func() net.Conn
}

// Read implements net.Conn.
func (c *optionalTLSConn) Read(b []byte) (int, error) { return c.stream().Read(b) }

// Write implements net.Conn.
func (c *optionalTLSConn) Write(b []byte) (int, error) { return c.stream().Write(b) }

// NetConn returns the underlying connection, like tls.Conn's method.
func (c *optionalTLSConn) NetConn() net.Conn { return c.Conn }

// detectTLS waits for the client's first byte, and returns the connection with or without TLS.
func detectTLS(conn net.Conn, config *tls.Config) net.Conn {
	const handshakeRecord = 22 // RFC 8446 section 5.1
	buffered := bufferedConn{Conn: conn, reader: bufio.NewReader(conn)}
	if first, err := buffered.reader.Peek(1); err == nil && first[0] == handshakeRecord {
		return tls.Server(buffered, config)
	}
	return buffered
}

// bufferedConn reads through a buffer.
type bufferedConn struct {
	net.Conn
	reader *bufio.Reader
}

// Read implements net.Conn.
func (c bufferedConn) Read(b []byte) (int, error) { return c.reader.Read(b) }

// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/heraldlb/herald/internal/core/readiness"
)

// The columns of /proc/net/tcp.
const (
	peerColumn  = 2
	inodeColumn = 9
)

// observe connects to the API server's ClusterIP, and determines whether eBPF or DNAT directed the connection to a
// backend.
func (d *DataPlane) observe(ctx context.Context) readiness.Observation {
	// The real peer has to be read from /proc, because eBPF data planes also rewrite the result of getpeername(2).
	var server netip.AddrPort
	var socket string
	dialer := net.Dialer{Timeout: dataPlaneInterval / 2, FallbackDelay: -1} // one attempt at a time
	dialer.Control = func(_, address string, raw syscall.RawConn) error {
		server, _ = netip.ParseAddrPort(address)
		return raw.Control(func(fd uintptr) { socket, _ = os.Readlink(fmt.Sprint("/proc/self/fd/", fd)) })
	}
	conn, err := dialer.DialContext(ctx, "tcp", d.clusterIPAddress())
	if err != nil {
		return readiness.Observation{}
	}
	defer conn.Close()
	peer := kernelPeer(socket, server.Addr().Is6())
	if peer == "" {
		return readiness.Observation{}
	}
	// The kernel itself replaces 0.0.0.0 with a local IP.
	redirected := peer != procAddress(server) && !server.Addr().IsUnspecified()
	seen := readiness.Observation{Connected: true, Redirected: redirected}
	if client, ok := conn.LocalAddr().(*net.TCPAddr); ok && d.Translated != nil {
		seen.Translated = d.Translated(client.AddrPort(), server)
	}
	return seen
}

// kernelPeer returns the procAddress to which a TCP socket is really connected, or "" if it is not listed. The socket
// is named as in /proc/self/fd.
func kernelPeer(socket string, ipv6 bool) string {
	path := "/proc/thread-self/net/tcp"
	if ipv6 {
		path += "6"
	}
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	for lines := bufio.NewScanner(file); lines.Scan(); {
		columns := strings.Fields(lines.Text())
		if len(columns) > inodeColumn && socket == "socket:["+columns[inodeColumn]+"]" {
			return columns[peerColumn]
		}
	}
	return ""
}

// procAddress formats an address as /proc/net/tcp does.
func procAddress(address netip.AddrPort) string {
	var text strings.Builder
	for word := range slices.Chunk(address.Addr().AsSlice(), 4) {
		fmt.Fprintf(&text, "%08X", binary.NativeEndian.Uint32(word))
	}
	fmt.Fprintf(&text, ":%04X", address.Port())
	return text.String()
}

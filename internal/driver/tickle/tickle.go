// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package tickle sends tickle ACKs, which make TCP clients that only read notice a server that is gone.
//
// A tickle ACK, as Samba's CTDB calls it, is an ACK with the sequence number 0 in the name of the server. The client
// answers it with an ACK of its own (RFC 9293 section 3.10.7.4). A server that has the connection ignores that answer,
// and any other one resets the connection. The package needs CAP_NET_RAW.
package tickle

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/connreset"
)

const (
	tcpHeaderSize = 20
	flagACK       = 0x10
	ttl           = 64
	// sendBuffer has room for the packets to all clients, also to those that do not answer ARP. The kernel may give
	// less.
	sendBuffer = 8 << 20
)

// Send sends a tickle ACK to the client of each connection. It never blocks, and packets may get lost. It returns an
// error only if it cannot open a raw socket.
func Send(connections []connreset.Connection) error {
	var v4, v6 []connreset.Connection
	for _, c := range connections {
		if c.Client.Addr().Is4() {
			v4 = append(v4, c)
		} else {
			v6 = append(v6, c)
		}
	}
	if err := sendFamily(unix.AF_INET, v4); err != nil {
		return err
	}
	return sendFamily(unix.AF_INET6, v6)
}

// sendFamily is Send for the connections of one address family.
func sendFamily(family int, connections []connreset.Connection) error {
	if len(connections) == 0 {
		return nil
	}
	fd, err := unix.Socket(family, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.IPPROTO_RAW)
	if err != nil {
		return fmt.Errorf("send tickle ACKs: %w", err)
	}
	defer func() { _ = unix.Close(fd) }()
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, sendBuffer)
	for _, c := range connections {
		_ = unix.Sendto(fd, packet(c), 0, socketAddress(c.Client.Addr()))
	}
	return nil
}

func socketAddress(ip netip.Addr) unix.Sockaddr {
	if ip.Is4() {
		return &unix.SockaddrInet4{Addr: ip.As4()}
	}
	return &unix.SockaddrInet6{Addr: ip.As16()}
}

// packet returns the tickle ACK for a connection: an IP header and a TCP header. The kernel fills in the length and
// the checksum of an IPv4 header.
func packet(c connreset.Connection) []byte {
	ips := slices.Concat(c.Server.Addr().AsSlice(), c.Client.Addr().AsSlice()) // source and destination

	tcp := make([]byte, tcpHeaderSize)
	binary.BigEndian.PutUint16(tcp, c.Server.Port())
	binary.BigEndian.PutUint16(tcp[2:], c.Client.Port())
	tcp[12] = (tcpHeaderSize / 4) << 4 // the data offset, in 32-bit words
	tcp[13] = flagACK
	pseudoHeader := slices.Concat(ips, []byte{0, unix.IPPROTO_TCP, 0, tcpHeaderSize})
	binary.BigEndian.PutUint16(tcp[16:], checksum(slices.Concat(pseudoHeader, tcp)))

	if c.Client.Addr().Is4() { // RFC 791 section 3.1
		return slices.Concat([]byte{0x45, 0, 0, 0, 0, 0, 0, 0, ttl, unix.IPPROTO_TCP, 0, 0}, ips, tcp)
	}
	// RFC 8200 section 3
	return slices.Concat([]byte{0x60, 0, 0, 0, 0, tcpHeaderSize, unix.IPPROTO_TCP, ttl}, ips, tcp)
}

// checksum returns the Internet checksum (RFC 1071) of an even number of bytes.
func checksum(b []byte) uint16 {
	var sum uint32
	for pair := range slices.Chunk(b, 2) {
		sum += uint32(binary.BigEndian.Uint16(pair))
	}
	sum = sum>>16 + sum&0xffff
	return ^uint16(sum + sum>>16)
}

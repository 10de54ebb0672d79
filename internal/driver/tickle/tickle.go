// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package tickle wakes TCP clients that only read, so that they notice a server that is gone.
//
// It sends an ACK with sequence number 0 in the name of the server. The client answers that with an ACK of its own (RFC 9293
// section 3.10.7.4). A server that has the connection ignores the answer, and any other one resets the connection. Samba's CTDB calls
// this a tickle ACK. It needs CAP_NET_RAW.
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
	tcpSize = 20
	hops    = 64
	ack     = 0x10
	// buffer has room for all clients, also for those that do not answer ARP; the kernel may give less.
	buffer = 8 << 20
)

// Send wakes clients, and never waits. Packets may get lost.
func Send(connections []connreset.Connection) error {
	for _, family := range []int{unix.AF_INET, unix.AF_INET6} {
		some := slices.DeleteFunc(slices.Clone(connections), func(c connreset.Connection) bool { return c.Client.Addr().Is4() != (family == unix.AF_INET) })
		if len(some) == 0 {
			continue
		}
		fd, err := unix.Socket(family, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.IPPROTO_RAW)
		if err != nil {
			return fmt.Errorf("wake clients: %w", err)
		}
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, buffer)
		for _, c := range some {
			_ = unix.Sendto(fd, packet(c), 0, socketAddress(c.Client.Addr()))
		}
		_ = unix.Close(fd)
	}
	return nil
}

func socketAddress(a netip.Addr) unix.Sockaddr {
	if a.Is4() {
		return &unix.SockaddrInet4{Addr: a.As4()}
	}
	return &unix.SockaddrInet6{Addr: a.As16()}
}

// packet returns the headers of IP and TCP. The kernel fills in the length and the checksum of IPv4.
func packet(c connreset.Connection) []byte {
	addresses := slices.Concat(c.Server.Addr().AsSlice(), c.Client.Addr().AsSlice())
	tcp := make([]byte, tcpSize)
	binary.BigEndian.PutUint16(tcp, c.Server.Port())
	binary.BigEndian.PutUint16(tcp[2:], c.Client.Port())
	tcp[12], tcp[13] = tcpSize/4<<4, ack
	binary.BigEndian.PutUint16(tcp[16:], checksum(slices.Concat(addresses, []byte{0, unix.IPPROTO_TCP, 0, tcpSize}, tcp)))
	if c.Client.Addr().Is4() {
		return slices.Concat([]byte{0x45, 0, 0, 0, 0, 0, 0, 0, hops, unix.IPPROTO_TCP, 0, 0}, addresses, tcp)
	}
	return slices.Concat([]byte{0x60, 0, 0, 0, 0, tcpSize, unix.IPPROTO_TCP, hops}, addresses, tcp)
}

// checksum is that of RFC 1071, of an even number of bytes.
func checksum(b []byte) uint16 {
	var sum uint32
	for pair := range slices.Chunk(b, 2) {
		sum += uint32(binary.BigEndian.Uint16(pair))
	}
	sum = sum>>16 + sum&0xffff
	return ^uint16(sum + sum>>16)
}

// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package tickle sends tickle ACKs, which make TCP clients that only read notice a server that is gone.
//
// A tickle ACK, as Samba's CTDB calls it, is an ACK with the sequence number 0 in the name of the server. The client
// answers it with an ACK of its own (RFC 9293 section 3.10.7.4). A server that has the connection ignores that answer,
// and any other one resets the connection. The package needs CAP_NET_RAW.
package tickle

import (
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/tcpip"
)

// sendBuffer has room for the packets to all clients, also to those that do not answer ARP. The kernel may give less.
const sendBuffer = 8 << 20

// Send sends a tickle ACK to the client of each connection. It never blocks, and packets may get lost. It returns an
// error only if it cannot open a raw socket.
func Send(connections []model.Connection) error {
	var v4, v6 []model.Connection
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
func sendFamily(family int, connections []model.Connection) error {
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

// packet returns the tickle ACK for a connection.
func packet(c model.Connection) []byte {
	segment := tcpip.Segment{Source: c.Server, Destination: c.Client, Flags: tcpip.ACK}
	return segment.Packet()
}

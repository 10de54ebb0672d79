// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"context"
	"net"
	"net/netip"
	"syscall"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// connected reports whether any process in this network namespace has an established TCP connection from local to
// remote. The local port does not matter, because a router tells its neighbors apart by their addresses. It reports
// false if the kernel does not list its sockets.
func connected(local netip.Addr, remote netip.AddrPort) bool {
	var index uint32 // of the interface, because each uplink may have the same link-local addresses; 0 means any
	if iface, err := net.InterfaceByName(remote.Addr().Zone()); err == nil {
		index = uint32(iface.Index)
	}
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} { // IPv6 sockets can carry IPv4, too
		sockets, _ := netlink.SocketDiagTCP(family)
		for _, s := range sockets {
			onInterface := index == 0 || s.ID.Interface == index
			if s.State == netlink.TCP_ESTABLISHED && onInterface && hasEnds(s, local, remote) {
				return true
			}
		}
	}
	return false
}

// hasEnds reports whether a socket has this local address, and this remote address and port.
func hasEnds(s *netlink.Socket, local netip.Addr, remote netip.AddrPort) bool {
	return s.ID.Source.Equal(local.AsSlice()) &&
		s.ID.Destination.Equal(remote.Addr().AsSlice()) &&
		s.ID.DestinationPort == remote.Port()
}

// sourceFor returns the local address that a connection to a router would have. It is invalid if there is no route. It
// sends no packet.
func sourceFor(ctx context.Context, e bgp.Endpoint, router netip.Addr) netip.Addr {
	if e.Source.IsValid() {
		return e.Source
	}
	d := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) {
			if e.Device != "" {
				_ = unix.BindToDevice(int(fd), e.Device) // dial will report the same error
			}
		})
	}}
	conn, err := d.DialContext(ctx, "udp", netip.AddrPortFrom(router, e.Port).String())
	if err != nil {
		return netip.Addr{}
	}
	defer func() { _ = conn.Close() }()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}

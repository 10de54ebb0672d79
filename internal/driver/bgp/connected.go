// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// connected reports whether any program in this network namespace has an established TCP connection from this local address to
// that address and port: a router tells its neighbors apart by their addresses. If the kernel does not say, nobody has.
func connected(local netip.Addr, remote netip.AddrPort) bool {
	var link uint32 // each uplink may have the same link-local addresses
	if zone, err := net.InterfaceByName(remote.Addr().Zone()); err == nil {
		link = uint32(zone.Index)
	}
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} { // sockets of IPv6 can speak IPv4, too
		sockets, _ := netlink.SocketDiagTCP(family)
		if slices.ContainsFunc(sockets, func(s *netlink.Socket) bool {
			return s.State == netlink.TCP_ESTABLISHED && s.ID.Source.Equal(local.AsSlice()) &&
				s.ID.Destination.Equal(remote.Addr().AsSlice()) && s.ID.DestinationPort == remote.Port() && (link == 0 || s.ID.Interface == link)
		}) {
			return true
		}
	}
	return false
}

// localTo returns the local address that a connection to a router would have; invalid: there is no way to it. It sends nothing.
func localTo(ctx context.Context, e bgp.Endpoint, router netip.Addr) netip.Addr {
	if e.Source.IsValid() {
		return e.Source
	}
	d := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) {
			if e.Device != "" {
				_ = unix.BindToDevice(int(fd), e.Device) // dial says what is wrong with it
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

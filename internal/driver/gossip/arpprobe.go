// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"net"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/l2"
)

// arpProbe sends an ARP request (RFC 826) for a host. The request makes the host's
// kernel learn our MAC address, and the answer makes our kernel learn the host's.
//
// The kernel sends such requests only once a second (retrans_time_ms in arp(7)), and
// no packets until it gets an answer. So without arpProbe, two hosts would need up to
// a second after a network partition until they reach each other.
//
// It does nothing for IPv6, for hosts behind a router, and if this program may not
// open packet sockets.
func arpProbe(to netip.Addr) {
	if !to.Is4() {
		return
	}
	ifi, own, ok := linkTo(to)
	if !ok {
		return
	}
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0) // 0: it receives nothing
	if err != nil {
		return
	}
	defer func() { _ = unix.Close(fd) }()
	mac := l2.MAC(ifi.HardwareAddr)
	frame := l2.AppendFrame(nil, &l2.Packet{
		Kind: l2.ARPRequest, Src: mac, Dst: l2.MAC{255, 255, 255, 255, 255, 255}, SenderMAC: mac, SenderIP: own, TargetIP: to,
	})
	_ = unix.Sendto(fd, frame, unix.MSG_DONTWAIT, &unix.SockaddrLinklayer{Ifindex: ifi.Index})
}

// linkTo finds the link to the network of a host, and our address there.
func linkTo(to netip.Addr) (net.Interface, netip.Addr, bool) {
	links, err := net.Interfaces()
	if err != nil {
		return net.Interface{}, netip.Addr{}, false
	}
	for _, l := range links {
		addrs, err := l.Addrs()
		if err != nil || len(l.HardwareAddr) != 6 || l.Flags&net.FlagUp == 0 {
			continue
		}
		for _, a := range addrs {
			p, err := netip.ParsePrefix(a.String())
			if err == nil && p.Contains(to) && p.Addr() != to {
				return l, p.Addr(), true
			}
		}
	}
	return net.Interface{}, netip.Addr{}, false
}

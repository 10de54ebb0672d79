// SPDX-License-Identifier: Apache-2.0

// Package netcheck tests the path from this host to an IP as a client uses it: the route, ARP or NDP, and a TCP
// connection. heraldctl check uses it.
package netcheck

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ndp"

	"github.com/heraldlb/herald/internal/core/preflight"
)

const (
	// resolveTime is how long Probe collects replies. It does not stop at the first: a second host may reply too.
	resolveTime = 500 * time.Millisecond
	// ackTimeout lets the kernel retransmit a lost SYN once, or a lost FIN three times.
	ackTimeout = 2 * time.Second
	// discardPort is the port of RFC 863. Route needs some port, but sends nothing to it.
	discardPort = 9
)

// Host is the host that this process runs on. Its methods are safe for concurrent use.
type Host struct{}

// Route returns the source IP that this host uses for a destination and, if that is on-link, the name of the interface.
// It returns an error if there is no route.
func (Host) Route(to netip.Addr) (from netip.Addr, iface string, err error) {
	// Connecting a UDP socket makes the kernel choose a route, without sending a packet.
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, discardPort)))
	if err != nil {
		return from, "", err
	}
	from = conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
	interfaces, err := net.Interfaces()
	for i := range interfaces {
		if onLink(&interfaces[i], from, to) {
			iface = interfaces[i].Name
		}
	}
	return from, iface, errors.Join(err, conn.Close())
}

// onLink reports whether an interface has a MAC address, and has the IP from in a subnet that contains the IP to.
func onLink(ifi *net.Interface, from, to netip.Addr) bool {
	if len(ifi.HardwareAddr) == 0 {
		return false
	}
	addrs, _ := ifi.Addrs() // none, if the interface has just been removed
	return slices.ContainsFunc(addrs, func(a net.Addr) bool {
		subnet, _ := netip.ParsePrefix(a.String())
		return subnet.Addr() == from && subnet.Contains(to)
	})
}

// Resolve is like Probe, but returns the sorted MAC addresses that reply for each IP.
func (h Host) Resolve(iface string, ips []netip.Addr) (map[netip.Addr][]string, error) {
	replies, err := h.Probe(iface, ips)
	if err != nil {
		return nil, err
	}
	macs := map[netip.Addr][]string{}
	for _, reply := range replies {
		if at, known := slices.BinarySearch(macs[reply.IP], reply.MAC); !known {
			macs[reply.IP] = slices.Insert(macs[reply.IP], at, reply.MAC)
		}
	}
	return macs, nil
}

// Probe sends an ARP request (RFC 826) or a neighbor solicitation (RFC 4861) for each IP, and returns the distinct
// replies. There must be at least one IP, and all of one family. It needs CAP_NET_RAW.
func (Host) Probe(iface string, ips []netip.Addr) ([]preflight.Reply, error) {
	ifi, err := net.InterfaceByName(iface)
	if err != nil {
		return nil, err
	}
	probe := probeARP
	if ips[0].Is6() {
		probe = probeNDP
	}
	var replies []preflight.Reply
	err = probe(ifi, ips, func(reply preflight.Reply) {
		if slices.Contains(ips, reply.IP) && !slices.Contains(replies, reply) {
			replies = append(replies, reply)
		}
	})
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, fmt.Errorf("probe on %s: %w", iface, err)
	}
	return replies, nil
}

// probeARP sends a request for each IP, and calls onReply for every ARP reply that arrives within resolveTime. It
// always returns an error: os.ErrDeadlineExceeded if all went well.
func probeARP(ifi *net.Interface, ips []netip.Addr, onReply func(preflight.Reply)) error {
	c, err := arp.Dial(ifi)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	if err := c.SetDeadline(time.Now().Add(resolveTime)); err != nil {
		return err
	}
	for _, ip := range ips {
		if err := c.Request(ip); err != nil {
			return err
		}
	}
	for {
		p, _, err := c.Read()
		if err != nil {
			return err
		}
		if p.Operation == arp.OperationReply {
			onReply(preflight.Reply{IP: p.SenderIP, MAC: p.SenderHardwareAddr.String()})
		}
	}
}

// probeNDP is probeARP for IPv6.
func probeNDP(ifi *net.Interface, ips []netip.Addr, onReply func(preflight.Reply)) error {
	c, _, err := ndp.Listen(ifi, ndp.Unspecified)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	if err := c.SetDeadline(time.Now().Add(resolveTime)); err != nil {
		return err
	}
	source := []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Source, Addr: ifi.HardwareAddr}}
	for _, ip := range ips {
		group, _ := ndp.SolicitedNodeMulticast(ip) // fails only for IPv4
		if err := c.WriteTo(&ndp.NeighborSolicitation{TargetAddress: ip, Options: source}, nil, group); err != nil {
			return err
		}
	}
	for {
		m, _, _, err := c.ReadFrom()
		if err != nil {
			return err
		}
		reply, ok := m.(*ndp.NeighborAdvertisement)
		if !ok {
			continue
		}
		for _, option := range reply.Options {
			if mac, ok := option.(*ndp.LinkLayerAddress); ok {
				onReply(preflight.Reply{IP: reply.TargetAddress, MAC: mac.Addr.String(), Override: reply.Override})
			}
		}
	}
}

// Connect opens a TCP connection, and closes it. It gives up if there is no answer within two seconds. On Linux, it
// returns tcpip.ErrStalled if only the SYN gets through.
func (Host) Connect(ctx context.Context, to netip.AddrPort) error {
	conn, err := (&net.Dialer{Timeout: ackTimeout}).DialContext(ctx, "tcp", to.String())
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	return confirm(ctx, conn.(*net.TCPConn))
}

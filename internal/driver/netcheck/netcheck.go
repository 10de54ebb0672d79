// SPDX-License-Identifier: Apache-2.0

// Package netcheck goes the way of a client to an address: the route, ARP or NDP, and a connection.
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
)

const (
	// listenTime is how long Resolve waits for answers. It does not stop at the first one: a second machine may answer, too.
	listenTime = 500 * time.Millisecond
	// connectTime lets the kernel repeat a lost SYN once.
	connectTime = 2 * time.Second
)

// Host is this machine. Its methods are safe for concurrent use.
type Host struct{}

// Route returns the address from which this machine sends to another one, and the interface if the other one is in its network.
func (Host) Route(to netip.Addr) (from netip.Addr, link string, err error) {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 9))) // sends nothing
	if err != nil {
		return from, "", err
	}
	from = conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
	all, err := net.Interfaces()
	for i := range all {
		addrs, _ := all[i].Addrs() // none, if the interface has just been removed
		for _, a := range addrs {
			if p, _ := netip.ParsePrefix(a.String()); p.Addr() == from && p.Contains(to) && len(all[i].HardwareAddr) > 0 {
				link = all[i].Name
			}
		}
	}
	return from, link, errors.Join(err, conn.Close())
}

// Resolve asks for addresses of one family with ARP (RFC 826) or NDP (RFC 4861), and returns all MAC addresses that answer for each,
// sorted. It needs the capability NET_RAW.
func (Host) Resolve(link string, addresses []netip.Addr) (map[netip.Addr][]string, error) {
	ifi, err := net.InterfaceByName(link)
	if err != nil {
		return nil, err
	}
	ask, out := askARP, map[netip.Addr][]string{}
	if addresses[0].Is6() {
		ask = askNDP
	}
	err = ask(ifi, addresses, func(ip netip.Addr, mac net.HardwareAddr) {
		if at, known := slices.BinarySearch(out[ip], mac.String()); !known && slices.Contains(addresses, ip) {
			out[ip] = slices.Insert(out[ip], at, mac.String())
		}
	})
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, fmt.Errorf("ask on %s: %w", link, err)
	}
	return out, nil
}

// askARP returns when the time is over, with the error of the deadline.
func askARP(ifi *net.Interface, addresses []netip.Addr, heard func(netip.Addr, net.HardwareAddr)) error {
	c, err := arp.Dial(ifi)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	err = c.SetDeadline(time.Now().Add(listenTime))
	for i := 0; err == nil && i < len(addresses); i++ {
		err = c.Request(addresses[i])
	}
	for err == nil {
		var p *arp.Packet
		if p, _, err = c.Read(); err == nil && p.Operation == arp.OperationReply {
			heard(p.SenderIP, p.SenderHardwareAddr)
		}
	}
	return err
}

// askNDP is askARP for IPv6.
func askNDP(ifi *net.Interface, addresses []netip.Addr, heard func(netip.Addr, net.HardwareAddr)) error {
	c, _, err := ndp.Listen(ifi, ndp.Unspecified)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	err = c.SetDeadline(time.Now().Add(listenTime))
	own := []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Source, Addr: ifi.HardwareAddr}}
	for i := 0; err == nil && i < len(addresses); i++ {
		group, _ := ndp.SolicitedNodeMulticast(addresses[i]) // fails only for IPv4
		err = c.WriteTo(&ndp.NeighborSolicitation{TargetAddress: addresses[i], Options: own}, nil, group)
	}
	for err == nil {
		var m ndp.Message
		m, _, _, err = c.ReadFrom()
		if answer, ok := m.(*ndp.NeighborAdvertisement); ok {
			for _, o := range answer.Options {
				if mac, ok := o.(*ndp.LinkLayerAddress); ok {
					heard(answer.TargetAddress, mac.Addr)
				}
			}
		}
	}
	return err
}

// Connect opens a TCP connection, and closes it.
func (Host) Connect(ctx context.Context, to netip.AddrPort) error {
	conn, err := (&net.Dialer{Timeout: connectTime}).DialContext(ctx, "tcp", to.String())
	if err != nil {
		return err
	}
	return conn.Close()
}

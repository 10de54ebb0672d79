// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package dhcp leases IPv4 addresses in the name of others (RFC 2131). It needs CAP_NET_RAW.
//
// A leased address is on no interface, and the MAC address in the requests is made up. So all messages are broadcasts, and a lease
// is renewed as by a client that has restarted (section 4.3.2, INIT-REBOOT). Any node can do that.
package dhcp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/insomniacslk/dhcp/dhcpv4/nclient4"
	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/model"
)

// A message is sent twice, with patience and then with twice as much. dnsmasq pings a new address for 3 s.
const patience = 2 * time.Second

// Request asks for a lease.
type Request struct {
	Interface, Hostname string
	// Lease is what the client has. Its Address is not valid if it has nothing.
	Lease model.Lease
	// RefusalReason says why an address cannot be used; empty: it can.
	RefusalReason func(netip.Addr) string
}

// client talks for one lease.
type client struct {
	*nclient4.Client
	Request
	mac     net.HardwareAddr
	refused error // the last offer that was of no use, or the last refusal of a server
}

// Obtain renews a lease, or gets a new one. That takes 18 s at most. Only the server that has given an address can replace it.
// An error says what to do.
func Obtain(ctx context.Context, r Request) (model.Lease, error) {
	c, conn, err := open(r)
	if err == nil {
		c.Client, err = nclient4.NewWithConn(conn, c.mac, nclient4.WithTimeout(patience), nclient4.WithRetry(2))
	}
	if err != nil {
		return r.Lease, err
	}
	defer func() { _ = c.Close() }()
	if r.Lease.Address.IsValid() {
		if l, err := c.request(ctx, r.Lease.Address, r.Lease.Server); err == nil {
			return l, nil
		}
	}
	offer, err := c.ask(ctx, dhcpv4.MessageTypeDiscover, r.Lease.Address, c.accepts(dhcpv4.MessageTypeOffer))
	if err != nil {
		return r.Lease, err
	}
	return c.request(ctx, address(offer.YourIPAddr), address(offer.ServerIdentifier()), dhcpv4.WithOption(dhcpv4.OptServerIdentifier(offer.ServerIdentifier())))
}

// request takes a refusal only from the given server: other servers refuse all addresses that are not theirs.
func (c *client) request(ctx context.Context, a, server netip.Addr, more ...dhcpv4.Modifier) (model.Lease, error) {
	l, asked := c.Lease, time.Now().Truncate(time.Second) // as the API keeps it
	ack, err := c.ask(ctx, dhcpv4.MessageTypeRequest, a, func(m *dhcpv4.DHCPv4) bool {
		refusal := m.MessageType() == dhcpv4.MessageTypeNak && address(m.ServerIdentifier()) == server
		return refusal || address(m.YourIPAddr) == a && c.accepts(dhcpv4.MessageTypeAck)(m)
	}, more...)
	switch {
	case err != nil:
		return l, err
	case ack.MessageType() == dhcpv4.MessageTypeNak || ack.IPAddressLeaseTime(0) == 0:
		c.refused = fmt.Errorf("the DHCP server %s refuses %s: look into its log", ack.ServerIdentifier(), a)
		return l, c.refused
	}
	l.Address, l.Server, l.Since, l.Until, l.Problem = a, address(ack.ServerIdentifier()), asked, asked.Add(ack.IPAddressLeaseTime(0)), ""
	return l, nil
}

// accepts waits for a usable address, so that one wrong server does not hide a good one.
func (c *client) accepts(kind dhcpv4.MessageType) nclient4.Matcher {
	return func(m *dhcpv4.DHCPv4) bool {
		a, server := address(m.YourIPAddr), address(m.ServerIdentifier())
		if m.MessageType() != kind || !a.IsGlobalUnicast() || !server.IsValid() || c.Lease.Address.IsValid() && a != c.Lease.Address && server != c.Lease.Server {
			return false
		}
		why := c.RefusalReason(a)
		if why != "" {
			c.refused = fmt.Errorf("the DHCP server %s offers %s, but %s", server, a, why)
		}
		return why == ""
	}
}

func (c *client) ask(ctx context.Context, kind dhcpv4.MessageType, a netip.Addr, match nclient4.Matcher, more ...dhcpv4.Modifier) (*dhcpv4.DHCPv4, error) {
	if more = append(more, dhcpv4.WithOption(dhcpv4.OptHostName(c.Hostname))); a.IsValid() {
		more = append(more, dhcpv4.WithOption(dhcpv4.OptRequestedIPAddress(a.AsSlice())))
	}
	m, err := c.message(kind, more...)
	if err == nil {
		m, err = c.SendAndRead(ctx, nclient4.DefaultServers, m, match)
	}
	switch {
	case err != nil && c.refused != nil:
		return nil, c.refused
	case errors.Is(err, nclient4.ErrNoResponse):
		return nil, fmt.Errorf("no DHCP server answers on %s: see that one runs and has a free address, and that the switch lets the request pass", c.Interface)
	}
	return m, err
}

func (c *client) message(kind dhcpv4.MessageType, more ...dhcpv4.Modifier) (*dhcpv4.DHCPv4, error) {
	identifier := slices.Concat([]byte{unix.ARPHRD_ETHER}, c.mac) // RFC 2132 section 9.14
	return dhcpv4.New(append(more, dhcpv4.WithMessageType(kind), dhcpv4.WithHwAddr(c.mac), dhcpv4.WithBroadcast(true),
		dhcpv4.WithOption(dhcpv4.OptClientIdentifier(identifier)))...)
}

// Release gives a lease back. The server does not answer that.
func Release(link string, l model.Lease) error {
	c, conn, err := open(Request{Interface: link, Lease: l})
	if err != nil {
		return err
	}
	m, err := c.message(dhcpv4.MessageTypeRelease, dhcpv4.WithClientIP(l.Address.AsSlice()), dhcpv4.WithOption(dhcpv4.OptServerIdentifier(l.Server.AsSlice())))
	if err == nil {
		_, err = conn.WriteTo(m.ToBytes(), nclient4.DefaultServers)
	}
	return errors.Join(err, conn.Close())
}

// open uses a packet socket: the node's own DHCP client has the UDP port.
func open(r Request) (*client, net.PacketConn, error) {
	mac, bad := net.ParseMAC(r.Lease.MAC)
	ifi, missing := net.InterfaceByName(r.Interface)
	filter, wrong := bpf.Assemble([]bpf.Instruction{ // UDP to the port of clients
		bpf.LoadAbsolute{Off: 9, Size: 1}, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.IPPROTO_UDP, SkipTrue: 4},
		bpf.LoadMemShift{}, bpf.LoadIndirect{Off: 2, Size: 2}, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: nclient4.ClientPort, SkipTrue: 1},
		bpf.RetConstant{Val: nclient4.MaxMessageSize}, bpf.RetConstant{},
	})
	var raw *packet.Conn
	err := errors.Join(bad, missing, wrong)
	if err == nil {
		raw, err = packet.Listen(ifi, packet.Datagram, unix.ETH_P_IP, &packet.Config{Filter: filter})
	}
	if err != nil {
		return nil, nil, fmt.Errorf("open a socket for DHCP on %s: %w", r.Interface, err)
	}
	return &client{Request: r, mac: mac}, nclient4.NewBroadcastUDPConn(raw, &net.UDPAddr{Port: nclient4.ClientPort}), nil
}

func address(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip.To4())
	return a
}

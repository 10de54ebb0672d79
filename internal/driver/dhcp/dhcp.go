// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package dhcp leases IPv4 addresses on behalf of Services (RFC 2131). It needs CAP_NET_RAW.
//
// A leased IP is on no interface, and the MAC address in the requests is made up. So all messages
// are broadcasts, and a lease is renewed as by a client that has restarted (INIT-REBOOT, section 4.3.2).
// Any node can do that.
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
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/model"
)

const (
	// firstTimeout is how long the client waits for a reply to the first attempt. Each further attempt
	// waits twice as long. The total must exceed the 3 s for which dnsmasq pings a new IP.
	firstTimeout = 2 * time.Second
	// attempts is how often the client sends a message that gets no reply.
	attempts = 2
)

// Request describes a lease to obtain or renew.
type Request struct {
	// Interface is the name of the interface to send on.
	Interface string
	// Hostname is sent in the Host Name option (RFC 2132 section 3.14).
	Hostname string
	// Lease is the lease to renew. For a new lease, its Address is the zero Addr.
	Lease model.Lease
	// RefusalReason says why an offered IP cannot be used. It returns "" to accept the IP.
	RefusalReason func(netip.Addr) string
}

// client runs the exchanges for one Request.
type client struct {
	Request
	mac       net.HardwareAddr
	transport *nclient4.Client
	// refused describes the last unusable offer or DHCPNAK. It explains a later timeout.
	refused error
}

// Obtain renews a lease, or gets a new one. It takes at most 24 s. A lease moves to another IP only if
// the server that granted it offers that IP.
//
// On failure, it returns r.Lease unchanged, and an error that tells the user what to check.
func Obtain(ctx context.Context, r Request) (model.Lease, error) {
	conn, mac, err := open(r.Interface, r.Lease.MAC)
	if err != nil {
		return r.Lease, err
	}
	transport, err := nclient4.NewWithConn(conn, mac, nclient4.WithTimeout(firstTimeout), nclient4.WithRetry(attempts))
	if err != nil {
		return r.Lease, err
	}
	defer func() { _ = transport.Close() }()
	c := &client{Request: r, mac: mac, transport: transport}

	if r.Lease.Address.IsValid() {
		if renewed, err := c.renew(ctx); err == nil {
			return renewed, nil
		}
	}
	isOffer := func(m *dhcpv4.DHCPv4) bool { return c.accepts(m, dhcpv4.MessageTypeOffer) }
	offer, err := c.exchange(ctx, dhcpv4.MessageTypeDiscover, r.Lease.Address, isOffer)
	if err != nil {
		return r.Lease, err
	}
	server := toAddr(offer.ServerIdentifier())
	return c.request(ctx, toAddr(offer.YourIPAddr), server, selectServer(server))
}

// renew asks to extend the lease with an INIT-REBOOT request.
//
// A server that has lost its lease database may ignore or refuse the request, so renew then retries as if it were
// accepting an offer from that server (SELECTING). It avoids DHCPDISCOVER: the server would ping the IP, get a reply
// from the node that announces it, and offer a different one.
func (c *client) renew(ctx context.Context) (model.Lease, error) {
	renewed, err := c.request(ctx, c.Lease.Address, c.Lease.Server)
	if err == nil || !c.Lease.Server.IsValid() {
		return renewed, err
	}
	return c.request(ctx, c.Lease.Address, c.Lease.Server, selectServer(c.Lease.Server))
}

// selectServer addresses a message to one server.
func selectServer(server netip.Addr) dhcpv4.Modifier {
	return dhcpv4.WithOption(dhcpv4.OptServerIdentifier(server.AsSlice()))
}

// request sends a DHCPREQUEST for ip, and returns the granted lease. It accepts a DHCPNAK only from
// the given server, because other servers refuse all IPs that are not theirs.
func (c *client) request(ctx context.Context, ip, server netip.Addr, options ...dhcpv4.Modifier) (model.Lease, error) {
	isReply := func(m *dhcpv4.DHCPv4) bool {
		if m.MessageType() == dhcpv4.MessageTypeNak {
			return toAddr(m.ServerIdentifier()) == server
		}
		return toAddr(m.YourIPAddr) == ip && c.accepts(m, dhcpv4.MessageTypeAck)
	}
	sent := time.Now().Truncate(time.Second) // the Kubernetes API stores whole seconds
	reply, err := c.exchange(ctx, dhcpv4.MessageTypeRequest, ip, isReply, options...)
	if err != nil {
		return c.Lease, err
	}
	duration := reply.IPAddressLeaseTime(0)
	if reply.MessageType() == dhcpv4.MessageTypeNak || duration == 0 {
		c.refused = fmt.Errorf("the DHCP server %s refused %s: check its log", reply.ServerIdentifier(), ip)
		return c.Lease, c.refused
	}
	return model.Lease{
		Service: c.Lease.Service,
		MAC:     c.Lease.MAC,
		Address: ip,
		Server:  toAddr(reply.ServerIdentifier()),
		Since:   sent,
		Until:   sent.Add(duration),
	}, nil
}

// accepts reports whether m has the given type and a usable IP. The client keeps waiting after any
// other message, so that a misconfigured server does not hide a good one.
func (c *client) accepts(m *dhcpv4.DHCPv4, kind dhcpv4.MessageType) bool {
	ip := toAddr(m.YourIPAddr)
	server := toAddr(m.ServerIdentifier())
	if m.MessageType() != kind || !ip.IsGlobalUnicast() || !server.IsValid() {
		return false
	}
	replacesIP := c.Lease.Address.IsValid() && ip != c.Lease.Address
	if replacesIP && server != c.Lease.Server {
		return false
	}
	if why := c.RefusalReason(ip); why != "" {
		c.refused = fmt.Errorf("the DHCP server %s offers %s, but %s", server, ip, why)
		return false
	}
	return true
}

// exchange broadcasts a message, and returns the first reply that matches. The message asks for
// the requested IP, unless that is the zero Addr.
func (c *client) exchange(
	ctx context.Context,
	kind dhcpv4.MessageType,
	requested netip.Addr,
	matches nclient4.Matcher,
	options ...dhcpv4.Modifier,
) (*dhcpv4.DHCPv4, error) {
	options = append(options, dhcpv4.WithOption(dhcpv4.OptHostName(c.Hostname)))
	if requested.IsValid() {
		options = append(options, dhcpv4.WithOption(dhcpv4.OptRequestedIPAddress(requested.AsSlice())))
	}
	message, err := newMessage(kind, c.mac, options...)
	if err != nil {
		return nil, err
	}
	reply, err := c.transport.SendAndRead(ctx, nclient4.DefaultServers, message, matches)
	switch {
	case err != nil && c.refused != nil:
		return nil, c.refused
	case errors.Is(err, nclient4.ErrNoResponse):
		return nil, fmt.Errorf("no DHCP server answers on %s: check that one is running and has a free address, "+
			"and that the switch forwards the request", c.Interface)
	}
	return reply, err
}

// newMessage returns a message from the client with the given MAC address that asks for a broadcast reply.
func newMessage(kind dhcpv4.MessageType, mac net.HardwareAddr, options ...dhcpv4.Modifier) (*dhcpv4.DHCPv4, error) {
	identifier := slices.Concat([]byte{unix.ARPHRD_ETHER}, mac) // RFC 2132 section 9.14
	options = append(options,
		dhcpv4.WithMessageType(kind),
		dhcpv4.WithHwAddr(mac),
		dhcpv4.WithBroadcast(true),
		dhcpv4.WithOption(dhcpv4.OptClientIdentifier(identifier)),
	)
	return dhcpv4.New(options...)
}

// Release sends a DHCPRELEASE for a lease on the named interface (RFC 2131 section 4.4.6). Servers do not
// acknowledge it, so a nil error means only that it was sent.
func Release(iface string, lease model.Lease) error {
	conn, mac, err := open(iface, lease.MAC)
	if err != nil {
		return err
	}
	message, err := newMessage(dhcpv4.MessageTypeRelease, mac,
		dhcpv4.WithClientIP(lease.Address.AsSlice()),
		selectServer(lease.Server),
	)
	if err == nil {
		_, err = conn.WriteTo(message.ToBytes(), nclient4.DefaultServers)
	}
	return errors.Join(err, conn.Close())
}

// open parses the client's MAC address, and opens a socket on the named interface.
func open(iface, macText string) (net.PacketConn, net.HardwareAddr, error) {
	mac, err := net.ParseMAC(macText)
	var conn net.PacketConn
	if err == nil {
		conn, err = listen(iface)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("open a socket for DHCP on %s: %w", iface, err)
	}
	return conn, mac, nil
}

// toAddr converts an IPv4 address. It returns the zero Addr for anything else.
func toAddr(ip net.IP) netip.Addr {
	addr, _ := netip.AddrFromSlice(ip.To4())
	return addr
}

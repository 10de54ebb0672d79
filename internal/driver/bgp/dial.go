// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// dial connects to a router, which it discovers first if the session is unnumbered. It returns at the latest when ctx
// ends. Its errors are for users: they say what is wrong and name the router.
//
// It calls check before it sends anything to the router's port. If that returns a conflict, because another program on
// the node peers with the router, this is the error.
func dial(ctx context.Context, e bgp.Endpoint, check func(router netip.Addr) *bgp.Conflict) (*conn, error) {
	address := e.Address
	var discovery *routerDiscovery
	if !address.IsValid() {
		var err error
		discovery, err = discoverRouter(ctx, e.Interface)
		if err != nil {
			return nil, err
		}
		address = discovery.router
	}
	if conflict := check(address); conflict != nil {
		discovery.close()
		return nil, conflict
	}
	tcp, err := dialTCP(ctx, e, address)
	if err != nil {
		discovery.close()
		return nil, describe(err, e, address)
	}
	return newConn(tcp, discovery), nil
}

// dialTCP connects to the router at address, with the port, source, device and password of e.
func dialTCP(ctx context.Context, e bgp.Endpoint, address netip.Addr) (*net.TCPConn, error) {
	d := net.Dialer{KeepAlive: -1} // BGP has its own keepalives
	d.SetMultipathTCP(false)       // TCP-MD5 does not work with it
	if e.Source.IsValid() {
		d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(zoned(e.Source, address.Zone()), 0))
	}
	d.Control = func(_, _ string, raw syscall.RawConn) error {
		var err error
		controlErr := raw.Control(func(fd uintptr) { err = configure(int(fd), e, address) })
		return cmp.Or(controlErr, err)
	}
	conn, err := d.DialContext(ctx, "tcp", net.JoinHostPort(address.String(), strconv.Itoa(int(e.Port))))
	if err != nil {
		return nil, err
	}
	return conn.(*net.TCPConn), nil
}

// zoned adds the zone of the router to a link-local source address.
func zoned(a netip.Addr, zone string) netip.Addr {
	if a.Is6() && a.IsLinkLocalUnicast() && a.Zone() == "" {
		return a.WithZone(zone)
	}
	return a
}

// configure sets the options of the socket before it connects.
//
// The highest TTL reaches routers over several hops, and satisfies routers that accept only direct neighbours (GTSM,
// RFC 5082). The TTL of received packets is not checked, because routers send 1 by default. As routers do, it marks
// packets as network control (CS6).
func configure(fd int, e bgp.Endpoint, address netip.Addr) error {
	if err := setIPOptions(fd, address); err != nil {
		return err
	}
	if err := tagSocket(fd); err != nil { // lets conflict detection tell Herald's sockets from others
		return err
	}
	if e.Device != "" {
		if err := unix.BindToDevice(fd, e.Device); err != nil {
			return fmt.Errorf("bind to the device %s: %w", e.Device, err)
		}
	}
	if e.Password != "" {
		if err := setMD5(fd, address, string(e.Password)); err != nil {
			return fmt.Errorf("set the TCP MD5 password: %w", err)
		}
	}
	return nil
}

// setIPOptions sets the TTL and the traffic class for the family of address.
func setIPOptions(fd int, address netip.Addr) error {
	const (
		maxTTL = 255
		cs6    = 0xc0
	)
	if address.Is4() {
		return errors.Join(
			unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_TTL, maxTTL),
			unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_TOS, cs6))
	}
	return errors.Join(
		unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS, maxTTL),
		unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_TCLASS, cs6))
}

// setMD5 sets the TCP-MD5 key (RFC 2385) for segments to and from address.
func setMD5(fd int, address netip.Addr, password string) error {
	if len(password) > unix.TCP_MD5SIG_MAXKEYLEN {
		return fmt.Errorf("it is longer than %d characters", unix.TCP_MD5SIG_MAXKEYLEN)
	}
	sig := unix.TCPMD5Sig{Keylen: uint16(len(password))}
	copy(sig.Key[:], password)
	if address.Is4() {
		sig.Addr.Family = unix.AF_INET
		a := address.As4()
		// struct sockaddr_in: port, then address. Addr.Data begins behind the family.
		copy(sig.Addr.Data[2:], a[:])
	} else {
		sig.Addr.Family = unix.AF_INET6
		a := address.As16()
		// struct sockaddr_in6: port, flow, then address. The kernel ignores the zone.
		copy(sig.Addr.Data[6:], a[:])
	}
	err := unix.SetsockoptTCPMD5Sig(fd, unix.IPPROTO_TCP, unix.TCP_MD5SIG, &sig)
	if errors.Is(err, unix.ENOPROTOOPT) {
		return errors.New("the kernel needs CONFIG_TCP_MD5SIG")
	}
	return err
}

// describe turns an error of dialTCP into one that tells users what to check.
func describe(err error, e bgp.Endpoint, address netip.Addr) error {
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("%s refuses connections on port %d: is BGP enabled there, "+
			"and is this node allowed to connect?", address, e.Port)
	case errors.Is(err, syscall.EADDRNOTAVAIL) && e.Source.IsValid():
		return fmt.Errorf("this node does not have the sourceAddress %s", e.Source)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return fmt.Errorf("this node has no address from which to reach %s", address)
	case errors.Is(err, syscall.EINVAL) && address.Zone() != "" && e.Device == "":
		return fmt.Errorf("this node has no interface %s", address.Zone())
	case errors.Is(err, syscall.EINVAL) && address.Is6() && address.IsLinkLocalUnicast() && e.Device == "":
		return fmt.Errorf("%s is link-local: use a BGPPeer with both peerAddress and interface", address)
	case errors.Is(err, syscall.EHOSTUNREACH):
		return fmt.Errorf("%s cannot be reached: "+
			"the router is down, its address is wrong, or a firewall rejects port %d", address, e.Port)
	case errors.Is(err, syscall.ENETUNREACH):
		return fmt.Errorf("no route to %s", address)
	case isTimeout(err) && e.Password != "":
		return fmt.Errorf("MD5 mismatch suspected: connection to %s port %d times out; the router may also be down, "+
			"or blocked by a firewall", address, e.Port)
	case isTimeout(err):
		return fmt.Errorf("connection to %s port %d times out: the router is down, is blocked by a firewall, "+
			"or requires a password", address, e.Port)
	}
	return fmt.Errorf("connect to %s port %d: %w", address, e.Port, err)
}

func isTimeout(err error) bool {
	var n net.Error
	return errors.As(err, &n) && n.Timeout()
}

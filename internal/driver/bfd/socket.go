// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bfd

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/bgp/bfd"
)

// UDP ports of RFC 5881 section 4 and RFC 5883 section 5.
const (
	portControl  = 3784
	portMultihop = 4784

	firstSourcePort = 49152 // up to 65535
)

const (
	ttl          = 255  // RFC 5881 section 5
	trafficClass = 0xc0 // CS6, network control

	// receiveBuffer, in bytes, holds about 1,000 packets: as many as 300 sessions with an interval of 100 ms receive in
	// 300 ms.
	receiveBuffer = 1 << 20
	// sourcePortAttempts is how many random source ports are tried to find a free one.
	sourcePortAttempts = 100
)

// option is a socket option with an integer value.
type option struct{ level, name, value int }

// reuseAddress returns the option that lets sockets of different devices bind to the same port.
func reuseAddress() option { return option{level: unix.SOL_SOCKET, name: unix.SO_REUSEADDR, value: 1} }

// receiveOptions returns the options that make a socket report the destination and the TTL of each packet.
func receiveOptions(v6 bool) []option {
	if v6 {
		return []option{
			{level: unix.IPPROTO_IPV6, name: unix.IPV6_RECVPKTINFO, value: 1},
			{level: unix.IPPROTO_IPV6, name: unix.IPV6_RECVHOPLIMIT, value: 1},
		}
	}
	return []option{
		{level: unix.IPPROTO_IP, name: unix.IP_PKTINFO, value: 1},
		{level: unix.IPPROTO_IP, name: unix.IP_RECVTTL, value: 1},
	}
}

// sendOptions returns the options that set the TTL and the traffic class of outgoing packets.
func sendOptions(v6 bool) []option {
	if v6 {
		return []option{
			{level: unix.IPPROTO_IPV6, name: unix.IPV6_UNICAST_HOPS, value: ttl},
			{level: unix.IPPROTO_IPV6, name: unix.IPV6_TCLASS, value: trafficClass},
		}
	}
	return []option{
		{level: unix.IPPROTO_IP, name: unix.IP_TTL, value: ttl},
		{level: unix.IPPROTO_IP, name: unix.IP_TOS, value: trafficClass},
	}
}

// configure sets options on a socket, and binds it to a device unless that is empty.
func configure(raw syscall.RawConn, device string, options ...option) error {
	var errs []error
	err := raw.Control(func(fd uintptr) {
		for _, o := range options {
			errs = append(errs, unix.SetsockoptInt(int(fd), o.level, o.name, o.value))
		}
		if device == "" {
			return
		}
		if err := unix.BindToDevice(int(fd), device); err != nil {
			errs = append(errs, fmt.Errorf("use device %s: %w", device, err))
		}
	})
	return errors.Join(append(errs, err)...)
}

// portKey identifies a port. Sessions with the same portKey share their sockets.
type portKey struct {
	number    int // portControl or portMultihop
	v6        bool
	device    string // the VRF or interface to bind to; empty for none
	linkLocal bool   // device is the interface of a link-local router, not a VRF
}

// portOf returns the key of the port that a session uses.
func portOf(key bfd.Key) portKey {
	k := portKey{number: portControl, v6: key.Peer.Is6(), device: key.Device, linkLocal: key.Peer.Zone() != ""}
	if key.Multihop {
		k.number = portMultihop
	}
	return k
}

// port is a pair of sockets: in receives at the well-known UDP port, and out sends from a random one.
type port struct {
	key     portKey
	in, out *net.UDPConn
	raw     syscall.RawConn // of in
}

// openPort opens both sockets of a port. Set shared if this process already listens on the same UDP port for another
// device. Otherwise SO_REUSEADDR stays off, so that the bind fails if another BFD daemon is running.
func openPort(ctx context.Context, key portKey, shared bool) (*port, error) {
	buffer := option{level: unix.SOL_SOCKET, name: unix.SO_RCVBUF, value: receiveBuffer}
	options := append(receiveOptions(key.v6), buffer)
	if shared {
		options = append(options, reuseAddress())
	}
	in, err := listen(ctx, key, key.number, options)
	if errors.Is(err, unix.EADDRINUSE) {
		return nil, fmt.Errorf("%w: is another BFD daemon running on this node?", err)
	}
	if err != nil {
		return nil, err
	}
	raw, err := in.SyscallConn()
	if err != nil {
		_ = in.Close()
		return nil, err
	}
	out, err := openSender(ctx, key)
	if err != nil {
		_ = in.Close()
		return nil, err
	}
	return &port{key: key, in: in, out: out, raw: raw}, nil
}

// openSender opens the sending socket of a port, at a free source port in the range of RFC 5881 section 4.
func openSender(ctx context.Context, key portKey) (conn *net.UDPConn, err error) {
	for range sourcePortAttempts {
		number := firstSourcePort + rand.IntN(1<<16-firstSourcePort)
		conn, err = listen(ctx, key, number, sendOptions(key.v6))
		if !errors.Is(err, unix.EADDRINUSE) {
			break
		}
	}
	return conn, err
}

// listen opens a socket at the UDP port with this number, for the family and the device of key.
func listen(ctx context.Context, key portKey, number int, options []option) (*net.UDPConn, error) {
	network := "udp4"
	if key.v6 {
		network = "udp6"
	}
	config := net.ListenConfig{
		Control: func(_, _ string, raw syscall.RawConn) error { return configure(raw, key.device, options...) },
	}
	conn, err := config.ListenPacket(ctx, network, ":"+strconv.Itoa(number))
	if err != nil {
		return nil, err
	}
	return conn.(*net.UDPConn), nil
}

func (p *port) close() {
	_ = p.in.Close()
	_ = p.out.Close()
}

// stale reports whether the device of the port has been deleted or recreated.
func (p *port) stale() bool {
	if p.key.device == "" {
		return false
	}
	boundIndex := 0
	err := p.raw.Control(func(fd uintptr) {
		boundIndex, _ = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_BINDTOIFINDEX)
	})
	if err != nil {
		return true
	}
	device, err := net.InterfaceByName(p.key.device)
	return err != nil || device.Index != boundIndex
}

// share lets sockets of other devices bind to the same UDP port.
func (p *port) share() error { return configure(p.raw, "", reuseAddress()) }

// receive reads a packet without blocking. The error is EAGAIN if there is none. If the packet is not valid BFD, the
// result has a zero Packet.
func receive(fd int) (in bfd.Arrival, err error) {
	var payload [256]byte // the largest control packet has 255 bytes
	var oob [128]byte
	n, oobLength, _, from, err := unix.Recvmsg(fd, payload[:], oob[:], unix.MSG_DONTWAIT)
	if err != nil {
		return in, err
	}
	switch from := from.(type) {
	case *unix.SockaddrInet4:
		in.Source = netip.AddrFrom4(from.Addr)
	case *unix.SockaddrInet6:
		in.Source = netip.AddrFrom16(from.Addr)
	}
	messages, err := unix.ParseSocketControlMessage(oob[:oobLength])
	if err != nil {
		return in, err
	}
	for _, m := range messages {
		switch {
		case m.Header.Level == unix.IPPROTO_IP && m.Header.Type == unix.IP_TTL,
			m.Header.Level == unix.IPPROTO_IPV6 && m.Header.Type == unix.IPV6_HOPLIMIT:
			in.TTL = uint8(binary.NativeEndian.Uint32(m.Data))
		case m.Header.Level == unix.IPPROTO_IP && m.Header.Type == unix.IP_PKTINFO:
			in.Destination = netip.AddrFrom4([4]byte(m.Data[8:12])) // in_pktinfo.ipi_addr
		case m.Header.Level == unix.IPPROTO_IPV6 && m.Header.Type == unix.IPV6_PKTINFO:
			in.Destination = netip.AddrFrom16([16]byte(m.Data[:16])) // in6_pktinfo.ipi6_addr
		}
	}
	in.Packet, _ = bfd.Parse(payload[:n])
	return in, nil
}

// send sends a packet. It blocks for a millisecond at most.
func (p *port) send(o *bfd.Outgoing) error {
	var source []byte // a control message; without one, the kernel chooses the source
	switch {
	case o.Source.Is4():
		source = unix.PktInfo4(&unix.Inet4Pktinfo{Spec_dst: o.Source.As4()})
	case o.Source.Is6():
		source = unix.PktInfo6(&unix.Inet6Pktinfo{Addr: o.Source.As16()})
	}
	to := netip.AddrPortFrom(o.Key.Peer.WithZone(""), uint16(p.key.number))
	_ = p.out.SetWriteDeadline(time.Now().Add(time.Millisecond)) // if this fails, so does the write
	_, _, err := p.out.WriteMsgUDPAddrPort(o.Packet.Append(nil), source, to)
	return err
}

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

// Ports of RFC 5881 section 4 and RFC 5883 section 5.
const (
	portControl  = 3784
	portMultihop = 4784

	firstSource = 49152 // up to 65535
)

const (
	ttl          = 255  // RFC 5881 section 5
	trafficClass = 0xc0 // CS6, network control
)

// option is a socket option with a number as its value.
type option struct{ level, name, value int }

// control returns a function that sets up a socket before it is bound.
func control(device string, options ...option) func(string, string, syscall.RawConn) error {
	return func(_, _ string, raw syscall.RawConn) error {
		var errs []error
		err := raw.Control(func(fd uintptr) {
			for _, o := range options {
				errs = append(errs, unix.SetsockoptInt(int(fd), o.level, o.name, o.value))
			}
			if device != "" {
				if err := unix.BindToDevice(int(fd), device); err != nil {
					errs = append(errs, fmt.Errorf("use device %s: %w", device, err))
				}
			}
		})
		return errors.Join(append(errs, err)...)
	}
}

// portKey says which sessions share their sockets.
type portKey struct {
	number int
	v6     bool
	device string
	link   bool // device is the interface of a link-local router, and no VRF
}

func portOf(key bfd.Key) portKey {
	k := portKey{portControl, key.Peer.Is6(), key.Device, key.Peer.Zone() != ""}
	if key.Multihop {
		k.number = portMultihop
	}
	return k
}

// port has a socket that receives, and one that sends.
type port struct {
	key     portKey
	in, out *net.UDPConn
	raw     syscall.RawConn // of in
}

// receiveBuffer holds about 1,000 packets: as many as 300 sessions with an interval of 100 ms receive in 300 ms.
const receiveBuffer = 1 << 20

func openPort(ctx context.Context, key portKey, shared bool) (*port, error) {
	network, in := "udp4", []option{{unix.IPPROTO_IP, unix.IP_PKTINFO, 1}, {unix.IPPROTO_IP, unix.IP_RECVTTL, 1}}
	out := []option{{unix.IPPROTO_IP, unix.IP_TTL, ttl}, {unix.IPPROTO_IP, unix.IP_TOS, trafficClass}}
	if key.v6 {
		network, in = "udp6", []option{{unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1}, {unix.IPPROTO_IPV6, unix.IPV6_RECVHOPLIMIT, 1}}
		out = []option{{unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS, ttl}, {unix.IPPROTO_IPV6, unix.IPV6_TCLASS, trafficClass}}
	}
	if shared {
		in = append(in, reuse())
	}
	open := func(number int, options []option) (*net.UDPConn, error) {
		config := net.ListenConfig{Control: control(key.device, options...)}
		conn, err := config.ListenPacket(ctx, network, ":"+strconv.Itoa(number))
		if err != nil {
			return nil, err
		}
		return conn.(*net.UDPConn), nil
	}
	p := &port{key: key}
	var err error
	if p.in, err = open(key.number, in); errors.Is(err, unix.EADDRINUSE) {
		return nil, fmt.Errorf("%w: does another BFD program run on this node?", err)
	} else if err != nil {
		return nil, err
	}
	for range 100 { // until a source port is free
		if p.out, err = open(firstSource+rand.IntN(1<<16-firstSource), out); !errors.Is(err, unix.EADDRINUSE) {
			break
		}
	}
	if err != nil {
		_ = p.in.Close()
		return nil, err
	}
	p.raw, err = p.in.SyscallConn()
	return p, errors.Join(err, p.in.SetReadBuffer(receiveBuffer))
}

func (p *port) close() { _, _ = p.in.Close(), p.out.Close() }

// stale reports whether the device of the port is gone, or was made anew.
func (p *port) stale() bool {
	if p.key.device == "" {
		return false
	}
	bound := 0
	err := p.raw.Control(func(fd uintptr) { bound, _ = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_BINDTOIFINDEX) })
	link, gone := net.InterfaceByName(p.key.device)
	return err != nil || gone != nil || link.Index != bound
}

func reuse() option { return option{unix.SOL_SOCKET, unix.SO_REUSEADDR, 1} }

// share lets sockets of other devices bind to the same port.
func (p *port) share() error { return control("", reuse())("", "", p.raw) }

// receive reads a packet. The error is EAGAIN if there is none. What is not BFD has the Multiplier 0.
func receive(fd int) (in bfd.Arrival, err error) {
	var payload [256]byte // the largest control packet has 255 bytes
	var oob [128]byte
	n, size, _, from, err := unix.Recvmsg(fd, payload[:], oob[:], unix.MSG_DONTWAIT)
	if err != nil {
		return in, err
	}
	switch from := from.(type) {
	case *unix.SockaddrInet4:
		in.Source = netip.AddrFrom4(from.Addr)
	case *unix.SockaddrInet6:
		in.Source = netip.AddrFrom16(from.Addr)
	}
	messages, err := unix.ParseSocketControlMessage(oob[:size])
	if err != nil {
		return in, err
	}
	for _, m := range messages {
		switch {
		case m.Header.Level == unix.IPPROTO_IP && m.Header.Type == unix.IP_TTL,
			m.Header.Level == unix.IPPROTO_IPV6 && m.Header.Type == unix.IPV6_HOPLIMIT:
			in.TTL = uint8(binary.NativeEndian.Uint32(m.Data))
		case m.Header.Level == unix.IPPROTO_IP && m.Header.Type == unix.IP_PKTINFO:
			in.Destination = netip.AddrFrom4([4]byte(m.Data[8:12])) // after the index and the local address
		case m.Header.Level == unix.IPPROTO_IPV6 && m.Header.Type == unix.IPV6_PKTINFO:
			in.Destination = netip.AddrFrom16([16]byte(m.Data[:16]))
		}
	}
	in.Packet, _ = bfd.Parse(payload[:n])
	return in, nil
}

// send sends a packet, or returns an error at once.
func (p *port) send(o *bfd.Outgoing) error {
	var source []byte // as a control message; empty: the kernel's choice
	if a := o.Source; a.Is4() {
		source = unix.PktInfo4(&unix.Inet4Pktinfo{Spec_dst: a.As4()})
	} else if a.Is6() {
		source = unix.PktInfo6(&unix.Inet6Pktinfo{Addr: a.As16()})
	}
	to := netip.AddrPortFrom(o.Key.Peer.WithZone(""), uint16(p.key.number))
	_ = p.out.SetWriteDeadline(time.Now().Add(time.Millisecond)) // an error comes up again below
	_, _, err := p.out.WriteMsgUDPAddrPort(o.Packet.Append(nil), source, to)
	return err
}

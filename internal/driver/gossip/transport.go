// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/listener"
)

const (
	// maxDatagram has room for a message with the largest record of a node. The packets of memberlist are at most maxPacket long.
	maxDatagram = 16 << 10
	maxPacket   = 2048
	// buffer is the size of the sockets' buffers; the kernel may give less.
	buffer = 2 << 20
	// packetBacklog is what waits for memberlist. More is dropped, as the kernel would: messages must not wait for memberlist.
	packetBacklog = 512
	acceptPause   = 50 * time.Millisecond
	// networkControl is the DSCP CS6 (RFC 4594 section 3.1), which BFD has, too. Busy switches send such packets first.
	networkControl = 48 << 2
	// interactive does the same in the queue of the node's own card. It is the highest priority that needs no capability.
	interactive = 6
)

// transport is memberlist's way to the network, and that of the messages: a UDP socket and a TCP listener on one port.
// memberlist has a transport of its own, but it keeps its socket to itself.
type transport struct {
	udp *net.UDPConn
	tcp net.Listener
	// out sends the messages. Packets for hosts that do not answer ARP fill the buffer of a socket, so memberlist has another one.
	out     *net.UDPConn
	sealer  *sealer // of send
	secret  []byte
	key     []byte         // of proofs
	addr    netip.AddrPort // told to others
	packets chan *memberlist.Packet
	streams chan net.Conn
	done    chan struct{}
	wg      sync.WaitGroup
}

func newTransport(bind netip.AddrPort, secret []byte) (*transport, error) {
	tcp, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(bind))
	if err != nil {
		return nil, err
	}
	addr := netip.AddrPortFrom(bind.Addr(), tcp.Addr().(*net.TCPAddr).AddrPort().Port())
	udp, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(addr))
	if bind.Port() == 0 && errors.Is(err, unix.EADDRINUSE) { // the kernel chose a port that is free for TCP only
		defer func() { _ = tcp.Close() }() // not before it has chosen another one
		return newTransport(bind, secret)
	}
	if err != nil {
		return nil, errors.Join(err, tcp.Close())
	}
	out, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(bind.Addr(), 0)))
	if err != nil {
		return nil, errors.Join(err, tcp.Close(), udp.Close())
	}
	_, _, _ = udp.SetReadBuffer(buffer), out.SetWriteBuffer(buffer), out.SetReadBuffer(0) // what the kernel gives will do
	control(out, func(fd int) {                                                           // one of them is for the other family
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_TOS, networkControl)
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_TCLASS, networkControl)
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_PRIORITY, interactive)
	})
	return &transport{
		udp: udp, tcp: listener.Limit(tcp, maxStreams), out: out, sealer: newSealer(secret), secret: secret, addr: addr,
		key:     sign(secret, []byte("herald gossip stream\x00")),
		packets: make(chan *memberlist.Packet, packetBacklog), streams: make(chan net.Conn), done: make(chan struct{}),
	}, nil
}

// control calls a function with the descriptor of a socket, unless that is closed.
func control(c *net.UDPConn, do func(fd int)) {
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { do(int(fd)) })
	}
}

// start begins to read. hear gets the messages that were sealed with the secret.
func (t *transport) start(hear func([]byte)) {
	t.wg.Go(func() { t.read(hear) })
	t.wg.Go(t.accept)
}

// send sends a message now or not at all. Only one goroutine at a time may call it.
func (t *transport) send(message []byte, to netip.AddrPort) {
	var sa unix.Sockaddr = &unix.SockaddrInet6{Port: int(to.Port()), Addr: to.Addr().As16()}
	if to.Addr().Is4() {
		sa = &unix.SockaddrInet4{Port: int(to.Port()), Addr: to.Addr().As4()}
	}
	control(t.out, func(fd int) { _ = unix.Sendto(fd, t.sealer.seal(message), unix.MSG_DONTWAIT, sa) })
}

// read takes datagrams from the socket until it is closed.
func (t *transport) read(hear func([]byte)) {
	buf, opener := make([]byte, maxDatagram), newSealer(t.secret)
	for {
		n, from, err := t.udp.ReadFromUDPAddrPort(buf)
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil || n == 0:
		case buf[0] == magic:
			if message, ok := opener.open(buf[:n]); ok {
				hear(bytes.Clone(message))
			}
		case n <= maxPacket:
			from = netip.AddrPortFrom(from.Addr().Unmap(), from.Port())
			select {
			case t.packets <- &memberlist.Packet{Buf: bytes.Clone(buf[:n]), From: net.UDPAddrFromAddrPort(from), Timestamp: time.Now()}:
			default:
			}
		}
	}
}

func (t *transport) accept() {
	for {
		conn, err := t.tcp.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			time.Sleep(acceptPause) // out of files, perhaps
			continue
		}
		t.wg.Go(func() { t.admit(conn) })
	}
}

// admit gives a connection to memberlist if it is from a speaker.
func (t *transport) admit(conn net.Conn) {
	if err := demandProof(conn, t.key); err != nil {
		_ = conn.Close()
		return
	}
	select {
	case t.streams <- conn:
	case <-t.done:
		_ = conn.Close()
	}
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.addr.Addr().AsSlice(), int(t.addr.Port()), nil
}

// WriteTo implements memberlist.Transport.
func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err == nil {
		_, err = t.udp.WriteToUDPAddrPort(b, to)
	}
	if err != nil {
		err = fmt.Errorf("send a datagram to %s: %w", addr, err)
	}
	return time.Now(), err
}

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// DialTimeout implements memberlist.Transport.
func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	dialer := net.Dialer{Deadline: time.Now().Add(timeout)}
	conn, err := dialer.Dial("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", addr, err)
	}
	if err := giveProof(conn, t.key, dialer.Deadline); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("prove to %s that this is a speaker: %w", addr, err)
	}
	return conn, nil
}

// Shutdown implements memberlist.Transport, which calls it once.
func (t *transport) Shutdown() error {
	close(t.done)
	err := errors.Join(t.tcp.Close(), t.udp.Close(), t.out.Close())
	t.wg.Wait()
	return err
}

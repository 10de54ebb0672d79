// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/members"
	"github.com/heraldlb/herald/internal/listener"
)

const (
	// maxDatagram is more than memberlist (1,400 bytes) and heartbeats send. What strangers send waits for a moment, too.
	maxDatagram = 2048
	// readBuffer of the socket; the kernel may give less.
	readBuffer = 2 << 20
	// packetBacklog is what waits for memberlist. More is dropped, as the kernel
	// would: heartbeats must not wait for memberlist.
	packetBacklog = 512
	acceptPause   = 50 * time.Millisecond
)

// transport is memberlist's way to the network: a UDP socket and a TCP listener
// on one port. Datagrams that are heartbeats take another way.
//
// memberlist has a transport of its own, but it keeps its socket to itself, and
// allocates 64 KiB for each datagram.
type transport struct {
	udp     *net.UDPConn
	polled  *polledSocket
	tcp     net.Listener
	key     []byte         // of proofs
	addr    netip.AddrPort // told to others
	packets chan *memberlist.Packet
	streams chan net.Conn
	hear    func(*polledSocket, ...members.Datagram)
	done    chan struct{}
	wg      sync.WaitGroup
}

var _ memberlist.Transport = (*transport)(nil)

// newTransport opens the sockets and starts to read. hear gets the heartbeats that are urgent.
func newTransport(ctx context.Context, bind netip.AddrPort, secret []byte, hear func(*polledSocket, ...members.Datagram)) (*transport, error) {
	t := &transport{
		key:     sign(secret, []byte("herald gossip stream\x00")),
		packets: make(chan *memberlist.Packet, packetBacklog),
		streams: make(chan net.Conn),
		hear:    hear,
		done:    make(chan struct{}),
	}
	if err := t.listen(ctx, bind); err != nil {
		return nil, err
	}
	_ = t.udp.SetReadBuffer(readBuffer) // what the kernel gives will do
	t.addr = t.udp.LocalAddr().(*net.UDPAddr).AddrPort()
	t.wg.Go(t.read)
	t.wg.Go(t.accept)
	return t, nil
}

// listen opens the sockets on one port.
func (t *transport) listen(ctx context.Context, bind netip.AddrPort) (err error) {
	tcp, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(bind))
	if err != nil {
		return fmt.Errorf("listen for TCP on %s: %w", bind, err)
	}
	t.tcp = listener.Limit(tcp, maxStreams)
	at := netip.AddrPortFrom(bind.Addr(), t.tcp.Addr().(*net.TCPAddr).AddrPort().Port())
	if t.udp, err = listenUDP(ctx, at); err != nil {
		return errors.Join(fmt.Errorf("listen for UDP on %s: %w", at, err), t.tcp.Close())
	}
	if t.polled, err = openPolledSocket(t.udp); err != nil {
		return errors.Join(err, t.tcp.Close(), t.udp.Close())
	}
	return nil
}

// read takes datagrams from the socket until it is closed.
func (t *transport) read() {
	buf := make([]byte, maxDatagram)
	for {
		n, from, err := t.udp.ReadFromUDPAddrPort(buf)
		now := time.Now()
		if err != nil {
			if errors.Is(err, net.ErrClosed) {
				return
			}
			continue
		}
		if n == 0 {
			continue
		}
		from = netip.AddrPortFrom(from.Addr().Unmap(), from.Port())
		data := append([]byte(nil), buf[:n]...)
		if data[0] == members.Magic || data[0] == members.MagicRoutine {
			t.hear(t.polled, members.Datagram{Data: data})
			continue
		}
		select {
		case t.packets <- &memberlist.Packet{Buf: data, From: net.UDPAddrFromAddrPort(from), Timestamp: now}:
		default:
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
	_ = t.tcp.Close()
	_ = t.udp.Close()
	t.wg.Wait()
	return unix.Close(t.polled.fd)
}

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
	// maxDatagram is the size of the read buffers. It has room for a message with the largest record of a node.
	maxDatagram = 16 << 10
	// maxMemberlistPacket is the size above which a datagram cannot be from memberlist.
	maxMemberlistPacket = 2048
	// socketBuffer is the size that is requested for the sockets' buffers. The kernel may give less.
	socketBuffer = 2 << 20
	// packetBacklog is how many packets may wait for memberlist. More are dropped, as the kernel would: messages must
	// not wait behind them.
	packetBacklog = 512
	// maxStreams limits the open TCP connections. It need not grow with the cluster: a speaker connects to
	// parallelJoins others at a time, which it picks at random.
	maxStreams = 256
	// acceptRetryPause is the pause after Accept has failed.
	acceptRetryPause = 50 * time.Millisecond
	// tosNetworkControl is the DSCP CS6 (RFC 4594 section 3.1), which BFD has, too. Busy switches send such packets
	// first.
	tosNetworkControl = 48 << 2
	// priorityInteractive does the same in the queue of the node's own NIC. It is the highest SO_PRIORITY that needs no
	// capability.
	priorityInteractive = 6
)

// transport is a memberlist.Transport that shares its UDP port with the messages of the speakers. memberlist's own
// transport does not give access to its socket.
type transport struct {
	addr netip.AddrPort // of udp and tcp, as advertised to the other members
	udp  *udpSocket
	tcp  net.Listener
	// sendSocket sends the messages. It is not shared with memberlist, because packets for hosts that do not answer
	// ARP fill the buffer of their socket.
	sendSocket *udpSocket
	routine    *routineSocket // shares the port of udp, and queues the heartbeats that are not urgent

	signer          *authenticator // for outgoing datagrams; Driver.mu guards it
	verifier        *authenticator // for the goroutine of read
	routineVerifier *authenticator // for the caller of Driver.RoutineHeartbeats
	handshakeKey    []byte

	packets chan *memberlist.Packet
	streams chan net.Conn
	done    chan struct{} // closed by Shutdown
	wg      sync.WaitGroup
}

func newTransport(bind netip.AddrPort, secret []byte) (*transport, error) {
	tcp, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(bind))
	if err != nil {
		return nil, err
	}
	addr := netip.AddrPortFrom(bind.Addr(), tcp.Addr().(*net.TCPAddr).AddrPort().Port())
	udp, err := listenUDP(addr)
	if bind.Port() == 0 && errors.Is(err, unix.EADDRINUSE) {
		// The kernel chose a port that is free for TCP only. Keep it until the kernel has chosen another one.
		defer func() { _ = tcp.Close() }()
		return newTransport(bind, secret)
	}
	if err != nil {
		return nil, errors.Join(err, tcp.Close())
	}
	udp.setOption(unix.SOL_SOCKET, unix.SO_RCVBUF, socketBuffer)
	sendSocket, err := openSendSocket(bind.Addr())
	if err != nil {
		return nil, errors.Join(err, tcp.Close(), udp.conn.Close())
	}
	routine, err := openRoutineSocket(udp, addr)
	if err != nil {
		return nil, errors.Join(err, tcp.Close(), udp.conn.Close(), sendSocket.conn.Close())
	}
	return &transport{
		addr:            addr,
		udp:             udp,
		tcp:             listener.Limit(tcp, maxStreams),
		sendSocket:      sendSocket,
		routine:         routine,
		signer:          newAuthenticator(secret),
		verifier:        newAuthenticator(secret),
		routineVerifier: newAuthenticator(secret),
		handshakeKey:    deriveKey(secret, "gossip stream"),
		packets:         make(chan *memberlist.Packet, packetBacklog),
		streams:         make(chan net.Conn),
		done:            make(chan struct{}),
	}, nil
}

// openSendSocket opens a UDP socket that only sends, with high priority. Its options are best effort.
func openSendSocket(ip netip.Addr) (*udpSocket, error) {
	s, err := newUnpolledSocket(ip)
	if err != nil {
		return nil, err
	}
	if err := s.bind(netip.AddrPortFrom(ip, 0)); err != nil {
		return nil, errors.Join(err, s.conn.Close())
	}
	s.setOption(unix.SOL_SOCKET, unix.SO_SNDBUF, socketBuffer)
	s.setOption(unix.SOL_SOCKET, unix.SO_RCVBUF, 0)
	// One of the first two is for the other IP family.
	s.setOption(unix.IPPROTO_IP, unix.IP_TOS, tosNetworkControl)
	s.setOption(unix.IPPROTO_IPV6, unix.IPV6_TCLASS, tosNetworkControl)
	s.setOption(unix.SOL_SOCKET, unix.SO_PRIORITY, priorityInteractive)
	return s, nil
}

// start begins to read datagrams and to accept connections. receive gets the payload of each authentic datagram, and
// must not keep it.
func (t *transport) start(receive func(payload []byte)) {
	t.wg.Go(func() { t.read(receive) })
	t.wg.Go(t.accept)
}

// send sends a signed datagram at once, or drops it.
func (t *transport) send(datagram []byte, to netip.AddrPort) {
	_ = t.sendSocket.send(datagram, to)
}

// read passes each datagram to receive or to memberlist, until the socket is closed.
func (t *transport) read(receive func(payload []byte)) {
	buf := make([]byte, maxDatagram)
	for {
		n, from, err := t.udp.receive(buf)
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil || n == 0:
			continue
		case buf[0] == magic: // a speaker's message; no packet of memberlist begins with this byte
			if payload, authentic := t.verifier.verify(buf[:n]); authentic {
				receive(payload)
			}
		case n <= maxMemberlistPacket:
			t.queuePacket(buf[:n], from)
		}
	}
}

// queuePacket gives a copy of a datagram to memberlist, or drops it if too many are waiting.
func (t *transport) queuePacket(datagram []byte, from netip.AddrPort) {
	packet := &memberlist.Packet{
		Buf:       bytes.Clone(datagram),
		From:      net.UDPAddrFromAddrPort(netip.AddrPortFrom(from.Addr().Unmap(), from.Port())),
		Timestamp: time.Now(),
	}
	select {
	case t.packets <- packet:
	default:
	}
}

// accept accepts TCP connections until the listener is closed.
func (t *transport) accept() {
	for {
		conn, err := t.tcp.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			time.Sleep(acceptRetryPause) // out of file descriptors, perhaps
		default:
			t.wg.Go(func() { t.admit(conn) })
		}
	}
}

// admit gives a connection to memberlist if the other side passes the handshake.
func (t *transport) admit(conn net.Conn) {
	if err := challengeClient(conn, t.handshakeKey); err != nil {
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

// WriteTo implements memberlist.Transport. A failure to send must be an unwrapped net.OpError, as net.UDPConn returns.
// After any other error, memberlist abandons its probe, so it would never suspect a peer whose route is gone.
func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return time.Now(), fmt.Errorf("send a datagram to %s: %w", addr, err)
	}
	if err := t.udp.send(b, to); err != nil {
		return time.Now(), &net.OpError{Op: "write", Net: "udp", Addr: net.UDPAddrFromAddrPort(to), Err: err}
	}
	return time.Now(), nil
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
	if err := answerChallenge(conn, t.handshakeKey, dialer.Deadline); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("prove to %s that this is a speaker: %w", addr, err)
	}
	return conn, nil
}

// Shutdown implements memberlist.Transport, which calls it once.
func (t *transport) Shutdown() error {
	close(t.done)
	err := errors.Join(t.tcp.Close(), t.udp.conn.Close(), t.sendSocket.conn.Close(), t.routine.conn.Close())
	t.wg.Wait()
	return err
}

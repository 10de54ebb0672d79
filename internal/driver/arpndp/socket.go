// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

const (
	// readBuffer, in bytes, has room for about 5,000 requests. The default has room for fewer than 300.
	readBuffer = 4 << 20
	// readBatch limits how many packets serve reads before it checks whether it must stop.
	readBatch = 64
	// sendTimeout is how long a full send buffer may delay the announcements on other interfaces.
	sendTimeout = 20 * time.Millisecond
	// priorityInteractive (TC_PRIO_INTERACTIVE) lets packets overtake a full queue of the NIC. It needs no capability.
	priorityInteractive = 6
)

// socket receives and sends the packets of one protocol on all interfaces.
type socket struct {
	fd       int       // the packet socket that receives
	protocol int       // EtherType
	passing  *passList // of the attached filter
	// halvings counts how often the kernel has refused a filter for its size.
	halvings int
	stop     int           // eventfd that ends serve
	done     chan struct{} // closed when serve has ended

	mu sync.Mutex // guards senders
	// senders holds a send-only socket per interface index. So an interface that queues packets without sending them,
	// for example because of Ethernet flow control, fills only its own send buffer.
	senders map[int]int
}

// answerFunc handles a frame from the interface with this index. It returns the frame of the reply, or nil.
type answerFunc func(index int, frame []byte) []byte

// openSocket opens the socket for a protocol, with a filter that passes nothing. It does not use package net: each
// packet would then wake up the thread of Go's network poller before the thread that answers.
func openSocket(protocol int) (*socket, error) {
	fd, err := newPacketSocket()
	if err != nil {
		return nil, fmt.Errorf("open a packet socket (the speaker needs the NET_RAW capability): %w", err)
	}
	s := &socket{fd: fd, done: make(chan struct{}), protocol: protocol, senders: map[int]int{}}
	if err := s.prepare(); err != nil {
		return nil, errors.Join(fmt.Errorf("prepare a packet socket: %w", err), unix.Close(fd))
	}
	return s, nil
}

// newPacketSocket returns a non-blocking packet socket. It receives nothing until it is bound to a protocol.
func newPacketSocket() (int, error) {
	return unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
}

// prepare attaches the initial filter, binds the socket to its protocol, and creates the eventfd.
func (s *socket) prepare() error {
	if err := s.setFilter(&passList{}); err != nil {
		return err
	}
	// After a takeover, all clients send requests at the same time. A smaller buffer still works, so ignore errors.
	_ = unix.SetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_RCVBUF, readBuffer)
	if err := unix.Bind(s.fd, &unix.SockaddrLinklayer{Protocol: networkOrder(s.protocol)}); err != nil {
		return err
	}
	var err error
	s.stop, err = unix.Eventfd(0, unix.EFD_CLOEXEC)
	return err
}

// networkOrder returns the protocol number in network byte order, as packet(7) requires.
func networkOrder(protocol int) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, uint16(protocol)))
}

// setFilter makes the kernel pass only the packets on a list. It takes ownership of the list.
//
// While a filter is replaced, both must fit into net.core.optmem_max, which is 20 KB on older kernels. If they do not,
// the socket uses a smaller bitmap of foreign IPs from then on, and receives more packets that the responder ignores.
func (s *socket) setFilter(l *passList) error {
	whole := *l
	for range s.halvings {
		l.foreign = l.foreign.halved()
	}
	if s.passing != nil && s.passing.equal(l) {
		return nil
	}
	program, err := assemble(s.protocol, l)
	if err != nil {
		return err
	}
	err = s.attach(program)
	if errors.Is(err, unix.ENOMEM) && len(l.foreign) > 0 {
		s.halvings++
		// The old filter may leave no room at all. Without one, the socket briefly receives all packets.
		_ = unix.SetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0)
		s.passing = nil
		return s.setFilter(&whole)
	}
	s.passing = l
	return err
}

// attach replaces the filter of the socket.
func (s *socket) attach(program []bpf.RawInstruction) error {
	raw := make([]unix.SockFilter, len(program))
	for i, in := range program {
		raw[i] = unix.SockFilter{Code: in.Op, Jt: in.Jt, Jf: in.Jf, K: in.K}
	}
	filter := unix.SockFprog{Len: uint16(len(raw)), Filter: &raw[0]}
	err := unix.SetsockoptSockFprog(s.fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &filter)
	return os.NewSyscallError("attach a packet filter", err)
}

// serve answers packets until close is called.
func (s *socket) serve(answer answerFunc) {
	defer close(s.done)
	buf := make([]byte, wholeFrame)
	fds := []unix.PollFd{{Fd: int32(s.fd), Events: unix.POLLIN}, {Fd: int32(s.stop), Events: unix.POLLIN}}
	stop := &fds[1]
	for stop.Revents == 0 {
		_, _ = unix.Poll(fds, -1) // it fails only if a signal interrupts it
		s.serveBatch(buf, answer)
	}
}

// serveBatch answers up to readBatch queued packets. It reads them into buf.
func (s *socket) serveBatch(buf []byte, answer answerFunc) {
	for range readBatch {
		n, from, err := unix.Recvfrom(s.fd, buf, 0)
		if err != nil {
			return // the queue is empty
		}
		source, ok := from.(*unix.SockaddrLinklayer)
		if !ok || source.Pkttype == unix.PACKET_OTHERHOST { // the filter drops those, except while setFilter retries
			continue
		}
		if reply := answer(source.Ifindex, buf[:n]); len(reply) > 0 {
			_ = s.write(source.Ifindex, reply) // a client that gets no reply repeats its request
		}
	}
}

// write sends a frame on the interface with this index, without blocking.
func (s *socket) write(index int, frame []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	fd, ok := s.senders[index]
	if !ok {
		var err error
		fd, err = newPacketSocket()
		if err != nil {
			return err
		}
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_PRIORITY, priorityInteractive)
		s.senders[index] = fd
	}
	return unix.Sendto(fd, frame, 0, &unix.SockaddrLinklayer{Ifindex: index, Protocol: networkOrder(s.sendProtocol())})
}

// sendProtocol returns the protocol that the kernel is told for each frame. It does not change what is on the wire.
//
// ARP is declared as plain Ethernet, because a balance-alb bond would put the MAC address of one of its members into
// each reply. It would also repeat the reply later, when the VIP may have moved. So a VIP always has the MAC address of
// its interface, which is the one that the other speakers know.
func (s *socket) sendProtocol() int {
	if s.protocol == unix.ETH_P_ARP {
		return unix.ETH_P_802_3
	}
	return s.protocol
}

// closeSendersExcept closes the sending sockets of all interfaces but these.
func (s *socket) closeSendersExcept(interfaces []int) {
	var unused []int
	s.mu.Lock()
	for index, fd := range s.senders {
		if !slices.Contains(interfaces, index) {
			unused = append(unused, fd)
			delete(s.senders, index)
		}
	}
	s.mu.Unlock()
	for _, fd := range unused {
		_ = unix.Close(fd) // outside the lock, because it takes the kernel some milliseconds
	}
}

// send is like write, but if the send buffer is full, it waits up to sendTimeout and tries once more. It must not run
// concurrently with closeSendersExcept.
func (s *socket) send(index int, frame []byte) {
	err := s.write(index, frame)
	bufferFull := errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.ENOBUFS)
	if !bufferFull {
		return
	}
	s.mu.Lock()
	fds := []unix.PollFd{{Fd: int32(s.senders[index]), Events: unix.POLLOUT}}
	s.mu.Unlock()
	_, _ = unix.Poll(fds, int(sendTimeout.Milliseconds()))
	_ = s.write(index, frame)
}

// close ends serve, which must be running, and closes all file descriptors.
func (s *socket) close() {
	if _, err := unix.Write(s.stop, []byte{1, 0, 0, 0, 0, 0, 0, 0}); err != nil {
		panic("arpndp: stop a socket: " + err.Error()) // cannot happen with an open eventfd
	}
	<-s.done
	s.closeSendersExcept(nil)
	_ = unix.Close(s.fd)
	_ = unix.Close(s.stop)
}

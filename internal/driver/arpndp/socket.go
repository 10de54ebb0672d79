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

	"golang.org/x/sys/unix"
)

// readBuffer has room for about 5,000 requests. The default has room for fewer than 300.
const readBuffer = 4 << 20

// socket receives and sends the packets of one protocol on all links.
type socket struct {
	fd       int
	protocol int
	links    []int         // from which the kernel passes packets
	spans    []span        // about which it passes them
	stop     int           // eventfd that ends serve
	done     chan struct{} // closed when serve has ended

	mu sync.Mutex // guards senders
	// senders are sockets that only send, by link. A link that takes packets and does not send them, because its switch has
	// paused it, fills the buffer of its own.
	senders map[int]int
}

// openSocket does not use package net: each packet would then wake up the thread of Go's network poller before the thread
// that answers. The socket passes nothing yet.
func openSocket(protocol int) (*socket, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0) // 0: nothing arrives yet
	if err != nil {
		return nil, fmt.Errorf("open a packet socket (the speaker needs the capability NET_RAW): %w", err)
	}
	s := &socket{fd: fd, done: make(chan struct{}), protocol: protocol, senders: map[int]int{}}
	if err = s.pass(nil, []span{}); err == nil {
		// After a take-over all clients ask at once. A smaller buffer than this is no error.
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, readBuffer)
		err = unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: networkOrder(protocol)})
	}
	if err == nil {
		s.stop, err = unix.Eventfd(0, unix.EFD_CLOEXEC)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("prepare a packet socket: %w", err), unix.Close(fd))
	}
	return s, nil
}

// networkOrder returns the protocol number in network byte order, as packet(7) wants it.
func networkOrder(protocol int) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, uint16(protocol)))
}

// pass makes the kernel pass only replies, and packets about addresses in the spans, that come from one of the links.
func (s *socket) pass(links []int, spans []span) error {
	if s.spans != nil && slices.Equal(s.spans, spans) && slices.Equal(s.links, links) {
		return nil
	}
	program, err := assemble(s.protocol, links, spans)
	if err != nil {
		return err
	}
	raw := make([]unix.SockFilter, len(program))
	for i, in := range program {
		raw[i] = unix.SockFilter{Code: in.Op, Jt: in.Jt, Jf: in.Jf, K: in.K}
	}
	s.links, s.spans = links, spans
	err = unix.SetsockoptSockFprog(s.fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(raw)), Filter: &raw[0]})
	return os.NewSyscallError("attach a packet filter", err)
}

// round limits how many packets are read before stop is checked.
const round = 64

// serve answers packets until close. answer gets the index of the link.
func (s *socket) serve(answer func(link int, in []byte) []byte) {
	defer close(s.done)
	in := make([]byte, wholeFrame)
	fds := []unix.PollFd{{Fd: int32(s.fd), Events: unix.POLLIN}, {Fd: int32(s.stop), Events: unix.POLLIN}}
	for fds[1].Revents == 0 {
		_, _ = unix.Poll(fds, -1) // it fails only if a signal comes
		for range round {
			n, from, err := unix.Recvfrom(s.fd, in, 0)
			if err != nil {
				break // there is no more
			}
			link, ok := from.(*unix.SockaddrLinklayer)
			if !ok {
				continue
			}
			if reply := answer(link.Ifindex, in[:n]); len(reply) > 0 {
				_ = s.write(link.Ifindex, reply) // a client without an answer asks again
			}
		}
	}
}

func (s *socket) write(link int, frame []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	fd, ok := s.senders[link]
	if !ok {
		var err error
		if fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0); err != nil {
			return err
		}
		const interactive = 6 // passes a full queue of the card, and needs no capability
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_PRIORITY, interactive)
		s.senders[link] = fd
	}
	return unix.Sendto(fd, frame, 0, &unix.SockaddrLinklayer{Ifindex: link, Protocol: networkOrder(s.protocol)})
}

// keep closes the senders of all links but these.
func (s *socket) keep(links []int) {
	var gone []int
	s.mu.Lock()
	for link, fd := range s.senders {
		if !slices.Contains(links, link) {
			gone = append(gone, fd)
			delete(s.senders, link)
		}
	}
	s.mu.Unlock()
	for _, fd := range gone {
		_ = unix.Close(fd) // takes the kernel some milliseconds
	}
}

// sendTimeout is how long a full send buffer may delay the announcements on other links.
const sendTimeout = 20 * time.Millisecond

// send writes one frame. The goroutine that calls it also calls keep.
func (s *socket) send(link int, frame []byte) {
	if err := s.write(link, frame); errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.ENOBUFS) {
		s.mu.Lock()
		fds := []unix.PollFd{{Fd: int32(s.senders[link]), Events: unix.POLLOUT}}
		s.mu.Unlock()
		_, _ = unix.Poll(fds, int(sendTimeout.Milliseconds()))
		_ = s.write(link, frame)
	}
}

// close ends serve, which must be running, and closes the socket.
func (s *socket) close() {
	if _, err := unix.Write(s.stop, []byte{1, 0, 0, 0, 0, 0, 0, 0}); err != nil {
		panic("rawl2: stop a socket: " + err.Error()) // an open eventfd accepts a 1
	}
	<-s.done
	s.keep(nil)
	_ = unix.Close(s.fd)
	_ = unix.Close(s.stop)
}

// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"errors"
	"net/netip"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// routineSocket queues routine heartbeats, which their senders marked as not urgent, until the speaker wakes up for
// another reason. Nothing waits on it, so their arrival wakes no thread. It shares its port with the main socket
// (SO_REUSEPORT), and routineFilter tells the kernel which one gets a datagram.
type routineSocket struct {
	*udpSocket

	// These are the buffers of receive.
	datagram [MaxPayload]byte
	control  timestampMessage
	iovec    unix.Iovec
}

// timestampMessage is the control message of SO_TIMESTAMPNS (socket(7)).
type timestampMessage struct {
	_       unix.Cmsghdr
	arrival unix.Timespec
}

// routineFilter returns a classic BPF program that selects the second socket of a port for routine heartbeats, and the
// first one for all other datagrams. A speaker's message is the byte magic and a CBOR array of type and body. The body
// is a map, whose first key is 0 only in a routine heartbeat.
func routineFilter() []unix.SockFilter {
	const (
		loadByte       = unix.BPF_LD | unix.BPF_B | unix.BPF_ABS
		jumpIfEqual    = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
		firstKeyOffset = 4 // after magic, the head of the envelope, the type, and the head of the body
	)
	return []unix.SockFilter{
		{Code: loadByte, K: 0},
		{Code: jumpIfEqual, K: magic, Jf: 3},
		{Code: loadByte, K: firstKeyOffset},
		{Code: jumpIfEqual, K: 0, Jf: 1},
		{Code: unix.BPF_RET, K: 1},
		{Code: unix.BPF_RET, K: 0},
	}
}

// openRoutineSocket opens a routineSocket on the address of the main socket.
func openRoutineSocket(main *udpSocket, addr netip.AddrPort) (*routineSocket, error) {
	s, err := newUnpolledSocket(addr.Addr())
	if err != nil {
		return nil, err
	}
	// The main socket was bound without this option, so no other program has the port.
	main.setOption(unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)
	s.setOption(unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)
	s.setOption(unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1)
	s.setOption(unix.SOL_SOCKET, unix.SO_RCVBUF, socketBuffer)
	if err := s.bind(addr); err != nil {
		return nil, errors.Join(err, s.conn.Close())
	}
	filter := routineFilter()
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	err = s.configure(func(fd int) error {
		return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_REUSEPORT_CBPF, &program)
	})
	if err != nil {
		return nil, errors.Join(err, s.conn.Close())
	}
	return &routineSocket{udpSocket: s}, nil
}

// receive returns the next datagram, which is valid until the next call, and when it arrived. It reports false if none
// is queued. Like udpSocket, it uses a raw system call.
func (s *routineSocket) receive() (datagram []byte, arrival time.Time, ok bool) {
	var size uintptr
	var errno syscall.Errno
	s.iovec.Base = &s.datagram[0]
	s.iovec.SetLen(len(s.datagram))
	//nolint:gosec // the kernel writes to the buffers only during the call
	err := s.raw.Control(func(fd uintptr) {
		header := unix.Msghdr{Iov: &s.iovec, Iovlen: 1, Control: (*byte)(unsafe.Pointer(&s.control))}
		header.SetControllen(int(unsafe.Sizeof(s.control)))
		size, _, errno = unix.RawSyscall(unix.SYS_RECVMSG, fd, uintptr(unsafe.Pointer(&header)), unix.MSG_DONTWAIT)
	})
	if err != nil || errno != 0 {
		return nil, time.Time{}, false
	}
	return s.datagram[:size], time.Unix(s.control.arrival.Unix()), true
}

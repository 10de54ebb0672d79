// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// udpSocket sends and receives datagrams with raw system calls, which the Go scheduler is not told of. That is safe
// because they never block. An ordinary system call wakes up the runtime's monitor thread, and with 80 datagrams a
// second that thread took a quarter of an idle speaker's CPU time.
type udpSocket struct {
	conn io.Closer
	raw  syscall.RawConn
}

// listenUDP opens a udpSocket.
func listenUDP(addr netip.AddrPort) (*udpSocket, error) {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(addr))
	if err != nil {
		return nil, err
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return &udpSocket{conn: conn, raw: raw}, nil
}

// newUnpolledSocket opens an unbound udpSocket in the address family of ip. The socket stays out of Go's network
// poller, which would wake a thread for each datagram, so callers cannot wait for data on it.
func newUnpolledSocket(ip netip.Addr) (*udpSocket, error) {
	family := unix.AF_INET6
	if ip.Is4() {
		family = unix.AF_INET
	}
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "udp") // only non-blocking files are polled
	raw, err := file.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &udpSocket{conn: file, raw: raw}, nil
}

func (s *udpSocket) bind(addr netip.AddrPort) error {
	var local unix.Sockaddr = &unix.SockaddrInet6{Addr: addr.Addr().As16(), Port: int(addr.Port())}
	if addr.Addr().Is4() {
		local = &unix.SockaddrInet4{Addr: addr.Addr().As4(), Port: int(addr.Port())}
	}
	return s.configure(func(fd int) error { return unix.Bind(fd, local) })
}

// configure calls fn with the file descriptor.
func (s *udpSocket) configure(fn func(fd int) error) (err error) {
	closed := s.raw.Control(func(fd uintptr) { err = fn(int(fd)) })
	return cmp.Or(closed, err)
}

// setOption sets a socket option, as far as the kernel allows that.
func (s *udpSocket) setOption(level, name, value int) {
	_ = s.raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), level, name, value) })
}

// send sends a datagram at once. It returns an error if the socket is closed, or its buffer is full.
func (s *udpSocket) send(datagram []byte, to netip.AddrPort) error {
	addr := newSockaddr(to)
	var errno syscall.Errno
	err := s.raw.Control(func(fd uintptr) {
		//nolint:gosec // the kernel reads both buffers only during the call
		_, _, errno = unix.RawSyscall6(unix.SYS_SENDTO, fd,
			uintptr(unsafe.Pointer(unsafe.SliceData(datagram))), uintptr(len(datagram)), unix.MSG_DONTWAIT,
			uintptr(unsafe.Pointer(&addr)), uintptr(len(addr)))
	})
	return cmp.Or(err, errnoError(errno))
}

// receive waits for a datagram, and reads it into buf. The error is net.ErrClosed when the socket is closed.
func (s *udpSocket) receive(buf []byte) (size int, from netip.AddrPort, err error) {
	var addr sockaddr
	var errno syscall.Errno
	err = s.raw.Read(func(fd uintptr) (done bool) {
		var n uintptr
		addrSize := uint32(len(addr))
		//nolint:gosec // the kernel writes to these only during the call
		n, _, errno = unix.RawSyscall6(unix.SYS_RECVFROM, fd,
			uintptr(unsafe.Pointer(unsafe.SliceData(buf))), uintptr(len(buf)), unix.MSG_DONTWAIT,
			uintptr(unsafe.Pointer(&addr)), uintptr(unsafe.Pointer(&addrSize)))
		size = int(n)
		return errno != unix.EAGAIN
	})
	if err := cmp.Or(err, errnoError(errno)); err != nil {
		return 0, netip.AddrPort{}, err
	}
	return size, addr.addrPort(), nil
}

// errnoError returns nil for the errno 0.
func errnoError(errno syscall.Errno) error {
	if errno == 0 {
		return nil
	}
	return errno
}

// sockaddr holds a struct sockaddr_in or sockaddr_in6 (ip(7), ipv6(7)). Both begin with the family and the port.
type sockaddr [unix.SizeofSockaddrInet6]byte

// Where the fields of a sockaddr are.
const (
	sockaddrPort = 2
	sockaddrIPv4 = 4
	sockaddrIPv6 = 8
)

func newSockaddr(addr netip.AddrPort) (sa sockaddr) {
	binary.BigEndian.PutUint16(sa[sockaddrPort:], addr.Port())
	if addr.Addr().Is4() {
		binary.NativeEndian.PutUint16(sa[:], unix.AF_INET)
		*(*[4]byte)(sa[sockaddrIPv4:]) = addr.Addr().As4()
	} else {
		binary.NativeEndian.PutUint16(sa[:], unix.AF_INET6)
		*(*[16]byte)(sa[sockaddrIPv6:]) = addr.Addr().As16()
	}
	return sa
}

func (sa *sockaddr) addrPort() netip.AddrPort {
	ip := netip.AddrFrom16([16]byte(sa[sockaddrIPv6:]))
	if binary.NativeEndian.Uint16(sa[:]) == unix.AF_INET {
		ip = netip.AddrFrom4([4]byte(sa[sockaddrIPv4:]))
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(sa[sockaddrPort:]))
}

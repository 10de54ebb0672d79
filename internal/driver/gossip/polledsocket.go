// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/members"
)

// polledSocket is a second socket on the port, for heartbeats that are not urgent.
// They stay in the kernel until poll reads them, with the time of their arrival. That
// is much cheaper than to wake up for each of them.
//
// The kernel chooses the socket by the first byte of a datagram
// (SO_ATTACH_REUSEPORT_CBPF, see socket(7)).
//
// Only one goroutine at a time may use it.
type polledSocket struct {
	fd     int
	looked time.Time
	buf    []byte
	oob    []byte
}

// pollLimit bounds how many are taken at a time.
const pollLimit = 1024

// listenUDP opens a socket that can share its port with a polledSocket.
func listenUDP(ctx context.Context, at netip.AddrPort) (*net.UDPConn, error) {
	conf := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) (err error) {
		cerr := c.Control(func(fd uintptr) {
			if err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1); err == nil {
				err = steer(int(fd))
			}
		})
		return errors.Join(cerr, err)
	}}
	conn, err := conf.ListenPacket(ctx, "udp", at.String())
	if err != nil {
		return nil, err
	}
	return conn.(*net.UDPConn), nil
}

// openPolledSocket opens the second socket.
func openPolledSocket(main *net.UDPConn) (*polledSocket, error) {
	addr := main.LocalAddr().(*net.UDPAddr).AddrPort()
	family, sa := sockaddr(addr)
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("open a socket: %w", err)
	}
	for _, option := range []int{unix.SO_REUSEPORT, unix.SO_TIMESTAMPNS} {
		if err == nil {
			err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, option, 1)
		}
	}
	if err == nil {
		err = unix.Bind(fd, sa)
	}
	if err != nil {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("share port %d: %w", addr.Port(), err)
	}
	return &polledSocket{fd: fd, looked: time.Now(), buf: make([]byte, maxDatagram), oob: make([]byte, 128)}, nil
}

// write sends a datagram now or not at all. What gossip sends to hosts whose MAC
// address is not known fills the buffer of its socket, and nobody can send until
// the kernel gives up; heartbeats must go on.
func (q *polledSocket) write(b []byte, to netip.AddrPort) {
	_, sa := sockaddr(to)
	_ = unix.Sendto(q.fd, b, unix.MSG_DONTWAIT, sa)
}

func sockaddr(a netip.AddrPort) (family int, sa unix.Sockaddr) {
	ip := a.Addr().Unmap()
	if ip.Is4() {
		return unix.AF_INET, &unix.SockaddrInet4{Port: int(a.Port()), Addr: ip.As4()}
	}
	return unix.AF_INET6, &unix.SockaddrInet6{Port: int(a.Port()), Addr: ip.As16()}
}

// steer sends datagrams that begin with members.MagicRoutine to the second socket of the port,
// and all others to the first one. The first one is not bound yet.
func steer(first int) error {
	prog, err := bpf.Assemble([]bpf.Instruction{
		bpf.LoadAbsolute{Off: 0, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: members.MagicRoutine, SkipFalse: 1},
		bpf.RetConstant{Val: 1},
		bpf.RetConstant{Val: 0},
	})
	if err != nil {
		return fmt.Errorf("assemble a program: %w", err)
	}
	filter := make([]unix.SockFilter, len(prog))
	for i, in := range prog {
		filter[i] = unix.SockFilter{Code: in.Op, Jt: in.Jt, Jf: in.Jf, K: in.K}
	}
	err = unix.SetsockoptSockFprog(first, unix.SOL_SOCKET, unix.SO_ATTACH_REUSEPORT_CBPF, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})
	return os.NewSyscallError("share a port", err)
}

// poll takes what has arrived since it was called last.
func (q *polledSocket) poll() []members.Datagram {
	now := time.Now()
	longest := now.Sub(q.looked)
	q.looked = now
	var out []members.Datagram
	for len(out) < pollLimit {
		n, oobn, _, _, err := unix.Recvmsg(q.fd, q.buf, q.oob, unix.MSG_DONTWAIT)
		if err != nil {
			break // there is no more
		}
		out = append(out, members.Datagram{
			Data: append([]byte(nil), q.buf[:n]...),
			// The clock on the wall may jump; it cannot have come before the last look.
			Age: min(max(age(q.oob[:oobn], now), 0), longest),
		})
	}
	return out
}

// age is how long ago the kernel received a packet.
func age(control []byte, now time.Time) time.Duration {
	messages, err := unix.ParseSocketControlMessage(control)
	if err != nil {
		return 0
	}
	for _, m := range messages {
		if m.Header.Level == unix.SOL_SOCKET && m.Header.Type == unix.SO_TIMESTAMPNS && len(m.Data) >= 16 {
			seconds, nano := binary.NativeEndian.Uint64(m.Data), binary.NativeEndian.Uint64(m.Data[8:])
			return now.Round(0).Sub(time.Unix(int64(seconds), int64(nano)))
		}
	}
	return 0
}

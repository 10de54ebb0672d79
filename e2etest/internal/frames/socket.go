// SPDX-License-Identifier: Apache-2.0

//go:build linux

package frames

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// Socket sends ARP and NDP requests, and receives replies and announcements, on one interface. One goroutine at a time
// may call Next, NextARP or Listen.
type Socket struct {
	file       *os.File
	conn       syscall.RawConn
	mac        MAC
	frame, oob []byte
}

// frameBytes is how much of a frame is read.
const frameBytes = 256

// readBuffer has room for some 20,000 frames.
const readBuffer = 16 << 20

// Open returns a socket for ARP and Neighbor Discovery frames, in the network namespace of the calling thread.
// promiscuous also shows frames between others; on a bridge, everything that passes it.
func Open(ifname string, promiscuous bool) (*Socket, error) {
	ifi, err := net.InterfaceByName(ifname)
	if err != nil {
		return nil, fmt.Errorf("open a packet socket on %s: %w", ifname, err)
	}
	// Protocol 0 receives nothing until bind: no frame slips in before the filter is there.
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open a packet socket on %s: %w", ifname, err)
	}
	s := &Socket{file: os.NewFile(uintptr(fd), ifname), frame: make([]byte, frameBytes), oob: make([]byte, 128)}
	copy(s.mac[:], ifi.HardwareAddr)
	s.conn, err = s.file.SyscallConn()
	if err := errors.Join(err, setUp(fd, ifi.Index, promiscuous)); err != nil {
		s.Close()
		return nil, fmt.Errorf("open a packet socket on %s: %w", ifname, err)
	}
	return s, nil
}

func setUp(fd, index int, promiscuous bool) error {
	if err := attachFilter(fd); err != nil {
		return err
	}
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1); err != nil {
		return os.NewSyscallError("setsockopt SO_TIMESTAMPNS", err)
	}
	// A thousand addresses are announced within milliseconds, several times each.
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, readBuffer); err != nil {
		return os.NewSyscallError("setsockopt SO_RCVBUFFORCE", err)
	}
	if promiscuous {
		m := unix.PacketMreq{Ifindex: int32(index), Type: unix.PACKET_MR_PROMISC}
		if err := unix.SetsockoptPacketMreq(fd, unix.SOL_PACKET, unix.PACKET_ADD_MEMBERSHIP, &m); err != nil {
			return os.NewSyscallError("setsockopt PACKET_ADD_MEMBERSHIP", err)
		}
	}
	return os.NewSyscallError("bind",
		unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: htons(unix.ETH_P_ALL), Ifindex: index}))
}

// attachFilter lets the kernel drop everything but ARP and ICMPv6: the bridge also carries the whole cluster's traffic.
func attachFilter(fd int) error {
	prog, err := bpf.Assemble([]bpf.Instruction{
		bpf.LoadAbsolute{Off: 12, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: etherARP, SkipTrue: 3},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: etherIPv6, SkipFalse: 3},
		bpf.LoadAbsolute{Off: ethLen + 6, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: protoICMPv6, SkipFalse: 1},
		bpf.RetConstant{Val: frameBytes},
		bpf.RetConstant{Val: 0},
	})
	if err != nil {
		return fmt.Errorf("assemble the packet filter: %w", err)
	}
	filter := make([]unix.SockFilter, len(prog))
	for i, in := range prog {
		filter[i] = unix.SockFilter{Code: in.Op, Jt: in.Jt, Jf: in.Jf, K: in.K}
	}
	fprog := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	return os.NewSyscallError("setsockopt SO_ATTACH_FILTER",
		unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &fprog))
}

// MAC returns the interface's own address.
func (s *Socket) MAC() MAC { return s.mac }

// Next waits for the next frame that says where an address is, and returns the time at which the kernel got it. Frames
// that this socket sent are not seen. At the deadline, unless that is zero, the error is os.ErrDeadlineExceeded.
func (s *Socket) Next(deadline time.Time) (Answer, time.Time, error) {
	if err := s.file.SetReadDeadline(deadline); err != nil {
		return Answer{}, time.Time{}, err
	}
	for {
		frame, at, err := s.receive()
		if err != nil {
			return Answer{}, time.Time{}, err
		}
		if a, ok := Decode(frame); ok {
			return a, at, nil
		}
	}
}

// NextARP waits for the next incoming ARP packet of any kind, and returns the time at which the kernel got it.
func (s *Socket) NextARP() (time.Time, error) {
	for {
		frame, at, err := s.receive()
		if err != nil || binary.BigEndian.Uint16(frame[12:]) == etherARP {
			return at, err
		}
	}
}

// receive waits for the next incoming frame. The frame is valid until the next call.
func (s *Socket) receive() ([]byte, time.Time, error) {
	for {
		var n, oobn int
		var from unix.Sockaddr
		var recvErr error
		err := s.conn.Read(func(fd uintptr) bool {
			n, oobn, _, from, recvErr = unix.Recvmsg(int(fd), s.frame, s.oob, 0)
			return !errors.Is(recvErr, unix.EAGAIN)
		})
		if err != nil || recvErr != nil {
			return nil, time.Time{}, fmt.Errorf("listen on %s: %w", s.file.Name(), cmp.Or(err, recvErr))
		}
		if ll, ok := from.(*unix.SockaddrLinklayer); !ok || ll.Pkttype != unix.PACKET_OUTGOING {
			return s.frame[:n], timestamp(s.oob[:oobn]), nil
		}
	}
}

// Listen passes each result of Next to handle until ctx is done. Then it closes the socket.
func (s *Socket) Listen(ctx context.Context, handle func(Answer, time.Time)) error {
	context.AfterFunc(ctx, s.Close)
	for {
		a, at, err := s.Next(time.Time{})
		if err != nil {
			if ctx.Err() != nil {
				return nil //nolint:nilerr // the socket was closed on purpose
			}
			return err
		}
		handle(a, at)
	}
}

func timestamp(oob []byte) time.Time {
	msgs, err := unix.ParseSocketControlMessage(oob)
	if err != nil {
		return time.Now()
	}
	for _, m := range msgs {
		if m.Header.Level == unix.SOL_SOCKET && m.Header.Type == unix.SO_TIMESTAMPNS &&
			len(m.Data) >= int(unsafe.Sizeof(unix.Timespec{})) {
			ts := *(*unix.Timespec)(unsafe.Pointer(&m.Data[0]))
			return time.Unix(ts.Unix())
		}
	}
	return time.Now()
}

// Solicit sends a Request for target. from is the sender IP.
func (s *Socket) Solicit(from, target netip.Addr) error {
	_, err := s.file.Write(Request(s.mac, from, target))
	return err
}

// Close releases the socket, and ends a call of Next.
func (s *Socket) Close() { _ = s.file.Close() }

func htons(v uint16) uint16 { return v<<8 | v>>8 }

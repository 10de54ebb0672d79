// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/tcpip"
)

// watchOpens calls onOpen for the sockets of the node that connect to a router and begin with an OPEN, until ctx ends.
//
// Only an open socket has an owner, and the router may close the connection within a millisecond. So it looks up the
// socket as soon as it sees the SYN. If it is too late, it misses this attempt, and the daemon makes another one.
func watchOpens(ctx context.Context, router netip.AddrPort, onOpen func(bgp.Socket)) error {
	diag, err := openDiag()
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(diag) }()
	file, err := captureSegmentsTo(router)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	defer context.AfterFunc(ctx, func() { _ = file.Close() })()
	raw, err := file.SyscallConn()
	if err != nil {
		return err
	}
	var (
		dialing  bgp.Socket // the last socket that was found
		firstSeq uint32     // the sequence number of its first byte, which a later socket with that port does not have
	)
	buf := make([]byte, os.Getpagesize())
	// Read fails only when the file is closed.
	_ = raw.Read(func(fd uintptr) (done bool) {
		for ctx.Err() == nil {
			n, from, err := unix.Recvfrom(int(fd), buf, 0)
			if err != nil {
				return false // wait for the next packet
			}
			segment, _ := tcpip.Parse(buf[:n])
			isFirst := segment.Source == dialing.Local && segment.Seq == firstSeq
			if isFirst && isOpen(tcpip.Payload(buf[:n])) {
				onOpen(dialing)
			}
			if segment.Destination != router || segment.Flags&tcpip.SYN == 0 {
				continue
			}
			s := findSocket(diag, segment.Source, router, from.(*unix.SockaddrLinklayer).Ifindex)
			if s.Remote == router {
				dialing = s
				firstSeq = segment.Seq + 1
			}
		}
		return true
	})
	return nil
}

// isOpen reports whether data begins with an OPEN message of BGP 4: the marker, two bytes of length, the type and the
// version (RFC 4271, sections 4.1 and 4.2).
func isOpen(data []byte) bool {
	const markerLength, typeOpen, version = 16, 1, 4
	rest, hasMarker := bytes.CutPrefix(data, bytes.Repeat([]byte{0xff}, markerLength))
	return hasMarker && len(rest) > 2 && bytes.HasPrefix(rest[2:], []byte{typeOpen, version})
}

// captureSegmentsTo returns a packet socket for the TCP segments that the node sends to the port of a router, on any
// interface. While it is open, the kernel runs its filter on each packet of the node.
func captureSegmentsTo(router netip.AddrPort) (*os.File, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open a packet socket: %w", err)
	}
	filter := segmentFilter(router)
	program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	allProtocols := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
	err = errors.Join(
		unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, program),
		unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: allProtocols}))
	if err != nil {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("bind a packet socket: %w", err)
	}
	return os.NewFile(uintptr(fd), "packet"), nil
}

// segmentFilter returns a classic BPF program that accepts outgoing TCP segments to the port of a router.
func segmentFilter(router netip.AddrPort) []unix.SockFilter {
	const (
		packetType  = 0xfffff004 // SKF_AD_OFF + SKF_AD_PKTTYPE
		wholePacket = 1<<32 - 1
		jumpIfEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	)
	protocolOffset := uint32(tcpip.IPv6ProtocolOffset)
	loadHeaderSize := unix.SockFilter{Code: unix.BPF_LDX | unix.BPF_IMM, K: tcpip.IPv6HeaderSize}
	if router.Addr().Is4() {
		protocolOffset = tcpip.IPv4ProtocolOffset
		loadHeaderSize = unix.SockFilter{Code: unix.BPF_LDX | unix.BPF_B | unix.BPF_MSH}
	}
	return []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: packetType},
		{Code: jumpIfEqual, K: unix.PACKET_OUTGOING, Jf: 6},
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: protocolOffset},
		{Code: jumpIfEqual, K: tcpip.ProtocolTCP, Jf: 4},
		loadHeaderSize,
		{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_IND, K: 2}, // the destination port
		{Code: jumpIfEqual, K: uint32(router.Port()), Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: wholePacket},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
	}
}

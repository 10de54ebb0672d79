// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"syscall"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// This file reads the TCP sockets of all processes on the node with sock_diag(7), which needs no capability. The
// netlink library can neither filter such a list in the kernel, nor report sockets that are closed.

// Constants of linux/inet_diag.h and linux/sock_diag.h.
const (
	attrBytecode     = 1 // INET_DIAG_REQ_BYTECODE
	opDestination    = 8 // INET_DIAG_BC_D_COND
	groupTCP4Destroy = 1 // SKNLGRP_INET_TCP_DESTROY
	groupTCP6Destroy = 3 // SKNLGRP_INET6_TCP_DESTROY
)

// Offsets in struct inet_diag_msg, and its size.
const (
	offsetLocalPort  = 4
	offsetRemotePort = 6
	offsetLocalIP    = 8
	offsetRemoteIP   = 24
	offsetInterface  = 40
	sizeofDiagMsg    = 72
)

// Offsets in struct tcp_info.
const (
	offsetMaxPacingRate      = 112
	offsetBytesAcked         = 120 // counts the SYN of an outgoing connection, too
	offsetBytesSent          = 200 // since Linux 4.19
	offsetBytesRetransmitted = 208
)

// heraldTag is the SO_MAX_PACING_RATE by which Herald recognises the sockets of all its processes, also of those that
// have ended. Unlike SO_MARK, that option needs no capability, and the kernel still reports it when the socket is
// closed. As a rate, 1.2 GB/s, it limits nothing.
const heraldTag = 0x48524c44 // "HRLD"

// tagSocket sets heraldTag.
func tagSocket(fd int) error {
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_MAX_PACING_RATE, heraldTag)
}

// openSockets returns the established and the connecting TCP sockets with this remote IP.
func openSockets(remote netip.Addr) ([]bgp.Socket, error) {
	families := []uint8{unix.AF_INET6} // IPv6 sockets can carry IPv4, too
	if remote.Is4() {
		families = append(families, unix.AF_INET)
	}
	var sockets []bgp.Socket
	var errs []error
	for _, family := range families {
		request := nl.NewNetlinkRequest(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP)
		request.AddRawData(dumpRequest(family))
		request.AddRawData(nl.NewRtAttr(attrBytecode, remoteIs(remote)).Serialize())
		messages, err := request.Execute(unix.NETLINK_SOCK_DIAG, nl.SOCK_DIAG_BY_FAMILY)
		errs = append(errs, err)
		for _, message := range messages {
			sockets = append(sockets, parseSocket(message))
		}
	}
	return sockets, errors.Join(errs...)
}

// dumpRequest returns a struct inet_diag_req_v2 that asks for the established and the connecting TCP sockets, with
// their tcp_info.
func dumpRequest(family uint8) []byte {
	const sizeofSocketID = 48
	b := []byte{family, unix.IPPROTO_TCP, 1 << (netlink.INET_DIAG_INFO - 1), 0}
	b = binary.NativeEndian.AppendUint32(b, 1<<netlink.TCP_ESTABLISHED|1<<netlink.TCP_SYN_SENT)
	return append(b, make([]byte, sizeofSocketID)...)
}

// remoteIs returns the inet_diag bytecode that selects sockets by their remote IP: a struct inet_diag_bc_op, and a
// struct inet_diag_hostcond. A jump to the end accepts a socket, and a jump beyond it rejects it.
func remoteIs(ip netip.Addr) []byte {
	const anyPort = 1<<32 - 1
	family := uint8(unix.AF_INET6)
	if ip.Is4() {
		family = unix.AF_INET
	}
	length := uint8(12 + ip.BitLen()/8)
	b := []byte{opDestination, length}
	b = binary.NativeEndian.AppendUint16(b, uint16(length)+4)
	b = append(b, family, uint8(ip.BitLen()), 0, 0)
	b = binary.NativeEndian.AppendUint32(b, anyPort)
	return append(b, ip.AsSlice()...)
}

// parseSocket decodes a struct inet_diag_msg and its attributes. It returns the zero Socket if that is too short.
func parseSocket(b []byte) bgp.Socket {
	if len(b) < sizeofDiagMsg {
		return bgp.Socket{}
	}
	end := func(ipOffset, portOffset int) netip.AddrPort {
		ip := netip.AddrFrom16([16]byte(b[ipOffset:])).Unmap()
		if b[0] == unix.AF_INET {
			ip = netip.AddrFrom4([4]byte(b[ipOffset:]))
		}
		return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(b[portOffset:]))
	}
	info := findTCPInfo(b[sizeofDiagMsg:])
	field := func(offset int) uint64 { return binary.NativeEndian.Uint64(info[offset:]) }
	s := bgp.Socket{
		Local:     end(offsetLocalIP, offsetLocalPort),
		Remote:    end(offsetRemoteIP, offsetRemotePort),
		Connected: field(offsetBytesAcked) > 0,
		Sent:      field(offsetBytesSent) - field(offsetBytesRetransmitted),
		Herald:    field(offsetMaxPacingRate) == heraldTag,
	}
	s.Scope = scopeOf(int(binary.NativeEndian.Uint32(b[offsetInterface:])), s.Remote.Addr())
	return s
}

// findTCPInfo returns the struct tcp_info among the attributes of a socket. Fields that the kernel lacks are zero.
func findTCPInfo(b []byte) []byte {
	info := make([]byte, offsetBytesRetransmitted+8)
	attributes, _ := nl.ParseRouteAttr(b)
	for _, a := range attributes {
		if a.Attr.Type == netlink.INET_DIAG_INFO {
			copy(info, a.Value)
		}
	}
	return info
}

// scopeOf returns bgp.Socket.Scope for a socket that is bound to the interface with this index (0: none).
func scopeOf(index int, remote netip.Addr) string {
	if index == 0 {
		return ""
	}
	link, err := netlink.LinkByIndex(index)
	if err != nil {
		return ""
	}
	if remote.Is6() && remote.IsLinkLocalUnicast() {
		return link.Attrs().Name
	}
	return vrfOf(link, netlink.LinkByIndex)
}

// vrfByName is vrfOf for the interface of that name.
func vrfByName(name string) string {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return ""
	}
	return vrfOf(link, netlink.LinkByIndex)
}

// vrfOf returns the name of the VRF that an interface is, or is a member of. It is empty for the default VRF.
func vrfOf(link netlink.Link, byIndex func(int) (netlink.Link, error)) string {
	if link.Type() == "vrf" {
		return link.Attrs().Name
	}
	if link.Attrs().MasterIndex == 0 {
		return ""
	}
	master, err := byIndex(link.Attrs().MasterIndex)
	if err != nil {
		return ""
	}
	return vrfOf(master, byIndex)
}

// closeWatch reports TCP sockets of the node when they are closed.
type closeWatch struct{ file *os.File }

// watchClosedSockets begins to watch the sockets whose local or remote port is one of these.
func watchClosedSockets(ports []uint16) (*closeWatch, error) {
	const kind = unix.SOCK_RAW | unix.SOCK_NONBLOCK | unix.SOCK_CLOEXEC
	fd, err := unix.Socket(unix.AF_NETLINK, kind, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return nil, fmt.Errorf("open sock_diag: %w", err)
	}
	filter := portFilter(ports)
	program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	const groups = 1<<(groupTCP4Destroy-1) | 1<<(groupTCP6Destroy-1)
	err = errors.Join(
		unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, program),
		unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: groups}))
	if err != nil {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("subscribe to sock_diag: %w", err)
	}
	return &closeWatch{file: os.NewFile(uintptr(fd), "sock_diag")}, nil
}

// portFilter returns a classic BPF program that accepts the message about a socket if that has one of these ports. So
// other connections of the node do not wake the speaker.
func portFilter(ports []uint16) []unix.SockFilter {
	const wholeMessage = 1<<32 - 1
	var program []unix.SockFilter
	for _, offset := range []uint32{offsetLocalPort, offsetRemotePort} {
		load := unix.SockFilter{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_ABS, K: unix.SizeofNlMsghdr + offset}
		program = append(program, load)
		for _, port := range ports {
			program = append(program,
				unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: uint32(port), Jf: 1},
				unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: wholeMessage})
		}
	}
	return append(program, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: 0})
}

// run calls onClosed for each socket, until the watch is closed.
func (w *closeWatch) run(onClosed func(bgp.Socket)) {
	buf := make([]byte, os.Getpagesize())
	for {
		n, err := w.file.Read(buf)
		if errors.Is(err, unix.ENOBUFS) {
			continue // messages were lost; a program that wants a session will connect again
		}
		if err != nil {
			return
		}
		messages, _ := syscall.ParseNetlinkMessage(buf[:n])
		for _, message := range messages {
			onClosed(parseSocket(message.Data))
		}
	}
}

// close ends run. It does nothing if w is nil.
func (w *closeWatch) close() {
	if w != nil {
		_ = w.file.Close()
	}
}

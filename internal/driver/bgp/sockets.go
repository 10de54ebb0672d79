// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/rtlink"
)

// This file reads the TCP sockets of all processes on the node with sock_diag(7), which needs no capability. They show
// whether another BGP daemon already has a session with a router; see bgp.Conflicts. The requests are built by hand,
// because the netlink library cannot filter sockets in the kernel.

// Constants of linux/inet_diag.h.
const (
	attrBytecode  = 1 // INET_DIAG_REQ_BYTECODE
	opDestination = 8 // INET_DIAG_BC_D_COND
)

// Offsets in struct inet_diag_msg, and its size.
const (
	offsetLocalPort  = 4
	offsetRemotePort = 6
	offsetLocalIP    = 8
	offsetRemoteIP   = 24
	offsetInterface  = 40
	offsetUID        = 64
	offsetInode      = 68
	sizeofDiagMsg    = 72
)

// Offsets in struct tcp_info.
const (
	offsetMaxPacingRate      = 112
	offsetBytesAcked         = 120 // counts the SYN of an outgoing connection, too
	offsetBytesReceived      = 128
	offsetBytesSent          = 200 // since Linux 4.19
	offsetBytesRetransmitted = 208
)

// heraldTag is a magic SO_MAX_PACING_RATE value that identifies Herald's sockets, including those that linger after
// their process has exited. Unlike SO_MARK, this option needs no capability. The rate, 1.2 GB/s, is too high to matter.
const heraldTag = 0x48524c44 // "HRLD"

// tagSocket sets heraldTag.
func tagSocket(fd int) error {
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_MAX_PACING_RATE, heraldTag)
}

// openSockets returns the established and the connecting TCP sockets with this remote IP.
func openSockets(remote netip.Addr) ([]bgp.Socket, error) {
	messages, err := dump(1<<netlink.TCP_ESTABLISHED|1<<netlink.TCP_SYN_SENT, remoteIs(remote))
	var sockets []bgp.Socket
	for _, message := range messages {
		sockets = append(sockets, parseSocket(message))
	}
	return sockets, err
}

// dump returns a message for each TCP socket that is in one of the states and matches bytecode. A nil bytecode matches
// all sockets. It always lists both families, because IPv6 sockets can carry IPv4, too.
func dump(states uint32, bytecode []byte) (all [][]byte, errs error) {
	const sizeofSocketID = 48
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		// A struct inet_diag_req_v2 that asks for TCP sockets with their tcp_info.
		request := nl.NewNetlinkRequest(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP)
		request.AddRawData([]byte{family, unix.IPPROTO_TCP, 1 << (netlink.INET_DIAG_INFO - 1), 0})
		request.AddRawData(binary.NativeEndian.AppendUint32(nil, states))
		request.AddRawData(make([]byte, sizeofSocketID))
		if bytecode != nil {
			request.AddRawData(nl.NewRtAttr(attrBytecode, bytecode).Serialize())
		}
		messages, err := request.Execute(unix.NETLINK_SOCK_DIAG, nl.SOCK_DIAG_BY_FAMILY)
		all = append(all, messages...)
		errs = errors.Join(errs, err)
	}
	return all, errs
}

func familyOf(ip netip.Addr) uint8 {
	if ip.Is4() {
		return unix.AF_INET
	}
	return unix.AF_INET6
}

// remoteIs returns the inet_diag bytecode that selects sockets by their remote IP: a struct inet_diag_bc_op, and a
// struct inet_diag_hostcond. A jump to the end accepts a socket, and a jump beyond it rejects it.
func remoteIs(ip netip.Addr) []byte {
	const anyPort = 1<<32 - 1
	length := uint8(12 + ip.BitLen()/8)
	b := []byte{opDestination, length}
	b = binary.NativeEndian.AppendUint16(b, uint16(length)+4)
	b = append(b, familyOf(ip), uint8(ip.BitLen()), 0, 0)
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
		Local:      end(offsetLocalIP, offsetLocalPort),
		Remote:     end(offsetRemoteIP, offsetRemotePort),
		Connected:  field(offsetBytesAcked) > 0,
		Sent:       field(offsetBytesSent) - field(offsetBytesRetransmitted),
		Received:   field(offsetBytesReceived),
		Privileged: isPrivileged(b),
		Herald:     field(offsetMaxPacingRate) == heraldTag,
	}
	s.Scope = scopeOf(int(binary.NativeEndian.Uint32(b[offsetInterface:])), s.Remote.Addr())
	return s
}

// isPrivileged reports whether the socket in a struct inet_diag_msg belongs to root, or to a user that also listens on
// the BGP port. The latter covers FRR and BIRD, which often drop root privileges after binding that port. Any user's
// session keeps Herald from connecting while it is open, but only a privileged one starts a hold-down, which outlasts
// the socket.
func isPrivileged(b []byte) bool {
	if binary.NativeEndian.Uint32(b[offsetInode:]) == 0 {
		return false // no process has the socket, so the user ID means nothing
	}
	uid := binary.NativeEndian.Uint32(b[offsetUID:])
	if uid == 0 {
		return true
	}
	listeners, _ := dump(1<<netlink.TCP_LISTEN, nil) // without them, only root is privileged
	return slices.ContainsFunc(listeners, func(listener []byte) bool {
		port := binary.BigEndian.Uint16(listener[offsetLocalPort:])
		return port == bgp.WellKnownPort && binary.NativeEndian.Uint32(listener[offsetUID:]) == uid
	})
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

// scopeOf returns the scope of a socket that is bound to the interface with this index: the interface name if remote is
// IPv6 link-local, and the VRF name otherwise. It is empty for the default VRF and for an unbound socket (index 0).
func scopeOf(index int, remote netip.Addr) string {
	if index == 0 {
		return ""
	}
	link, err := rtlink.ByIndex(index)
	if err != nil {
		return ""
	}
	if remote.Is6() && remote.IsLinkLocalUnicast() {
		return link.Attrs().Name
	}
	return vrfOf(link, rtlink.ByIndex)
}

// vrfByName is vrfOf for the interface of that name.
func vrfByName(name string) string {
	link, err := rtlink.ByName(name)
	if err != nil {
		return ""
	}
	return vrfOf(link, rtlink.ByIndex)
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

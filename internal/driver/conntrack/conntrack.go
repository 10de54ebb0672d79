// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package conntrack lists the TCP connections that the kernel tracks. It does not keep all of them in memory: a node may have a million.
package conntrack

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/connreset"
)

// maxForgotten bounds the work and the memory of one sweep.
const maxForgotten = 10_000

// Of nf_conntrack_tcp.h and nf_conntrack_common.h. The states from established to closeWait may still carry data.
const (
	established, closeWait = 3, 5
	timeWait, closed       = 7, 8
	seenReply, sourceNAT   = 1 << 1, 1 << 4
)

// VisitConnections calls a function with each connection, as the client sees it. If this node has translated the source of a connection, it calls
// it again as the other end sees it. It needs CAP_NET_ADMIN.
//
// The kernel remembers a connection for two minutes after its end. Each deletes those for which forget returns true.
func VisitConnections(visit func(connreset.Connection), forget func(connreset.Connection) bool) error {
	return sweep(func(flow []byte) bool {
		state, status := find(flow, nl.CTA_PROTOINFO, nl.CTA_PROTOINFO_TCP, nl.CTA_PROTOINFO_TCP_STATE), number(find(flow, nl.CTA_STATUS))
		switch original := find(flow, nl.CTA_TUPLE_ORIG); {
		case len(state) != 1:
		case state[0] == timeWait || state[0] == closed:
			return forget(tuple(original))
		case state[0] >= established && state[0] <= closeWait && status&seenReply != 0:
			if visit(tuple(original)); status&sourceNAT != 0 {
				visit(tuple(find(flow, nl.CTA_TUPLE_REPLY)))
			}
		}
		return false
	})
}

// DeleteEgressFlows deletes the flows other than TCP whose source this node translates to one of some addresses. Such a flow would keep
// the address for as long as it sends, also without the rule.
func DeleteEgressFlows(addresses []netip.Addr) error {
	return sweep(func(flow []byte) bool {
		reply := find(flow, nl.CTA_TUPLE_REPLY)
		return number(find(flow, nl.CTA_STATUS))&sourceNAT != 0 && number(find(reply, nl.CTA_TUPLE_PROTO, nl.CTA_PROTO_NUM)) != unix.IPPROTO_TCP &&
			slices.Contains(addresses, tuple(reply).Server.Addr())
	})
}

// sweep calls a function with the attributes of each flow, and deletes those for which it returns true.
func sweep(drop func(flow []byte) bool) error {
	var dropped [][]byte
	err := request(nl.IPCTNL_MSG_CT_GET, unix.NLM_F_DUMP, []byte{unix.AF_UNSPEC, nl.NFNETLINK_V0, 0, 0}).ExecuteIter(unix.NETLINK_NETFILTER, 0, func(msg []byte) bool {
		if drop(msg[min(len(msg), nl.SizeofNfgenmsg):]) && len(dropped) < maxForgotten {
			dropped = append(dropped, slices.Clone(msg))
		}
		return true
	})
	for _, msg := range dropped { // it has the ID, so the kernel does not delete a newer flow of the same ports
		_, _ = request(nl.IPCTNL_MSG_CT_DELETE, unix.NLM_F_ACK, msg).Execute(unix.NETLINK_NETFILTER, 0) // it may be gone
	}
	if err != nil && !errors.Is(err, nl.ErrDumpInterrupted) {
		return fmt.Errorf("list the connections (it needs nf_conntrack_netlink): %w", err)
	}
	return nil
}

func request(kind, flags int, body []byte) *nl.NetlinkRequest {
	r := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_CTNETLINK<<8|kind, flags)
	r.AddRawData(body)
	return r
}

func tuple(b []byte) connreset.Connection {
	end := func(v4, v6, port uint16) netip.AddrPort {
		ip, ok := netip.AddrFromSlice(find(b, nl.CTA_TUPLE_IP, v4))
		if !ok {
			ip, _ = netip.AddrFromSlice(find(b, nl.CTA_TUPLE_IP, v6))
		}
		return netip.AddrPortFrom(ip, uint16(number(find(b, nl.CTA_TUPLE_PROTO, port))))
	}
	return connreset.Connection{
		Client: end(nl.CTA_IP_V4_SRC, nl.CTA_IP_V6_SRC, nl.CTA_PROTO_SRC_PORT), Server: end(nl.CTA_IP_V4_DST, nl.CTA_IP_V6_DST, nl.CTA_PROTO_DST_PORT),
	}
}

// find returns the value of a nested attribute (netlink(7)), or nil.
func find(b []byte, path ...uint16) []byte {
	for len(path) > 0 {
		if len(b) < unix.NLA_HDRLEN {
			return nil
		}
		size, kind := int(binary.NativeEndian.Uint16(b)), binary.NativeEndian.Uint16(b[2:])&nl.NLA_TYPE_MASK
		switch {
		case size < unix.NLA_HDRLEN || size > len(b):
			return nil
		case kind == path[0]:
			b, path = b[unix.NLA_HDRLEN:size], path[1:]
		default:
			b = b[min(len(b), (size+unix.NLA_ALIGNTO-1)&^(unix.NLA_ALIGNTO-1)):]
		}
	}
	return b
}

func number(bigEndian []byte) (n uint32) {
	for _, b := range bigEndian {
		n = n<<8 | uint32(b)
	}
	return n
}

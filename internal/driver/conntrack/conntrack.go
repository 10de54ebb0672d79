// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package conntrack lists the open TCP connections that the kernel tracks. It keeps none in memory: a node may have a million.
package conntrack

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/wake"
)

// Of nf_conntrack_tcp.h and nf_conntrack_common.h. The states from established to closeWait may still carry data.
const (
	established, closeWait = 3, 5
	seenReply, sourceNAT   = 1 << 1, 1 << 4
)

// Each calls a function with each connection, as the client sees it. If this node has translated the source of a connection, it calls
// it again as the other end sees it. It needs CAP_NET_ADMIN.
func Each(visit func(wake.Connection)) error {
	request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_CTNETLINK<<8|nl.IPCTNL_MSG_CT_GET, unix.NLM_F_DUMP)
	request.AddData(&nl.Nfgenmsg{NfgenFamily: unix.AF_UNSPEC, Version: nl.NFNETLINK_V0})
	err := request.ExecuteIter(unix.NETLINK_NETFILTER, 0, func(msg []byte) bool {
		flow := msg[min(len(msg), nl.SizeofNfgenmsg):]
		state, status := find(flow, nl.CTA_PROTOINFO, nl.CTA_PROTOINFO_TCP, nl.CTA_PROTOINFO_TCP_STATE), number(find(flow, nl.CTA_STATUS))
		if len(state) != 1 || state[0] < established || state[0] > closeWait || status&seenReply == 0 {
			return true
		}
		if visit(tuple(find(flow, nl.CTA_TUPLE_ORIG))); status&sourceNAT != 0 {
			visit(tuple(find(flow, nl.CTA_TUPLE_REPLY)))
		}
		return true
	})
	if err != nil && !errors.Is(err, nl.ErrDumpInterrupted) {
		return fmt.Errorf("list the connections (it needs nf_conntrack_netlink): %w", err)
	}
	return nil
}

func tuple(b []byte) wake.Connection {
	end := func(v4, v6, port uint16) netip.AddrPort {
		ip, ok := netip.AddrFromSlice(find(b, nl.CTA_TUPLE_IP, v4))
		if !ok {
			ip, _ = netip.AddrFromSlice(find(b, nl.CTA_TUPLE_IP, v6))
		}
		return netip.AddrPortFrom(ip, uint16(number(find(b, nl.CTA_TUPLE_PROTO, port))))
	}
	return wake.Connection{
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

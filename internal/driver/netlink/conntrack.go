// SPDX-License-Identifier: Apache-2.0

//go:build linux

package netlink

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

// maxDeletedFlows bounds the work and the memory of one pass over the conntrack table.
const maxDeletedFlows = 10_000

// TCP states from nf_conntrack_tcp.h. Those from tcpEstablished to tcpCloseWait may still carry data.
const (
	tcpEstablished = 3
	tcpCloseWait   = 5
	tcpTimeWait    = 7
	tcpClose       = 8
)

// Status bits of a flow, from nf_conntrack_common.h.
const (
	statusSeenReply = 1 << 1
	statusSourceNAT = 1 << 4
	statusDestNAT   = 1 << 5
)

// VisitConnections calls visit with each open TCP connection in the conntrack table, as the client sees it. If this
// node applies SNAT to a connection, it calls visit again with the connection as the server sees it. The table is
// streamed, not loaded, because a node may have a million entries.
//
// The kernel tracks a connection for two minutes after its end. VisitConnections calls shouldDelete with each of
// those, and deletes the entry if that returns true.
//
// It needs CAP_NET_ADMIN and the nf_conntrack_netlink module.
func VisitConnections(visit func(model.Connection), shouldDelete func(model.Connection) bool) error {
	_, err := deleteFlowsFunc(func(flow attributes) bool {
		tcpState := flow.find(nl.CTA_PROTOINFO, nl.CTA_PROTOINFO_TCP, nl.CTA_PROTOINFO_TCP_STATE)
		if len(tcpState) != 1 {
			return false // not TCP
		}
		state := tcpState[0]
		original := flow.find(nl.CTA_TUPLE_ORIG)
		if state == tcpTimeWait || state == tcpClose {
			return shouldDelete(connectionOf(original))
		}
		status := flow.number(nl.CTA_STATUS)
		mayCarryData := state >= tcpEstablished && state <= tcpCloseWait
		if !mayCarryData || status&statusSeenReply == 0 {
			return false
		}
		visit(connectionOf(original))
		if status&statusSourceNAT != 0 {
			visit(connectionOf(flow.find(nl.CTA_TUPLE_REPLY)))
		}
		return false
	})
	return err
}

// DeleteFlows deletes the conntrack entries for which isStale returns true. It reports false if there were too many for
// one call.
//
// It needs CAP_NET_ADMIN and the nf_conntrack_netlink module.
func DeleteFlows(isStale func(ruleset.Flow) bool) (complete bool, err error) {
	deleted, err := deleteFlowsFunc(func(flow attributes) bool {
		original := flow.find(nl.CTA_TUPLE_ORIG)
		sent := connectionOf(original)
		return isStale(ruleset.Flow{
			Source:           sent.Client.Addr(),
			Destination:      sent.Server.Addr(),
			TranslatedSource: connectionOf(flow.find(nl.CTA_TUPLE_REPLY)).Server.Addr(),
			DNAT:             flow.number(nl.CTA_STATUS)&statusDestNAT != 0,
			TCP:              original.number(nl.CTA_TUPLE_PROTO, nl.CTA_PROTO_NUM) == unix.IPPROTO_TCP,
		})
	})
	return err == nil && deleted < maxDeletedFlows, err
}

// Translated reports whether conntrack knows a TCP connection, and expects its replies from another address than the
// server's. That covers DNAT, and IPVS with net.ipv4.vs.conntrack. It needs CAP_NET_ADMIN.
func Translated(client, server netip.AddrPort) bool {
	family := byte(unix.AF_INET6)
	tuple := nl.NewRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_ORIG, nil)
	ips := tuple.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_IP, nil)
	if server.Addr().Is4() {
		family = unix.AF_INET
		ips.AddRtAttr(nl.CTA_IP_V4_SRC, client.Addr().Unmap().AsSlice())
		ips.AddRtAttr(nl.CTA_IP_V4_DST, server.Addr().AsSlice())
	} else {
		ips.AddRtAttr(nl.CTA_IP_V6_SRC, client.Addr().AsSlice())
		ips.AddRtAttr(nl.CTA_IP_V6_DST, server.Addr().AsSlice())
	}
	ports := tuple.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_PROTO, nil)
	ports.AddRtAttr(nl.CTA_PROTO_NUM, []byte{unix.IPPROTO_TCP})
	ports.AddRtAttr(nl.CTA_PROTO_SRC_PORT, nl.BEUint16Attr(client.Port()))
	ports.AddRtAttr(nl.CTA_PROTO_DST_PORT, nl.BEUint16Attr(server.Port()))
	body := slices.Concat([]byte{family, nl.NFNETLINK_V0, 0, 0}, tuple.Serialize())
	replies, err := conntrackRequest(nl.IPCTNL_MSG_CT_GET, unix.NLM_F_ACK, body).Execute(unix.NETLINK_NETFILTER, 0)
	if err != nil || len(replies) == 0 {
		return false
	}
	flow := attributes(replies[0][nl.SizeofNfgenmsg:])
	return connectionOf(flow.find(nl.CTA_TUPLE_REPLY)).Client != server
}

// deleteFlowsFunc calls shouldDelete for each conntrack entry, and deletes up to maxDeletedFlows of the entries for
// which it returns true. It returns the number of entries that it tried to delete.
func deleteFlowsFunc(shouldDelete func(flow attributes) bool) (int, error) {
	var toDelete [][]byte
	allFamilies := []byte{unix.AF_UNSPEC, nl.NFNETLINK_V0, 0, 0} // struct nfgenmsg
	dump := conntrackRequest(nl.IPCTNL_MSG_CT_GET, unix.NLM_F_DUMP, allFamilies)
	err := dump.ExecuteIter(unix.NETLINK_NETFILTER, 0, func(msg []byte) bool {
		flow := attributes(msg[min(len(msg), nl.SizeofNfgenmsg):])
		if shouldDelete(flow) && len(toDelete) < maxDeletedFlows {
			toDelete = append(toDelete, slices.Clone(msg))
		}
		return true
	})
	for _, msg := range toDelete {
		// The message has the entry's ID, so the kernel does not delete a newer flow with the same ports.
		request := conntrackRequest(nl.IPCTNL_MSG_CT_DELETE, unix.NLM_F_ACK, msg)
		_, _ = request.Execute(unix.NETLINK_NETFILTER, 0) // the entry may be gone already
	}
	if err != nil && !errors.Is(err, nl.ErrDumpInterrupted) {
		return len(toDelete), fmt.Errorf("list the connections (it needs nf_conntrack_netlink): %w", err)
	}
	return len(toDelete), nil
}

func conntrackRequest(messageType, flags int, body []byte) *nl.NetlinkRequest {
	request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_CTNETLINK<<8|messageType, flags)
	request.AddRawData(body)
	return request
}

// connectionOf decodes a conntrack tuple. Its source becomes the client, and its destination the server.
func connectionOf(tuple attributes) model.Connection {
	return model.Connection{
		Client: endpointOf(tuple, nl.CTA_IP_V4_SRC, nl.CTA_IP_V6_SRC, nl.CTA_PROTO_SRC_PORT),
		Server: endpointOf(tuple, nl.CTA_IP_V4_DST, nl.CTA_IP_V6_DST, nl.CTA_PROTO_DST_PORT),
	}
}

// endpointOf decodes one end of a conntrack tuple, given the attribute types of that end.
func endpointOf(tuple attributes, ipv4Type, ipv6Type, portType uint16) netip.AddrPort {
	ip, ok := netip.AddrFromSlice(tuple.find(nl.CTA_TUPLE_IP, ipv4Type))
	if !ok {
		ip, _ = netip.AddrFromSlice(tuple.find(nl.CTA_TUPLE_IP, ipv6Type))
	}
	return netip.AddrPortFrom(ip, uint16(tuple.number(nl.CTA_TUPLE_PROTO, portType)))
}

// attributes is an encoded sequence of netlink attributes (struct nlattr), or the value of one of them.
type attributes []byte

// find follows a path of attribute types through nested attributes. It returns the value at its end, or nil.
func (a attributes) find(path ...uint16) attributes {
	for len(path) > 0 {
		if len(a) < unix.NLA_HDRLEN {
			return nil
		}
		size := int(binary.NativeEndian.Uint16(a))
		attrType := binary.NativeEndian.Uint16(a[2:]) & nl.NLA_TYPE_MASK
		switch {
		case size < unix.NLA_HDRLEN || size > len(a):
			return nil
		case attrType == path[0]:
			a = a[unix.NLA_HDRLEN:size]
			path = path[1:]
		default:
			padded := (size + unix.NLA_ALIGNTO - 1) &^ (unix.NLA_ALIGNTO - 1)
			a = a[min(len(a), padded):]
		}
	}
	return a
}

// number returns the big-endian integer at the end of a path, or 0 if there is no such attribute.
func (a attributes) number(path ...uint16) uint32 {
	var n uint32
	for _, b := range a.find(path...) {
		n = n<<8 | uint32(b)
	}
	return n
}

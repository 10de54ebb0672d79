// SPDX-License-Identifier: Apache-2.0

package gossip

import (
	"encoding/binary"
	"net/netip"

	"github.com/fxamacker/cbor/v2"

	"github.com/heraldlb/herald/internal/core/connreset"
	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

const (
	// MaxPayload is the payload size above which EncodeMessage splits a message. It leaves room for authentication and
	// the UDP and IPv6 headers within the minimum IPv6 MTU. Entries are never split, so a node record with many
	// interfaces or a large Extension can exceed it.
	MaxPayload = 1200
	// listOverhead is the maximum size of a list's CBOR key and array header. A message has up to three lists: records,
	// claims and checksums.
	listOverhead = 1 + 3
)

// encodedMessage is a wireMessage whose entries are encoded already.
type encodedMessage = wireMessage[cbor.RawMessage, cbor.RawMessage]

// EncodeMessage returns the payloads of as many datagrams as a message needs for its entries: records, which describe
// nodes, and claims, which name the owners of VIPs. Each datagram repeats the header fields, so it is a complete
// message by itself.
func EncodeMessage(msg *replication.Message) [][]byte {
	header := encodedMessage{
		Routine:      msg.Routine,
		Sender:       msg.Sender,
		Clock:        msg.Clock,
		Echo:         msg.Echo,
		Monitoring:   msg.Monitoring,
		Keepalive:    msg.Keepalive,
		Digest:       msg.Digest,
		SyncReply:    msg.SyncReply,
		Forward:      msg.Forward,
		DeadInterval: uint16(msg.DeadInterval.Milliseconds()),
	}
	bare := marshalEnvelope(typeReplication, &header)
	if msg.Empty() && msg.Checksums == nil { // a heartbeat
		return [][]byte{bare}
	}
	p := packer{header: header, current: header, capacity: MaxPayload - len(bare) - 3*listOverhead}
	for i := range msg.Records {
		entry := marshal(recordToWire(&msg.Records[i]))
		p.reserve(len(entry))
		p.current.Records = append(p.current.Records, entry)
	}
	for i := range msg.Claims {
		entry := marshal(claimToWire(&msg.Claims[i], msg.Sender))
		p.reserve(len(entry))
		p.current.Claims = append(p.current.Claims, entry)
	}
	if msg.Checksums != nil {
		p.reserve(len(marshal(msg.Checksums[:])))
		p.current.Checksums = msg.Checksums[:]
	}
	p.flush()
	return p.payloads
}

// packer distributes the entries of one message over datagrams.
type packer struct {
	header   encodedMessage // what each datagram repeats
	capacity int            // bytes for entries in each datagram

	current  encodedMessage // the datagram that is being filled
	used     int            // bytes of entries in current
	payloads [][]byte       // the datagrams that are full
}

// reserve makes room in the current datagram for an entry of so many bytes, and begins a new datagram if necessary.
func (p *packer) reserve(size int) {
	if p.used > 0 && p.used+size > p.capacity {
		p.flush()
	}
	p.used += size
}

// flush completes the current datagram.
func (p *packer) flush() {
	p.payloads = append(p.payloads, marshalEnvelope(typeReplication, &p.current))
	p.current = p.header
	p.used = 0
}

// encodeHello returns the payload of the datagram in which a node for the control-plane VIP reports its state.
func encodeHello(hello *controlplane.Hello) []byte {
	w := &wireHello{
		Name:          hello.Name,
		Addr:          hello.Addr.AsSlice(),
		Clock:         hello.Clock,
		Echo:          hello.Echo,
		Best:          uint8(hello.Best),
		Worst:         uint8(hello.Worst),
		Serving:       hello.Serving,
		PreviousOwner: hello.PreviousOwner,
		Ineligible:    hello.Ineligible,
		Routed:        hello.Routed,
		NoLocalRoutes: hello.NoLocalRoutes,
		Interface:     hello.Interface,
		Problem:       hello.Problem,
		Page:          pageToWire(&hello.Page),
	}
	for _, vip := range hello.Addresses {
		w.VIPs = append(w.VIPs, vip.AsSlice())
	}
	return marshalEnvelope(typeHello, w)
}

func claimToWire(c *replication.Claim, sender model.NodeName) *wireClaim {
	w := &wireClaim{
		VIP:            c.VIP.AsSlice(),
		Epoch:          c.Epoch,
		OfferedTo:      c.OfferedTo,
		ServiceID:      c.ServiceID,
		Announced:      c.Announced,
		NoCandidates:   c.NoCandidates,
		PartitionSize:  c.PartitionSize,
		PreviousOwners: c.PreviousOwners.List(),
	}
	if c.Owner != sender {
		w.Owner = &c.Owner
	}
	return w
}

func recordToWire(r *replication.NodeRecord) *wireRecord {
	w := &wireRecord{Node: r.Node, Version: r.Version, Stage: uint8(r.Stage)}
	w.Extension = []byte(r.Extension)
	for i := range r.Interfaces {
		w.Interfaces = append(w.Interfaces, interfaceToWire(&r.Interfaces[i]))
	}
	return w
}

func interfaceToWire(iface *replication.NICRecord) wireInterface {
	w := wireInterface{Name: iface.Name, MAC: iface.MAC[:], Up: iface.Up, Isolated: iface.Isolated}
	w.RecoveryTime = uint16(iface.RecoveryTime.Milliseconds())
	for _, mac := range iface.MemberMACs {
		w.MemberMACs = append(w.MemberMACs, mac[:])
	}
	for _, p := range iface.Addrs {
		w.Addrs = append(w.Addrs, append(p.Addr().AsSlice(), byte(p.Bits())))
	}
	return w
}

func pageToWire(page *connreset.Page) wirePage {
	w := wirePage{Index: uint16(page.Index), Count: uint16(page.Count)}
	for _, c := range page.Connections {
		conn := wireConnection{Client: endpointToWire(c.Client), Server: endpointToWire(c.Server)}
		w.Connections = append(w.Connections, conn)
	}
	return w
}

func endpointToWire(end netip.AddrPort) []byte {
	return binary.BigEndian.AppendUint16(end.Addr().AsSlice(), end.Port())
}

func marshalEnvelope[Body any](messageType uint64, body *Body) []byte {
	return marshal(&wireEnvelope[*Body]{Type: messageType, Body: body})
}

// marshal encodes one of the types in wire.go. CBOR can represent all their values, so an error is a bug.
func marshal(v any) []byte {
	data, err := cbor.Marshal(v)
	if err != nil {
		panic("gossip: encode a message: " + err.Error())
	}
	return data
}

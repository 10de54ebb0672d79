// SPDX-License-Identifier: Apache-2.0

// Package tcpip encodes the raw IP packets that Herald sends: ping replies, and TCP segments such as the tickle ACKs
// that expose stale connections after a failover (see package connreset). It also decodes pings and clients' SYNs.
package tcpip

import (
	"encoding/binary"
	"net/netip"
	"slices"
)

// Flags are the control bits of a segment (RFC 9293 section 3.1).
type Flags uint8

// The flags that Herald uses.
const (
	SYN Flags = 0x02
	RST Flags = 0x04
	PSH Flags = 0x08
	ACK Flags = 0x10
)

// Numbers from RFC 791, RFC 8200 and RFC 9293. Sizes and offsets are in bytes.
const (
	// ProtocolTCP is a value of the protocol field of an IP header.
	ProtocolTCP = 6
	// IPv4ProtocolOffset and IPv6ProtocolOffset are where that field is.
	IPv4ProtocolOffset = 9
	IPv6ProtocolOffset = 6
	// IPv4SourceOffset and IPv6SourceOffset are where the source IP is. The destination follows it.
	IPv4SourceOffset = 12
	IPv6SourceOffset = 8
	// IPv6HeaderSize is the size of an IPv6 header without extension headers.
	IPv6HeaderSize = 40
	// FlagsOffset is where the flags are in a TCP header.
	FlagsOffset = 13

	ipv4HeaderSize = 20
	tcpHeaderSize  = 20
	hopLimit       = 64
)

// Segment is a TCP segment without options and data, and with a zero window. Both ends must be of one IP family.
type Segment struct {
	Source, Destination netip.AddrPort
	Seq, Ack            uint32
	Flags               Flags
}

// Packet returns the segment in an IP packet, with all checksums.
func (s *Segment) Packet() []byte { return s.PacketWith(hopLimit, nil) }

// PacketWith is Packet with a TTL, or hop limit, and an even number of bytes of data.
func (s *Segment) PacketWith(ttl byte, data []byte) []byte {
	ips := slices.Concat(s.Source.Addr().AsSlice(), s.Destination.Addr().AsSlice())

	tcp := slices.Concat(make([]byte, tcpHeaderSize), data)
	binary.BigEndian.PutUint16(tcp, s.Source.Port())
	binary.BigEndian.PutUint16(tcp[2:], s.Destination.Port())
	binary.BigEndian.PutUint32(tcp[4:], s.Seq)
	binary.BigEndian.PutUint32(tcp[8:], s.Ack)
	tcp[12] = (tcpHeaderSize / 4) << 4 // the data offset, in 32-bit words
	tcp[FlagsOffset] = byte(s.Flags)
	pseudoHeader := binary.BigEndian.AppendUint16(append(ips, 0, ProtocolTCP), uint16(len(tcp)))
	binary.BigEndian.PutUint16(tcp[16:], Checksum(pseudoHeader, tcp))

	return ipPacket(s.Source.Addr(), s.Destination.Addr(), ProtocolTCP, ttl, tcp)
}

// ipPacket returns an IPv4 or IPv6 packet with the payload of a protocol.
func ipPacket(source, destination netip.Addr, protocol, ttl byte, payload []byte) []byte {
	ips := slices.Concat(source.AsSlice(), destination.AsSlice())
	if source.Is6() { // RFC 8200 section 3
		header := slices.Concat([]byte{0x60, 0, 0, 0, 0, 0, protocol, ttl}, ips)
		binary.BigEndian.PutUint16(header[4:], uint16(len(payload)))
		return slices.Concat(header, payload)
	}
	// RFC 791 section 3.1
	header := slices.Concat([]byte{0x45, 0, 0, 0, 0, 0, 0, 0, ttl, protocol, 0, 0}, ips)
	binary.BigEndian.PutUint16(header[2:], uint16(ipv4HeaderSize+len(payload)))
	binary.BigEndian.PutUint16(header[10:], Checksum(header))
	return slices.Concat(header, payload)
}

// Parse returns the TCP header of an IP packet, and reports false if it has none. It does not verify checksums, which
// may be incomplete because of checksum offload. IPv6 extension headers are not supported.
func Parse(packet []byte) (Segment, bool) {
	source, destination, tcp := splitIP(packet)
	if len(tcp) < tcpHeaderSize {
		return Segment{}, false
	}
	return Segment{
		Source:      netip.AddrPortFrom(source, binary.BigEndian.Uint16(tcp)),
		Destination: netip.AddrPortFrom(destination, binary.BigEndian.Uint16(tcp[2:])),
		Seq:         binary.BigEndian.Uint32(tcp[4:]),
		Ack:         binary.BigEndian.Uint32(tcp[8:]),
		Flags:       Flags(tcp[FlagsOffset]),
	}, true
}

// splitIP returns the IPs and the payload of a packet. The payload is nil unless it is TCP.
func splitIP(packet []byte) (source, destination netip.Addr, tcp []byte) {
	if len(packet) < ipv4HeaderSize+tcpHeaderSize {
		return source, destination, nil
	}
	switch version := packet[0] >> 4; {
	case version == 4 && packet[IPv4ProtocolOffset] == ProtocolTCP:
		headerSize := min(4*int(packet[0]&0x0f), len(packet))
		return netip.AddrFrom4([4]byte(packet[12:])), netip.AddrFrom4([4]byte(packet[16:])), packet[headerSize:]
	case version == 6 && packet[IPv6ProtocolOffset] == ProtocolTCP:
		return netip.AddrFrom16([16]byte(packet[8:])), netip.AddrFrom16([16]byte(packet[24:])), packet[IPv6HeaderSize:]
	}
	return source, destination, nil
}

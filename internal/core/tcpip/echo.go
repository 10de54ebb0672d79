// SPDX-License-Identifier: Apache-2.0

package tcpip

import (
	"encoding/binary"
	"net/netip"
	"slices"
)

// Numbers from RFC 792 and RFC 4443.
const (
	// ProtocolICMP and ProtocolICMPv6 are values of the protocol field of an IP header.
	ProtocolICMP   = 1
	ProtocolICMPv6 = 58
	// EchoRequest and EchoRequestV6 are the ICMP types of a ping.
	EchoRequest   = 8
	EchoRequestV6 = 128

	echoReply      = 0
	echoReplyV6    = 129
	echoHeaderSize = 8
)

// Echo is an ICMP or ICMPv6 echo request: a ping.
type Echo struct {
	Source, Destination netip.Addr
	// Body is the identifier, the sequence number and the data.
	Body []byte
}

// ParseEcho returns the echo request in an IP packet. It reports false unless the request is complete, has a
// correct checksum, and comes from a unicast IP. It knows neither fragments, IPv4 options nor IPv6 extension headers.
func ParseEcho(packet []byte) (Echo, bool) {
	var e Echo
	var icmp []byte
	switch {
	case len(packet) >= ipv4HeaderSize && packet[0] == 0x45:
		e, icmp = splitEchoV4(packet)
	case len(packet) >= IPv6HeaderSize && packet[0]>>4 == 6:
		e, icmp = splitEchoV6(packet)
	}
	fromUnicast := e.Source.IsGlobalUnicast() || e.Source.IsLinkLocalUnicast()
	if icmp == nil || !fromUnicast || e.checksum(icmp) != 0 {
		return Echo{}, false
	}
	e.Body = icmp[4:]
	return e, true
}

// splitEchoV4 returns the IPs and the ICMP message of an IPv4 packet. The message is nil unless it is an echo request.
func splitEchoV4(packet []byte) (_ Echo, icmp []byte) {
	const moreFragmentsAndOffset = 0x3fff
	end := int(binary.BigEndian.Uint16(packet[2:])) // short frames are padded
	isFragment := binary.BigEndian.Uint16(packet[6:])&moreFragmentsAndOffset != 0
	isComplete := end >= ipv4HeaderSize+echoHeaderSize && end <= len(packet) && !isFragment
	if !isComplete || packet[IPv4ProtocolOffset] != ProtocolICMP || packet[ipv4HeaderSize] != EchoRequest {
		return Echo{}, nil
	}
	e := Echo{Source: netip.AddrFrom4([4]byte(packet[12:])), Destination: netip.AddrFrom4([4]byte(packet[16:]))}
	return e, packet[ipv4HeaderSize:end]
}

// splitEchoV6 is splitEchoV4 for IPv6.
func splitEchoV6(packet []byte) (_ Echo, icmp []byte) {
	end := IPv6HeaderSize + int(binary.BigEndian.Uint16(packet[4:]))
	isComplete := end >= IPv6HeaderSize+echoHeaderSize && end <= len(packet)
	if !isComplete || packet[IPv6ProtocolOffset] != ProtocolICMPv6 || packet[IPv6HeaderSize] != EchoRequestV6 {
		return Echo{}, nil
	}
	e := Echo{Source: netip.AddrFrom16([16]byte(packet[8:])), Destination: netip.AddrFrom16([16]byte(packet[24:]))}
	return e, packet[IPv6HeaderSize:end]
}

// Reply returns the IP packet that answers the request. It is as long as the request.
func (e *Echo) Reply() []byte {
	icmp := slices.Concat([]byte{echoReply, 0, 0, 0}, e.Body)
	protocol := byte(ProtocolICMP)
	if e.Source.Is6() {
		icmp[0] = echoReplyV6
		protocol = ProtocolICMPv6
	}
	binary.BigEndian.PutUint16(icmp[2:], e.checksum(icmp))
	return ipPacket(e.Destination, e.Source, protocol, hopLimit, icmp)
}

// checksum returns the checksum of an ICMP message between the two IPs, in either direction.
func (e *Echo) checksum(icmp []byte) uint16 {
	var pseudoHeader []byte
	if e.Source.Is6() { // RFC 4443 section 2.3
		pseudoHeader = slices.Concat(e.Source.AsSlice(), e.Destination.AsSlice(), []byte{0, ProtocolICMPv6})
		pseudoHeader = binary.BigEndian.AppendUint16(pseudoHeader, uint16(len(icmp)))
	}
	return Checksum(pseudoHeader, icmp)
}

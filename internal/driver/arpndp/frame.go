// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"slices"

	mdarp "github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"
	"github.com/mdlayher/ndp"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/tcpip"
)

const (
	ipv6Header = 40  // length in bytes
	icmpHeader = 4   // length in bytes: type, code and checksum
	hopLimit   = 255 // RFC 4861 section 7.1: a packet with any other hop limit came through a router
)

var errFrame = errors.New("not a valid ARP or IPv6 neighbour discovery packet")

// parseFrame decodes an Ethernet frame. It makes the checks that RFC 826 and RFC 4861 section 7.1 require of receivers.
func parseFrame(b []byte) (l2.Packet, error) {
	var f ethernet.Frame
	if err := f.UnmarshalBinary(b); err != nil || f.VLAN != nil {
		return l2.Packet{}, errFrame
	}
	p := l2.Packet{Src: l2.MAC(f.Source), Dst: l2.MAC(f.Destination)}
	valid := false
	switch f.EtherType {
	case ethernet.EtherTypeARP:
		valid = parseARP(&p, f.Payload)
	case ethernet.EtherTypeIPv6:
		valid = parseIPv6(&p, f.Payload)
	}
	if !valid {
		return l2.Packet{}, errFrame
	}
	return p, nil
}

// parseARP decodes an ARP packet into p, and reports whether it is valid.
func parseARP(p *l2.Packet, b []byte) bool {
	const ipv4OverEthernet = "\x00\x01\x08\x00\x06\x04" // the types and lengths of the addresses
	if !bytes.HasPrefix(b, []byte(ipv4OverEthernet)) {
		return false
	}
	var a mdarp.Packet
	if err := a.UnmarshalBinary(b); err != nil {
		return false
	}
	switch a.Operation {
	case mdarp.OperationRequest:
		p.Kind = l2.ARPRequest
	case mdarp.OperationReply:
		p.Kind = l2.ARPReply
	default:
		return false
	}
	p.SenderMAC = l2.MAC(a.SenderHardwareAddr)
	p.SenderIP = a.SenderIP
	p.TargetMAC = l2.MAC(a.TargetHardwareAddr)
	p.TargetIP = a.TargetIP
	return p.SenderMAC.IsUnicast()
}

// parseIPv6 decodes a neighbour solicitation or advertisement into p, and reports whether it is valid.
func parseIPv6(p *l2.Packet, b []byte) bool {
	icmp, ok := ndpPayload(b)
	if !ok {
		return false
	}
	p.SenderIP = netip.AddrFrom16([16]byte(b[8:24]))
	p.DestIP = netip.AddrFrom16([16]byte(b[24:40]))
	message, _ := ndp.ParseMessage(icmp) // nil after an error
	valid := false
	switch m := message.(type) {
	case *ndp.NeighborSolicitation:
		valid = parseSolicitation(p, m)
	case *ndp.NeighborAdvertisement:
		valid = parseAdvertisement(p, m)
	}
	return valid && validInNDP(p.SenderIP) && validInNDP(p.TargetIP)
}

// ndpPayload returns the ICMPv6 message in an IPv6 packet, if its hop limit, code and checksum are valid for NDP. It
// follows no extension headers: RFC 6980 forbids fragments, and no other header precedes a solicitation.
func ndpPayload(b []byte) (icmp []byte, ok bool) {
	if len(b) < ipv6Header+icmpHeader {
		return nil, false
	}
	version := b[0] >> 4
	nextHeader := b[6]
	if version != 6 || nextHeader != unix.IPPROTO_ICMPV6 || b[7] != hopLimit {
		return nil, false
	}
	end := ipv6Header + int(binary.BigEndian.Uint16(b[4:])) // short frames are padded
	code := b[ipv6Header+1]
	if end > len(b) || code != 0 || icmpChecksum(b[8:end]) != 0 {
		return nil, false
	}
	return b[ipv6Header:end], true
}

// validInNDP reports whether an IP can be the source or the target of an NDP packet.
func validInNDP(ip netip.Addr) bool { return !ip.IsMulticast() && !ip.Is4In6() }

// parseSolicitation copies a solicitation into p, and reports whether it is valid (RFC 4861 section 7.1.1).
func parseSolicitation(p *l2.Packet, m *ndp.NeighborSolicitation) bool {
	p.Kind = l2.Solicitation
	p.TargetIP = m.TargetAddress
	if !parseOptions(p, m.Options, ndp.Source) {
		return false
	}
	if p.SenderIP.IsUnspecified() {
		// Duplicate address detection goes to the solicited-node group, and has no link-layer address option.
		return p.DestIP == l2.SolicitedNode(p.TargetIP) && p.SenderMAC == l2.MAC{}
	}
	return true
}

// parseAdvertisement copies an advertisement into p, and reports whether it is valid (RFC 4861 section 7.1.2).
func parseAdvertisement(p *l2.Packet, m *ndp.NeighborAdvertisement) bool {
	p.Kind = l2.Advertisement
	p.TargetIP = m.TargetAddress
	p.Solicited = m.Solicited
	p.Override = m.Override
	if p.Solicited && p.DestIP.IsMulticast() {
		return false
	}
	return parseOptions(p, m.Options, ndp.Target)
}

// parseOptions sets p.SenderMAC from the link-layer address option of this direction, if there is one. It reports false
// if the option has no unicast MAC.
func parseOptions(p *l2.Packet, options []ndp.Option, direction ndp.Direction) bool {
	for _, option := range options {
		address, ok := option.(*ndp.LinkLayerAddress)
		if !ok || address.Direction != direction {
			continue
		}
		p.SenderMAC = l2.MAC(address.Addr)
		if !p.SenderMAC.IsUnicast() {
			return false
		}
	}
	return true
}

// icmpChecksum returns the ICMPv6 checksum (RFC 4443 section 2.3) of an IPv6 packet, given from its source address on.
// It is 0 for a packet with a correct checksum. The ndp library computes checksums, but verifies none.
func icmpChecksum(b []byte) uint16 {
	length := len(b) - 2*net.IPv6len
	restOfPseudoHeader := []byte{byte(length >> 8), byte(length), 0, unix.IPPROTO_ICMPV6}
	return tcpip.Checksum(restOfPseudoHeader, b)
}

// frameOf encodes a packet as an Ethernet frame. It panics if an IP is not of the family of the packet's kind.
func frameOf(p *l2.Packet) []byte {
	frame, err := marshalFrame(p)
	if err != nil {
		panic("arpndp: write a packet: " + err.Error())
	}
	return frame
}

func marshalFrame(p *l2.Packet) ([]byte, error) {
	frame := ethernet.Frame{Destination: p.Dst[:], Source: p.Src[:]}
	var err error
	if p.Kind == l2.Solicitation || p.Kind == l2.Advertisement {
		frame.EtherType = ethernet.EtherTypeIPv6
		frame.Payload, err = marshalIPv6(p)
	} else {
		frame.EtherType = ethernet.EtherTypeARP
		frame.Payload, err = marshalARP(p)
	}
	if err != nil {
		return nil, err
	}
	return frame.MarshalBinary()
}

func marshalARP(p *l2.Packet) ([]byte, error) {
	operation := mdarp.OperationRequest
	if p.Kind == l2.ARPReply {
		operation = mdarp.OperationReply
	}
	a, err := mdarp.NewPacket(operation, p.SenderMAC[:], p.SenderIP, p.TargetMAC[:], p.TargetIP)
	if err != nil {
		return nil, err
	}
	return a.MarshalBinary()
}

// marshalIPv6 encodes a neighbour solicitation or advertisement with its IPv6 header.
func marshalIPv6(p *l2.Packet) ([]byte, error) {
	icmp, err := ndp.MarshalMessageChecksum(ndpMessage(p), p.SenderIP, p.DestIP)
	if err != nil {
		return nil, err
	}
	header := []byte{6 << 4, 0, 0, 0, 0, byte(len(icmp)), unix.IPPROTO_ICMPV6, hopLimit}
	return slices.Concat(header, p.SenderIP.AsSlice(), p.DestIP.AsSlice(), icmp), nil
}

// ndpMessage converts a solicitation or advertisement to the type of the ndp library.
func ndpMessage(p *l2.Packet) ndp.Message {
	if p.Kind == l2.Advertisement {
		return &ndp.NeighborAdvertisement{
			Solicited:     p.Solicited,
			Override:      p.Override,
			TargetAddress: p.TargetIP,
			Options:       senderMACOption(p, ndp.Target),
		}
	}
	return &ndp.NeighborSolicitation{TargetAddress: p.TargetIP, Options: senderMACOption(p, ndp.Source)}
}

// senderMACOption returns the link-layer address option for p.SenderMAC, or no option if that is zero.
func senderMACOption(p *l2.Packet, direction ndp.Direction) []ndp.Option {
	if p.SenderMAC == (l2.MAC{}) {
		return nil
	}
	return []ndp.Option{&ndp.LinkLayerAddress{Direction: direction, Addr: p.SenderMAC[:]}}
}

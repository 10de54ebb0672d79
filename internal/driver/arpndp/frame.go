// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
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
)

const (
	ipv6Header = 40
	hopLimit   = 255 // RFC 4861 section 7.1: anything else came through a router
)

var errFrame = errors.New("no valid packet of ARP for IPv4 over Ethernet, or of IPv6 neighbour discovery")

// parseFrame reads an Ethernet frame. It checks what RFC 826 and RFC 4861 section 7.1 tell a receiver to check.
func parseFrame(b []byte) (l2.Packet, error) {
	var f ethernet.Frame
	if err := f.UnmarshalBinary(b); err != nil || f.VLAN != nil {
		return l2.Packet{}, errFrame
	}
	p := l2.Packet{Src: l2.MAC(f.Source), Dst: l2.MAC(f.Destination)}
	if f.EtherType == ethernet.EtherTypeARP && parseARP(&p, f.Payload) || f.EtherType == ethernet.EtherTypeIPv6 && parseIPv6(&p, f.Payload) {
		return p, nil
	}
	return l2.Packet{}, errFrame
}

func parseARP(p *l2.Packet, b []byte) bool {
	var a mdarp.Packet
	const forEthernet = "\x00\x01\x08\x00\x06\x04" // the types and lengths of the addresses
	if len(b) < len(forEthernet) || string(b[:len(forEthernet)]) != forEthernet || a.UnmarshalBinary(b) != nil {
		return false
	}
	if p.Kind = l2.ARPRequest; a.Operation != mdarp.OperationRequest {
		p.Kind = l2.ARPReply
	}
	p.SenderMAC, p.SenderIP, p.TargetMAC, p.TargetIP = l2.MAC(a.SenderHardwareAddr), a.SenderIP, l2.MAC(a.TargetHardwareAddr), a.TargetIP
	return (a.Operation == mdarp.OperationRequest || a.Operation == mdarp.OperationReply) && p.SenderMAC.IsUnicast()
}

// parseIPv6 follows no extension headers: RFC 6980 forbids fragments, and nothing else stands before a solicitation.
func parseIPv6(p *l2.Packet, b []byte) bool {
	if len(b) < ipv6Header+4 || b[0]>>4 != 6 || b[6] != unix.IPPROTO_ICMPV6 || b[7] != hopLimit {
		return false
	}
	end := ipv6Header + int(binary.BigEndian.Uint16(b[4:])) // short frames are padded
	if end > len(b) || b[ipv6Header+1] != 0 || checksum(b[8:end]) != 0 {
		return false
	}
	p.SenderIP, p.DestIP = netip.AddrFrom16([16]byte(b[8:24])), netip.AddrFrom16([16]byte(b[24:40]))
	message, _ := ndp.ParseMessage(b[ipv6Header:end]) // nil after an error
	valid := false
	switch m := message.(type) {
	case *ndp.NeighborSolicitation:
		p.Kind, p.TargetIP = l2.Solicitation, m.TargetAddress
		// A question of duplicate address detection goes to the group, and carries no address of the asker.
		valid = parseOptions(p, m.Options, ndp.Source) &&
			(!p.SenderIP.IsUnspecified() || p.DestIP == l2.SolicitedNode(p.TargetIP) && p.SenderMAC == l2.MAC{})
	case *ndp.NeighborAdvertisement:
		p.Kind, p.TargetIP, p.Solicited, p.Override = l2.Advertisement, m.TargetAddress, m.Solicited, m.Override
		valid = parseOptions(p, m.Options, ndp.Target) && !(p.Solicited && p.DestIP.IsMulticast())
	}
	return valid && !p.SenderIP.IsMulticast() && !p.TargetIP.IsMulticast() && !p.SenderIP.Is4In6() && !p.TargetIP.Is4In6()
}

func parseOptions(p *l2.Packet, options []ndp.Option, wanted ndp.Direction) bool {
	for _, o := range options {
		if o, ok := o.(*ndp.LinkLayerAddress); ok && o.Direction == wanted {
			if p.SenderMAC = l2.MAC(o.Addr); !p.SenderMAC.IsUnicast() {
				return false
			}
		}
	}
	return true
}

// checksum returns the ICMPv6 checksum (RFC 4443 section 2.3) of a packet from its two addresses on. It is 0 if the packet has the right
// one. The library makes checksums, but checks none.
func checksum(b []byte) uint16 {
	sum := uint32(len(b)-2*net.IPv6len) + unix.IPPROTO_ICMPV6
	for i, x := range b {
		sum += uint32(x) << (8 - i%2*8)
	}
	sum = sum>>16 + sum&0xffff
	return ^uint16(sum + sum>>16)
}

// frameOf writes a packet as an Ethernet frame. It panics if an address is not of the family of the packet's kind.
func frameOf(p *l2.Packet) []byte {
	kind, write := ethernet.EtherTypeARP, writeARP
	if p.Kind == l2.Solicitation || p.Kind == l2.Advertisement {
		kind, write = ethernet.EtherTypeIPv6, writeIPv6
	}
	payload, err := write(p)
	if err == nil {
		payload, err = (&ethernet.Frame{Destination: p.Dst[:], Source: p.Src[:], EtherType: kind, Payload: payload}).MarshalBinary()
	}
	if err != nil {
		panic("rawl2: write a packet: " + err.Error())
	}
	return payload
}

func writeARP(p *l2.Packet) ([]byte, error) {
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

func writeIPv6(p *l2.Packet) ([]byte, error) {
	option := func(direction ndp.Direction) []ndp.Option {
		if p.SenderMAC == (l2.MAC{}) {
			return nil
		}
		return []ndp.Option{&ndp.LinkLayerAddress{Direction: direction, Addr: p.SenderMAC[:]}}
	}
	var m ndp.Message = &ndp.NeighborSolicitation{TargetAddress: p.TargetIP, Options: option(ndp.Source)}
	if p.Kind == l2.Advertisement {
		m = &ndp.NeighborAdvertisement{Solicited: p.Solicited, Override: p.Override, TargetAddress: p.TargetIP, Options: option(ndp.Target)}
	}
	b, err := ndp.MarshalMessageChecksum(m, p.SenderIP, p.DestIP)
	return slices.Concat([]byte{6 << 4, 0, 0, 0, 0, byte(len(b)), unix.IPPROTO_ICMPV6, hopLimit}, p.SenderIP.AsSlice(), p.DestIP.AsSlice(), b), err
}

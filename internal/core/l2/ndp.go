// SPDX-License-Identifier: Apache-2.0

package l2

import "net/netip"

// SolicitedNode returns the solicited-node multicast group of an IPv6 address (RFC 4291 section 2.7.1), to which
// neighbour solicitations for it are sent.
func SolicitedNode(ip netip.Addr) netip.Addr {
	a := ip.As16()
	return netip.AddrFrom16([16]byte{0: 0xff, 1: 0x02, 11: 0x01, 12: 0xff, 13: a[13], 14: a[14], 15: a[15]})
}

// groupMAC returns the Ethernet address of an IPv6 multicast group (RFC 2464 section 7).
func groupMAC(group netip.Addr) MAC {
	a := group.As16()
	return MAC{0x33, 0x33, a[12], a[13], a[14], a[15]}
}

// LinkLocal returns the link-local address that is derived from a MAC (RFC 2464 section 5).
func LinkLocal(m MAC) netip.Addr {
	return netip.AddrFrom16([16]byte{
		0: 0xfe, 1: 0x80,
		8: m[0] ^ 0x02, 9: m[1], 10: m[2], 11: 0xff, 12: 0xfe, 13: m[3], 14: m[4], 15: m[5],
	})
}

// IsLinkProbe reports whether the packet may be a link probe of another speaker: a neighbour solicitation for a
// link-local address that is sent to a multicast group, but in a unicast frame. Speakers send these to test whether a
// node is reachable on a segment; see package liveness.
func (p *Packet) IsLinkProbe() bool {
	toGroup := p.Kind == Solicitation && p.DestIP.IsMulticast() && !p.isAddressProbe()
	return toGroup && p.Dst.IsUnicast() && p.TargetIP.IsLinkLocalUnicast()
}

// LinkProbeReply returns the neighbour advertisement that answers a packet for which IsLinkProbe is true.
func (p *Packet) LinkProbeReply() Packet {
	return Packet{
		Kind:      Advertisement,
		Interface: p.Interface,
		Src:       p.Dst,
		Dst:       p.Src,
		SenderMAC: p.Dst,
		SenderIP:  p.TargetIP,
		TargetIP:  p.TargetIP,
		DestIP:    p.SenderIP,
		Solicited: true,
	}
}
